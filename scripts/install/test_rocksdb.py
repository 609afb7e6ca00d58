"""Each profile gets the right RocksDB, and nothing is compiled or installed without need."""

import os
import tempfile
import unittest
from pathlib import Path
from unittest.mock import patch

import rocksdb

VERSION = "1.2.3"


class Choice(unittest.TestCase):
    def setUp(self):
        self.build = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.static, self.shared = self.build / "librocksdb.a", rocksdb.shared_library(self.build, VERSION)
        self.steps = []
        self.enterContext(patch("rocksdb.static_library", self.compile))

    def compile(self, _build, *options):
        if not options:
            self.steps.append("compile")
            self.static.touch()
        return self.static

    def install(self, library, _version):
        self.steps.append("install")
        library.parent.mkdir(parents=True)
        library.touch()

    def libraries(self, needs_release):
        return rocksdb.libraries(self.build, VERSION, needs_release)

    def test_a_release_build_does_not_change_the_library_of_the_tests(self):
        with patch("rocksdb.install_shared", self.install):
            self.assertEqual(self.libraries(False), (self.shared, self.static))
            self.assertEqual(self.steps, ["install"])
            for needs_release in (True, False):
                self.assertEqual(self.libraries(needs_release), (self.shared, self.static))
        self.assertEqual(self.steps, ["install", "compile"])

    def test_a_compiled_library_serves_both_profiles(self):
        with patch("rocksdb.install_shared", self.install):
            for needs_release in (True, False):
                self.assertEqual(self.libraries(needs_release), (self.static, self.static))
        self.assertEqual(self.steps, ["compile"])

    def test_a_conda_tool_that_fails_or_installs_nothing_leads_to_the_sources(self):
        tool = self.build / "micromamba"
        for code in (0, 1):
            tool.write_text(f"#!/bin/sh\nexit {code}\n")
            tool.chmod(0o755)
            with patch.dict(os.environ, PATH=f"{self.build}:{os.environ['PATH']}"):
                self.assertEqual(self.libraries(False), (self.static, self.static))
            self.static.unlink()
        self.assertEqual(self.steps, ["compile", "compile"])
