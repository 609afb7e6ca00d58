"""The final merge holds one batch of every partition, so a batch must be small even if results are large."""

import json
import pickle
import tempfile
import tracemalloc
import unittest
from pathlib import Path

from witan_analytics import tasks
from witan_analytics.job import Job

JOB = Job("large.py", "def map(record): pass\ndef reduce(key, values): return 'x' * 10_000")


class Merge(unittest.TestCase):
    def test_a_partition_of_large_results_is_read_in_small_batches(self):
        work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (work / "mapped").write_bytes(pickle.dumps({key: [1] for key in range(301)}))
        path = tasks.reduce_partition(JOB, 0, [tasks.Mapped(str(work / "mapped"), [[0]])], work)
        tracemalloc.start()
        self.addCleanup(tracemalloc.stop)
        self.assertEqual([json.loads(line)["key"] for _, line in tasks.read_results(path)], list(range(301)))
        self.assertLess(tracemalloc.get_traced_memory()[1], 500_000)
