"""Refuses a scenario that is too long to simulate to its end, before any code lists its days.

Idle virtual time costs nothing, so a long duration alone is valid. A limit applies only if
something happens on every business day.
"""

from typing import Final

from scenarios.plan.openings import planned_timetable
from scenarios.schema import Scenario
from scenarios.values.units import CLOCK_DAY_US
from scenarios.workload.commodity import Commodity
from scenarios.workload.coupons import Coupons
from scenarios.workload.days import Days

MAX_DURATION_US: Final = 2**64 - 1
"""A trace stores times in 64 bits, which limits a run that doesn't stop early."""
MAX_WORKING_DAYS: Final = 200_000
"""The limit on days with transactions. Simulating so many takes about half an hour."""
MAX_LISTED_DAYS: Final = 10_000_000
"""The limit on days that have no transactions, but whose dates or opening hours the planner must
still list. Listing so many takes minutes."""


def length_problem(scenario: Scenario) -> str:
    """Why no run can reach the scenario's duration, with a remedy; otherwise an empty string."""
    if scenario.duration > MAX_DURATION_US and scenario.stop_early is False:
        years = MAX_DURATION_US // (365 * CLOCK_DAY_US)
        return f"the limit is {years:,} years; shorten the run"
    day_us = scenario.calendar.day
    # A scenario saved by a test may plan beyond its duration, but only the duration is simulated.
    planned_us = min(scenario.plan_until or scenario.duration, scenario.duration)
    # A day of length 0 is reported elsewhere. A short run is within both limits.
    if not day_us or planned_us // day_us <= MAX_WORKING_DAYS:
        return ""
    limit = _limit_on_days(scenario)
    days = planned_timetable(scenario).count_before(planned_us)
    if limit is None or days <= limit:
        return ""
    problem = f"the run would have {days:,} business days, but the limit is {limit:,}"
    if day_us < CLOCK_DAY_US:
        return f"{problem}; shorten the run, or raise calendar.day"
    return f"{problem}; shorten the run"


def _limit_on_days(scenario: Scenario) -> int | None:
    """The maximum number of business days; None if nothing happens on each of them."""
    workloads = scenario.workload
    if any(
        isinstance(workload, Days | Commodity) and workload.count is None for workload in workloads
    ):
        return MAX_WORKING_DAYS
    if scenario.calendar.hours or any(isinstance(workload, Coupons) for workload in workloads):
        return MAX_LISTED_DAYS
    return None
