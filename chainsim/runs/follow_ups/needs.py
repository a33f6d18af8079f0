"""Says which follow-ups a run needs. Each costs a simulation, so it runs only if it is read."""

from collections.abc import Iterable
from typing import Final, Literal

from scenarios.schema import Scenario
from scenarios.tables.metrics import (
    LOAD_PERCENTILES,
    LOAD_THROUGHPUT,
    METRICS,
    OF_SERVICE,
    OF_SETTLEMENTS,
)

type FollowUp = Literal[
    "baseline",
    "calls",
    "service",
    "full-sample",
    "longer-load",
    "overload",
    "bottleneck",
    "downtime",
]
"""``calls`` is the baseline, but only if the faults may have stopped a call of a contract.
``full-sample`` keeps the probe of the ``service`` from ending a sample of lost messages early.
``overload`` is the longer load, but only for a load test or a load that was served slowly."""
type Needs = frozenset[FollowUp]

NOTHING: Final[Needs] = frozenset()
"""For a caller that reads only the checks, the chain or the trace."""


def for_figures(names: Iterable[str]) -> Needs:
    """The follow-ups on which these figures, and limits on them, depend."""
    needs = set[FollowUp]()
    for name in names:
        if name in METRICS and METRICS[name].needs_baseline:
            needs.add("baseline")
        elif name in OF_SETTLEMENTS:
            needs.add("calls")
        elif name in OF_SERVICE:
            needs.update(("service", "full-sample"))
        elif name in (LOAD_THROUGHPUT, *LOAD_PERCENTILES.values()):
            needs.add("longer-load")
    return frozenset(needs)


def for_expectations(scenario: Scenario) -> Needs:
    """The follow-ups on which the verdicts of a scenario's expectations depend."""
    needs = for_figures(limit.name for limit in scenario.expect.metric)
    return needs if scenario.expect.max_downtime_per_year is None else needs | {"downtime"}


def for_scenario(scenario: Scenario) -> Needs:
    """The follow-ups that a scenario asks for, with its expectations or with ``expect.beside``, and
    those without which its table of settlements could lack rows."""
    needs = for_expectations(scenario)
    if scenario.contracts:
        needs |= {"calls"}
    return needs if scenario.expect.beside is None else needs | {"baseline"}


def may_need_baseline(scenario: Scenario) -> bool:
    """Whether a run can need its baseline. With contracts, only the end of the run tells."""
    return scenario.expect.compares or bool(scenario.contracts and scenario.faults)


def for_summary(scenario: Scenario) -> Needs:
    """The follow-ups that a run's summary shows."""
    return for_scenario(scenario) | {"service", "overload", "bottleneck"}
