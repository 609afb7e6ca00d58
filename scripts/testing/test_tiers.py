import os
import select
import tempfile
import unittest
from pathlib import Path
from threading import Event

import process
from failures import Failures, Job
from report import Case, Report, Step, read_junit
from run import Runner
from selection import CONFIG, Selection

EXAMPLE = Selection.parse("""
[suites]
sim.tests = ["net::sim *"]
unit.tests = ["*"]
good.commands = ["echo fine"]
bad.commands = ["false", "true"]
absent.commands = ["no-such-program"]
unprepared = { install = ["no-such-tool"], commands = ["true"] }

[tiers]
short = { stages = [[["unit", "sim"]]], skip = ["* slow"] }
medium = { stages = [[["unit", "sim"]]], skip = ["* slowest"] }
long = { stages = [[["unit", "sim"]]] }
commands = { stages = [[["bad", "absent"], ["unprepared"]], [["good"]]] }
""")
TESTS = ["net::sim fast", "net::sim slow", "net::sim slowest", "new fast"]
JUNIT = """<testsuites><testsuite>
<testcase classname="net" name="passes" time="1.5"/>
<testcase classname="net" name="fails" time="2"><failure>left: 1

right: 2</failure></testcase>
<testcase classname="net" name="crashes" time="3"><error type="SIGABRT"/></testcase>
<testcase classname="net" name="skipped"><skipped/></testcase>
</testsuite></testsuites>"""


class SelectionTest(unittest.TestCase):
    def selected(self, tier, suite):
        return EXAMPLE.select(EXAMPLE.tiers[tier], suite, TESTS)

    def test_a_tier_also_skips_what_longer_tiers_skip(self):
        self.assertEqual(self.selected("short", "sim"), TESTS[:1])
        self.assertEqual(self.selected("medium", "sim"), TESTS[:2])
        self.assertEqual(self.selected("long", "sim"), TESTS[:3])

    def test_a_test_that_no_other_suite_names_is_a_unit_test(self):
        self.assertEqual(self.selected("short", "unit"), ["new fast"])
        self.assertEqual(Selection.parse(CONFIG.read_text()).suite_of("new fast"), "unit")

    def test_a_pattern_without_a_test_is_stale(self):
        self.assertEqual(EXAMPLE.stale_patterns(TESTS), [])
        self.assertEqual(EXAMPLE.stale_patterns(["new slow"]), ["* slowest", "net::sim *"])

    def test_the_full_tier_leaves_out_only_the_engine_matrix_and_the_searches(self):
        selection = Selection.parse(CONFIG.read_text())
        full = selection.tiers["test-full"]
        self.assertEqual((full.skip, full.sample), ([], 1))
        searches = selection.tiers["test-searches"].suites
        self.assertCountEqual([*full.suites, "matrix", *searches], selection.suites)


class RunTest(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_a_suite_that_fails_or_cannot_start_is_recorded_and_later_stages_run(self):
        runner, tier = Runner(EXAMPLE, self.folder), EXAMPLE.tiers["commands"]
        runner.run(tier, {suite: Job(tier.name, suite, "7") for suite in tier.suites})
        self.assertIn("tier FAILED", runner.report.summary("tier"))
        expected = [Job("commands", suite, "7") for suite in ["absent", "bad", "unprepared"]]
        self.assertEqual(Failures(self.folder).open(), expected)
        self.assertEqual((self.folder / "good.log").read_text(), "fine\n")

    def test_failed_tests_stay_open_until_they_pass_in_their_tier_and_stay_in_the_log(self):
        (self.folder / "unit.xml").write_text(JUNIT)
        cases, failures = read_junit(self.folder / "unit.xml"), Failures(self.folder)
        self.assertEqual((len(cases), cases[0]), (3, Case("net passes", 1.5, True)))
        failures.record(Job("long", "unit", "7"), Step("unit", 1, False, cases))
        failures.record(Job("short", "unit", "7"), Step("unit", 1, True))
        rerun = Job("long", "unit", "7", ["net fails", "net crashes"])
        self.assertEqual(failures.open(), [rerun])
        failures.record(rerun, Step("unit", 1, False))
        self.assertEqual(failures.open(), [rerun])
        failures.record(rerun, Step("unit", 1, True))
        self.assertEqual(failures.open(), [])
        self.assertIn("long\tunit\tseed 7\tnet fails\n", (self.folder / "failures.log").read_text())

    def test_the_summary_shows_the_cause_of_each_failure(self):
        (self.folder / "unit.xml").write_text(JUNIT)
        report = Report()
        report.add(Step("unit", 1, False, read_junit(self.folder / "unit.xml")))
        expected = "FAILED net crashes\n    SIGABRT\nFAILED net fails\n    left: 1\n    right: 2\n"
        self.assertIn(expected, report.summary("short"))

    def test_a_command_fails_at_its_deadline(self):
        log = self.folder / "slow.log"
        self.assertFalse(process.run(["sleep", "60"], {}, log, 0.1, Event()))
        self.assertIn("timed out after 0.1 s", log.read_text())

    def test_a_detached_process_ends_with_its_suite(self):
        fifo = self.folder / "fifo"
        os.mkfifo(fifo)
        reader = os.open(fifo, os.O_RDONLY | os.O_NONBLOCK)
        self.addCleanup(os.close, reader)
        detach = "import subprocess as s; s.Popen(['sleep', '60'], stdout=open('%s', 'w'), start_new_session=True)"
        self.assertTrue(process.run(["python3", "-c", detach % fifo], {}, self.folder / "leak.log", 60, Event()))
        self.assertEqual(select.select([reader], [], [], 30)[0], [reader], "the process still holds the pipe")
