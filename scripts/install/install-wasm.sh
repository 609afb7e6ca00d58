#!/bin/sh
# Installs a Rust compiler for WebAssembly, unless the one on PATH has that target, and prints the folder of its programs.
set -eu

target=wasm32-unknown-unknown
version=1.96.0
root=${XDG_CACHE_HOME:-$HOME/.cache}/witan/wasm-$version

if [ -d "$(rustc --print target-libdir --target $target 2>/dev/null)" ]; then
    dirname "$(command -v cargo)"
    exit
fi
if [ ! -f "$root/installed" ]; then
    # A standard library works only with the compiler that built it. Without dependencies, that uses the system's linker.
    if ! sh "$(dirname "$0")/conda.sh" "$root" --no-deps \
        "rust=$version" "rust-std-$(uname -m)-unknown-linux-gnu=$version" "rust-std-$target=$version"; then
        echo "Rust lacks the target $target: run \`rustup target add $target\`, or install micromamba" >&2
        exit 1
    fi
    touch "$root/installed"
fi
echo "$root/bin"
