"""The ``Timetable`` of a scenario, which converts between its virtual time and business dates."""

from __future__ import annotations

from scenarios.business_days import CLOCK_DAY_US, Timetable
from scenarios.plan.openings import planned_days
from scenarios.schema import Scenario

__all__ = ["CLOCK_DAY_US", "Timetable", "timetable_of"]


def timetable_of(scenario: Scenario, *, drawn: bool = True) -> Timetable:
    """The timetable of a scenario, whose days a ``days``, ``market`` or ``script`` workload opens.

    Without ``drawn``, it omits the holidays that a ``market`` workload draws from the seed.
    """
    first, closed, openings_us = planned_days(scenario, drawn=drawn)
    return Timetable(first, closed, scenario.calendar.day, openings_us)
