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


def until(what, condition):
    deadline = time.monotonic() + DEADLINE
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise AssertionError(f"timed out: {what}")
        time.sleep(0.2)
    return result
