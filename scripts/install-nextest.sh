#!/bin/sh
# Prints the path of a cargo-nextest that satisfies .config/nextest.toml. Compiles one into the cache if PATH has none.
set -eu

cd "$(dirname "$0")/.."
if cargo-nextest nextest show-config version >/dev/null 2>&1; then
    command -v cargo-nextest
    exit
fi
version=$(sed -n 's/^nextest-version = "\(.*\)"/\1/p' .config/nextest.toml)
root=${XDG_CACHE_HOME:-$HOME/.cache}/witan/nextest-$version
if [ ! -x "$root/bin/cargo-nextest" ]; then
    echo "compiling cargo-nextest, once; one on PATH would save these minutes" >&2
    # Unoptimized, because it only starts processes.
    cargo install --locked --debug --config profile.dev.debug=false --no-default-features --features default-no-update \
        --root "$root" --target-dir "$root/target" "cargo-nextest@$version" >&2
    rm -rf "$root/target"
fi
echo "$root/bin/cargo-nextest"
