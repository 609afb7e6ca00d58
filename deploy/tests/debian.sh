#!/bin/sh
# Installs a release's package in a fresh Debian, upgrades it to this build and removes it. Needs root or sudo, and a Debian
# mirror, which DEBIAN_MIRROR may name.
#
#   deploy/tests/debian.sh RELEASE RELEASED_BINARY BINARY
set -eu

PATH=$PATH:/usr/sbin
checkout=$(realpath "$(dirname "$0")/../..")
sudo=
[ "$(id -u)" = 0 ] || sudo=sudo
if ! { command -v debootstrap && command -v systemd-nspawn && command -v dpkg-shlibdeps; } >/dev/null; then
    $sudo apt-get update -qq
    $sudo apt-get install -y -qq --no-install-recommends debootstrap systemd-container dpkg-dev >/dev/null
fi
work=$(mktemp -d -p /var/tmp witan-deb.XXXXXX)
trap '$sudo rm -rf --one-file-system "$work"' EXIT
trap 'exit 130' INT TERM

echo "packing release $1 with its own scripts, and this build"
PYTHONPATH=$checkout/scripts/release python3 -B -c 'import pathlib, released, sys
released.export(released.RELEASES[sys.argv[1]], pathlib.Path(sys.argv[2]))' "$1" "$work/released"
[ -f "$work/released/deploy/dist.py" ] || { echo "error: release $1 has no package" >&2 && exit 1; }
python3 -B "$work/released/deploy/dist.py" "$2" "$work/packages/old"
python3 -B "$checkout/deploy/dist.py" "$3" "$work/packages/new"

# The packages need the C library of the build machine's release.
suite=$(. /etc/os-release && echo "$VERSION_CODENAME")
echo "installing $suite"
$sudo unshare --mount debootstrap --variant=minbase --include=systemd,dbus,needrestart,openssl \
    "$suite" "$work/root" ${DEBIAN_MIRROR:+"$DEBIAN_MIRROR"} >"$work/log" || { tail "$work/log" >&2 && exit 1; }
$sudo mv "$work/packages" "$work/root/packages"
$sudo cp "$checkout/deploy/tests/debian-steps.sh" "$work/root/steps.sh"
$sudo unshare --mount sh "$checkout/deploy/tests/boot.sh" "$work/root" /steps.sh
