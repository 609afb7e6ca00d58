"""Helpers of the deployment tests."""

import os
import subprocess
import time
from pathlib import Path

DEPLOY = Path(__file__).resolve().parent.parent
WITAN = os.environ["WITAN"]
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("WITAN")}
# Only a broken network misses it.
DEADLINE = 90


def run(*command, check=True, timeout=DEADLINE, env=None, **options):
    """Returns a command's output, with stderr."""
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
    ended = subprocess.run(command, check=False, timeout=timeout, env=ENVIRONMENT | (env or {}), **pipes, **options)
    if check and ended.returncode != 0:
        raise AssertionError(f"{command} exited with {ended.returncode}:\n{ended.stdout}")
    return ended.stdout


def until(what, observe, holds=bool):
    """Polls `observe` until its result passes `holds`, and returns that result."""
    deadline = time.monotonic() + DEADLINE
    while not holds(observed := observe()):
        if time.monotonic() > deadline:
            raise AssertionError(f"timed out: {what}\nlast observation: {observed}")
        time.sleep(0.2)
    return observed
