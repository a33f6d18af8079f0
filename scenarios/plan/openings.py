"""Finds the business days that the workloads of a scenario plan to open."""

from __future__ import annotations

import datetime

from msgspec import UNSET

from nodes.ledger.conventions.calendar import add_months, is_business_day, next_business_day
from nodes.ledger.conventions.closed_days import ClosedDays
from scenarios.calendar.business_days import Timetable
from scenarios.calendar.opening_hours import OpeningHours
from scenarios.calendar.real_weeks import RealWeeks, StoredWeeks
from scenarios.market.genesis import closed_days, first_business_day
from scenarios.market.genesis_merge import merged
from scenarios.schema import Scenario
from scenarios.values.units import CLOCK_DAY_US
from scenarios.workload.days import Days
from scenarios.workload.market import Market
from scenarios.workload.script import Script


def has_real_weeks(scenario: Scenario) -> bool:
    """Whether the scenario's clock runs through weekends and holidays."""
    return scenario.meanings.real_weeks and scenario.calendar.day == CLOCK_DAY_US


def real_weeks_of(scenario: Scenario) -> RealWeeks | None:
    """The timetable of a scenario whose clock runs through closed days; otherwise None."""
    if not has_real_weeks(scenario):
        return None
    first, closed, openings_us = planned_days(scenario)
    return RealWeeks(first, closed, CLOCK_DAY_US, openings_us)


def planned_timetable(scenario: Scenario) -> Timetable:
    """The timetable of a scenario, without the holidays that a ``market`` workload draws."""
    first, closed, openings_us = planned_days(scenario)
    kind = RealWeeks if has_real_weeks(scenario) else Timetable
    return kind(first, closed, scenario.calendar.day, openings_us)


def hours_of(scenario: Scenario) -> OpeningHours | None:
    """The opening hours of a scenario's business days; None without ``calendar.hours``."""
    calendar = scenario.calendar
    if calendar.hours is None or not calendar.day:  # validation reports the latter
        return None
    first, closed, openings_us = planned_days(scenario)
    coming = tuple(sorted(day for day in closed.holidays if day >= first))
    weeks = StoredWeeks(first, coming, closed.weekend) if has_real_weeks(scenario) else UNSET
    return OpeningHours(calendar.hours, calendar.day, tuple(openings_us), weeks)


def business_year(first: datetime.date, closed: ClosedDays, number: int = 0) -> tuple[int, int]:
    """(days, business days) of the twelve months that begin ``number`` years after ``first``."""
    start, end = add_months(first, 12 * number), add_months(first, 12 * number + 12)
    days = [start + datetime.timedelta(offset) for offset in range((end - start).days)]
    return len(days), sum(is_business_day(day, closed) for day in days)


def planned_days(scenario: Scenario) -> tuple[datetime.date, ClosedDays, list[int]]:
    """Return (first business date, closed days that don't depend on the seed, opening times)."""
    spec, workloads = merged(scenario), scenario.workload
    first = first_business_day(scenario, spec)
    closed = closed_days(spec).union(*(it.holidays(first) for it in workloads))
    days = next((it for it in workloads if isinstance(it, Days)), None)
    market = next((it for it in workloads if isinstance(it, Market)), None)
    opener = days or market
    scripted = sorted(pair for it in workloads if isinstance(it, Script) for pair in it.openings())
    if opener is not None and not (scripted and days and days.count):
        return first, closed, [opener.start]
    openings_us, wanted = list[int](), first
    if days is not None and days.count:  # a script opens the later days
        kind = RealWeeks if has_real_weeks(scenario) else Timetable
        regular = kind(first, closed, scenario.calendar.day, [days.start])
        openings_us = [regular.span_us(number)[0] for number in range(days.count)]
        wanted = regular.date_of(days.count)
    for at_us, day in scripted:
        if day == wanted and (not openings_us or at_us >= openings_us[-1]):
            openings_us.append(at_us)
            wanted = next_business_day(wanted, closed)
    return first, closed, openings_us
