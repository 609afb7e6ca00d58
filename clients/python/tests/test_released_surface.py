"""The package keeps the exports of every release in compat/surface."""

import importlib.util
import sys
import tempfile
import unittest
from pathlib import Path
from unittest.mock import patch

import witan

sys.path.append(str(Path(__file__).resolve().parents[3] / "compat"))
from python_surface.exports import of_package
from python_surface.facts import breaks, check_or_record, collect

RETURNED = {"AsyncLease", "AsyncScan", "AsyncSubscription", "Lease", "Scan", "Subscription"}
SAMPLE = """
from typing import Literal
__all__ = ["Client", "Failure", "Wait", "slot"]
Wait = Literal["sealed", "applied"]
class Failure(ValueError):
    code: int
class Client:
    def __init__(self, url):
        self.url = self._hidden = url
    async def get(self, key, limit=1): ...
    def __enter__(self): ...
def slot(text): ...
"""


def surface_of(source):
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder) / "sample.py"
        path.write_text(source)
        spec = importlib.util.spec_from_file_location("sample", path)
        module = importlib.util.module_from_spec(spec)
        with patch.dict(sys.modules, sample=module):
            spec.loader.exec_module(module)
            return collect(of_package(module))


class ReleasedSurface(unittest.TestCase):
    def breaks_by(self, old, new):
        self.assertIn(old, SAMPLE)
        return list(breaks(surface_of(SAMPLE), surface_of(SAMPLE.replace(old, new))))

    def test_the_package_keeps_every_released_export(self):
        check_or_record("python.json", of_package(witan, RETURNED))

    def test_additions_and_private_changes_pass(self):
        for old, new in [
            ("limit=1", "limit=1, more=None"),
            ("(text)", "(text='')"),
            ('"applied"', '"applied", "accepted"'),
            ("code: int", "code: int; reason: str"),
            ("_hidden", "_renamed"),
        ]:
            self.assertEqual(self.breaks_by(old, new), [])

    def test_removals_and_changes_break(self):
        for old, new, expected in [
            ("slot", "place", "slot: removed"),
            ("def get", "def read", "Client.get: removed"),
            ("async def", "def", "Client.get: lost `coroutine function`"),
            ("key,", "name,", "Client.get: lost `takes key by name`"),
            ("key,", "key, *,", "Client.get: lost `takes limit at position 1`"),
            ("limit=1", "limit=2", "Client.get: lost `limit defaults to 1`"),
            ("url)", "url, token)", "Client(): now requires token"),
            ("self.url", "self._url", "Client.url: removed"),
            ("__enter__", "enter", "Client.__enter__: removed"),
            ("code:", "number:", "Failure.code: removed"),
            ("ValueError", "Exception", "Failure: lost `subclass of ValueError`"),
            ('"sealed", ', "", "Wait: lost `includes 'sealed'`"),
        ]:
            self.assertIn(expected, self.breaks_by(old, new))
