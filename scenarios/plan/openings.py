"""Finds the business days that the workloads of a scenario plan to open."""

from __future__ import annotations

import datetime

from nodes.ledger.calendar import next_business_day
from scenarios.genesis import first_business_day, holidays, make_genesis, merged
from scenarios.keys import Keys
from scenarios.plan.submissions import context_of
from scenarios.schema import Scenario
from scenarios.workload.days import Days
from scenarios.workload.market import Market
from scenarios.workload.script import Script


def planned_days(
    scenario: Scenario, *, drawn: bool
) -> tuple[datetime.date, frozenset[datetime.date], list[int]]:
    """The first date, the holidays and the opening times; see ``scenarios.timetable``."""
    spec, workloads = merged(scenario), scenario.workload
    first = first_business_day(scenario, spec)
    closed = frozenset(holidays(spec.calendar)).union(*(it.holidays(first) for it in workloads))
    days = next((it for it in workloads if isinstance(it, Days)), None)
    market = next((it for it in workloads if isinstance(it, Market)), None)
    opener = days or market
    if market is not None and days is None and drawn:
        keys = Keys(scenario.seed, "fast")
        context = context_of(scenario, make_genesis(scenario, keys), keys, workloads.index(market))
        closed = market.plan(context).closed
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
