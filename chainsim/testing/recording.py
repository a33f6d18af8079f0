"""Records a test's cluster operations as a scenario, so that its run can be replayed.

Each operation is a fault or a script step at its own microsecond, so the scenario reproduces the
run event by event.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Final

import msgspec

from scenarios.faults import Fault, When
from scenarios.market.implied import with_workloads
from scenarios.schema import Scenario
from scenarios.workload import Submission
from scenarios.workload.script import Script, Step, step_of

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
        return msgspec.structs.replace(
            with_workloads(self.base, (*self.base.workload, *script)), faults=tuple(self.faults)
        )

    def up_to(self, end_us: int, planned: Iterable[Submission]) -> Scenario:
        """A scenario that repeats the test up to ``end_us``; ``planned`` is its base workload."""
        end_us = max(1, end_us)
        base = self.base.workload
        steps = list(self.steps)
        if base and end_us < self.base.duration:
            # A shortened workload would draw other values, so its submissions become a script.
            sent = [step_of(each) for each in planned if each.at_us <= end_us]
            steps = sorted((*sent, *steps), key=lambda step: step.at)
            base = ()
        script = (Script(steps=tuple(steps)),) if steps else ()
        return msgspec.structs.replace(
            with_workloads(self.base, (*base, *script)),
            duration=end_us,
            faults=tuple(_cut(fault, end_us) for fault in self.faults),
        )


def _cut(fault: Fault, end_us: int) -> Fault:
    """Remove a fault's times after ``end_us``, which the loader would reject."""
    changes: dict[str, Any] = {}
    if fault.at is not None and fault.at > end_us:
        changes = {"at": None, "until": None, "every": None, "when": NEVER}
    elif fault.until is not None and fault.until > end_us:
        changes = {"until": None}
    return msgspec.structs.replace(fault, **changes)
