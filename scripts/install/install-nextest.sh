#!/bin/sh
# Prints the path of a cargo-nextest that satisfies .config/nextest.toml. If PATH has none, installs conda-forge's
# into the cache, or else compiles one.
set -eu

cd "$(dirname "$0")/../.."
if cargo-nextest nextest show-config version >/dev/null 2>&1; then
    command -v cargo-nextest
    exit
fi
version=$(sed -n 's/^nextest-version = "\(.*\)"/\1/p' .config/nextest.toml)
root=${XDG_CACHE_HOME:-$HOME/.cache}/witan/nextest-$version
# Several checkouts may share the cache.
mkdir -p "$(dirname "$root")"
exec 9>"$root.lock"
if command -v flock >/dev/null 2>&1; then flock 9; fi
is_installed() {
    "$root/bin/cargo-nextest" nextest show-config version >/dev/null 2>&1
}
is_installed || sh scripts/install/conda.sh "$root" "cargo-nextest>=$version" || true
if ! is_installed; then
    rm -rf "$root"
    echo "compiling cargo-nextest, once; one on PATH would save these minutes" >&2
    # Unoptimized, because it only starts processes.
    cargo install --locked --debug --config profile.dev.debug=false --no-default-features --features default-no-update \
        --root "$root" --target-dir "$root/target" "cargo-nextest@$version" >&2
    rm -rf "$root/target"
fi
echo "$root/bin/cargo-nextest"
