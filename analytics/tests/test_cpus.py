"""The number of workers, with eight cores in the affinity mask and made-up cgroups."""

import tempfile
import unittest
from pathlib import Path
from unittest import mock

from witan_analytics import cpus, mapreduce

V1, V2 = "cgroup cgroup rw,cpu,cpuacct", "cgroup2 cgroup2 rw"


class Cpus(unittest.TestCase):
    def setUp(self):
        self.enterContext(mock.patch("os.sched_getaffinity", return_value=set(range(8)), create=True))

    def available(self, membership, kind, quotas, root="/"):
        process = Path(self.enterContext(tempfile.TemporaryDirectory()))
        (process / "cgroup").write_text(f"{membership}\n")
        mounts = f"1 0 8:1 / / rw - ext4 /dev/sda rw\n2 1 0:3 {root} {process}/fs rw shared:4 - {kind}\n"
        (process / "mountinfo").write_text(mounts)
        for name, quota in quotas.items():
            (folder := process / "fs" / name).mkdir(parents=True, exist_ok=True)
            files = {"cpu.max": f"{quota} 100"} if kind == V2 else {"cpu.cfs_quota_us": quota, "cpu.cfs_period_us": 100}
            for file, text in files.items():
                (folder / file).write_text(f"{text}\n")
        return cpus.available(process)

    def test_the_least_of_the_affinity_and_the_quotas_of_all_ancestors_counts(self):
        for membership, kind, none in [("0::/a/b", V2, "max"), ("2:cpu,cpuacct:/a/b\n1:cpuset:/c\n0::/", V1, -1)]:
            for quotas, expected in [
                ({"a/b": none, "c": 100}, 8),
                ({"a/b": 1600}, 8),
                ({"a/b": 250}, 3),
                ({"a/b": 10}, 1),
                ({"a/b": none, "a": 200}, 2),
                ({"a/b": 400, "": 300}, 3),
            ]:
                self.assertEqual(self.available(membership, kind, quotas), expected, (kind, quotas))

    def test_a_container_has_its_cgroup_at_the_mount_point(self):
        self.assertEqual(self.available("0::/", V2, {"": 200}), 2)
        self.assertEqual(self.available(r"1:cpu:/a\x2db", V1, {"": 200}, root=r"/a\134x2db"), 2)
        self.assertEqual(self.available("1:cpu:/other", V1, {"": 200}, root="/a"), 8)

    def test_without_readable_cgroups_the_affinity_counts(self):
        self.assertEqual(cpus.available(Path("/nonexistent")), 8)
        self.assertEqual(self.available("garbage", V2, {}), 8)

    def test_a_local_cluster_has_that_many_workers(self):
        self.enterContext(mock.patch.object(cpus, "available", return_value=3))
        with mock.patch.object(mapreduce, "Client") as client, mapreduce._connect(None, 100):
            self.assertEqual(client.call_args.kwargs["n_workers"], 3)
