"""The results of a run: each suite's and each test's outcome and time."""

import time
from dataclasses import dataclass, field
from pathlib import Path
from xml.etree import ElementTree

SLOWEST_TESTS = 10
# CI services keep only the end of a long log, so the summary repeats the start of each failure.
CAUSE_LINES = 6
CAUSE_WIDTH = 200


@dataclass(frozen=True)
class Case:
    name: str
    seconds: float
    passed: bool
    cause: str = ""


@dataclass(frozen=True)
class Step:
    """A suite, a compilation or an installation."""

    name: str
    seconds: float
    passed: bool
    cases: list[Case] = field(default_factory=list)


def _cause(case: ElementTree.Element) -> str:
    texts = [it.text or it.get("message") or it.get("type", "") for it in case if it.tag in ("failure", "error")]
    lines = [line[:CAUSE_WIDTH] for text in texts for line in text.splitlines() if line.strip()]
    return "\n".join(lines[:CAUSE_LINES])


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
            _cause(case),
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
        lines.append("")
        for case in failed:
            lines += [f"FAILED {case.name}", *(f"    {line}" for line in case.cause.splitlines())]
        if cases:
            lines.append(f"{len(cases) - len(failed)} passed, {len(failed)} failed")
        minutes, seconds = divmod(round(time.monotonic() - self._started), 60)
        verdict = f"FAILED ({', '.join(self.failures())})" if self.failures() else "passed"
        lines.append(f"{title} {verdict} in {minutes} min {seconds} s")
        return "\n".join(lines)
