"""The binary that benchmarks compare with is built as it was released."""

import re
import sys
import tempfile
import unittest
from pathlib import Path
from unittest.mock import patch

import released


def record_arguments(arguments, _source, target):
    (target / "release").mkdir(parents=True)
    (target / "release" / "witan").write_text(" ".join(arguments))


class Baseline(unittest.TestCase):
    def cargo_arguments(self, make_target, folder):
        makefile = (released.CHECKOUT / "Makefile").read_text()
        flags = re.search(rf'\n{make_target}:.*?released\.py "[^"]*"(.*?)\)', makefile, re.DOTALL)[1].split()
        with (
            patch.object(sys, "argv", ["released.py", folder, *flags]),
            patch("released.export"),
            patch("released.cargo", record_arguments),
            patch("builtins.print") as printed,
        ):
            released.main()
        return Path(printed.call_args.args[0]).read_text()

    def test_make_bench_does_not_use_the_unoptimized_binary_of_the_upgrade_test(self):
        with tempfile.TemporaryDirectory() as folder:
            self.assertIn("opt-level=0", self.cargo_arguments("test-upgrade", folder))
            self.assertNotIn("--config", self.cargo_arguments("bench", folder))
