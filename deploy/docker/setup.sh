#!/bin/sh
# Creates the homes v0 to v3 of a trial network, with unencrypted keys, in the current folder. Keeps existing ones.
set -eu

[ ! -e v3/genesis.json ] || exit 0
witan keys new --out operator.key --plain
witan genesis new trial --permissioned
for name in v0 v1 v2 v3; do
    witan init --home $name --plain --set node.name=$name --set p2p.advertise=$name:27000
    witan genesis add-validator $name/identity.json
done
witan genesis add-account operator.key --balance 1000000 --operator
seed=$(sed -n 's/.*"node": "\(.*\)".*/\1/p' v0/identity.json)@v0:27000
for name in v0 v1 v2 v3; do
    witan init --home $name --chain genesis.json --set p2p.peers="$seed"
done
