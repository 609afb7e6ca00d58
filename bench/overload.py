#!/usr/bin/env python3
"""Offers each engine multiples of its peak throughput. `make bench-overload` runs it.

Fails if an accepted put does not commit, another gets no retry hint, or a light client starves. Goodput, latency and
memory depend on the machine, so a missed aim is only noted.
"""

import argparse
import json
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from typing import Any

Report = dict[str, Any]

ENGINES = ["hotstuff", "pbft", "raft", "paxos", "primary-backup"]
# The load is signed ahead with a longer lifetime, so its latency is compared with the clients' default.
DEFAULT_LIFETIME_MS = 60_000
# The default timeout of tx_submit.
STARVED_AFTER_MS = 10_000


def failures(run: Report) -> Iterator[str]:
    if run["lost"]:
        fates = ", ".join(f"{count} {fate}" for fate, count in run["lost_fates"].items() if count)
        yield f"{run['lost']} puts were neither refused nor committed in time: {fates}"
    elif run["max_ms"] > DEFAULT_LIFETIME_MS:
        yield f"a put took {run['max_ms']:.0f} ms, which exceeds the default lifetime"
    if not run["accepted"]:
        yield "no put was accepted"
    if unhinted := run["refused_without_hint"] + run["unanswered"]:
        yield f"{unhinted} puts got no retry hint, {run['unanswered']} of them no answer: {run['last_failure']!s:.300}"
    light = run["light_client"]
    if not light["commits"] or light["failed"] or light["max_ms"] > STARVED_AFTER_MS:
        yield f"the light client starved: {light}"


def missed_aims(peak: Report, run: Report) -> list[str]:
    met = {
        "0.9 of the load offered": run["never_sent"] <= run["sent"] / 9,
        "goodput of 0.8": run["share_of_peak"] >= 0.8,
        "median of 2 s": run["p50_ms"] is not None and run["p50_ms"] <= 2000,
        "memory within 1.5 times": run["rss_mb"] <= 1.5 * peak["rss_mb"],
    }
    return [aim for aim, is_met in met.items() if not is_met]


def duration(ms: float | None) -> str:
    return "-" if ms is None else f"{ms:,.0f} ms"


def describe(peak: Report, run: Report) -> str:
    light = run["light_client"]
    least, most = run["hint_range_ms"] or (None, None)
    return (
        f"  {run['factor']:>2}x goodput {run['goodput_tx_per_s']:,.0f} tx/s ({run['share_of_peak']:.2f}), "
        f"p50 {duration(run['p50_ms'])}, {run['rss_mb']:.0f} MB ({run['rss_mb'] / peak['rss_mb']:.2f})\n"
        f"      offered {run['offered_tx_per_s'] / peak['tx_per_s']:.1f}x using {run['client_cores']:.2f} cores: "
        f"{run['accepted']:,} accepted, {run['refused_with_hint']:,} hints ({duration(least)} to {duration(most)})\n"
        f"      light client: {light['commits']} commits, {light['refusals']} refusals, p50 {duration(light['p50_ms'])}"
    )


def passes(args: argparse.Namespace, engine: str, node: str) -> bool:
    with tempfile.TemporaryDirectory(prefix=".witan-bench-", dir=".") as folder:
        command = [args.witan, "bench", "--json", "--dir", folder, "--node-binary", node, "--engine", engine]
        command += ["--overload", ",".join(args.factors), "--warm-up", f"{args.warm_up}s", "--for", f"{args.seconds}s"]
        ran = subprocess.run(command, capture_output=True, text=True, check=False)
    if ran.returncode != 0:
        print(f"{engine} on {node}: FAILED: {ran.stderr}{ran.stdout}", flush=True)
        return False
    [report] = json.loads(ran.stdout)
    peak = report["peak"]
    lines = [f"{engine} on {node}: peak {peak['tx_per_s']:,.0f} tx/s, {peak['rss_mb']:.0f} MB"]
    for run in report["overloads"]:
        lines.append(describe(peak, run))
        lines += [f"      missed aim: {aim}" for aim in missed_aims(peak, run)]
        lines += [f"      FAILED: {failure}" for failure in failures(run)]
    print(*lines, sep="\n", flush=True)
    return not any(any(failures(run)) for run in report["overloads"])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("witan", metavar="WITAN", help="the binary that generates the load")
    parser.add_argument("--node-binary", nargs="+", metavar="FILE", help="the nodes' binaries, in turn (WITAN)")
    parser.add_argument("--engines", nargs="+", choices=ENGINES, default=ENGINES, help="the engines to measure (all)")
    parser.add_argument("--factors", nargs="+", default=["3", "10"], help="multiples of the peak (3 10)")
    parser.add_argument("--warm-up", type=int, default=5, help="seconds of load before each measurement (5)")
    parser.add_argument("--for", dest="seconds", type=int, default=15, help="seconds of each measurement (15)")
    args = parser.parse_args()
    results = [passes(args, engine, node) for engine in args.engines for node in args.node_binary or [args.witan]]
    sys.exit(0 if all(results) else 1)


if __name__ == "__main__":
    main()
