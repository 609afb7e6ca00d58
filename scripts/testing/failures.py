"""The record of failures: the open ones, for `make retest`, and a log of all, which shows tests that fail at times."""

import json
import time
from dataclasses import asdict, dataclass, replace
from pathlib import Path

from report import Step


@dataclass(frozen=True)
class Job:
    """A suite to run."""

    tier: str
    suite: str
    # The value of WITAN_TEST_SEED.
    seed: str
    # The Rust tests to run, or None for the whole suite.
    tests: list[str] | None = None


class Failures:
    def __init__(self, folder: Path) -> None:
        self._open = folder / "failed"
        self._log = folder / "failures.log"
        self._open.mkdir(parents=True, exist_ok=True)

    def open(self) -> list[Job]:
        return [Job(**json.loads(path.read_text())) for path in sorted(self._open.iterdir())]

    def record(self, job: Job, step: Step) -> None:
        """Replaces the record of the job's suite and tier. If it failed without results, the whole job stays open."""
        path = self._open / f"{job.tier}.{job.suite}.json"
        if step.passed:
            path.unlink(missing_ok=True)
            return
        failed = [case.name for case in step.cases if not case.passed]
        path.write_text(json.dumps(asdict(replace(job, tests=failed or job.tests))))
        context = f"{time.strftime('%Y-%m-%dT%H:%M:%S')}\t{job.tier}\t{job.suite}\tseed {job.seed}"
        with self._log.open("a") as log:
            log.writelines(f"{context}\t{name}\n" for name in failed or ["the suite"])
