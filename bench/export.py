#!/usr/bin/env python3
"""Measures the time and peak memory of an export, its verification and the jobs. `make bench-export` runs it.

    bench/export.py WITAN ROWS...

One Raft validator holds the rows in four shards. Each has a 12-byte key and eight words from a vocabulary of 50,000.
Memory is the peak resident size of the command's largest process, so it does not include the node.
"""

import os
import random
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ANALYTICS = str(Path(sys.executable).with_name("witan-analytics"))
VOCABULARY = [f"word{number}" for number in range(50_000)]


def write_rows(path: Path, count: int) -> None:
    draw = random.Random(1)
    with path.open("w") as file:
        file.write("key,value\n")
        file.writelines(f"k{number:011},{' '.join(draw.choices(VOCABULARY, k=8))}\n" for number in range(count))


def measure(name: str, rows: int, command: list[str]) -> None:
    started = time.monotonic()
    process = subprocess.Popen(command, stdout=subprocess.DEVNULL)
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode, seconds = os.waitstatus_to_exitcode(status), time.monotonic() - started
    if process.returncode != 0:
        raise subprocess.CalledProcessError(process.returncode, command)
    rate, megabytes = rows / seconds, usage.ru_maxrss * 1024 / 1e6
    print(
        f"{rows:>10,} rows  {name:<22} {seconds:6.1f} s  {rate:>9,.0f} rows/s  {megabytes:4.0f} MB",
        flush=True,
    )


def run(witan: str, rows: int) -> None:
    def quietly(*words: str) -> None:
        subprocess.run([witan, *words], check=True, stdout=subprocess.DEVNULL)

    write_rows(Path("rows.csv"), rows)
    quietly("testnet", "up", "-d", "-n", "1", "-s", "4", "-e", "raft", "--permissioned", "--port-base", "0")
    try:
        quietly("import", "rows.csv")
        measure("export from a node", rows, [witan, "export", "--out", "ledger"])
    finally:
        quietly("testnet", "down")
    measure(
        "export from a snapshot", rows, [witan, "export", "--out", "copy", "--snapshot", "ledger/proof/state.snapshot"]
    )
    measure("verify", rows, [witan, "verify", "ledger"])
    for job in ("wordcount", "inverted-index", "audit"):
        measure(job, rows, [ANALYTICS, "run", job, "ledger"])


def main() -> None:
    witan = str(Path(sys.argv[1]).resolve())
    for rows in map(int, sys.argv[2:]):
        with tempfile.TemporaryDirectory() as folder:
            os.chdir(folder)
            run(witan, rows)


if __name__ == "__main__":
    main()
