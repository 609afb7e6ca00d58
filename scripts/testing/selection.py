"""Assigns Rust tests to suites and tiers, following `tiers.toml`."""

import tomllib
from collections.abc import Iterable
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path

# The suite of every test that no pattern assigns, so that a new test cannot be left out.
DEFAULT_SUITE = "unit"


def matches(test: str, patterns: Iterable[str]) -> bool:
    return any(fnmatchcase(test, pattern) for pattern in patterns)


@dataclass(frozen=True)
class Tier:
    name: str
    suites: list[str]
    # Suites that run on the release build instead of the dev build.
    release: list[str]
    # Suites that run at the lowest CPU priority beside the others. They must not depend on real time.
    background: list[str]
    # Sweeps over seeds and crash points play one run in this many.
    sample: int
    # Patterns of the tests that the tier leaves to a longer one.
    skip: list[str]


@dataclass(frozen=True)
class Selection:
    # Patterns of the tests of each Rust suite but the default one.
    suites: dict[str, list[str]]
    tiers: dict[str, Tier]

    @staticmethod
    def load(path: Path) -> "Selection":
        config = tomllib.loads(path.read_text())
        tiers: dict[str, Tier] = {}
        skip: list[str] = []
        # The file lists tiers from short to long, and a tier also skips what a longer one skips.
        for name, tier in reversed(config["tiers"].items()):
            skip = skip + tier.get("skip", [])
            release, background = tier.get("release", []), tier.get("background", [])
            tiers[name] = Tier(name, tier["suites"], release, background, tier["sample"], skip)
        return Selection(config["suites"], tiers)

    def is_rust_suite(self, suite: str) -> bool:
        return suite == DEFAULT_SUITE or suite in self.suites

    def suite_of(self, test: str) -> str:
        return next((suite for suite, patterns in self.suites.items() if matches(test, patterns)), DEFAULT_SUITE)

    def includes(self, tier: Tier, suite: str, test: str) -> bool:
        return self.suite_of(test) == suite and not matches(test, tier.skip)

    def stale_patterns(self, tests: list[str]) -> list[str]:
        """Returns the patterns that match none of the workspace's tests, as after a rename."""
        patterns = {pattern for tier in self.tiers.values() for pattern in tier.skip}.union(*self.suites.values())
        return sorted(pattern for pattern in patterns if not any(fnmatchcase(test, pattern) for test in tests))
