"""The results of a run: each suite's and each test's outcome and time."""

import time
from dataclasses import dataclass, field
from pathlib import Path
from xml.etree import ElementTree

SLOWEST_TESTS = 10


@dataclass(frozen=True)
class Case:
    name: str
    seconds: float
    passed: bool


@dataclass(frozen=True)
class Step:
    """A suite, a compilation or an installation."""

    name: str
    seconds: float
    passed: bool
    cases: list[Case] = field(default_factory=list)


def read_junit(path: Path) -> list[Case]:
    """Returns the tests that ran. A linter has no report, and a suite that was killed has no complete one."""
    try:
        tree = ElementTree.parse(path)
    except (FileNotFoundError, ElementTree.ParseError):
        return []
    return [
        Case(
            f"{case.get('classname')} {case.get('name')}",
            float(case.get("time", 0)),
            case.find("failure") is None and case.find("error") is None,
        )
        for case in tree.iter("testcase")
        if case.find("skipped") is None
    ]


class Report:
    def __init__(self) -> None:
        self._steps: list[Step] = []
        self._started = time.monotonic()

    def add(self, step: Step) -> None:
        self._steps.append(step)
        print(f"== {step.name} {'passed' if step.passed else 'FAILED'} in {step.seconds:.0f} s", flush=True)

    def failures(self) -> list[str]:
        return [step.name for step in self._steps if not step.passed]

    def summary(self, title: str) -> str:
        cases = sorted((case for step in self._steps for case in step.cases), key=lambda case: -case.seconds)
        failed = [case for case in cases if not case.passed]
        lines = []
        if cases:
            lines += ["SECONDS  SLOWEST TESTS", *(f"{it.seconds:>7.0f}  {it.name}" for it in cases[:SLOWEST_TESTS]), ""]
        lines.append("SECONDS  TESTS  STEP")
        for step in self._steps:
            note = "" if step.passed else "  FAILED"
            lines.append(f"{step.seconds:>7.0f}  {len(step.cases) or '':>5}  {step.name}{note}")
        lines += ["", *(f"FAILED {case.name}" for case in failed)]
        if cases:
            lines.append(f"{len(cases) - len(failed)} passed, {len(failed)} failed")
        minutes, seconds = divmod(round(time.monotonic() - self._started), 60)
        verdict = f"FAILED ({', '.join(self.failures())})" if self.failures() else "passed"
        lines.append(f"{title} {verdict} in {minutes} min {seconds} s")
        return "\n".join(lines)
