"""The first step of shrinking a failing scenario: large cuts that follow from its run's trace.

A fault that affected nothing probably didn't cause the failure, nor did a fault or a step of the
workload that came after it. Removing all of these at once saves many trial runs.
"""

from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace

from chainsim.explore.shrink.passes import spelt_out
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import FaultTouched, Violation
from scenarios.schema import Scenario
from scenarios.workload.script import Script
from scenarios.workload.verbs import Verbs


class Cuts:
    """Observes a failing run, and proposes scenarios without the parts that had no effect."""

    def __init__(self) -> None:
        self._violated_us: Final[dict[str, int]] = {}
        """The time of each check's first violation."""
        self._started_us: Final[dict[int, int]] = {}
        """Index in ``scenario.faults`` -> the time at which that fault first started."""
        self._effective: Final[set[int]] = set()
        """The indexes of the faults that affected anything."""

    def listen(self, recorder: Recorder) -> None:
        recorder.subscribe(Violation, self._on_violation)
        recorder.subscribe(FaultTouched, self._on_fault)

    def _on_violation(self, record: Violation) -> None:
        self._violated_us.setdefault(record.check, record.at_us)

    def _on_fault(self, record: FaultTouched) -> None:
        if record.since_us is not None:
            self._started_us.setdefault(record.index, record.since_us)
        if record.touched:
            self._effective.add(record.index)

    def candidates(self, scenario: Scenario, check: str) -> Iterator[Scenario]:
        """Yield copies of the scenario without its ineffective faults, without the faults and steps
        after the violation of ``check``, or without both (tried first)."""
        end_us = self._violated_us.get(check)
        if end_us is not None:
            early = {index for index, at_us in self._started_us.items() if at_us <= end_us}
            # ``spelt_out`` turns generated workloads into scripts, whose steps can be cut.
            short = _without_later_steps(spelt_out(scenario), end_us)
            yield _with_faults(short, early & self._effective)
            yield _with_faults(short, early)
        yield _with_faults(scenario, self._effective)


def _with_faults(scenario: Scenario, indexes: set[int]) -> Scenario:
    faults = tuple(fault for index, fault in enumerate(scenario.faults) if index in indexes)
    return replace(scenario, faults=faults)


def _without_later_steps(scenario: Scenario, end_us: int) -> Scenario:
    workloads = tuple(
        replace(workload, steps=tuple(step for step in workload.steps if (step.at or 0) <= end_us))
        if isinstance(workload, Script | Verbs)
        else workload
        for workload in scenario.workload
    )
    return replace(scenario, workload=workloads)
