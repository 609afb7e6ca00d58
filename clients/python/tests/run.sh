#!/bin/sh
# Builds the wheel and tests it with this node binary. Further arguments go to pytest.
#
#   clients/python/tests/run.sh target/release/witan [-k PATTERN]
set -eu

WITAN=$(realpath "$1")
shift
tests=$(dirname "$(realpath "$0")")
package=$(dirname "$tests")
pins=$package/../../scripts/lint/requirements.txt
venv=${XDG_CACHE_HOME:-$HOME/.cache}/witan/python
export PIP_QUIET=1 PIP_DISABLE_PIP_VERSION_CHECK=1

# The dependencies' wheels are kept, so that the installation tests need no package index.
if ! cat "$pins" "$package/pyproject.toml" "$0" | cmp -s - "$venv/installed"; then
    python3 -m venv --clear "$venv"
    "$venv/bin/pip" wheel --constraint "$pins" --wheel-dir "$venv/dependencies" hatchling trustme==1.2.1 pytest==9.2.0 "${package}[keys]"
    rm "$venv"/dependencies/witan_client-*.whl
    "$venv/bin/pip" install --no-index "$venv"/dependencies/*.whl
    cat "$pins" "$package/pyproject.toml" "$0" >"$venv/installed"
fi
# It may hold the wheel of another version.
rm -rf "$venv/wheel"
"$venv/bin/pip" wheel --no-deps --no-build-isolation --wheel-dir "$venv/wheel" "$package"
"$venv/bin/pip" install --no-deps --force-reinstall "$venv"/wheel/*.whl

export WITAN PYTHONPATH="$package/examples"
exec sh "$package/../../scripts/testing/pytest.sh" "$venv" "$tests" "$@"
