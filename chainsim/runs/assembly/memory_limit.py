"""Refuses a run whose planned transactions can't fit into memory, before they are generated."""

from __future__ import annotations

from typing import Final

from chainsim.support.exit_codes import Refused
from chainsim.support.system.memory import memory_limit
from scenarios.plan.openings import hours_of, real_weeks_of
from scenarios.schema import Scenario

BYTES_PER_SUBMISSION: Final = 2_000
"""A low estimate: the plan takes about 0.8 kB, and a run of four validators about 6 kB."""


def steady_transactions(scenario: Scenario) -> int:
    """The number of transactions that the workloads with a rate plan."""
    hours, weeks = hours_of(scenario), real_weeks_of(scenario)
    return sum(workload.steady_count(hours, weeks) for workload in scenario.workload)


def require_memory(scenario: Scenario) -> None:
    """Raise ``Refused`` if the scenario's steady workloads need more memory than there is."""
    count = steady_transactions(scenario)
    need = count * BYTES_PER_SUBMISSION
    if need > 10**8 and need > (limit := memory_limit()):
        raise Refused(
            f"the workloads plan {count:,} transactions, which need at least {need / 1e9:.1f} GB "
            f"of memory, and {limit / 1e9:.1f} GB are available: lower a rate, or stop earlier"
        )
