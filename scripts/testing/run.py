#!/usr/bin/env python3
"""Runs a test tier, or some of its suites, and prints the slowest steps. `make` calls this after installing RocksDB."""

import argparse
import os
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from programs import ACCEPTANCE, CARGO, ROOT, Build, build, targets_without_acceptance
from report import Report
from selection import Selection, Tier

CONFIG = Path(__file__).with_name("tiers.toml")
UNITTEST = [sys.executable, "-m", "unittest", "discover", "--quiet", "--buffer", "--start-directory"]
INSTALL_NGINX = ["sh", "scripts/install-nginx.sh"]

# The suites that are not Rust test programs. "{witan}" and the like stand for a binary or an example of the build.
COMMANDS = {
    "format": [[CARGO, "fmt", "--all", "--check"]],
    "clippy": [[CARGO, "clippy", "--locked", "--workspace", "--all-targets", "--", "-D", "warnings"]],
    "doc": [["env", "RUSTDOCFLAGS=-Dwarnings", CARGO, "doc", "--locked", "--workspace", "--no-deps", "--keep-going"]],
    "doctests": [[CARGO, "test", "--locked", "--workspace", "--doc", "--quiet"]],
    "scripts": [
        ["scripts/lint/run.sh"],
        [*UNITTEST, "scripts"],
        [*UNITTEST, "scripts/testing"],
    ],
    "clients": [["sh", "scripts/install-clients.sh"], ["sh", "scripts/test-clients.sh", "{witan}", "{hello}"]],
    "python": [["sh", "scripts/install-clients.sh"], ["sh", "clients/python/tests/run.sh", "{witan}"]],
    "explorer": [
        ["sh", "scripts/install-clients.sh"],
        ["sh", "scripts/install-chromium.sh"],
        INSTALL_NGINX,
        ["sh", "scripts/test-web.sh", "{witan}"],
    ],
    "analytics": [["sh", "analytics/tests/run.sh", "{witan}"]],
    "analytics-long": [["sh", "analytics/tests/run.sh", "{witan}", "--pattern", "long_*"]],
    "deploy": [["sh", "deploy/tests/run.sh", "{witan}"]],
    "upgrade": [["make", "--no-print-directory", "test-upgrade"]],
    "api": [["make", "--no-print-directory", "api-check"]],
}


class Runner:
    def __init__(self, selection: Selection, tier: Tier) -> None:
        self.selection = selection
        self.tier = tier
        self.report = Report()
        self._builds: dict[str, Build | None] = {}

    def run(self, suites: list[str]) -> None:
        # Compiling comes first: it needs every core, and cargo's lock.
        for suite in filter(self._needs_build, suites):
            self._build("dev")
            self._build(self._profile(suite))
        # Tests of real networks mostly wait, so suites that only compute use the idle CPU time.
        background = [suite for suite in suites if suite in self.tier.background and ACCEPTANCE in suites]
        pool = ThreadPoolExecutor(max_workers=1)
        try:
            results = [pool.submit(self._run_suite, suite, True) for suite in background]
            for suite in suites:
                if suite not in background:
                    self._run_suite(suite, False)
            for result in results:
                result.result()
        finally:
            pool.shutdown(cancel_futures=True)

    def _needs_build(self, suite: str) -> bool:
        if self.selection.is_rust_suite(suite):
            return True
        return any(word.startswith("{") for command in COMMANDS[suite] for word in command)

    def _profile(self, suite: str) -> str:
        return "release" if suite in self.tier.release else "dev"

    def _run_suite(self, suite: str, background: bool) -> None:
        paths: dict[str, str] = {}
        if self._needs_build(suite):
            dev, built = self._build("dev"), self._build(self._profile(suite))
            if dev is None or built is None:
                return
            if self.selection.is_rust_suite(suite):
                self._run_programs(suite, built, background)
                return
            # Examples come from the dev build in every tier.
            paths = {f"{{{name}}}": str(path) for name, path in (dev.executables | built.executables).items()}
        commands = [[paths.get(word, word) for word in command] for command in COMMANDS[suite]]
        self.report.commands(suite, commands, ROOT, 0, background)

    def _run_programs(self, suite: str, built: Build, background: bool) -> None:
        selected = partial(self.selection.includes, self.tier, suite)
        runs = [(each, [test for test in each.tests if selected(each.full_name(test))]) for each in built.programs]
        runs = [(program, tests) for program, tests in runs if tests]
        if suite == ACCEPTANCE:
            self.report.commands("install nginx", [INSTALL_NGINX], ROOT, 0, background)
        for program, tests in runs:
            name = suite if len(runs) == 1 else f"{suite}: {program.crate}/{program.target}"
            command = program.command(tests, self.tier.sample)
            self.report.commands(name, [command], program.folder, len(tests), background)
        if not runs:
            self.report.step(f"{suite}: no test is selected", lambda: False)

    def _build(self, profile: str) -> Build | None:
        """Compiles a profile on first use. Returns None if that fails, which the report then shows."""
        if profile not in self._builds:
            self._builds[profile] = None
            self.report.step(f"compile ({profile})", partial(self._compile, profile))
        return self._builds[profile]

    def _compile(self, profile: str) -> bool:
        if profile == "release":
            # This package alone leaves out the `planted-faults` feature, so the binary is the one that users run.
            self._builds[profile] = build(["--release", "-p", "witan", "--test", ACCEPTANCE])
            return True
        # Always the whole workspace: another set of packages has other features, and would compile dependencies again.
        if ACCEPTANCE not in self.tier.suites:
            self._builds[profile] = build(["--workspace", *targets_without_acceptance()])
            return True
        built = self._builds[profile] = build(["--workspace"])
        tests = [program.full_name(test) for program in built.programs for test in program.tests]
        stale = self.selection.stale_patterns(tests)
        for pattern in stale:
            print(f"{CONFIG.relative_to(ROOT)}: no test matches {pattern}", flush=True)
        return not stale


def main() -> int:
    selection = Selection.load(CONFIG)
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("tier", choices=selection.tiers)
    parser.add_argument("suites", nargs="*", help="suites to run; default: all suites of the tier")
    arguments = parser.parse_args()
    tier = selection.tiers[arguments.tier]
    for suite in arguments.suites:
        if suite not in tier.suites:
            parser.error(f"{tier.name} has no suite {suite!r}; its suites are: {' '.join(tier.suites)}")
    # A switch left in the shell would make tests overwrite their expectations instead of checking them.
    for name in [name for name in os.environ if name.startswith("WITAN_WRITE_")]:
        del os.environ[name]
    runner = Runner(selection, tier)
    runner.run(arguments.suites or tier.suites)
    print("\n" + runner.report.summary(" ".join([tier.name, *arguments.suites])))
    return 1 if runner.report.failures() else 0


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
