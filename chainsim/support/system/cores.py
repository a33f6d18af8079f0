"""The number of processor cores that chainsim may use."""

import os
from collections.abc import Iterator
from contextlib import suppress
from math import ceil
from pathlib import Path


def available_cores(root: Path = Path("/")) -> int:
    """The number of cores on which this process and its children may run.

    ``taskset``, a container or a batch system may allow fewer cores than the machine has.
    A CPU quota is rounded up to whole cores. ``root`` is the folder that contains ``proc`` and
    ``sys``.
    """
    cores = os.process_cpu_count() or 1
    for group in _control_groups(root):
        with suppress(OSError, ValueError, ZeroDivisionError):  # an unreadable quota sets no limit
            quota_us, period_us = _quota_of(group)
            if quota_us.isdecimal():  # no quota is "max" in version 2, and "-1" in version 1
                cores = min(cores, ceil(int(quota_us) / int(period_us)))
    return max(1, cores)


def _control_groups(root: Path) -> Iterator[Path]:
    """The folders of Linux's cgroups that limit this process's CPU time; see cgroups(7)."""
    with suppress(OSError, ValueError):
        for line in (root / "proc/self/cgroup").read_text("utf-8").splitlines():
            _, controllers, name = line.split(":", 2)
            if controllers and "cpu" not in controllers.split(","):
                continue
            # Version 2 names no controllers, and has one tree for all.
            tree = root / ("sys/fs/cgroup/cpu" if controllers else "sys/fs/cgroup")
            # The quotas of outer groups apply too, and a container may see its own at the top.
            group = Path(name.lstrip("/"))
            yield from (tree / path for path in (group, *group.parents))


def _quota_of(group: Path) -> list[str]:
    """A cgroup's CPU time and the period for which it is granted, both in microseconds."""
    if (group / "cpu.max").exists():
        return (group / "cpu.max").read_text("ascii").split()
    files = ("cpu.cfs_quota_us", "cpu.cfs_period_us")  # cgroups version 1
    return [(group / file).read_text("ascii").strip() for file in files]
