#!/bin/sh
# Fuzzes each named target, or all of them, one per core. `make fuzz-parsers` builds the seed writer first.
#
#   scripts/testing/fuzz-parsers.sh BUILD_FOLDER 5m [TARGET...]
set -eu

[ $# -ge 2 ] || { echo "usage: $0 BUILD_FOLDER TIME [TARGET...]" >&2; exit 2; }
build=$(realpath "$1")
count=${2%[smh]}
case $count:$2 in
    :* | 0* | *[!0-9]*:*) echo "error: the time must look like 30s, 5m or 1h, not '$2'" >&2; exit 2 ;;
    *m) seconds=$((count * 60)) ;;
    *h) seconds=$((count * 3600)) ;;
    *) seconds=$count ;;
esac
shift 2
cd "$(dirname "$0")/../.."
folder=$build/fuzz
targets=$("$build/debug/examples/fuzz_seeds" "$folder/corpus" "$@")

version=0.13.1
tool=${XDG_CACHE_HOME:-$HOME/.cache}/witan/cargo-fuzz-$version
if [ ! -x "$tool/bin/cargo-fuzz" ]; then
    echo "compiling cargo-fuzz, once" >&2
    cargo install --locked --debug --root "$tool" --target-dir "$tool/target" "cargo-fuzz@$version"
    rm -rf "$tool/target"
fi
# Witan has no unsafe code, so it needs no sanitizer, and therefore no nightly toolchain.
"$tool/bin/cargo-fuzz" build --dev --sanitizer none --features libfuzzer --target-dir "$folder" parsers
binary=$folder/$(rustc --print host-tuple)/debug/parsers

mkdir -p "$folder/findings" "$folder/logs"
export binary folder seconds
# shellcheck disable=SC2016 # The inner shell expands them, with a target's name and its input limit as $1 and $2.
echo "$targets" | xargs -L 1 -P "${JOBS:-$(nproc)}" sh -c '
    log=$folder/logs/$1.log
    if WITAN_FUZZ_TARGET=$1 "$binary" "$folder/corpus/$1" -max_total_time="$seconds" -max_len="$2" -len_control=0 \
        -timeout=10 -artifact_prefix="$folder/findings/$1-" >"$log" 2>&1; then
        echo "$1: no finding: $(grep DONE "$log")"
    else
        echo "$1: FAILED, see $log"
        grep -A 2 -e "panicked at" -e "^SUMMARY" -e "^artifact_prefix" "$log"
        exit 1
    fi' sh
