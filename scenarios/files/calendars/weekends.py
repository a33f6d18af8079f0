"""Derives a scenario's weekend from the countries and markets in ``genesis.calendar``.

A day is closed if any of the calendars is closed. A ledger has one weekend, so where a country
changed its own, the days that are closed throughout form the weekend, and the rest become holidays.
"""

from __future__ import annotations

from collections.abc import Callable
from datetime import date
from typing import Any, Final

from nodes.ledger.conventions.closed_days import USUAL_WEEKEND, ClosedDays
from scenarios.calendar.weekdays import WEEKDAYS, show_days
from scenarios.files.summary import FileSummary
from scenarios.tables.meanings import Meanings


def weekly_closures(is_weekend: Callable[[date], bool], first: int, last: int) -> ClosedDays:
    """The days from the year ``first`` to the year ``last`` that are on a calendar's weekend."""
    ordinals = range(date(first, 1, 1).toordinal(), date(last, 12, 31).toordinal() + 1)
    days = {day: is_weekend(day) for day in map(date.fromordinal, ordinals)}
    worked = {day.weekday() for day, is_closed in days.items() if not is_closed}
    dated = (day for day, is_closed in days.items() if is_closed and day.weekday() in worked)
    return ClosedDays(frozenset(dated), tuple(it for it in range(7) if it not in worked))


class Weekends:
    """Collects the weekends of named calendars, and writes them into an unvalidated scenario."""

    def __init__(self, document: dict[str, Any]) -> None:
        self._genesis: Final = document.get("genesis", {})
        self._follows_calendar: Final = Meanings.of(document).calendar_weekend
        self._found: Final[list[ClosedDays]] = []

    def add(
        self, closures: ClosedDays, summary: FileSummary, or_market: Callable[[], str] = lambda: ""
    ) -> None:
        """Take the ``weekly_closures`` of one calendar, and describe them in its summary.
        ``or_market`` gives the end of a remedy that names the markets of its country."""
        if "weekend" in self._genesis:
            return
        self._found.append(closures)
        if closures == ClosedDays():
            return
        text = f"its weekend is {show_days(closures.weekend)}{_changes(closures)}"
        if not self._follows_calendar:
            remedy = "to follow the calendar, set schema = 3 or genesis.weekend"
            summary.caution(f"{text}, but the ledger's is {show_days(USUAL_WEEKEND)}; {remedy}")
        elif len(closures.weekend) == 1 and not closures.holidays:
            remedy = f"set genesis.weekend{or_market()}"
            summary.caution(f"{text} only; if the market closes on a second day, {remedy}")
        else:
            summary.note(text)

    def apply(self) -> str:
        """Extend the genesis, whose calendar is a list of dates by now. Return a warning if the
        calendars disagree; otherwise an empty string."""
        if not self._follows_calendar or not self._found:
            return ""
        weekend = tuple(sorted({day for it in self._found for day in it.weekend}))
        dated = {day for it in self._found for day in it.holidays if day.weekday() not in weekend}
        self._genesis["calendar"] += sorted(dated)
        if weekend != USUAL_WEEKEND:
            self._genesis["weekend"] = [WEEKDAYS[it] for it in weekend]
        if all(it.weekend == weekend for it in self._found):
            return ""
        return (
            "genesis.calendar: the calendars have different weekends, so the market closes on "
            f"{show_days(weekend)}; to choose the days, set genesis.weekend"
        )


def _changes(closures: ClosedDays) -> str:
    """The end of a sentence about the days that belong to a weekend only for some time."""
    by_weekday: dict[int, list[date]] = {}
    for day in sorted(closures.holidays):
        by_weekday.setdefault(day.weekday(), []).append(day)
    spans = [f"{show_days([n])} from {days[0]} to {days[-1]}" for n, days in by_weekday.items()]
    return f", with {' and '.join(spans)}" if spans else ""
