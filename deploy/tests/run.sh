#!/bin/sh
# Tests the packages, the deployment guide and the monitoring files with this binary. Further arguments go to pytest.
#
#   deploy/tests/run.sh target/release/witan -k alert
set -eu

WITAN=$(realpath "$1")
shift
tools=${XDG_CACHE_HOME:-$HOME/.cache}/witan/prometheus
PATH=$tools/usr/bin:$PATH:/usr/sbin
export WITAN PATH

missing=
for pair in jq:jq ip:iproute2 openssl:openssl systemd-analyze:systemd dpkg-shlibdeps:dpkg-dev; do
    command -v "${pair%:*}" >/dev/null || missing="$missing ${pair#*:}"
done
python3 -c 'import venv, ensurepip' 2>/dev/null || missing="$missing python3-venv"
sudo=
[ "$(id -u)" = 0 ] || sudo=sudo
if [ -n "$missing" ] || ! command -v promtool >/dev/null; then
    $sudo apt-get update -qq
    # shellcheck disable=SC2086 # One word for each package.
    $sudo env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $missing >/dev/null
fi
# Unpacked instead of installed, which would start a server.
if ! command -v promtool >/dev/null; then
    mkdir -p "$tools"
    (cd "$tools" && apt-get download -qq prometheus && dpkg-deb -x prometheus_*.deb . && rm prometheus_*.deb)
fi
tests=$(dirname "$(realpath "$0")")
requirements=$tests/requirements.txt
venv=$(dirname "$tools")/deploy-venv
if ! cmp -s "$requirements" "$venv/installed"; then
    python3 -m venv --clear "$venv"
    "$venv/bin/pip" install --quiet --disable-pip-version-check -r "$requirements"
    cp "$requirements" "$venv/installed"
fi
exec sh "$tests/../../scripts/testing/pytest.sh" "$venv" "$tests" "$@"
