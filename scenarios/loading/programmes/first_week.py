"""Warns of a *programme* (an auction that repeats) whose first week has a holiday.

The later auctions take their weekdays from the first. If a holiday postpones its settlement, all of
them fall on other weekdays than the user probably meant.
"""

from collections.abc import Iterator, Mapping, Sequence
from datetime import date, timedelta

from nodes.ledger.conventions.closed_days import ClosedDays
from scenarios.loading.programmes.schedule import settlement_day
from scenarios.plan.timetable import timetable_of
from scenarios.schema import Scenario
from scenarios.workload.auction import Auction


def first_week_warnings(
    scenario: Scenario, programmes: Mapping[str, Sequence[Auction]]
) -> Iterator[str]:
    """Yield a warning for each programme, given by its path, with a holiday between the opening and
    the settlement of its first auction."""
    if not programmes:
        return
    timetable = timetable_of(scenario)
    for path, (first, *later) in programmes.items():
        opens = timetable.date_at(first.opens)
        settles = max(timetable.date_at(first.settles), settlement_day(first, timetable))
        if later and (holiday := _first_holiday(opens, settles, timetable.closed)):
            second = later[0]
            days = (timetable.date_at(at_us) for at_us in (second.opens, second.settles))
            yield (
                f"{path}.repeat: the first auction opens on {opens:%A %Y-%m-%d}, and the holiday "
                f"on {holiday} postpones its settlement. The later auctions take their dates from "
                f"that week, so {second.id} opens on {next(days):%A %Y-%m-%d} and settles on "
                f"{next(days):%A %Y-%m-%d}. To get the usual weekdays, give this auction no "
                "repeat, and begin the programme with another in a week without a holiday"
            )


def _first_holiday(first: date, last: date, closed: ClosedDays) -> date | None:
    """The first day from ``first`` to ``last`` that is closed, but not as part of the weekend."""
    days = (first + timedelta(days=number) for number in range((last - first).days + 1))
    return next((day for day in days if day in closed and not closed.is_weekend(day)), None)
