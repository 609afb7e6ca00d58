"""Times the steps of a tier and prints them, slowest first."""

import subprocess
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

# Faster steps are listed only if they fail.
MIN_LISTED_SECONDS = 2.0


@dataclass(frozen=True)
class Step:
    name: str
    seconds: float
    passed: bool
    tests: int
    background: bool


class Report:
    def __init__(self) -> None:
        self._steps: list[Step] = []
        self._started = time.monotonic()

    def step(self, name: str, action: Callable[[], bool], tests: int = 0, background: bool = False) -> None:
        if not background:
            print(f"\n== {name}", flush=True)
        started = time.monotonic()
        try:
            passed = action()
        except (subprocess.CalledProcessError, OSError) as error:
            print(f"{name}: {error}", flush=True)
            passed = False
        self._steps.append(Step(name, time.monotonic() - started, passed, tests, background))

    def commands(self, name: str, commands: list[list[str]], cwd: Path, tests: int, background: bool) -> None:
        """Runs commands as one step, until one fails. In the background they use idle CPU and print when they end."""

        def passes(command: list[str]) -> bool:
            if not background:
                return subprocess.call(command, cwd=cwd) == 0
            idle = ["nice", "-n", "19", *command]
            run = subprocess.run(idle, cwd=cwd, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
            sys.stdout.write(f"\n== {name} (background)\n{run.stdout.decode(errors='replace')}== end of {name}\n")
            sys.stdout.flush()
            return run.returncode == 0

        self.step(name, lambda: all(map(passes, commands)), tests, background)

    def failures(self) -> list[str]:
        return [step.name for step in self._steps if not step.passed]

    def summary(self, title: str) -> str:
        lines = [f"{'SLOWEST STEPS':<32} {'TESTS':>6} {'SECONDS':>8}"]
        for step in sorted(self._steps, key=lambda step: -step.seconds):
            if step.seconds >= MIN_LISTED_SECONDS or not step.passed:
                notes = ("  background" if step.background else "") + ("" if step.passed else "  FAILED")
                lines.append(f"{step.name:<32} {step.tests or '':>6} {step.seconds:>8.0f}{notes}")
        minutes, seconds = divmod(round(time.monotonic() - self._started), 60)
        tests = sum(step.tests for step in self._steps)
        verdict = f"FAILED ({', '.join(self.failures())})" if self.failures() else "passed"
        lines.append(f"{title} {verdict} in {minutes} min {seconds} s, with {tests} Rust tests")
        return "\n".join(lines)
