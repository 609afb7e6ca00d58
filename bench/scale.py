#!/usr/bin/env python3
"""Measures how a node's cost grows with the size of its network. `make bench-scale` runs it.

All nodes run on this machine, and CPU time is that of their processes.
"""

import argparse
import ctypes
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

MEMBERS_PER_SHARD = 4
# Low enough that sixteen nodes leave two cores partly idle.
TPS_PER_SHARD = 10
# Lets the startup's handshakes and first blocks end.
SETTLE_SECONDS = 3


class Failed(Exception):
    """A command of the binary failed."""


@dataclass(frozen=True)
class Network:
    witan: str
    folder: Path

    def run(self, *arguments: str) -> str:
        command = [self.witan, *arguments, "--dir", str(self.folder)]
        ran = subprocess.run(command, capture_output=True, text=True, check=False)
        if ran.returncode != 0:
            raise Failed(f"witan {' '.join(arguments[:2])}: {ran.stderr.strip()}")
        return ran.stdout

    def nodes(self) -> list[dict[str, Any]]:
        nodes: list[dict[str, Any]] = json.loads((self.folder / "local/testnet.json").read_text())["nodes"]
        return nodes

    def cpu_seconds(self) -> float:
        return sum(run_time(node["pid"]) for node in self.nodes())

    def blocks(self) -> int:
        body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": "node_status"}).encode()
        request = urllib.request.Request(self.nodes()[0]["rpc"], body, {"Content-Type": "application/json"})
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=30) as response:
            return sum(int(group["height"]) for group in json.load(response)["result"]["groups"])


def run_time(pid: int) -> float:
    """Reads a process's CPU clock, which includes ended threads. The tick counts in `stat` miss short wake-ups."""
    clock = ctypes.c_int()
    if error := ctypes.CDLL(None).clock_getcpuclockid(pid, ctypes.byref(clock)):
        raise OSError(error, f"process {pid} has no CPU clock")
    return time.clock_gettime(clock.value)


@contextmanager
def network(witan: str, *flags: str) -> Iterator[Network]:
    with tempfile.TemporaryDirectory(prefix=".witan-bench-", dir=".") as folder:
        started = Network(witan, Path(folder))
        try:
            started.run("testnet", "up", "-d", "--port-base", "0", *flags)
            time.sleep(SETTLE_SECONDS)
            yield started
        finally:
            subprocess.run([witan, "testnet", "down", "--dir", folder], capture_output=True, check=False)


def idle_cores(net: Network, seconds: int) -> float:
    """The median of one-second samples, which leaves out the empty block of each minute."""
    samples = []
    for _ in range(seconds):
        start, used = time.monotonic(), net.cpu_seconds()
        time.sleep(1)
        samples.append((net.cpu_seconds() - used) / (time.monotonic() - start))
    return statistics.median(samples)


def validators_row(args: argparse.Namespace, engine: str, count: int) -> str:
    with network(args.witan, "-n", str(count), "-e", engine) as net:
        idle = idle_cores(net, args.seconds)
        blocks, used, latencies = net.blocks(), net.cpu_seconds(), []
        for number in range(args.puts):
            start = time.monotonic()
            net.run("tx", "put", f"key-{number}", "value", "--wait", "sealed")
            latencies.append(time.monotonic() - start)
            # The other nodes finish this block meanwhile.
            time.sleep(latencies[-1] / 2)
        per_block = (net.cpu_seconds() - used) / (net.blocks() - blocks) / count
    return f"{idle:>10.3f} {statistics.median(latencies) * 1e3:>10.0f} {per_block * 1e3:>18.1f}"


def shards_row(args: argparse.Namespace, engine: str, shards: int) -> str:
    count = shards * MEMBERS_PER_SHARD
    names = [f"n{index}" for index in range(count)]
    members = ",".join(f"{shard + 1}={'+'.join(names[shard::shards])}" for shard in range(shards))
    with network(args.witan, "-n", str(count), "-e", engine, "-s", str(shards), "--group-nodes", members) as net:
        used, tps = net.cpu_seconds(), TPS_PER_SHARD * shards
        load = f"testnet load --json --cross-shard 0% --tps {tps} --for {args.seconds}s"
        applied = json.loads(net.run(*load.split()))["outcomes"]["applied"]
        per_transaction = (net.cpu_seconds() - used) / applied / MEMBERS_PER_SHARD
    return f"{count:>6} {applied:>10} {per_transaction * 1e3:>18.2f}"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("witan", metavar="WITAN", help="the binary under test")
    parser.add_argument("--engines", nargs="+", choices=["hotstuff", "pbft"], default=["hotstuff", "pbft"])
    parser.add_argument("--validators", nargs="*", type=int, default=[4, 16, 31, 64], metavar="COUNT")
    parser.add_argument("--shards", nargs="*", type=int, default=[1, 2, 4], metavar="COUNT")
    parser.add_argument("--for", dest="seconds", type=int, default=10, help="seconds of each measurement (10)")
    parser.add_argument("--puts", type=int, default=15, help="sequential puts for the latency (15)")
    args = parser.parse_args()
    if min(args.seconds, args.puts, *args.validators, *args.shards) < 1:
        parser.error("every count is at least 1")
    print(f"{os.cpu_count()} cores")
    tables = [
        ("VALIDATORS", f"IDLE CORES {'PUT, MS':>10} {'CPU MS/NODE/BLOCK':>18}", validators_row, args.validators),
        ("SHARDS", f"{'NODES':>6} {'COMMITTED':>10} {'CPU MS/MEMBER/TX':>18}", shards_row, args.shards),
    ]
    has_failed = False
    for name, columns, row, counts in tables:
        if counts:
            print(f"\n{'ENGINE':<9} {name:>10} {columns}")
        for engine in args.engines:
            for count in counts:
                try:
                    figures = row(args, engine, count)
                except Failed as error:
                    figures, has_failed = f"failed: {error}", True
                print(f"{engine:<9} {count:>10} {figures}", flush=True)
    sys.exit(1 if has_failed else 0)


if __name__ == "__main__":
    main()
