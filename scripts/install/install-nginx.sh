#!/bin/sh
# Installs nginx and openssl from Debian unless they are present, for the tests of docs/reverse-proxy.md and docs/curl.md.
set -eu

PATH=$PATH:/usr/sbin
command -v nginx >/dev/null 2>&1 && command -v openssl >/dev/null 2>&1 && exit 0
if [ "$(id -u)" = 0 ]; then
    sudo=
elif command -v sudo >/dev/null 2>&1; then
    sudo=sudo
else
    echo "as root, run: apt-get install --no-install-recommends nginx openssl" >&2
    exit 1
fi
$sudo apt-get update -qq
$sudo env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends nginx openssl >/dev/null
command -v nginx >/dev/null
