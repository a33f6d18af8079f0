"""Finds the business days that the workloads of a scenario plan to open."""

from __future__ import annotations

import datetime

from nodes.ledger.calendar import next_business_day
from nodes.ledger.closed_days import ClosedDays
from scenarios.genesis import closed_days, first_business_day, merged
from scenarios.opening_hours import OpeningHours
from scenarios.schema import Scenario
from scenarios.workload.days import Days
from scenarios.workload.market import Market
from scenarios.workload.script import Script


def hours_of(scenario: Scenario) -> OpeningHours | None:
    """The opening hours of a scenario's business days; None without ``calendar.hours``."""
    calendar = scenario.calendar
    if calendar.hours is None or not calendar.day:  # validation reports the latter
        return None
    return OpeningHours(calendar.hours, calendar.day, tuple(planned_days(scenario)[2]))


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
    while days is not None and len(openings_us) < (days.count or 0):  # a script opens later days
        openings_us.append(days.start + len(openings_us) * scenario.calendar.day)
        wanted = next_business_day(wanted, closed)
    for at_us, day in scripted:
        if day == wanted and (not openings_us or at_us >= openings_us[-1]):
            openings_us.append(at_us)
            wanted = next_business_day(wanted, closed)
    return first, closed, openings_us
