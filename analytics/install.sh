#!/bin/sh
# Installs the wheel of this package in a cached virtual environment, for tests and benchmarks, and prints its path.
set -eu

package=$(dirname "$(realpath "$0")")
pins=$package/../scripts/lint/requirements.txt
venv=${XDG_CACHE_HOME:-$HOME/.cache}/witan/analytics
export PIP_QUIET=1 PIP_DISABLE_PIP_VERSION_CHECK=1

if ! cat "$pins" "$package/pyproject.toml" | cmp -s - "$venv/installed"; then
    python3 -m venv --clear "$venv"
    "$venv/bin/pip" install --constraint "$pins" hatchling "$package" >&2
    cat "$pins" "$package/pyproject.toml" >"$venv/installed"
fi
# It may hold the wheel of another version.
rm -rf "$venv/wheel"
"$venv/bin/pip" wheel --no-deps --no-build-isolation --wheel-dir "$venv/wheel" "$package" >&2
"$venv/bin/pip" install --no-deps --force-reinstall "$venv"/wheel/*.whl >&2
echo "$venv"
