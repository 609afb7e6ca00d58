#!/bin/sh
# Boots systemd in a root folder, without a network, and runs one of its scripts. The host need not run systemd.
#
#   unshare --mount deploy/tests/boot.sh ROOT SCRIPT
set -eu

root=$1
[ "$(readlink /proc/self/ns/mnt)" != "$(readlink "/proc/$PPID/ns/mnt")" ] || { echo "error: not in a new mount namespace" >&2 && exit 1; }
cat >"$root/etc/systemd/system/test.service" <<END
[Unit]
Wants=multi-user.target
After=multi-user.target
SuccessAction=poweroff
FailureAction=poweroff

[Service]
Type=oneshot
ExecStart=/bin/sh $2
ExecStart=/bin/touch /passed
StandardOutput=append:/test.log
TimeoutStartSec=15min
END
rm -f "$root/passed" "$root/test.log"

# The container sees only this new cgroup.
hierarchy=$(findmnt --noheadings --first-only --types cgroup2 --output TARGET) || { echo "error: cgroup v2 is not mounted" >&2 && exit 1; }
cgroup=$hierarchy$(sed -n 's/^0:://p' /proc/self/cgroup)/witan-test-$$
mkdir "$cgroup"
trap 'find "$cgroup" -depth -type d -delete' EXIT
trap 'exit 130' INT TERM
(
    echo 0 >"$cgroup/cgroup.procs"
    exec unshare --cgroup --pid --mount-proc --kill-child sh -euc '
        mount -t tmpfs tmpfs /run
        mount -t tmpfs tmpfs /sys/fs/cgroup
        mount -t cgroup2 cgroup2 /sys/fs/cgroup
        exec "$@"' sh systemd-nspawn --quiet --directory "$root" --register=no --keep-unit --private-network \
        --link-journal=no --console=read-only --boot systemd.unit=test.service
) </dev/null >"$root/console.log"
cat "$root/test.log" || cat "$root/console.log"
[ -e "$root/passed" ]
