"""Derives a scenario's weekend from the countries and markets in ``genesis.calendar``.

A day is closed if any of the calendars is closed. A ledger has one fixed weekend, but a country may
have changed its own, say from Friday and Saturday to Saturday and Sunday. Then only Saturday, which
was always closed, is the ledger's weekend. The closed Fridays and Sundays become holidays.
"""

from collections.abc import Callable
from datetime import date
from typing import Any, Final

from nodes.ledger.conventions.closed_days import USUAL_WEEKEND, ClosedDays
from scenarios.calendar.weekdays import WEEKDAYS, show_days
from scenarios.files.summary import FileSummary
from scenarios.tables.meanings import Meanings


def weekly_closures(is_weekend: Callable[[date], bool], first: int, last: int) -> ClosedDays:
    """The weekend days of a calendar from the year ``first`` to ``last``: the weekdays that are
    always closed, and the dates of those that are closed only in a part of that time."""
    ordinals = range(date(first, 1, 1).toordinal(), date(last, 12, 31).toordinal() + 1)
    days = {day: is_weekend(day) for day in map(date.fromordinal, ordinals)}
    worked = {day.weekday() for day, is_closed in days.items() if not is_closed}
    dated = (day for day, is_closed in days.items() if is_closed and day.weekday() in worked)
    return ClosedDays(
        frozenset(dated), tuple(weekday for weekday in range(7) if weekday not in worked)
    )


class Weekends:
    """Collects the weekends of named calendars, and writes them into an unvalidated scenario."""

    def __init__(self, document: dict[str, Any]) -> None:
        self._genesis: Final = document.get("genesis", {})
        self._follows_calendar: Final = Meanings.of(document).calendar_weekend
        """False for files before ``schema = 3``, whose weekend doesn't depend on the calendars."""
        self._closures: Final[list[ClosedDays]] = []

    def add(
        self, closures: ClosedDays, summary: FileSummary, or_market: Callable[[], str] = lambda: ""
    ) -> None:
        """Record the ``weekly_closures`` of one calendar, and describe them in its summary.

        ``or_market`` returns a clause for a warning, such as ", or name a market (market:NYSE)".
        """
        if "weekend" in self._genesis:
            return
        self._closures.append(closures)
        if closures == ClosedDays():
            return
        text = f"its weekend is {show_days(closures.weekend)}{_describe_changes(closures)}"
        if not self._follows_calendar:
            remedy = "to follow the calendar, set schema = 3 or genesis.weekend"
            summary.caution(f"{text}, but the ledger's is {show_days(USUAL_WEEKEND)}; {remedy}")
        elif len(closures.weekend) == 1 and not closures.holidays:
            remedy = f"set genesis.weekend{or_market()}"
            summary.caution(f"{text} only; if the market closes on a second day, {remedy}")
        else:
            summary.note(text)

    def apply(self) -> str:
        """Write the weekend and the further closed dates into the genesis, whose calendar must be a
        list of dates. Return a warning if the calendars disagree; otherwise an empty string."""
        if not self._follows_calendar or not self._closures:
            return ""
        weekend = tuple(sorted({day for closures in self._closures for day in closures.weekend}))
        dated = {
            day
            for closures in self._closures
            for day in closures.holidays
            if day.weekday() not in weekend
        }
        self._genesis["calendar"] += sorted(dated)
        if weekend != USUAL_WEEKEND:
            self._genesis["weekend"] = [WEEKDAYS[day] for day in weekend]
        if all(closures.weekend == weekend for closures in self._closures):
            return ""
        return (
            "genesis.calendar: the calendars have different weekends, so the market closes on "
            f"{show_days(weekend)}; to choose the days, set genesis.weekend"
        )


def _describe_changes(closures: ClosedDays) -> str:
    """Describe the weekdays that were weekend only for a time: ", with Friday from … to …"."""
    by_weekday: dict[int, list[date]] = {}
    for day in sorted(closures.holidays):
        by_weekday.setdefault(day.weekday(), []).append(day)
    spans = [f"{show_days([n])} from {days[0]} to {days[-1]}" for n, days in by_weekday.items()]
    return f", with {' and '.join(spans)}" if spans else ""
