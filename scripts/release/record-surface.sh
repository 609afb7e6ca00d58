#!/bin/sh
# Records the surface of the checked-out commit in compat/surface/<commit>. Refuses to overwrite a recording.
# Arguments go to `cargo test`.
#
#   scripts/release/record-surface.sh
set -eu

cd "$(dirname "$0")/../.."
release=compat/surface/$(git rev-parse --short=7 HEAD)
if [ -e "$release" ]; then
    echo "$release exists, and a recording is never overwritten: see CONTRIBUTING.md" >&2
    exit 1
fi
if [ -n "$(git status --porcelain)" ]; then
    echo "the working tree has uncommitted changes, so its surface may not be that of the commit" >&2
    exit 1
fi

# A recording that fails halfway must not count as a release.
WITAN_SURFACE_RECORD=$(mktemp -d)
export WITAN_SURFACE_RECORD
trap 'rm -rf "$WITAN_SURFACE_RECORD"' EXIT

cargo test "$@" --workspace --lib --test acceptance released_surface
. scripts/install/clients-node.sh
(cd clients/typescript && npm ci --no-audit --no-fund && npm run pretest && node --test build/released-surface.test.js)
for package in clients/python analytics; do
    sh "$package/tests/run.sh" "${CARGO_TARGET_DIR:-target}/debug/witan" -k ReleasedSurface
done

mkdir "$release"
cp "$WITAN_SURFACE_RECORD"/* "$release"
echo "recorded $release: run the tests a few times, then commit it"
