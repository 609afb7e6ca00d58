"""The number of CPUs that this process may use.

Dask's own count misses the quota of a parent cgroup, and most layouts of cgroup v1.
"""

import math
import os
from collections.abc import Iterator
from pathlib import Path


def available(process: Path = Path("/proc/self")) -> int:
    """The least of the affinity mask and all cgroup quotas, rounded up."""
    cores = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
    try:
        return min([cores, *filter(None, map(_quota, _cgroups(process)))])
    except (OSError, ValueError):
        return cores


def _cgroups(process: Path) -> Iterator[Path]:
    """Yields the folders of the process's CPU cgroup and of its visible ancestors."""
    own = {}
    for line in os.fsdecode((process / "cgroup").read_bytes()).splitlines():
        _, controllers, path = line.split(":", 2)
        if not controllers or "cpu" in controllers.split(","):
            own["cgroup" if controllers else "cgroup2"] = Path(path)
    for line in os.fsdecode((process / "mountinfo").read_bytes()).splitlines():
        # systemd's unit names may contain backslashes, which this file escapes like spaces.
        fields = (field.replace(r"\040", " ").replace(r"\134", "\\") for field in line.split(" "))
        _, _, _, root, mount, *_, kind, _, options = fields
        if kind in own and (kind == "cgroup2" or "cpu" in options.split(",")) and own[kind].is_relative_to(root):
            inside = own[kind].relative_to(root)
            yield from (mount / folder for folder in (inside, *inside.parents))


def _quota(cgroup: Path) -> int | None:
    names = ["cpu.max"] if (cgroup / "cpu.max").exists() else ["cpu.cfs_quota_us", "cpu.cfs_period_us"]
    try:
        quota, period = (word for name in names for word in (cgroup / name).read_text().split())
    except OSError:
        return None
    return None if quota in ("max", "-1") else math.ceil(int(quota) / int(period))
