import tempfile
import unittest
from pathlib import Path

from report import Report
from run import COMMANDS, CONFIG
from selection import DEFAULT_SUITE, Selection

EXAMPLE = """
[suites]
sim = ["net/all::*"]

[tiers.short]
suites = ["unit", "sim"]
sample = 5
skip = ["*::slow"]

[tiers.medium]
suites = ["unit", "sim"]
sample = 2
skip = ["*::slowest"]

[tiers.long]
suites = ["unit", "sim"]
sample = 1
"""
TESTS = ["net/all::fast", "net/all::slow", "net/all::slowest", "new/src::fast"]


def example():
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "tiers.toml")
        path.write_text(EXAMPLE)
        return Selection.load(path)


class SelectionTest(unittest.TestCase):
    def selected(self, tier, suite):
        selection = example()
        return [test for test in TESTS if selection.includes(selection.tiers[tier], suite, test)]

    def test_a_tier_also_skips_what_longer_tiers_skip(self):
        self.assertEqual(self.selected("short", "sim"), TESTS[:1])
        self.assertEqual(self.selected("medium", "sim"), TESTS[:2])
        self.assertEqual(self.selected("long", "sim"), TESTS[:3])

    def test_a_test_that_no_pattern_names_is_a_unit_test(self):
        self.assertEqual(self.selected("short", "unit"), ["new/src::fast"])

    def test_a_pattern_without_a_test_is_stale(self):
        self.assertEqual(example().stale_patterns(TESTS), [])
        self.assertEqual(example().stale_patterns(["new/src::slow"]), ["*::slowest", "net/all::*"])

    def test_the_full_tier_leaves_nothing_out(self):
        selection = Selection.load(CONFIG)
        full = selection.tiers["test-full"]
        self.assertEqual((full.skip, full.sample), ([], 1))
        self.assertCountEqual(full.suites, [DEFAULT_SUITE, *selection.suites, *COMMANDS])


class ReportTest(unittest.TestCase):
    def test_a_step_that_fails_or_cannot_start_fails_the_tier(self):
        report = Report()
        report.step("example that passes", lambda: True)
        self.assertIn("tier passed", report.summary("tier"))
        report.step("example that fails", lambda: False)
        report.step("example that cannot start", lambda: bool(Path("no such file").read_text()))
        self.assertEqual(report.failures(), ["example that fails", "example that cannot start"])
        self.assertIn("tier FAILED", report.summary("tier"))

    def test_a_failing_command_fails_its_step_in_the_foreground_and_in_the_background(self):
        report = Report()
        for background in (False, True):
            report.commands("passes", [["true"]], Path(), 0, background)
            report.commands(f"background={background}", [["false"], ["true"]], Path(), 0, background)
        self.assertEqual(report.failures(), ["background=False", "background=True"])
