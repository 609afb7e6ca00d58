#!/bin/sh
# Installs conda-forge packages into a new folder, with the first conda tool on PATH. Exits with 127 if there is none.
#
#   scripts/install/conda.sh FOLDER [OPTION...] PACKAGE...
set -eu

folder=$1
shift
for tool in micromamba mamba conda; do
    command -v $tool >/dev/null 2>&1 || continue
    echo "installing from conda-forge with $tool, once: $*" >&2
    # An interrupted installation leaves a folder that the tools refuse.
    rm -rf "$folder"
    mkdir -p "$(dirname "$folder")"
    $tool create --quiet --yes --prefix "$folder" --override-channels --channel conda-forge "$@" </dev/null >&2 && exit
    rm -rf "$folder"
    exit 1
done
exit 127
