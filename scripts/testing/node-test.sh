#!/bin/sh
# Runs `node --test` in a folder, with a deadline. WITAN_TEST_JUNIT names a file for a JUnit report.
#
#   scripts/testing/node-test.sh FOLDER [NODE_ARGUMENT...]
set -eu

folder=$1
shift
if [ -n "${WITAN_TEST_JUNIT:-}" ]; then
    mkdir -p "$(dirname "$WITAN_TEST_JUNIT")"
    set -- --test-reporter=junit --test-reporter-destination="$(realpath "$WITAN_TEST_JUNIT")" "$@"
fi
cd "$folder"
# Node.js 20 applies the deadline to a whole file.
exec node --test --test-timeout=900000 --test-reporter=spec --test-reporter-destination=stdout "$@"
