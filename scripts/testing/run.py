#!/usr/bin/env python3
"""Runs a test tier, some of its suites, or the recorded failures. `make` calls this after installing RocksDB."""

import argparse
import math
import os
import shlex
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from threading import Event
from typing import TypeVar, cast

import builds
import process
from builds import CARGO, ROOT, TARGET, WORKSPACE, Programs
from failures import Failures, Job
from report import Report, Step, read_junit
from selection import CONFIG, Selection, Tier

REPORTS = ROOT / "target" / "test-reports"
# The `--test` targets that are compiled only for the suites that need them.
SEPARATE = ["acceptance", "sim"]
# More networks would compete for the disk, whatever the number of cores.
MAX_NETWORKS = 8
T = TypeVar("T")


class MissingPrerequisite(Exception):
    """A compilation or installation failed, and the report says so."""


@dataclass(frozen=True)
class Prepared:
    job: Job
    commands: list[list[str]]
    env: dict[str, str]


class Runner:
    def __init__(self, selection: Selection, folder: Path) -> None:
        self.selection = selection
        self.report = Report()
        self.failures = Failures(folder)
        self._folder = folder
        self._prerequisites: dict[str, object] = {}
        self._stop = Event()

    def run(self, tier: Tier, jobs: dict[str, Job]) -> None:
        for stage in tier.stages_of(jobs):
            # One after another, because cargo and apt hold locks.
            lanes = [list(filter(None, (self._prepare(tier, jobs[suite]) for suite in lane))) for lane in stage]
            with ThreadPoolExecutor(len(lanes)) as pool:
                try:
                    list(pool.map(self._run_lane, lanes))
                except KeyboardInterrupt:
                    self._stop.set()
                    raise

    def check_patterns(self) -> None:
        """Fails the run on a pattern without a test, provided that the run has compiled all test programs."""
        programs = [each for each in self._prerequisites.values() if isinstance(each, Programs)]
        if len(programs) > len(SEPARATE):
            for pattern in self.selection.stale_patterns([test for each in programs for test in each.tests]):
                self.report.add(Step(f"{CONFIG.name}: no test matches {pattern}", 0, passed=False))

    def _run_lane(self, lane: list[Prepared]) -> None:
        for prepared in lane:
            suite = self.selection.suites[prepared.job.suite]
            log, junit = self._folder / f"{suite.name}.log", self._junit(suite.name)
            log.unlink(missing_ok=True)
            junit.unlink(missing_ok=True)
            print(f"== {suite.name}", flush=True)
            started = time.monotonic()
            run = partial(process.run, env=prepared.env, log=log, seconds=60 * suite.minutes, stop=self._stop)
            try:
                passed = all(map(run, prepared.commands))
            except OSError as error:
                print(f"[{suite.name}] {error}", flush=True)
                passed = False
            if self._stop.is_set():
                return
            self._finish(prepared.job, Step(suite.name, time.monotonic() - started, passed, read_junit(junit)))

    def _finish(self, job: Job, step: Step) -> None:
        self.report.add(step)
        self.failures.record(job, step)

    def _junit(self, suite: str) -> Path:
        return self._folder / f"{suite}.xml"

    def _prepare(self, tier: Tier, job: Job) -> Prepared | None:
        """Installs and compiles what a job needs. If that fails, so does the job."""
        suite = self.selection.suites[job.suite]
        env = {"WITAN_TEST_SAMPLE": str(tier.sample), "WITAN_TEST_SEED": job.seed}
        try:
            for tool in suite.install:
                script = f"scripts/install/install-{tool}.sh"
                self._once(f"install {tool}", partial(subprocess.check_call, ["sh", script]))
            if suite.commands:
                commands = [[self._expand(tier, word) for word in shlex.split(line)] for line in suite.commands]
                return Prepared(job, commands, env | {"WITAN_TEST_JUNIT": str(self._junit(suite.name))})
            programs = self._programs(suite.programs)
            if suite.programs == "acceptance":
                env["WITAN_TEST_BINARY"] = self._expand(tier, "{witan}")
        except MissingPrerequisite:
            self._finish(job, Step(suite.name, 0, passed=False))
            return None
        tests = self.selection.select(tier, suite.name, programs.tests)
        # After a rename, only the whole suite is sure to include the test that failed.
        if job.tests and set(job.tests) <= set(tests):
            tests = job.tests
        cores = len(os.sched_getaffinity(0)) if sys.platform == "linux" else os.cpu_count() or 1
        threads = math.ceil(suite.jobs_per_core * cores)
        if suite.programs == "acceptance":
            threads = min(threads, MAX_NETWORKS)
        return Prepared(job, [programs.command(tests, threads, self._junit(suite.name))], env)

    def _expand(self, tier: Tier, word: str) -> str:
        if word == "{witan}" and tier.release:
            rocksdb = [sys.executable, "scripts/install/rocksdb.py", str(TARGET), "--release"]
            self._once("install RocksDB", partial(subprocess.check_call, rocksdb))
            # This package alone leaves out the `planted-faults` feature, so the binary is the one that users run.
            arguments = ["--locked", "--release", "--package=witan"]
            return str(self._once("compile release binary", partial(builds.compile_executable, arguments)))
        if word == "{witan}":
            self._programs("acceptance")
            return str(TARGET / "debug" / "witan")
        if word in ("{hello}", "{cases_driver}"):
            example = word.strip("{}")
            arguments = [*WORKSPACE, f"--example={example}"]
            return str(self._once(f"compile {example}", partial(builds.compile_executable, arguments)))
        return {"cargo": CARGO, "python3": sys.executable}.get(word, word)

    def _programs(self, kind: str) -> Programs:
        def compile_tests() -> Programs:
            targets = [f"--test={kind}"] if kind in SEPARATE else builds.targets_except(*SEPARATE)
            return builds.compile_tests(targets, self._folder / "programs" / kind)

        return self._once(f"compile {kind} tests", compile_tests)

    def _once(self, name: str, action: Callable[[], T]) -> T:
        """Runs a compilation or installation on first use, as a step of the report."""
        if name not in self._prerequisites:
            print(f"== {name}", flush=True)
            started = time.monotonic()
            try:
                self._prerequisites[name] = action()
            except (subprocess.CalledProcessError, OSError) as error:
                print(f"{name}: {error}", flush=True)
                self._prerequisites[name] = None
            self.report.add(Step(name, time.monotonic() - started, self._prerequisites[name] is not None))
        if self._prerequisites[name] is None:
            raise MissingPrerequisite
        return cast(T, self._prerequisites[name])


def main() -> int:
    selection = Selection.parse(CONFIG.read_text())
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tier", choices=[*selection.tiers, "retest"])
    parser.add_argument("suites", nargs="*", help="suites to run; default: all")
    arguments = parser.parse_args()
    is_rerun = arguments.tier == "retest"
    known = list(selection.suites) if is_rerun else selection.tiers[arguments.tier].suites
    suites = arguments.suites or known
    for suite in set(suites).difference(known):
        parser.error(f"{arguments.tier} has no suite {suite!r}; its suites are: {' '.join(known)}")
    seed = os.environ.get("WITAN_TEST_SEED", "0")
    if not (seed.isascii() and seed.isdigit() and int(seed) < 2**64):
        parser.error(f"WITAN_TEST_SEED must be an unsigned 64-bit integer, not {seed!r}")
    # A switch left in the shell would make tests overwrite their expectations, or change how they are judged.
    for name in [name for name in os.environ if name.startswith(("WITAN_WRITE_", "WITAN_SURFACE_", "NEXTEST_"))]:
        del os.environ[name]
    os.chdir(ROOT)

    runner = Runner(selection, REPORTS)
    jobs = runner.failures.open() if is_rerun else [Job(arguments.tier, suite, seed) for suite in suites]
    jobs = [job for job in jobs if job.suite in suites]
    if not jobs:
        print("no failure is recorded")
        return 0
    for tier in reversed(selection.tiers.values()):
        runner.run(tier, {job.suite: job for job in jobs if job.tier == tier.name})
    if not is_rerun:
        runner.check_patterns()
    print("\n" + runner.report.summary(" ".join([arguments.tier, *arguments.suites])))
    advice = "; `make retest` reruns the recorded failures" if runner.failures.open() else ""
    print(f"logs and the time of each test are in {REPORTS.relative_to(ROOT)}{advice}")
    return 1 if runner.report.failures() else 0


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
