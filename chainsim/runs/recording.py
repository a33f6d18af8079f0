"""Records a test's cluster operations as a scenario, so that its run can be replayed.

Each operation is a fault or a script step at its own microsecond, so the scenario reproduces the
run event by event.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Final

from msgspec.structs import replace

from scenarios.faults import Fault, When
from scenarios.market.implied import with_workloads
from scenarios.schema import Scenario, last_planned_us
from scenarios.validation.fault_budget import budget_problems
from scenarios.workload import Submission
from scenarios.workload.script import Script, Step

NEVER: Final = When(event="height", sequence=10**9)
"""A trigger that never fires; keeps the index of a fault that would begin after the end."""


class Recording:
    """A cluster's initial scenario, plus the faults and submissions that the test added."""

    def __init__(self, base: Scenario) -> None:
        self.base: Final = base
        self.faults: Final[list[Fault]] = list(base.faults)
        self.steps: Final[list[Step]] = []

    def senders(self, planned: Iterable[Submission]) -> frozenset[str]:
        """The parties that submit transactions, in the test or in the ``planned`` workload."""
        return frozenset([*(each.party for each in planned), *(s.from_ for s in self.steps)])

    def whole(self) -> Scenario:
        """The initial scenario plus the faults and transactions that the test added."""
        script = (Script(steps=tuple(self.steps)),) if self.steps else ()
        return replace(
            with_workloads(self.base, (*self.base.workload, *script)), faults=tuple(self.faults)
        )

    def up_to(self, end_us: int) -> Scenario:
        """A scenario that repeats the run, and ends at ``end_us``."""
        base = self.base
        scenario = replace(self.whole(), duration=max(1, end_us), stop_early=False)
        if base.plan_until is None and (base.workload or base.faults):
            # For another duration, workloads would draw other values, or not fit into it.
            scenario = replace(scenario, plan_until=base.duration)
        last_us = last_planned_us(scenario)
        scenario = replace(scenario, faults=tuple(_cut(fault, last_us) for fault in self.faults))
        return within_fault_budget(scenario)


def within_fault_budget(scenario: Scenario) -> Scenario:
    """Stop expecting safety if too many validators are Byzantine, as the loader requires."""
    if any(budget_problems(scenario)):
        return replace(scenario, expect=replace(scenario.expect, safety="ignore"))
    return scenario


def _cut(fault: Fault, end_us: int) -> Fault:
    """Remove a fault's times after ``end_us``, which the loader would reject."""
    changes: dict[str, Any] = {}
    if fault.at is not None and fault.at > end_us:
        changes = {"at": None, "until": None, "every": None, "when": NEVER}
    elif fault.until is not None and fault.until > end_us:
        changes = {"until": None}
    return replace(fault, **changes)
