"""Runs a job on Dask, which schedules its tasks and repeats those of a lost worker."""

import heapq
import logging
import math
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from dask.delayed import delayed
from distributed import Client, KilledWorker, as_completed

from . import cpus, tasks
from .errors import AnalyticsError
from .export import Export
from .job import Job

# The input for each partition, which a reduce task holds in memory. Small inputs still get several.
PARTITION_ROWS = 65_536
PARTITION_BYTES = 8 * 1024 * 1024
MIN_PARTITIONS = 8
CONNECT_TIMEOUT_S = 10


def run(
    job: Job,
    export: Export,
    *,
    scheduler: str | None = None,
    work: str | Path | None = None,
    progress: Callable[[int, int], None] = lambda done, total: None,
) -> Iterator[str]:
    """Yields one JSON line for each key, in key order. Nothing is yielded before every task has succeeded.

    Without `scheduler`, it starts a local cluster. Workers must see the export and `work` under the same paths.
    `progress` receives the number of finished tasks, and that of all tasks.
    """
    files = [file for table in job.functions().tables for file in export.files_of(table)]
    if not files:
        raise AnalyticsError("the export has none of the job's tables: export it again with --blocks ..")
    shares = sum(max(file.rows / PARTITION_ROWS, file.size / PARTITION_BYTES) for file in files)
    partitions = max(MIN_PARTITIONS, math.ceil(shares))
    parent = Path(work or ("." if scheduler else tempfile.gettempdir())).resolve()
    with tempfile.TemporaryDirectory(prefix=".witan-analytics-", dir=parent, ignore_cleanup_errors=True) as name:
        # Wrapped as they are, or Dask would search their fields for tasks.
        folder, shipped = Path(name), delayed(job, traverse=False)
        mapped = [delayed(tasks.map_file)(shipped, delayed(file, traverse=False), partitions, folder) for file in files]
        inputs = delayed(list)(mapped)
        reduced = [delayed(tasks.reduce_partition)(shipped, number, inputs, folder) for number in range(partitions)]
        with _connect(scheduler, len(files)) as client:
            try:
                futures = client.compute([*mapped, *reduced])
                for done, _ in enumerate(as_completed(futures, with_results=True), 1):  # type: ignore[no-untyped-call]
                    progress(done, len(futures))
                paths = client.gather(futures[len(mapped) :])
            except KilledWorker as error:
                raise AnalyticsError(
                    f"one task has killed several workers, perhaps by using all memory: {error}"
                ) from None
        for _, line in heapq.merge(*map(tasks.read_results, paths)):
            yield line


@contextmanager
def _connect(scheduler: str | None, files: int) -> Iterator[Any]:
    local = {
        "n_workers": min(files, cpus.available()),
        "threads_per_worker": 1,
        "host": "127.0.0.1",
        "dashboard_address": None,
        "scheduler_kwargs": {"dashboard_address": "127.0.0.1:0"},
        "silence_logs": logging.CRITICAL,
    }
    try:
        client = Client(scheduler, timeout=CONNECT_TIMEOUT_S, **({} if scheduler else local))  # type: ignore[no-untyped-call]
    except (OSError, ValueError) as error:
        raise AnalyticsError(
            f"cannot connect to the Dask scheduler {scheduler or 'on this machine'}: {error}"
        ) from None
    with client:
        yield client
