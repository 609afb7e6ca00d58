#!/usr/bin/env python3
"""Runs the workloads of `witan bench` on two node binaries in alternation. `make bench` runs it.

WITAN generates the load for both. Figures are medians, and ratios are taken within each pair of runs.
"""

import argparse
import json
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

READS = ["read_p50_ms", "blocks", "fallbacks"]
CONTENDED = ["ops_per_s", "blocks_per_op", "fallbacks"]
# For each row, its flags and the fields of the report that it compares.
ROWS: dict[str, tuple[str, list[str]]] = {
    "default": ("", ["tx_per_s", "cpu_us_per_tx", "share_of_limit"]),
    "new-signers": ("--workload new-signers", ["tx_per_s", "cpu_us_per_tx"]),
    "large-values": ("--workload large-values", ["tx_per_s"]),
    "hot-keys-1": ("--workload hot-keys --shards 1", CONTENDED),
    "hot-keys-3": ("--workload hot-keys --shards 3", CONTENDED),
    "read-raft": ("--workload strict-read", READS),
    "read-hotstuff": ("--workload strict-read --engine hotstuff --nodes 4", READS),
    "wide-read": ("--workload wide-read", READS),
    "read-mostly-1": ("--workload read-mostly --shards 1", [*CONTENDED, "read_p50_ms"]),
    "read-mostly-3": ("--workload read-mostly --shards 3", [*CONTENDED, "read_p50_ms"]),
    "rewrites-1": ("--workload rewrites --shards 1", CONTENDED),
    "rewrites-3": ("--workload rewrites --shards 3", CONTENDED),
    "across-0": ("--shards 2 --across 0 --samples 0", ["tx_per_s"]),
    "across-100": ("--shards 2 --across 100 --samples 0", ["tx_per_s"]),
    "trickle": ("--workload trickle", ["p50_ms"]),
    "one-client-bft": ("--workload one-client --engine hotstuff --nodes 4", ["p50_ms"]),
    "one-client-pbft": ("--workload one-client --engine pbft --nodes 4", ["p50_ms"]),
    "one-client": ("--workload one-client", ["p50_ms"]),
    "many-clients": ("--workload many-clients", ["tx_per_s"]),
    "wan-4": ("--link delay=50ms --target 3s", ["tx_per_s"]),
    "wan-7": ("--link delay=50ms --target 3s --nodes 7", ["tx_per_s"]),
    "wan-read": ("--link delay=50ms --workload wide-read", READS),
    "wan-hot-keys": ("--link delay=50ms --workload hot-keys --shards 3", CONTENDED),
    "wan-across": ("--link delay=50ms --shards 2 --across 100 --samples 0", ["tx_per_s"]),
    "disk": ("--workload large-values --clients 16 --batch 1 --keep", ["ledger_per_byte"]),
    "disk-signers": ("--workload new-signers --keep", ["ledger_per_byte"]),
}


def measure(witan: str, node: str, row: str, seconds: int, extra: list[str]) -> dict[str, float]:
    flags, fields = ROWS[row]
    # The report does not count the transactions of a warm-up, but the ledger holds them.
    warm_up = "0s" if "ledger_per_byte" in fields else "3s"
    with tempfile.TemporaryDirectory(prefix=".witan-bench-", dir=".") as folder:
        command = [witan, "bench", "--json", "--dir", folder, "--node-binary", node, *flags.split()]
        command += ["--warm-up", warm_up, "--for", f"{seconds}s", *extra]
        ran = subprocess.run(command, capture_output=True, text=True, check=False)
        if ran.returncode != 0:
            sys.exit(f"{row} on {node}: {ran.stderr}")
        document = json.loads(ran.stdout)
        report = document[0] if isinstance(document, list) else document
        if "ledger_per_byte" in fields:
            stored = sum(file.stat().st_size for file in Path(folder).glob("*/n0/data/ledger/**/*"))
            report["ledger_per_byte"] = stored / (report["transactions"] * report["tx_bytes"])
    if report.get("ops_per_s") == 0:
        sys.exit(f"{row} on {node}: no operation ended within {seconds} s")
    if "blocks_per_op" in fields:
        report["blocks_per_op"] = report["blocks"] / (report["ops_per_s"] * seconds)
    if "read_p50_ms" in fields:
        report["read_p50_ms"] = report["read_latency"]["p50_ms"]
    for problem in ("failed", "lost", "aborted", "other", "load_ran_out", "fallback_reasons"):
        if report.get(problem):
            print(f"{row} on {node}: {problem} = {report[problem]}", file=sys.stderr)
    return {field: report[field] for field in fields}


def compare(args: argparse.Namespace, row: str) -> Iterator[str]:
    old: list[dict[str, float]] = []
    new: list[dict[str, float]] = []
    sides = [(args.baseline, [], old), (args.witan, ["--signers"] if args.signers else [], new)]
    for _ in range(args.rounds):
        for node, extra, runs in sides:
            runs.append(measure(args.witan, node, row, args.seconds, extra))
        sides.reverse()
    for field in ROWS[row][1]:
        before, after = (statistics.median(run[field] for run in runs) for runs in (old, new))
        ratios = [ours[field] / theirs[field] for theirs, ours in zip(old, new, strict=True) if theirs[field]]
        spread = f"{statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})" if ratios else "-"
        yield f"{row:<15} {field:<16} {before:>10,.2f} {after:>10,.2f}  {spread}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("baseline", metavar="BASELINE", help="the binary to compare with")
    parser.add_argument("witan", metavar="WITAN", help="the binary under test")
    parser.add_argument("--rounds", type=int, default=5, help="pairs of runs (5)")
    parser.add_argument("--for", dest="seconds", type=int, default=10, help="seconds of each measurement (10)")
    parser.add_argument("--only", nargs="+", choices=ROWS, default=list(ROWS), help="the rows to measure (all)")
    parser.add_argument("--signers", action="store_true", help="give the nodes of WITAN remote signers")
    args = parser.parse_args()
    if min(args.rounds, args.seconds) < 1:
        parser.error("--rounds and --for are at least 1")
    print(f"{'WORKLOAD':<15} {'FIGURE':<16} {'BASELINE':>10} {'WITAN':>10}  RATIO", flush=True)
    for row in args.only:
        print(*compare(args, row), sep="\n", flush=True)


if __name__ == "__main__":
    main()
