"""A job: Python source that defines `map` and `reduce`, and optionally `combine` and `TABLES`."""

import hashlib
import sys
import threading
import tokenize
import traceback
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from types import ModuleType
from typing import Any

from .errors import AnalyticsError
from .export import TABLES, Record

BUILT_IN = ("wordcount", "inverted-index", "audit")
# Two threads of a worker would each define the job's classes, and pickle accepts only the last definition.
_LOADING = threading.RLock()


@dataclass(frozen=True)
class Functions:
    map: Callable[[Record], Iterable[tuple[Any, Any]] | None]
    reduce: Callable[[Any, list[Any]], Any]
    combine: Callable[[Any, list[Any]], Any] | None
    tables: tuple[str, ...]


@dataclass(frozen=True)
class Job:
    """Workers receive the source, so they need not have the file."""

    filename: str
    source: str

    @staticmethod
    def load(name: str | Path) -> "Job":
        """Reads a built-in job, or a Python file."""
        built_in = Path(__file__).with_name("jobs") / f"{str(name).replace('-', '_')}.py"
        path = built_in if name in BUILT_IN else Path(name)
        try:
            with tokenize.open(path) as file:
                job = Job(str(path), file.read())
        except OSError as error:
            choices = ", ".join(BUILT_IN)
            raise AnalyticsError(f"cannot read {path}: {error.strerror}. A job is {choices} or a Python file") from None
        except (SyntaxError, UnicodeError) as error:
            raise AnalyticsError(f"cannot read {path}: {error}") from None
        job.functions()
        return job

    def functions(self) -> Functions:
        with _LOADING:
            return _compile(self)

    def failure(self, what: str, error: BaseException) -> AnalyticsError:
        """Describes an exception with the last line of the job that it passed."""
        lines = [frame.lineno for frame in traceback.extract_tb(error.__traceback__) if frame.filename == self.filename]
        place = f"{self.filename}:{lines[-1]}" if lines else self.filename
        return AnalyticsError(f"{what}: {type(error).__name__}: {error} ({place})")


@cache
def _compile(job: Job) -> Functions:
    module = ModuleType(f"witan_job_{hashlib.sha256(repr(job).encode()).hexdigest()}")
    module.__file__ = job.filename
    # Pickle finds the job's own classes here. A worker may hold several jobs.
    sys.modules[module.__name__] = module
    try:
        exec(compile(job.source, job.filename, "exec"), vars(module))
    except (Exception, SystemExit) as error:
        raise job.failure("the job cannot be loaded", error) from None
    names = vars(module)
    for required, arguments in (("map", "record"), ("reduce", "key, values")):
        if not callable(names.get(required)):
            raise AnalyticsError(f"{job.filename} does not define {required}({arguments})")
    tables = names.get("TABLES", ["state"])
    if not isinstance(tables, list | tuple) or not tables or any(table not in TABLES for table in tables):
        raise AnalyticsError(f"{job.filename}: TABLES must be a list of some of {', '.join(TABLES)}")
    return Functions(names["map"], names["reduce"], names.get("combine"), tuple(dict.fromkeys(tables)))
