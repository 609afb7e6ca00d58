"""The Debian package index in four shards: the jobs against sequential code, lost workers, and a fresh installation."""

import json
import os
import re
import signal
import subprocess
import sys
from collections import Counter, defaultdict
from pathlib import Path

from support import BIN, DEADLINE_S, ENVIRONMENT, REPOSITORY, WithNetwork, until

MAX_VALUE_BYTES = 65_536

# Word count, in which the first call of each phase reports its process and then hangs until that is killed.
HANGING_JOB = """
import os, time
from witan_analytics.jobs import wordcount

passed = set()

def hang_once(phase):
    if phase not in passed:
        passed.add(phase)
        try:
            os.symlink(str(os.getpid()), os.path.join({folder!r}, phase))
        except FileExistsError:
            return
        time.sleep(3600)

def map(record):
    hang_once("map")
    return wordcount.map(record)

def reduce(word, counts):
    hang_once("reduce")
    return sum(counts)

combine = wordcount.combine
"""


class Debian(WithNetwork):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        index = cls.command(sys.executable, REPOSITORY / "scripts/debian-index.py", "--or-generate")
        print(index.stderr, file=sys.stderr)
        (cls.folder / "packages.jsonl").write_text(index.stdout)
        cls.values = {record["key"]: record["value"] for record in map(json.loads, index.stdout.split("\n")[:-1])}
        # The import rejects the rare entry that exceeds the limit of a value.
        too_large = [key for key, value in cls.values.items() if len(value.encode()) > MAX_VALUE_BYTES]
        assert cls.witan("import", "packages.jsonl", code=int(bool(too_large)))["rejected"] == len(too_large)
        cls.values = {key: value for key, value in cls.values.items() if key not in too_large}
        cls.export()
        cls.words = {key: re.findall(r"\w+", value.lower()) for key, value in cls.values.items()}
        cls.counts = sorted(Counter(word for words in cls.words.values() for word in words).items())

    def start(self, *words):
        process = self.enterContext(subprocess.Popen(words, cwd=self.folder, env=ENVIRONMENT))
        self.addCleanup(process.kill)
        return process

    def test_the_inverted_index_equals_a_sequential_one(self):
        index = defaultdict(list)
        for key in sorted(self.words):
            for word in set(self.words[key]):
                index[word].append(key)
        self.assertTrue(self.results("inverted-index", "ledger") == sorted(index.items()))

    def test_the_word_count_is_the_same_when_one_worker_dies_in_each_phase(self):
        self.analytics("run", "wordcount", "ledger", "--out", "local.jsonl")
        expected = "".join(f"{json.dumps({'key': word, 'value': count})}\n" for word, count in self.counts)
        self.assertTrue((self.folder / "local.jsonl").read_text() == expected)

        file, local = self.folder / "scheduler.json", ["--host", "127.0.0.1", "--dashboard-address", "127.0.0.1:0"]
        self.start(BIN / "dask", "scheduler", *local, "--port", "0", "--no-dashboard", "--scheduler-file", file)
        text = until(
            "the scheduler starts", lambda: file.read_text() if file.exists() else "", lambda it: it[-1:] == "}"
        )
        address = json.loads(text)["address"]
        options = [*local, "--no-nanny", "--no-dashboard", "--nthreads", "1"]
        workers = {it.pid: it for it in (self.start(BIN / "dask", "worker", address, *options) for _ in range(3))}
        (self.folder / "hanging.py").write_text(HANGING_JOB.format(folder=str(self.folder)))
        arguments = ["run", "hanging.py", "ledger", "--scheduler", address, "--out", "cluster.jsonl"]
        job = self.start(BIN / "witan-analytics", *arguments)
        for phase in ("map", "reduce"):
            until(f"a worker hangs in {phase}", lambda: os.listdir(self.folder), lambda names, it=phase: it in names)
            self.assertFalse((self.folder / "cluster.jsonl").exists())
            workers.pop(int(os.readlink(self.folder / phase))).send_signal(signal.SIGKILL)
        self.assertEqual(job.wait(DEADLINE_S), 0)
        self.assertTrue((self.folder / "cluster.jsonl").read_text() == expected)

    def test_the_wheel_runs_in_a_fresh_virtual_environment(self):
        (wheel,) = (Path(sys.prefix) / "wheel").glob("*.whl")
        self.command(sys.executable, "-m", "venv", "fresh")
        self.command("fresh/bin/pip", "install", "--quiet", wheel)
        self.assertIn("audit passed", self.command("fresh/bin/witan-analytics", "run", "audit", "ledger").stderr)
        count = self.command("fresh/bin/witan-analytics", "sql", "ledger", "SELECT count(value) AS n FROM state")
        self.assertEqual(count.stdout, f"n\n{len(self.values)}\n")
