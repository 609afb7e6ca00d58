"""A job's own classes work in any process and thread."""

import json
import pickle
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor

from support import WithFolder, unpack

from witan_analytics import AnalyticsError, Export, Job, tasks

SOURCE = """
import collections, enum
Row = collections.namedtuple("Row", "count")
Word = enum.StrEnum("Word", "a b c d")
def map(record): return [(key, Row(1)) for key in KEYS]
def reduce(key, rows): return sum(row.count for row in rows)
KEYS = ["a"]
"""
WORKER = "import pickle, sys; task, *arguments = pickle.load(sys.stdin.buffer); print(task(*arguments), end='')"


def results(path):
    return [tuple(json.loads(line).values()) for _, line in tasks.read_results(path)]


class JobClasses(WithFolder):
    def setUp(self):
        unpack("export-1", self.folder)
        self.file = Export.open(self.folder / "export").files_of("blocks")[0]

    def test_a_worker_that_ran_no_map_task_reduces(self):
        job = Job("job.py", SOURCE)
        task = (tasks.reduce_partition, job, 0, [tasks.map_file(job, self.file, 1, self.folder)], self.folder)
        path = subprocess.check_output([sys.executable, "-c", WORKER], input=pickle.dumps(task))
        self.assertEqual(results(path), [("a", self.file.rows)])

    def test_the_threads_of_a_worker_share_one_definition(self):
        job = Job("slow.py", f"{SOURCE}import time; time.sleep(0.05)")
        with ThreadPoolExecutor(4) as pool:
            self.assertEqual(len(set(pool.map(Job.functions, [job] * 4))), 1)

    def test_equal_keys_of_different_classes_meet_in_one_reduce(self):
        jobs = [Job("job.py", f"{SOURCE}KEYS = {keys}") for keys in ("Word", "'abcd'")]
        mapped = [tasks.map_file(job, self.file, 8, self.folder) for job in jobs]
        found = [it for part in range(8) for it in results(tasks.reduce_partition(jobs[0], part, mapped, self.folder))]
        self.assertCountEqual(found, [(key, 2 * self.file.rows) for key in "abcd"])

    def test_a_value_that_cannot_be_pickled_is_an_error_of_the_job(self):
        job = Job("job.py", f"{SOURCE}Row = collections.namedtuple('Other', 'count')")
        with self.assertRaisesRegex(AnalyticsError, "cannot be pickled.*Other"):
            tasks.map_file(job, self.file, 1, self.folder)
