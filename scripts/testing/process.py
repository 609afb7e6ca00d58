"""Runs a suite's command with a deadline and a log, and ends the processes that it leaves behind."""

import os
import re
import signal
import subprocess
import sys
import time
import uuid
from contextlib import suppress
from pathlib import Path
from threading import Event

# Every descendant inherits this variable, including the nodes, which leave their parent's process group.
MARKER = "TEST_SUITE_RUN"
POLL_SECONDS = 0.1
# The time that an interrupted command gets to remove its networks and to write its report.
GRACE_SECONDS = 15
# Thousands of these lines would hide a failure. The log keeps them.
QUICK_PASS = re.compile(r"\s*PASS \[\s*[0-4]\.\d+s\]")


def kill_marked(mark: str, number: signal.Signals) -> None:
    for environment in Path("/proc").glob("[0-9]*/environ"):
        with suppress(OSError):
            if f"{MARKER}={mark}".encode() in environment.read_bytes().split(b"\0"):
                os.kill(int(environment.parent.name), number)


def show(name: str, lines: list[bytes]) -> None:
    text = (line.decode(errors="replace") for line in lines)
    sys.stdout.write("".join(f"[{name}] {line}\n" for line in text if line and not QUICK_PASS.match(line)))
    sys.stdout.flush()


def run(command: list[str], env: dict[str, str], log: Path, seconds: float, stop: Event) -> bool:
    """Returns whether the command succeeds in time. Appends its output to `log`, and prints it under the log's name."""
    mark, deadline = uuid.uuid4().hex, time.monotonic() + seconds
    with log.open("ab", buffering=0) as output, log.open("rb") as reader:
        reader.seek(0, os.SEEK_END)
        env = os.environ | env | {MARKER: mark}
        child = subprocess.Popen(command, env=env, stdin=subprocess.DEVNULL, stdout=output, stderr=output)
        partial = b""
        try:
            while child.poll() is None and not stop.wait(POLL_SECONDS):
                *lines, partial = (partial + reader.read()).split(b"\n")
                show(log.stem, lines)
                if time.monotonic() > deadline:
                    output.write(f"\ntimed out after {seconds:g} s\n".encode())
                    break
            passed = child.poll() == 0
            # After Ctrl-C, a second signal would interrupt the cleanup.
            if not stop.is_set():
                kill_marked(mark, signal.SIGTERM)
            with suppress(subprocess.TimeoutExpired):
                child.wait(GRACE_SECONDS)
        finally:
            child.kill()
            child.wait()
            kill_marked(mark, signal.SIGKILL)
        show(log.stem, (partial + reader.read()).split(b"\n"))
    return passed
