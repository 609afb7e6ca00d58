#!/bin/sh
# The life of the package, as root in the container that debian.sh boots.
set -eu

[ "$(systemd-detect-virt --container)" = systemd-nspawn ] || { echo "error: run make test-deb instead" >&2 && exit 1; }
trap '[ $? = 0 ] || journalctl --unit witan --unit witan-signer --lines 30 --no-pager' EXIT
# In this mode needrestart restarts services without asking.
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_MODE=a
export WITAN_HOME=/var/lib/witan WITAN_RPC=http://127.0.0.1:27001
override=/etc/needrestart/conf.d/witan.conf

expect() {
    [ "$2" = "$3" ] || { echo "FAILED: $1: expected '$3', found '$2'" && exit 1; }
    echo "ok: $1"
}
package() { apt-get -y -qq -o Dpkg::Use-Pty=0 "$@"; }
as_witan() { runuser -u witan -- "$@"; }
unit() { systemctl show witan --value --property "$1"; }
running() { readlink "/proc/$(unit MainPID)/exe"; }
files() { find /var/lib/witan /etc/witan -type f -printf '%u %m ' -exec sha256sum {} \; | sort | sha256sum; }

# Commits one more key, and reads all that were written.
written=
write_and_read() {
    witan tx put "$1" "value-$1" --from operator.key --wait sealed
    written="$written $1"
    for key in $written; do
        expect "the key '$key' is stored" "$(witan state get "$key" | grep -o "value-$key")" "value-$key"
    done
}

echo "--- install the release"
package install /packages/old/*.deb
expect "the node is not started" "$(unit ActiveState) $(unit UnitFileState)" "inactive disabled"
install -d -o witan /srv/coordinator
cd /srv/coordinator
as_witan sh -euc 'umask 077
    openssl rand -hex 32 >/etc/witan/password
    witan init --password-file /etc/witan/password --set node.name=v0
    witan keys new --out operator.key --plain
    witan genesis new trial
    witan genesis add-validator /var/lib/witan/identity.json
    witan genesis add-account operator.key --balance 1000000 --operator
    witan init --chain genesis.json' >/dev/null
systemctl enable --now witan
write_and_read installed

echo "--- upgrade"
pid=$(unit MainPID)
package install /packages/new/*.deb
expect "neither the package nor needrestart restarts the node" "$(unit MainPID) $(running)" "$pid /usr/bin/witan (deleted)"
expect "systemd has the new unit" "$(unit NeedDaemonReload) $(unit UnitFileState)" "no enabled"
write_and_read upgraded
systemctl restart witan
expect "a restart runs the new binary" "$(running)" /usr/bin/witan
write_and_read restarted

echo "--- back up to a folder that the unit hides from the node"
as_witan witan snapshot create --out /var/tmp/backup.snapshot
witan snapshot verify /var/tmp/backup.snapshot --genesis genesis.json

echo "--- crash"
kill -KILL "$(unit MainPID)"
until [ "$(unit NRestarts) $(unit SubState)" = "1 running" ]; do sleep 1; done
write_and_read crashed

echo "--- move the key to a signer, as in docs/signer.md"
install -m 600 -o witan-signer /etc/witan/password /var/lib/witan/genesis.json /var/lib/witan/keys/validator.key /etc/witan-signer
runuser -u witan-signer -- witan signer init --home /var/lib/witan-signer --chain /etc/witan-signer/genesis.json \
    --key /etc/witan-signer/validator.key --password-file /etc/witan-signer/password
rm /etc/witan-signer/genesis.json /etc/witan-signer/validator.key
systemctl enable --now witan-signer
systemctl stop witan
witan config set signer.address=/run/witan-signer/signer.sock
rm /var/lib/witan/keys/validator.key
systemctl start witan
write_and_read signed
expect "the node's user cannot read the key" "$(as_witan cat /var/lib/witan-signer/keys/validator.key 2>&1 | grep -c denied)" 1
kill -KILL "$(systemctl show witan-signer --value --property MainPID)"
write_and_read signer-crashed
witan signer status --home /var/lib/witan-signer

echo "--- reinstall without the needrestart override"
pid=$(unit MainPID)
mv $override override.conf
package reinstall /packages/new/*.deb
expect "needrestart now restarts the node" "$(running)" /usr/bin/witan
[ "$(unit MainPID)" != "$pid" ]
mv override.conf $override

echo "--- remove and purge"
pid=$(unit MainPID)
package remove witan
expect "the node is stopped and its unit gone" "$(unit ActiveState) $(unit LoadState)" "inactive not-found"
[ ! -e "/proc/$pid" ]
before=$(files)
package purge witan
expect "only keys and data remain" "$(find /etc /usr -name '*witan*' | sort | xargs)" "/etc/witan /etc/witan-signer"
expect "a purge changes neither" "$(files)" "$before"

echo "--- install again"
package install /packages/new/*.deb
systemctl enable --now witan-signer witan
write_and_read reinstalled

echo "--- install on a machine without the user"
package purge witan
rm -r /var/lib/witan /etc/witan /var/lib/witan-signer /etc/witan-signer
userdel witan-signer
userdel witan
package install /packages/new/*.deb
expect "the folders are private" "$(stat -c '%U %a' /var/lib/witan /etc/witan | uniq)" "witan 700"
expect "the node is not started" "$(unit ActiveState) $(unit UnitFileState)" "inactive disabled"
