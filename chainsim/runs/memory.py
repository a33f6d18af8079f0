"""Refuses a run whose planned transactions can't fit into memory, before they are generated."""

from __future__ import annotations

import os
import resource
from contextlib import suppress
from pathlib import Path
from typing import Final

from chainsim.exit_codes import Refused
from scenarios.plan.openings import hours_of, real_weeks_of
from scenarios.schema import Scenario

BYTES_PER_SUBMISSION: Final = 2_000
"""A low estimate: the plan takes about 0.8 kB, and a run of four validators about 6 kB."""

_CONTAINER_LIMIT: Final = Path("/sys/fs/cgroup/memory.max")


def memory_limit() -> int:
    """The bytes that this process may use: the least of machine, container and ``ulimit``."""
    limits = [os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES")]
    limits += [resource.getrlimit(kind)[0] for kind in (resource.RLIMIT_AS, resource.RLIMIT_DATA)]
    with suppress(OSError, ValueError):
        limits.append(int(_CONTAINER_LIMIT.read_bytes()))
    return min(limit for limit in limits if limit > 0)


def require_memory(scenario: Scenario) -> None:
    """Raise ``Refused`` if the scenario's steady workloads need more memory than there is."""
    hours, weeks = hours_of(scenario), real_weeks_of(scenario)
    count = sum(workload.steady_count(hours, weeks) for workload in scenario.workload)
    need = count * BYTES_PER_SUBMISSION
    if need > 10**8 and need > (limit := memory_limit()):
        raise Refused(
            f"the workloads plan {count:,} transactions, which need at least {need / 1e9:.1f} GB "
            f"of memory, and {limit / 1e9:.1f} GB are available: lower a rate, or stop earlier"
        )
