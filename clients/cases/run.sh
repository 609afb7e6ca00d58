#!/bin/sh
# Runs the table of failover cases against these clients, by default all: python, typescript, rust and cli.
#
#   clients/cases/run.sh target/debug/witan target/debug/examples/cases_driver [CLIENT...] [-k PART_OF_A_NAME]
set -eu

[ $# -ge 2 ] || { echo "usage: $0 WITAN_BINARY RUST_DRIVER [CLIENT...] [-k PART_OF_A_NAME]" >&2; exit 2; }
witan=$(realpath "$1")
rust=$(realpath -m "$2")
shift 2
root=$(cd "$(dirname "$0")/../.." && pwd)
. "$root/scripts/install/clients-node.sh"
place=$(mktemp -d)
trap 'rm -rf "$place"' EXIT
trap 'exit 130' INT
trap 'exit 143' TERM HUP

cache=${XDG_CACHE_HOME:-$HOME/.cache}/witan/cases
pins=$root/scripts/lint/requirements.txt
mkdir -p "$cache"
(
    flock 9
    if ! cmp -s "$pins" "$cache/venv/installed"; then
        python3 -m venv --clear "$cache/venv"
        "$cache/venv/bin/pip" install --quiet --disable-pip-version-check --constraint "$pins" aiohttp pynacl trustme
        cp "$pins" "$cache/venv/installed"
    fi
) 9>"$cache/lock"

# Builds a copy of the package, because other suites build and use its dist folder.
build_typescript() {
    package=$root/clients/typescript
    if ! cmp -s "$package/package-lock.json" "$package/node_modules/.installed"; then
        (cd "$package" && npm ci --no-audit --no-fund --loglevel=error)
        cp "$package/package-lock.json" "$package/node_modules/.installed"
    fi
    ln -s "$package/node_modules" "$place/node_modules"
    cp "$package/package.json" "$root/clients/cases/drivers/typescript_driver.mjs" "$place"
    esbuild=$package/node_modules/.bin/esbuild
    "$esbuild" "$package/src/**/*.ts" --outdir="$place/dist" --target=es2022 --log-level=error
    # One file starts in half the time.
    "$esbuild" "$place/typescript_driver.mjs" --outfile="$place/bundle.mjs" --bundle --platform=node --format=esm \
        --external:ws --log-level=error
}

case " $* " in
    *" typescript "*) build_typescript ;;
    *" python "* | *" rust "* | *" cli "*) ;;
    *) build_typescript ;;
esac

# Each Python driver would otherwise compile the client again.
cp -R "$root/clients/python/src" "$place/python"
"$cache/venv/bin/python" -m compileall -q "$place/python"

TMPDIR=$place PYTHONPATH=$place/python "$cache/venv/bin/python" "$root/clients/cases/run_cases.py" \
    --witan "$witan" --rust "$rust" --typescript "$place/bundle.mjs" "$@"
