"""Reads the suites and tiers of `tiers.toml`, and assigns Rust tests to them."""

import tomllib
from collections.abc import Collection, Iterable
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from pathlib import Path

CONFIG = Path(__file__).with_name("tiers.toml")


def matches(test: str, patterns: Iterable[str]) -> bool:
    return any(fnmatchcase(test, pattern) for pattern in patterns)


@dataclass(frozen=True)
class Suite:
    """Either Rust tests or commands. `tiers.toml` describes the fields."""

    name: str
    tests: list[str] = field(default_factory=list)
    programs: str = "unit"
    jobs_per_core: float = 1
    commands: list[str] = field(default_factory=list)
    install: list[str] = field(default_factory=list)
    minutes: int = 60


@dataclass(frozen=True)
class Tier:
    """`tiers.toml` describes the fields."""

    name: str
    stages: list[list[list[str]]]
    skip: list[str]
    sample: int = 1
    release: bool = False

    @property
    def suites(self) -> list[str]:
        return [suite for stage in self.stages for lane in stage for suite in lane]

    def stages_of(self, suites: Collection[str]) -> list[list[list[str]]]:
        """Returns the stages, reduced to these suites."""
        stages = [[[suite for suite in lane if suite in suites] for lane in stage] for stage in self.stages]
        return [list(filter(None, stage)) for stage in stages if any(stage)]


@dataclass(frozen=True)
class Selection:
    suites: dict[str, Suite]
    tiers: dict[str, Tier]

    @staticmethod
    def parse(text: str) -> "Selection":
        config = tomllib.loads(text)
        tiers: dict[str, Tier] = {}
        skip: list[str] = []
        # The file lists tiers from short to long, and a tier also skips what a longer one skips.
        for name, tier in reversed(config["tiers"].items()):
            skip = skip + tier.pop("skip", [])
            tiers[name] = Tier(name, skip=skip, **tier)
        return Selection({name: Suite(name, **suite) for name, suite in config["suites"].items()}, tiers)

    def suite_of(self, test: str) -> str:
        return next(suite.name for suite in self.suites.values() if matches(test, suite.tests))

    def select(self, tier: Tier, suite: str, tests: Iterable[str]) -> list[str]:
        return [test for test in tests if self.suite_of(test) == suite and not matches(test, tier.skip)]

    def stale_patterns(self, tests: list[str]) -> list[str]:
        """Returns the patterns that match none of the workspace's tests, as after a rename."""
        patterns = {pattern for tier in self.tiers.values() for pattern in tier.skip}
        patterns.update(*(suite.tests for suite in self.suites.values()))
        return sorted(pattern for pattern in patterns if not any(fnmatchcase(test, pattern) for test in tests))
