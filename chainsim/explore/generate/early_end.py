"""Cuts a long scenario short, so that a search doesn't simulate calm months after its last fault.

The result is an ordinary valid scenario with a shorter duration and fewer transactions. So a saved
failure reproduces by itself, and the checks judge it like any other run.
"""

from collections.abc import Iterable, Sequence
from typing import Final

from msgspec.structs import replace

from chainsim.explore.generate.environment import with_general_expectations
from scenarios.faults.windows import active_windows
from scenarios.loading.cross_field_rules.rules import problems
from scenarios.schema import Scenario
from scenarios.workload.base import Submission, Workload
from scenarios.workload.log import Log
from scenarios.workload.script import Script
from scenarios.workload.steady import Steady
from scenarios.workload.verbs import Verbs

COMPLETE_EVERY: Final = 11
"""One seed in this many is not cut, so that damage that appears late can still be found. The search
rotates its strategies by seed; a prime keeps those seeds from all getting the same strategy."""
LATER_MOMENTS: Final = 5
"""After the last fault, the run keeps the transactions of at least this many distinct times, to
show that the network works again."""


def with_early_end(
    scenario: Scenario, plan: Sequence[Submission], calm_us: int, margin_us: int
) -> Scenario:
    """Return the scenario cut off soon after its faults, or unchanged if it can't be cut.

    The new end is ``margin_us`` after the first few transactions of ``plan`` that follow both
    ``calm_us`` and the scenario's last fault. It is later if it would split a workload that must
    stay whole, such as an auction. A scenario with a fault that an event triggers (``when``) is
    never cut, because that fault's time is unknown.
    """
    if scenario.seed % COMPLETE_EVERY == COMPLETE_EVERY - 1:
        return scenario
    if any(fault.when for fault in scenario.faults):
        return scenario
    for fault in scenario.faults:
        for window in active_windows(fault, scenario.duration):
            calm_us = max(calm_us, window.until_us or window.from_us)
    later_us = sorted({step.at_us for step in plan if step.at_us > calm_us})
    first_us = {step.workload: step.at_us for step in reversed(plan)}  # by the workload's index
    # Try ever later ends, until one gives a valid scenario.
    count = LATER_MOMENTS
    while count < len(later_us) and (end_us := later_us[count - 1] + margin_us) < scenario.duration:
        workload = tuple(
            _cut_workload(original, end_us, (step for step in plan if step.workload == index))
            for index, original in enumerate(scenario.workload)
            if first_us.get(index, 0) < end_us
        )
        short = replace(with_general_expectations(scenario), duration=end_us, workload=workload)
        if not problems(short):
            return short
        count *= 2
    return scenario


def _cut_workload(workload: Workload, end_us: int, planned: Iterable[Submission]) -> Workload:
    """The workload without its part after ``end_us``; ``planned`` are its transactions. The kinds
    of workload that are not handled here end with the run by themselves, or can't be cut."""
    if isinstance(workload, Steady):
        return replace(workload, stop=min(workload.stop, end_us))
    if isinstance(workload, Script):
        return replace(workload, steps=tuple(step for step in workload.steps if step.at < end_us))
    if isinstance(workload, Verbs):  # A verb need not state its time, so the plan must tell it.
        begun = {step.path for step in planned if step.at_us < end_us}
        verbs = (verb for n, verb in enumerate(workload.steps) if f"steps[{n}]" in begun)
        return replace(workload, steps=tuple(verbs))
    if isinstance(workload, Log):
        return replace(workload, outside="skip")
    return workload
