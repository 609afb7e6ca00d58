#!/usr/bin/env bash
# Lints every Python, JavaScript, TypeScript and shell file that exempt.txt does not list, and type-checks those that are not
# tests. Installs the linters on first use.
set -euo pipefail

cd "$(dirname "$0")/../.."
lint=scripts/lint
venv=${XDG_CACHE_HOME:-$HOME/.cache}/witan/lint
tests='(^|/)(tests?/|test_[^/]*$)|\.test\.[^/]*$'

install_shellcheck() {
    command -v shellcheck >/dev/null && return
    local sudo=()
    [ "$(id -u)" = 0 ] || sudo=(sudo)
    if ! { "${sudo[@]}" apt-get update -qq && "${sudo[@]}" apt-get install -y -qq shellcheck >/dev/null; }; then
        echo "shellcheck is missing and apt-get could not install it: install it with your package manager" >&2
        exit 1
    fi
}

install_python_linters() {
    cmp -s "$lint/requirements.txt" "$venv/installed" && return
    python3 -m venv --clear "$venv"
    "$venv/bin/pip" install --quiet --disable-pip-version-check -r "$lint/requirements.txt"
    cp "$lint/requirements.txt" "$venv/installed"
}

install_packages() {
    cmp -s "$1/package-lock.json" "$1/node_modules/.installed" && return
    (cd "$1" && npm ci --no-audit --no-fund --loglevel=error)
    cp "$1/package-lock.json" "$1/node_modules/.installed"
}

# Prints the files that match a regular expression, including those that are not committed yet.
matching() {
    grep -E "$1" <<<"$files" || true
}

shell_scripts() {
    matching '\.(sh|bash)$'
    matching '(^|/)[^./]+$' | while read -r file; do
        if head -n 1 "$file" | grep -aqE '^#!.*\b(ba)?sh\b'; then echo "$file"; fi
    done
}

without_tests() {
    grep -vE "$tests" || true
}

# Runs a command on the files named on stdin, if there are any.
on_files() {
    xargs -r -d '\n' "$@"
}

# Type-checks the package of each TypeScript file named on stdin.
check_typescript() {
    local file package packages=()
    while read -r file; do
        package=$(dirname "$file")
        while [ "$package" != . ] && [ ! -f "$package/tsconfig.json" ]; do package=$(dirname "$package"); done
        [ "$package" != . ] || { echo "$file: no tsconfig.json covers this file" >&2; return 1; }
        [[ " ${packages[*]} " == *" $package "* ]] || packages+=("$package")
    done
    for package in "${packages[@]}"; do
        install_packages "$package"
        "$package/node_modules/.bin/tsc" --noEmit -p "$package" || return 1
    done
}

sh scripts/install/install-clients.sh
. scripts/install/clients-node.sh
install_shellcheck
install_python_linters
install_packages "$lint"

files=$(git -c core.quotePath=false ls-files --cached --others --exclude-standard | grep -vxFf "$lint/exempt.txt" |
    while read -r file; do if [ -f "$file" ]; then echo "$file"; fi; done)

status=0
matching '\.py$' | on_files "$venv/bin/ruff" check --quiet --no-cache || status=1
matching '\.py$' | on_files "$venv/bin/ruff" format --quiet --no-cache --diff || status=1
matching '\.py$' | without_tests | on_files "$venv/bin/mypy" --strict --cache-dir "$venv/cache" || status=1
matching '\.[cm]?[jt]s$' | on_files "$lint/node_modules/.bin/eslint" -c "$lint/eslint.config.mjs" --max-warnings 0 || status=1
matching '\.[cm]?ts$' | without_tests | check_typescript || status=1
# SC1091 asks to follow sourced files, which are linted on their own or exempt.
shell_scripts | on_files shellcheck --exclude=SC1091 || status=1
exit $status
