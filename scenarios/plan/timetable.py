"""The ``Timetable`` of a scenario, which converts between its virtual time and business dates."""

from __future__ import annotations

from typing import TYPE_CHECKING

from scenarios.calendar.business_days import Timetable
from scenarios.values.units import CLOCK_DAY_US

if TYPE_CHECKING:
    from scenarios.schema import Scenario

__all__ = ["CLOCK_DAY_US", "Timetable", "timetable_of"]


def timetable_of(scenario: Scenario, *, drawn: bool = True) -> Timetable:
    """The timetable of a scenario, whose days a ``days``, ``market`` or ``script`` workload opens.

    The random holidays of a ``market`` workload are included only if ``drawn`` is set.
    """
    from scenarios.plan.context import cheap_context
    from scenarios.plan.openings import planned_days, real_weeks_of
    from scenarios.workload.days import Days
    from scenarios.workload.market import Market

    if weeks := real_weeks_of(scenario):
        return weeks
    first, closed, openings_us = planned_days(scenario)
    workloads = scenario.workload
    market = next((load for load in workloads if isinstance(load, Market)), None)
    if drawn and market is not None and not any(isinstance(load, Days) for load in workloads):
        context = cheap_context(scenario, workloads.index(market))
        closed = market.plan(context).closed
    return Timetable(first, closed, scenario.calendar.day, openings_us)
