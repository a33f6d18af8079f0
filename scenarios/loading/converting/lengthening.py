"""Lengthens a run so that it outlasts the faults that ``--fault`` adds, and the load of ``--rate``.

The *load* is the steady stream of transactions that a workload sends. A fault adds only time:
``plan_until`` keeps the transactions as they were, so that the run can be compared with one without
the fault. A load is continued around the faults only if an option chose its length, not the
scenario or the user.
"""

from collections.abc import Iterator
from typing import Final

from msgspec.structs import replace

from scenarios.derived_facts import recovery_us
from scenarios.loading.reading.applied_changes import AppliedChanges
from scenarios.plan.openings import real_weeks_of
from scenarios.schema import Scenario
from scenarios.syntax.changes import Purpose
from scenarios.tables.metrics import METRICS
from scenarios.values.units import CLOCK_DAY_US
from scenarios.workload.steady import Steady, drain_us

_LONGEST_BUSY_GAP_US: Final = 60_000_000
"""A continued load pauses if the next start or end of a fault is further away than this."""
_LOAD_MARGIN_US: Final = 5_000_000
"""A continued load runs for this long before and after each start and end of a fault."""


def lengthen_run(
    scenario: Scenario,
    changes: AppliedChanges,
    load_end_us: int,
    *,
    keeps_load: bool,
    may_extend: bool,
) -> Scenario:
    """Return the scenario, lengthened to outlast the added faults and the load.

    ``changes`` records what the command line has added. ``load_end_us`` is when the added load
    ends, or 0. With ``keeps_load``, the first load is continued around each added fault.
    ``may_extend`` is false if the user has set the duration. ``lengthened_from`` in the result
    keeps the duration that the file stated.
    """
    moments: list[int] = []
    needed_us = 0
    if load_end_us and may_extend:
        scenario = lengthened_to(scenario, load_end_us)
        needed_us = load_end_us + drain_us(scenario.consensus.block_interval)
    for index, fault in enumerate(scenario.faults):
        if f"faults[{index}]" in changes.lines:
            start_us = fault.at or 0  # a triggering event is assumed to come at once
            end_us = fault.until or start_us + (fault.length_us() or 0)
            moments += (start_us, end_us)
            # Time-outs double during an outage, so recovery can take as long again.
            needed_us = max(needed_us, end_us + (end_us - start_us) + recovery_us(scenario))
            if not keeps_load and start_us >= scenario.duration:
                changes.notes.append(f"The {fault.kind} comes after all of the scenario's load.")
    if not may_extend:  # the user's duration also overrides any earlier lengthening
        scenario = replace(scenario, lengthened_from=None)
    elif needed_us > scenario.duration:
        if not keeps_load:  # don't let the workloads fill the extra time
            scenario = replace(scenario, plan_until=scenario.plan_until or scenario.duration)
        stated_us = scenario.lengthened_from or scenario.duration
        scenario = replace(scenario, duration=needed_us, lengthened_from=stated_us)
    if keeps_load and moments:
        # A search lengthens the first load, which would then overlap the loads after a pause.
        scenario = _with_load_around(
            scenario, moments, may_pause=Purpose.SEARCH not in changes.purpose
        )
    return scenario


def lengthened_to(scenario: Scenario, load_end_us: int) -> Scenario:
    """Raise the duration, and ``plan_until`` and ``lengthened_from`` if set, to ``load_end_us``."""
    plan_until, stated_us = scenario.plan_until, scenario.lengthened_from
    return replace(
        scenario,
        duration=max(scenario.duration, load_end_us),
        plan_until=plan_until and max(plan_until, load_end_us),
        lengthened_from=stated_us and max(stated_us, load_end_us),
    )


def dilution_warnings(scenario: Scenario, changes: AppliedChanges) -> Iterator[str]:
    """Warn if the scenario expects a minimum uptime, and an added fault may inflate that figure.

    With ``ends_with_work``, a run with shortened days is measured only until its last event. A late
    fault makes that time longer, so the scenario's own outages become a smaller share of it.
    """
    has_fixed_end = not scenario.ends_with_work or scenario.calendar.day == CLOCK_DAY_US
    if changes.lines and scenario.faults[1:] and not has_fixed_end:
        for limit in scenario.expect.metric:
            if limit.name in ("uptime_ppm", "availability_ppm"):
                yield (
                    f"this run is measured until its last event, so a late {changes.wording.fault} "
                    f'can dilute "{METRICS[limit.name].label}"; limit "time down", or set '
                    "ends_with_work=false"
                )


def _with_load_around(market: Scenario, moments: list[int], *, may_pause: bool) -> Scenario:
    """Add load around each of ``moments``. With ``may_pause``, long gaps between them stay idle,
    to simulate quickly."""
    first = market.workload[0] if market.workload else None
    if not isinstance(first, Steady):  # the user has replaced the workload with --set
        return market
    loads, stop_us = [first], first.stop
    for at_us in sorted(moment for moment in moments if moment < market.duration):
        if may_pause and at_us > stop_us + _LONGEST_BUSY_GAP_US:
            loads.append(replace(first, start=at_us - _LOAD_MARGIN_US))
        stop_us = max(stop_us, min(at_us + _LOAD_MARGIN_US, market.duration))
        loads[-1] = replace(loads[-1], stop=stop_us)
    weeks = real_weeks_of(market)
    later = [load for load in loads[1:] if load.periods(None, weeks)]  # none on closed days
    return replace(market, workload=(loads[0], *market.workload[1:], *later))
