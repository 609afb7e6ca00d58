#!/bin/sh
# Installs the Python client in a cached virtual environment for `count.py`, and prints its path.
set -eu

root=$(dirname "$(dirname "$(realpath "$0")")")
venv=${XDG_CACHE_HOME:-$HOME/.cache}/witan/bench
export PIP_QUIET=1 PIP_DISABLE_PIP_VERSION_CHECK=1

[ -x "$venv/bin/pip" ] || python3 -m venv --clear "$venv"
"$venv/bin/pip" install --constraint "$root/scripts/lint/requirements.txt" "$root/clients/python" >&2
echo "$venv"
