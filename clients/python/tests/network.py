"""A real network on loopback, in a temporary folder."""

import json
import os
import re
import shlex
import subprocess
import sys
import tempfile
import time
import unittest
import zlib
from contextlib import suppress
from itertools import count
from pathlib import Path

from witan import Client, SecretKey, Verifier, slot_of

DEADLINE_S = 300
SEED = int(os.environ.get("WITAN_TEST_SEED", "0"))
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith(("WITAN_", "PYTHON", "GIT_"))}
REPOSITORY = Path(__file__).resolve().parents[3]


def documented_command(example):
    """Returns the command line with which docs/clients.md runs an example module."""
    path = Path(example.__file__).relative_to(REPOSITORY)
    (arguments,) = re.findall(rf"^python {path}(.*)", (REPOSITORY / "docs/clients.md").read_text(), re.MULTILINE)
    return [sys.executable, example.__file__, *shlex.split(arguments, comments=True)]


def leftovers(description):
    """Returns the directory and the running nodes of a temporary network, including nodes that were restarted."""
    found = [description["dir"]] if os.path.exists(description["dir"]) else []
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        with suppress(OSError):
            if f"--home\0{description['dir']}/".encode() in path.read_bytes():
                found.append(path.parent.name)
    return found


def assert_removed(description):
    assert not (found := leftovers(description)), f"left behind: {found}"


def wait_until_removed(description):
    deadline = time.monotonic() + DEADLINE_S
    while leftovers(description) and time.monotonic() < deadline:
        time.sleep(0.05)
    assert_removed(description)


class WithNetwork(unittest.TestCase):
    """Starts one network for the tests of a class."""

    NODES, SHARDS, FLAGS = 1, 2, ""

    @classmethod
    def setUpClass(cls):
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.addClassCleanup(cls.witan, "testnet down")
        seed = zlib.crc32(f"{SEED} {cls.__name__}".encode())
        cls.witan(f"testnet up -d --seed {seed} --port-base 0 -n {cls.NODES} -s {cls.SHARDS} {cls.FLAGS}")
        network = json.loads((cls.folder / ".witan/local/testnet.json").read_text())
        cls.genesis = json.loads((cls.folder / ".witan/local/genesis.json").read_text())
        cls.urls = [node["rpc"] for node in network["nodes"]]
        cls.key = SecretKey(network["accounts"][0]["secret"])

    @classmethod
    def command(cls, *words, code=0):
        ran = subprocess.run(
            words, cwd=cls.folder, env=ENVIRONMENT, capture_output=True, text=True, timeout=DEADLINE_S, check=False
        )
        assert ran.returncode == code, f"{words} exited with {ran.returncode}:\n{ran.stdout}\n{ran.stderr}"
        return ran.stdout

    @classmethod
    def witan(cls, line):
        return cls.command(os.environ["WITAN"], *line.split())

    def options(self):
        return {"key": self.key, "verifier": Verifier(self.genesis), "timeout": DEADLINE_S, "retry_for": DEADLINE_S}

    def client(self, urls=None, **options):
        return self.enterContext(Client(urls or self.urls, **self.options() | options))

    def key_per_shard(self, prefix):
        """Each key has a hash tag, so it keeps its shard under any prefix or suffix."""
        keys = (f"{prefix}{{{number}}}" for number in count())
        return [
            next(key for key in keys if 4096 * shard // self.SHARDS <= slot_of(key) < 4096 * (shard + 1) // self.SHARDS)
            for shard in range(self.SHARDS)
        ]


class WithUpgradedNetwork(WithNetwork):
    """A network at the newest protocol version."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        # A slow machine must not abort cross-shard transactions.
        for operator in range(cls.genesis["operators"]["threshold"]):
            cls.witan(f"tx approve --set prepareTimeoutMs=60000 --from {operator}")
        cls.witan("chain upgrade")
