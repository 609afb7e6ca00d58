#!/bin/sh
# Builds the wheel, installs it, and tests it with this binary. Further arguments go to pytest.
#
#   analytics/tests/run.sh target/release/witan          the short tests
#   analytics/tests/run.sh target/release/witan --long   the others
set -eu

WITAN=$(realpath "$1")
shift
files='test_*.py'
if [ "${1:-}" = --long ]; then
    files='long_*.py'
    shift
fi
tests=$(dirname "$(realpath "$0")")
venv=$(sh "$tests/../install.sh")
export WITAN
exec sh "$tests/../../scripts/testing/pytest.sh" "$venv" -o "python_files=$files" "$tests" "$@"
