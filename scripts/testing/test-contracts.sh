#!/bin/sh
# Lints, tests and builds every contract in contracts/ and a new project, and has `witan` check each module. With --write, it
# replaces the modules in contracts/examples/wasm.
#
#   scripts/testing/test-contracts.sh WITAN [--write]
set -eu

case "$#:${2:-}" in
    1: | 2:--write) ;;
    *) echo "usage: $0 WITAN [--write]" >&2; exit 2 ;;
esac
witan=$(realpath "$1")
checkout=$(realpath "$(dirname "$0")/../..")
contracts=$checkout/contracts
. "$checkout/scripts/install/clients-node.sh"
PATH=$(sh "$checkout/scripts/install/install-wasm.sh"):$PATH
# Its own folder, because the compiler may differ from the workspace's.
CARGO_TARGET_DIR=$(realpath -m "${CARGO_TARGET_DIR:-$checkout/target}/contracts")
export CARGO_TARGET_DIR
# RUSTFLAGS would replace the flags of each project's .cargo/config.toml.
unset CARGO RUSTFLAGS
target=wasm32-unknown-unknown
folder=$(mktemp -d)
trap 'rm -rf "$folder"' EXIT
mkdir "$folder/wasm"

# Panic messages name source files, whose paths must not reach a committed module.
path_flags() {
    printf "'--remap-path-prefix=%s=witan'" "$checkout"
    for registry in "${CARGO_HOME:-$HOME/.cargo}"/registry/src/*; do
        printf ", '--remap-path-prefix=%s=crates'" "$registry"
    done
}

# Takes a project's folder, the option that says how to treat its lock file, and its packages.
build_rust() {
    cd "$1"
    lock=$2
    shift 2
    cargo fmt --check
    cargo clippy --quiet "$lock" --all-targets -- -D warnings
    cargo clippy --quiet "$lock" --target $target -- -D warnings
    cargo test --quiet "$lock" --lib
    for package; do
        cargo wasm --quiet "$lock" --package "$package" --config "target.$target.rustflags = [$(path_flags)]"
        install -m 644 "$CARGO_TARGET_DIR/$target/release/$package.wasm" "$folder/wasm"
    done
}

build_rust "$contracts/examples" --locked token escrow swap
build_rust "$contracts/tests/json" --locked json

cd "$folder"
"$witan" contract new counter
# The examples' versions of the dependencies are already downloaded and built.
cp "$contracts/examples/Cargo.lock" counter
build_rust counter --offline counter

cd "$contracts/tests/assemblyscript"
npm ci --no-audit --no-fund --loglevel=error
npm run --silent build -- --outFile "$folder/wasm/assemblyscript.wasm"

for module in "$folder"/wasm/*.wasm; do
    "$witan" contract check "$module"
done
if [ $# = 2 ]; then
    cp "$folder"/wasm/*.wasm "$contracts/examples/wasm"
fi
