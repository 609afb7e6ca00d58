#!/bin/sh
# Builds the packaged crates, installs the last commit with cargo from outside the checkout, and commits a transaction with it.
#
#   scripts/release/test-install.sh BUILD_FOLDER
set -eu

checkout=$(realpath "$(dirname "$0")/../..")
build=$(realpath "$1")
cd "$checkout"
# Its own folder, because the packages are built with other features than the workspace. The test programs are
# never published, and include files of other crates.
CARGO_TARGET_DIR=$build/packaged CARGO_PROFILE_DEV_OPT_LEVEL=0 CARGO_PROFILE_DEV_DEBUG=false \
    cargo package --locked --workspace --no-metadata \
    --exclude witan-fuzz --exclude witan-lifecycle --exclude witan-released-program --exclude witan-tidy

folder=$(mktemp -d)
witan=$folder/installed/bin/witan
trap '[ ! -d .witan ] || "$witan" testnet down; rm -rf "$folder"' EXIT
cd "$folder"
unset CARGO_TARGET_DIR
sh "$checkout/scripts/install/install-libclang.sh"
cargo install --locked --root installed --git "file://$checkout" witan
"$witan" --version
"$witan" testnet up --detach --port-base 0
"$witan" tx put greeting hello
[ "$("$witan" state get greeting)" = hello ]
"$witan" doctor --home .witan/local/n0 | grep signatures
