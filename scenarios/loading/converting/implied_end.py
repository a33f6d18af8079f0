"""Works out the ``duration`` of a scenario that has a top-level ``parties`` list, but no duration.

Such a run ends a minute after its last step or fault, or after the ``stop`` of its last load. A
step is a scripted transaction or a *verb* (an action such as ``pay``), whose time the planner
chooses if the file gives none. ``chainsim.runs.last_steps`` postpones the end for open steps.

At this point, the scenario's fields are converted, but the rules that span several fields have not
been checked. Steps that can't be planned are therefore skipped here, and reported later.
"""

from collections.abc import Collection, Iterator
from typing import Final

from msgspec.structs import replace

from scenarios.loading.cross_field_rules.genesis import checked_genesis
from scenarios.market.genesis import cheap_keys
from scenarios.plan.context import context_of
from scenarios.schema import Scenario
from scenarios.values.units import CLOCK_DAY_US, MINUTE_US, SECOND_US
from scenarios.workload.base import Context, Submission
from scenarios.workload.script import Script
from scenarios.workload.steady import Steady
from scenarios.workload.verbs import Verbs, planner_after

_LOOK_AHEAD_US: Final = 31 * CLOCK_DAY_US
"""How far beyond the last stated time the planner may place verbs. A verb may have to wait for the
market's opening after a long holiday."""


def implied_duration_us(scenario: Scenario, added_faults: Collection[str]) -> int:
    """The duration of a scenario whose fields have no errors.

    ``added_faults`` are the paths, such as ``faults[2]``, of the faults from the option
    ``--fault``. They are ignored here, because a later phase lengthens any run for them, in a way
    that doesn't raise its uptime.
    """
    faults = [f for n, f in enumerate(scenario.faults) if f"faults[{n}]" not in added_faults]
    last_us = max(_stated_times(scenario), default=0)
    if context := early_context(replace(scenario, duration=last_us + _LOOK_AHEAD_US)):
        planned_us = max((step.at_us for step in planned_verbs(context)), default=0)
        # The transactions of one verb are a moment apart. Rounding down keeps the duration round.
        last_us = max(last_us, planned_us - planned_us % SECOND_US)

    triggered_us = 0
    for fault in faults:
        length_us = fault.length_us() or 0
        if fault.when is None:
            last_us = max(last_us, fault.until or (fault.at or 0) + length_us)
        else:
            last_us = max(last_us, fault.until or fault.when.since or 0)
            triggered_us += length_us
    # A fault with ``when`` begins on an event whose time is unknown. At worst, such faults come one
    # after another, after everything else.
    return last_us + triggered_us + MINUTE_US


def _stated_times(scenario: Scenario) -> Iterator[int]:
    for workload in scenario.workload:
        if isinstance(workload, Script | Verbs):
            yield from (step.at for step in workload.steps if step.at is not None)
        elif isinstance(workload, Steady):
            yield workload.stop + workload.lasts_us


def early_context(scenario: Scenario) -> Context | None:
    """The context in which to plan a scenario's steps before it is checked; None if its genesis or
    calendar is invalid."""
    keys = cheap_keys(scenario)
    genesis, _ = checked_genesis(scenario, keys)
    if genesis is None or not scenario.calendar.day:
        return None
    return context_of(scenario, genesis, keys)


def planned_verbs(context: Context) -> Iterator[Submission]:
    """The transactions of all verbs that can be planned."""
    for index, workload in enumerate(context.workloads):
        if isinstance(workload, Verbs):
            planned, _ = workload.expand(planner_after(context, index))
            yield from planned
