"""The number of processor cores that chainsim may use."""

from __future__ import annotations

import os


def available_cores() -> int:
    """The number of cores on which this process and its children may run.

    ``taskset``, a container or a batch system may allow fewer cores than the machine has.
    """
    cores = os.cpu_count() or 1  # from Python 3.13 on, PYTHON_CPU_COUNT can lower it
    if hasattr(os, "sched_getaffinity"):  # macOS has no affinity
        cores = min(cores, len(os.sched_getaffinity(0)))
    return cores
