"""The Makefile's targets get the binary of the chosen release, and benchmarks get it as it was released."""

import re
import sys
import tempfile
import unittest
from pathlib import Path
from unittest.mock import patch

from release import released

# Release 0.1.2 was recorded before its last commit, which changed no format and no interface.
RECORDED_AT = {("data", "e5fddfc"): "26b18b2", ("surface", "e5fddfc"): "3cc33c7"}


def record_commit(commit, source):
    source.mkdir(parents=True)
    (source / "commit").write_text(commit)


def record_arguments(arguments, source, target):
    # A build folder is normally inside the checkout, whose cargo settings apply to everything below it.
    assert not source.is_relative_to(target.parents[1]), source
    (target / "release").mkdir(parents=True)
    (target / "release" / "witan").write_text(" ".join([(source / "commit").read_text(), *arguments]))


class Baseline(unittest.TestCase):
    def build(self, make_target, folder, release="0.1.2"):
        makefile = (released.CHECKOUT / "Makefile").read_text().replace("$(FROM)", release)
        flags = re.search(rf'\n{make_target}:.*?released\.py "[^"]*"(.*?)\)', makefile, re.DOTALL)[1].split()
        with (
            patch.object(sys, "argv", ["released.py", folder, *flags]),
            patch("release.released.export", record_commit),
            patch("release.released.cargo", record_arguments),
            patch("release.released.provide_rocksdb"),
            patch("builtins.print") as printed,
        ):
            released.main()
        return Path(printed.call_args.args[0]).read_text()

    def test_make_bench_does_not_use_the_unoptimized_binary_of_the_upgrade_test(self):
        with tempfile.TemporaryDirectory() as folder:
            self.assertIn("opt-level=0", self.build("test-upgrade", folder))
            self.assertNotIn("--config", self.build("bench", folder))

    def test_releases_do_not_share_a_cached_binary(self):
        with tempfile.TemporaryDirectory() as folder:
            for release, commit in released.RELEASES.items():
                self.assertIn(commit, self.build("test-upgrade", folder, release))

    def test_make_starts_from_the_newest_release(self):
        default = re.search(r"\nFROM \?= (.*)", (released.CHECKOUT / "Makefile").read_text())[1]
        self.assertEqual(default, list(released.RELEASES)[-1])

    def test_every_release_is_recorded(self):
        for kind in ("data", "surface"):
            for commit in released.RELEASES.values():
                folder = Path("compat", kind, RECORDED_AT.get((kind, commit), commit))
                self.assertTrue((released.CHECKOUT / folder).is_dir(), folder)
