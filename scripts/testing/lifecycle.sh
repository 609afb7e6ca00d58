#!/bin/sh
# Prepares a folder with a CA and the applications, and runs the lifecycle check there. A failure keeps it.
#
#   scripts/testing/lifecycle.sh target/debug/lifecycle target/release/witan [--for 30m] [--seed N] [--first ACTION,...]
#       [--from /path/to/released/witan]
set -eu

[ $# -ge 2 ] || { echo "usage: $0 LIFECYCLE_BINARY WITAN_BINARY [--for TIME] [--seed N] [--first ACTION,...] [--from BINARY]" >&2; exit 2; }
lifecycle=$(realpath -e "$1")
witan=$(realpath -e "$2")
shift 2
root=$(realpath "$(dirname "$0")/../..")
package=$root/clients/typescript
pins=$root/scripts/lint/requirements.txt
venv=${XDG_CACHE_HOME:-$HOME/.cache}/witan/lifecycle

mkdir -p "$venv"
(
    flock 9
    sh "$root/scripts/install/install-clients.sh"
    . "$root/scripts/install/clients-node.sh"
    if ! cmp -s "$package/package-lock.json" "$package/node_modules/.installed"; then
        (cd "$package" && npm ci --no-audit --no-fund --loglevel=error)
        cp "$package/package-lock.json" "$package/node_modules/.installed"
    fi
    # This is for the dependencies: the run uses a copy of the client's sources.
    if ! cat "$pins" "$root/clients/python/pyproject.toml" | cmp -s - "$venv/installed"; then
        python3 -m venv --clear "$venv"
        "$venv/bin/pip" install --quiet --disable-pip-version-check --constraint "$pins" "$root/clients/python"
        cat "$pins" "$root/clients/python/pyproject.toml" >"$venv/installed"
    fi
) 9>"$venv.lock"
. "$root/scripts/install/clients-node.sh"

# Copies, so that edits and builds do not change a run in progress.
folder=$(mktemp -d -t witan-lifecycle.XXXXXX)
mkdir "$folder/bin"
cp "$witan" "$folder/bin/witan"
cp -r "$root/testnet/lifecycle/application.py" "$root/clients/python/src/witan" "$folder"
ln -s "$package/node_modules" "$folder"
cd "$package/test"
sed 's|"../dist/|"../src/|' lifecycle-application.ts | ../node_modules/.bin/esbuild --loader=ts --bundle --format=esm \
    --platform=node --packages=external --log-level=warning --outfile="$folder/application.mjs"
cd "$folder"
openssl ecparam -genkey -name prime256v1 -noout -out ca.key
openssl req -x509 -key ca.key -out ca.pem -subj /CN=lifecycle -addext keyUsage=critical,keyCertSign

# A variable such as WITAN_RPC would send the operator's commands to another network.
for name in $(env | sed -n 's/^\(WITAN_[A-Z0-9_]*\)=.*/\1/p'); do unset "$name"; done
export SSL_CERT_FILE="$folder/ca.pem" NODE_EXTRA_CA_CERTS="$folder/ca.pem" PATH="$venv/bin:$PATH"
# Outlives a signal to the process group, while the check stops its nodes.
trap : INT TERM HUP
if "$lifecycle" run "$folder/bin/witan" "$folder" "$@"; then
    rm -rf "$folder"
else
    echo "the history, the logs and the nodes' homes are kept in $folder" >&2
    exit 1
fi
