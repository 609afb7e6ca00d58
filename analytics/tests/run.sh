#!/bin/sh
# Builds the wheel, installs it, and tests it with this binary. Further arguments go to unittest.
#
#   analytics/tests/run.sh target/release/witan                      the short tests
#   analytics/tests/run.sh target/release/witan --pattern 'long_*'   the others
set -eu

WITAN=$(realpath "$1")
shift
tests=$(dirname "$(realpath "$0")")
venv=$(sh "$tests/../install.sh")
export WITAN
exec "$venv/bin/python" -B -m unittest discover --verbose --start-directory "$tests" "$@"
