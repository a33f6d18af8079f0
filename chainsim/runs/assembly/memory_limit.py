"""Refuses a run whose planned transactions can't fit into memory, before they are generated."""

from typing import Final

from chainsim.support.exit_codes import Refused
from chainsim.support.system.memory import memory_limit
from scenarios.plan.openings import hours_of, real_weeks_of
from scenarios.schema import Scenario

BYTES_PER_SUBMISSION: Final = 2_000
"""Memory per transaction, estimated low: 0.8 kB in the plan, and 6 kB with four validators."""


def steady_transaction_count(scenario: Scenario) -> int:
    """The total number of transactions of the workloads that send at a constant rate."""
    hours, weeks = hours_of(scenario), real_weeks_of(scenario)
    return sum(workload.steady_count(hours, weeks) for workload in scenario.workload)


def require_memory(scenario: Scenario) -> None:
    """Raise ``Refused`` if the scenario's steady workloads need more memory than there is."""
    count = steady_transaction_count(scenario)
    need = count * BYTES_PER_SUBMISSION
    # Runs below 100 MB are always allowed, without asking the system for its limit.
    if need > 10**8 and need > (limit := memory_limit()):
        raise Refused(
            f"the workloads plan {count:,} transactions, which need at least {need / 1e9:.1f} GB "
            f"of memory, and {limit / 1e9:.1f} GB are available: lower a rate, or stop earlier"
        )
