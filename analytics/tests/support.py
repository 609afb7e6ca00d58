"""A local network in a temporary folder, and the commands under test."""

import hashlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import pyarrow
from pyarrow import parquet

BIN = Path(sys.executable).parent
REPOSITORY = Path(__file__).resolve().parents[2]
ENVIRONMENT = {name: value for name, value in os.environ.items() if not name.startswith("WITAN_")}
DEADLINE_S = 300


class WithNetwork(unittest.TestCase):
    """Starts one validator with four shards for the tests of a class."""

    @classmethod
    def setUpClass(cls):
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        cls.addClassCleanup(cls.witan, "testnet", "down")
        cls.network = cls.witan("testnet", "up", "-d", "-n", "1", "--shards", "4", "--port-base", "0")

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
