"""A local network in a temporary folder, and the commands under test."""

import hashlib
import json
import operator
import os
import shutil
import subprocess
import sys
import tempfile
import time
import unittest
import urllib.request
import zlib
from pathlib import Path

import pyarrow
from pyarrow import parquet

BIN = Path(sys.executable).parent
REPOSITORY = Path(__file__).resolve().parents[2]
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("WITAN_")}
DEADLINE_S = 300
SEED = int(os.environ.get("WITAN_TEST_SEED", "0"))


def until(what, observe, holds=bool):
    """Polls `observe` until its result passes `holds`, and returns that result."""
    deadline = time.monotonic() + DEADLINE_S
    while not holds(observed := observe()):
        assert time.monotonic() < deadline, f"timed out: {what}\nlast observation: {observed}\nWITAN_TEST_SEED={SEED}"
        time.sleep(0.05)
    return observed


class WithFolder(unittest.TestCase):
    """Runs commands in one temporary folder for the tests of a class."""

    @classmethod
    def setUpClass(cls):
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))

    @classmethod
    def command(cls, *words, code=0, **options):
        ran = subprocess.run(
            words,
            cwd=cls.folder,
            env=ENVIRONMENT,
            capture_output=True,
            text=True,
            timeout=DEADLINE_S,
            check=False,
            **options,
        )
        assert ran.returncode == code, f"{words} exited with {ran.returncode}:\n{ran.stdout[-2000:]}\n{ran.stderr}"
        return ran

    @classmethod
    def witan(cls, *words, **options):
        return json.loads(cls.command(os.environ["WITAN"], "--json", *words, **options).stdout)

    @classmethod
    def analytics(cls, *words, **options):
        return cls.command(BIN / "witan-analytics", *words, **options)

    def results(self, *words, **options):
        lines = self.analytics("run", *words, **options).stdout.splitlines()
        return [(result["key"], result["value"]) for result in map(json.loads, lines)]

    def copy(self, export):
        return Path(shutil.copytree(self.folder / export, self.folder / self.id()))


class WithNetwork(WithFolder):
    """Starts one validator with four shards for the tests of a class."""

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.addClassCleanup(cls.witan, "testnet", "down")
        seed = str(zlib.crc32(f"{SEED} {cls.__name__}".encode()))
        cls.network = cls.witan("testnet", "up", "-d", "-n", "1", "--shards", "4", "--port-base", "0", "--seed", seed)

    @classmethod
    def heights(cls, field):
        body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": "node_status"}).encode()
        request = urllib.request.Request(cls.network["nodes"][0]["rpc"], body, {"content-type": "application/json"})
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=DEADLINE_S) as response:
            return [group[field] for group in json.load(response)["result"]["groups"]]

    @classmethod
    def export(cls, *flags):
        """Exports to `ledger` once all blocks so far are sealed, because an export omits the others."""
        heights = cls.heights("height")
        until(
            f"the heights {heights} are sealed",
            lambda: cls.heights("sealedHeight"),
            lambda sealed: all(map(operator.ge, sealed, heights)),
        )
        return cls.witan("export", "--out", "ledger", *flags)


def unpack(fixture, folder):
    archive = REPOSITORY / f"cli/tests/acceptance/fixtures/{fixture}.tar.gz"
    subprocess.run(["tar", "-xzf", archive, "-C", folder], check=True)


def doctor(export, table, change):
    """Rewrites the first file of a table whose rows `change` alters, and updates the manifest to match."""
    manifest = json.loads((export / "manifest.json").read_text())
    for entry in (entry for entry in manifest["files"] if entry["path"].startswith(f"{table}/")):
        path = export / entry["path"]
        before = parquet.read_table(path)
        rows = change(before.to_pylist())
        if rows != before.to_pylist():
            after = pyarrow.Table.from_pylist(rows, before.schema)
            parquet.write_table(after, path, write_statistics=False, store_schema=False)
            entry.update(
                rows=len(rows), bytes=path.stat().st_size, sha256=hashlib.sha256(path.read_bytes()).hexdigest()
            )
            (export / "manifest.json").write_text(json.dumps(manifest))
            return entry["path"]
    raise AssertionError(f"no row of {table} was changed")
