#!/bin/sh
# Takes every measurement of docs/performance.md, one after another. `make bench-all` builds the programs and runs it.
#
#   bench/all.sh BASELINE WITAN FOLDER_OF_DEVELOPMENT_EXAMPLES FOLDER_OF_RELEASE_EXAMPLES
set -eu

[ $# -eq 4 ] || { echo "usage: $0 BASELINE WITAN DEVELOPMENT_EXAMPLES RELEASE_EXAMPLES" >&2; exit 2; }
baseline=$1 witan=$2 examples=$3 optimized=$4
root=$(realpath "$(dirname "$0")/..")
python=$(sh "$root/bench/install.sh")/bin/python
analytics=$(sh "$root/analytics/install.sh")/bin/python
status=0

# A failure does not cost the other measurements.
measure() {
    printf '\n$ %s\n' "$*"
    "$@" || status=1
}
compare() { measure python3 "$root/bench/compare.py" --rounds 3 --for 5 "$@"; }
etcd() { measure python3 "$root/bench/etcd.py" --witan "$witan" --load "$optimized/etcd_load" --rounds 3 --for 3 "$@"; }

compare "$baseline" "$witan" --only default new-signers large-values trickle one-client many-clients wan-4 \
    read-hotstuff hot-keys-1 hot-keys-3
etcd
etcd --clients 1
etcd --clients 1 --reads
compare "$witan" "$witan" --signers --only default one-client-bft one-client-pbft
for _ in 1 2 3; do
    measure "$witan" bench -s 2 --across 0,100 --commit two-phase,three-phase --samples 100
    measure "$witan" bench --for 5s --warm-up 3s --workload tokens
done
engines=hotstuff,pbft,raft,paxos,primary-backup
measure "$witan" bench -e $engines --tolerate 1 --for 5s --warm-up 3s
measure "$witan" bench -e $engines --tolerate 1 --for 5s --warm-up 1s --rate 100
measure "$witan" bench --keys 1000000 --for 120s
measure python3 "$root/bench/overload.py" "$witan" --for 10
measure python3 "$root/bench/scale.py" "$witan" --validators 4 16 64 --shards 1 4 --for 5
measure "$examples/snapshot_speed" "$witan" 1000000
measure "$examples/move_speed" "$witan" 100000
measure "$examples/epoch_pause" "$witan"
measure "$analytics" "$root/bench/export.py" "$witan" 1000000
measure python3 "$root/scripts/testing/import-debian.py" "$witan"
measure "$optimized/contract_speed"
measure "$examples/put_cost"
measure "$python" -B "$root/bench/count.py" "$baseline" "$witan"
exit $status
