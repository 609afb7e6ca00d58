#!/bin/sh
# Runs pytest in a virtual environment, with a deadline for each test. WITAN_TEST_JUNIT names a file for a JUnit report.
#
#   scripts/testing/pytest.sh VENV [PYTEST_ARGUMENT...]
set -eu

venv=$1
shift
if ! cmp -s "$0" "$venv/pytest-installed"; then
    "$venv/bin/pip" install --quiet --disable-pip-version-check pytest==9.2.0 pytest-timeout==2.4.0
    cp "$0" "$venv/pytest-installed"
fi
# The deadline exceeds those within the tests, whose failures are more informative.
exec "$venv/bin/python" -B -P -m pytest --verbose --tb=short --durations=5 --timeout=660 -p no:cacheprovider \
    ${WITAN_TEST_JUNIT:+"--junitxml=$WITAN_TEST_JUNIT"} "$@"
