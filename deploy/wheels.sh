#!/bin/sh
# Builds the wheel of the Python client and one that holds a `witan` binary, and prints their paths.
#
#   deploy/wheels.sh target/release/witan target/dist
set -eu

[ $# = 2 ] || { echo "usage: $0 WITAN OUTPUT_FOLDER" >&2; exit 2; }
witan=$(realpath "$1")
out=$(realpath -m "$2")
checkout=$(realpath "$(dirname "$0")/..")
version=$("$witan" -V | cut -d ' ' -f 2)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
umask 022

python3 -m venv "$work/venv" >&2 || { echo "error: the wheels need python3-venv" >&2; exit 1; }
export PIP_DISABLE_PIP_VERSION_CHECK=1 PIP_QUIET=1
"$work/venv/bin/pip" install 'wheel>=0.45,<1'
"$work/venv/bin/pip" wheel --no-deps --wheel-dir "$work/wheels" "$checkout/clients/python"

# The name `witan` belongs to another project on PyPI.
name=$work/unpacked/witan_bin-$version
install -D -m 755 "$witan" "$name.data/scripts/witan"
strip --strip-debug "$name.data/scripts/witan"
install -D -m 644 -t "$name.dist-info/licenses" "$checkout/LICENSE-APACHE" "$checkout/LICENSE-MIT"
cat >"$name.dist-info/METADATA" <<EOF
Metadata-Version: 2.4
Name: witan-bin
Version: $version
Summary: The witan binary, for local networks and tests
License-Expression: Apache-2.0 OR MIT
License-File: LICENSE-APACHE
License-File: LICENSE-MIT
EOF
# With this tag, pip refuses a system whose C library is older than the build machine's.
glibc=$(getconf GNU_LIBC_VERSION | cut -d ' ' -f 2 | tr . _)
cat >"$name.dist-info/WHEEL" <<EOF
Wheel-Version: 1.0
Generator: witan
Root-Is-Purelib: false
Tag: py3-none-manylinux_${glibc}_$(uname -m)
EOF
"$work/venv/bin/wheel" pack --dest-dir "$work/wheels" "$work/unpacked" >/dev/null

mkdir -p "$out"
# Older wheels would match the pattern with which users install these.
rm -f "$out"/witan_bin-*.whl "$out"/witan_client-*.whl
for wheel in "$work"/wheels/*.whl; do
    cp "$wheel" "$out"
    echo "$out/${wheel##*/}"
done
