#!/usr/bin/env python3
"""Counts what a transaction costs a node, by replaying one fixed load under callgrind. `make bench-count` runs it.

Each BINARY runs one Raft validator. Counts repeat where timings do not: name a binary twice to see by how much.
"""

import argparse
import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections import Counter
from pathlib import Path
from typing import Any

from callgrind import Callgrind, Profile
from witan import Put, SecretKey, Transaction

BLOCK_TRANSACTIONS = 1_000
# With a 10-byte key, a transaction has 256 bytes.
VALUE_BYTES = 85
SIGNERS, KEYS = 100, 100_000
START_TIMEOUT_S = 120
LIFETIME_MS = 1_800_000
MAX_WAIT_MS = 120_000

SIGNATURES = re.compile("curve25519|ed25519|sha512|subtle::")
HASHING = re.compile("sha256_block_data_order|lanes::|pulp::")
ALLOCATOR = re.compile(r"(_rjem_)?(mallocx?|calloc|realloc|rallocx|posix_memalign)$|operator new")
THREADS = {
    "event-loop": "event loop",
    "ledger-writer": "ledger writer",
    "rocksdb": "flushes and compactions",
    "log-writer": "log writer",
    "verify": "verifiers",
    "rpc": "RPC",
}

Figures = dict[str, float]


def sign_load(chain: bytes, layout: str, count: int) -> list[str]:
    """Builds the transactions of the `witan bench` workload with this name."""
    expires_at_ms = int(time.time() * 1000) + LIFETIME_MS
    signed = []
    for number in range(count):
        random = hashlib.shake_128(number.to_bytes(8)).digest(VALUE_BYTES)
        scattered = number * 0x9E3779B97F4A7C15 % 2**64
        if layout == "new-signers":
            signer, put = number, Put(f"n/{scattered % 2**32:08x}", random)
        else:
            signer, put = number % SIGNERS, Put(f"load/{scattered % KEYS:05x}", (random[:32] * 3)[:VALUE_BYTES])
        key = SecretKey(hashlib.sha256(signer.to_bytes(8)).digest())
        signed.append("0x" + bytes(Transaction(chain, key.address, number, expires_at_ms, (), (put,)).sign(key)).hex())
    return signed


def call(url: str, method: str, params: list[Any]) -> Any:
    body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params}).encode()
    request = urllib.request.Request(url, body, {"Content-Type": "application/json"})
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=600) as response:
        answer = json.load(response)
    if "error" in answer:
        raise OSError(f"{method}: {answer['error']['message']}")
    return answer["result"]


def submit_block(url: str, transactions: list[str]) -> None:
    """Submits them in one call, so that they form one block however the node's threads are scheduled."""
    refusals = [item for item in call(url, "tx_submitBatch", [transactions])["items"] if "error" in item]
    if refusals:
        sys.exit(f"the node refused a part of the load: {refusals[0]}")
    call(url, "tx_submit", [transactions[-1], "sealed", MAX_WAIT_MS])


def await_start(url: str, node: Callgrind, first: str) -> None:
    deadline = time.monotonic() + START_TIMEOUT_S
    while True:
        try:
            call(url, "tx_submit", [first, "sealed"])
        except OSError as error:
            if node.process.poll() is not None or time.monotonic() > deadline:
                sys.exit(f"the node did not start: {error}\n{(node.folder / 'output.log').read_text()[-2000:]}")
            time.sleep(0.5)
        else:
            return


def summarize(threads: list[tuple[str, Profile]]) -> Counter[str]:
    totals = Counter[str]({"instructions in signatures": 0, "instructions outside them": 0})
    totals.update({f"  {label}": 0 for label in [*THREADS.values(), "other threads"]})
    for name, profile in threads:
        label = next((label for start, label in THREADS.items() if name.startswith(start)), "other threads")
        for function, count in profile.instructions.items():
            if SIGNATURES.search(function):
                totals["instructions in signatures"] += count
            else:
                totals.update({"instructions outside them": count, f"  {label}": count})
                totals["instructions in SHA-256"] += count if HASHING.search(function) else 0
        totals["bytes hashed"] += hashed_bytes(profile)
        for (caller, callee), count in profile.calls.items():
            totals["allocations"] += count if ALLOCATOR.match(callee) and not ALLOCATOR.match(caller) else 0
            totals["ledger keys"] += count if name == "ledger-writer" and "MemTable::Add(" in callee else 0
    return totals


def hashed_bytes(profile: Profile) -> int:
    """Counts the 64-byte blocks that SHA-256 compressed, padding and idle lanes included."""
    # Valgrind offers AVX2 but no SHA extensions, so the node hashes one text with `ring`, or eight in lanes.
    lanes = {name: 1 if "block_data_order" in name else 8 for name in profile.instructions if HASHING.search(name)}
    compressing = (name for name in lanes if len(profile.executions[name]) > 1_000)
    return sum(64 * lanes[name] * profile.loop_passes(name) for name in compressing)


def measure(binary: str, args: argparse.Namespace, folder: Path) -> Figures:
    testnet = [binary, "--dir", str(folder), "--json", "testnet"]
    layout = ["-n", "1", "-e", "raft", "--permissioned", "--port-base", "0", "--max-tx-lifetime", "1h"]
    if b"--protocol" in subprocess.run([*testnet, "up", "--help"], stdout=subprocess.PIPE, check=True).stdout:
        layout += ["--protocol", "latest"]
    started = json.loads(subprocess.run([*testnet, "up", "-d", *layout], stdout=subprocess.PIPE, check=True).stdout)
    subprocess.run([*testnet, "down"], stdout=subprocess.DEVNULL, check=True)
    url, home = started["nodes"][0]["rpc"], Path(started["nodes"][0]["home"])
    first, *load = sign_load(bytes.fromhex(started["chain"][2:]), args.workload, args.transactions + 1)
    settings = {"WITAN_RPC__MAX_BATCH": str(BLOCK_TRANSACTIONS)}
    node = Callgrind([binary, "start", "--home", str(home)], folder, os.environ | settings)
    try:
        await_start(url, node, first)
        before = node.written_bytes()
        node.start()
        for start in range(0, len(load), BLOCK_TRANSACTIONS):
            submit_block(url, load[start : start + BLOCK_TRANSACTIONS])
        written, threads = node.written_bytes() - before, node.stop()
        blocks = call(url, "chain_getBlock", [1])["height"]
    finally:
        node.kill()
    if args.functions:
        print_functions(threads, args)
    totals = summarize(threads)
    totals["ledger bytes, in its log"] = written["ledger-writer"]
    totals["ledger bytes, right after"] = sum(file.stat().st_size for file in (home / "data/ledger").rglob("*"))
    # A start flushes the write-ahead log into tables.
    for words in (["up", "-d"], ["down"]):
        subprocess.run([*testnet, *words], stdout=subprocess.DEVNULL, check=True)
    totals["ledger bytes, in tables"] = sum(
        file.stat().st_size for file in (home / "data/ledger").iterdir() if file.suffix in (".sst", ".blob")
    )
    return {name: count / len(load) for name, count in totals.items()} | {"transactions in a block": len(load) / blocks}


def print_functions(threads: list[tuple[str, Profile]], args: argparse.Namespace) -> None:
    costs = Counter[tuple[str, str]]()
    for name, profile in threads:
        costs.update({(name, it): count for it, count in profile.instructions.items() if not SIGNATURES.search(it)})
    for (thread, function), count in costs.most_common(args.functions):
        print(f"{count / args.transactions:>9,.0f}  {thread:<15} {function[:140]}", file=sys.stderr)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binaries", metavar="BINARY", nargs="+", help="the first one is the baseline of the ratios")
    parser.add_argument("--workload", choices=["default", "new-signers"], default="default")
    parser.add_argument("--transactions", type=int, default=20_000, help="the size of the load (20,000)")
    parser.add_argument("--functions", type=int, default=0, metavar="N", help="also list the N costliest functions")
    args = parser.parse_args()
    if args.transactions < 1:
        parser.error("--transactions is at least 1")
    if shutil.which("valgrind") is None:
        sys.exit("valgrind is not installed (Debian: apt-get install valgrind)")
    runs = []
    for binary in args.binaries:
        with tempfile.TemporaryDirectory(prefix="witan-count-") as folder:
            runs.append(measure(str(Path(binary).resolve()), args, Path(folder)))
    print(f"{'PER TRANSACTION':<28}" + "".join(f"{Path(binary).name[-18:]:>20}" for binary in args.binaries))
    for name, baseline in runs[0].items():
        ratios = ["", *(f" ({run[name] / baseline:.3f})" if baseline else "" for run in runs[1:])]
        cells = (f"{run[name]:,.1f}{ratio}" for run, ratio in zip(runs, ratios, strict=True))
        print(f"{name:<28}" + "".join(f"{cell:>20}" for cell in cells))


if __name__ == "__main__":
    main()
