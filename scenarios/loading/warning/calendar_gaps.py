"""Warns of days on which a market may differ from the named calendar of its country.

A scenario can take its holidays from the package ``holidays``, as in ``country:DE``. A *gap* is a
day on which the real market may close, or open, although that calendar says otherwise. The tables
come from a comparison with the library QuantLib (``tests/unit/scenarios/test_calendar_gaps.py``).
Banks and exchanges don't always close together, so the user decides, and no day changes.
"""

import warnings
from collections.abc import Iterable, Iterator
from datetime import date, timedelta
from typing import Any, Final

from nodes.ledger.conventions.closed_days import ClosedDays
from scenarios.calendar.weekdays import show_days
from scenarios.files.references import is_country_or_market
from scenarios.files.summary import FileSummary
from scenarios.market.genesis import closed_days, first_business_day
from scenarios.market.genesis_merge import merged_genesis
from scenarios.schema import Scenario
from scenarios.support.short_lists import join_capped

_EXCHANGES: Final = {
    "CH": "XSWX",
    "DE": "XETR",
    "DK": "XCSE",
    "HR": "XZAG",
    "ID": "XIDX",
    "IN": "XNSE",
    "MX": "XMEX",
    "MY": "XKLS",
    "SA": "XSAU",
    "SI": "XLJU",
    "TW": "XTAI",
}
"""Country -> an exchange that also closes on days which the country's calendar lacks."""

_YEARLY_CLOSURES: Final = {
    "AR": ((12, 24), (12, 31)),
    "IN": ((2, 19), (4, 1)),
    "MT": ((12, 24), (12, 31)),
    "NO": ((12, 24),),
    "RS": ((12, 31),),
    "XBOM": ((2, 19), (4, 1)),
    "XNSE": ((2, 19), (4, 1)),
}
"""Country or market -> the month and day of further dates that QuantLib closes."""

_MOVING_CLOSURES: Final = {
    "IL": dict.fromkeys(("Pesach", "Shavuot", "Rosh", "Yom Kippur", "Sukkot", "Simchat"), -1),
    "MT": {"Good Friday": 3},
}
"""Country -> part of a holiday's name -> the offset in days of a further closing day."""

_RESTRICTED: Final = "restricted_settlement"
"""The category in which the package ``holidays`` lists trading days without settlement."""

_Gaps = Iterator[tuple[str, list[date]]]
"""Warnings, each with the days that it concerns."""


def warn_of_calendar_gaps(scenario: Scenario, summaries: Iterable[FileSummary]) -> None:
    """Add a warning for each gap of each named calendar that the scenario uses. ``summaries`` are
    the loader's reports on its data sources, calendars included, and collect the warnings."""
    for summary in summaries:
        if is_country_or_market(summary.file):
            genesis = merged_genesis(scenario)
            closed, first = closed_days(genesis), first_business_day(scenario, genesis)
            for find in (_exchange_holidays, _further_closures, _no_settlement, _weekend_workdays):
                for text, days in find(_code_of(summary.file), closed, first):
                    summary.caution(text, days)


def _exchange_holidays(code: str, closed: ClosedDays, first: date) -> _Gaps:
    """Find the holidays of the country's exchange on which the scenario stays open.

    Here and below, ``code`` names the country or market, ``closed`` holds the days on which the
    scenario closes, and ``first`` is its first business day.
    """
    from scenarios.files.calendars.bank_holidays import full_day_holidays

    names = full_day_holidays(_calendar(_EXCHANGES[code], first)) if code in _EXCHANGES else {}
    if days := [day for day in names if day >= first and day not in closed]:
        example = f"{days[0]} ({names[days[0]]})"
        text = f"the country's exchange closes on days that stay open here, such as {example}"
        remedy = f'add "market:{_EXCHANGES[code]}" or their dates to genesis.calendar'
        yield f"{text}; to close on them, {remedy}", days


def _further_closures(code: str, closed: ClosedDays, first: date) -> _Gaps:
    dates = {date(year, *day) for day in _YEARLY_CLOSURES.get(code, ()) for year in _years(first)}
    for name, offset in _MOVING_CLOSURES.get(code, {}).items():
        dates.update(day + timedelta(offset) for day in _calendar(code, first).get_named(name))
    if days := [day for day in sorted(dates) if day >= first and day not in closed]:
        text = f"settlement may stop on days that stay open here: {join_capped(days)}"
        yield f"{text}; to close on them, add their dates to genesis.calendar", days


def _no_settlement(code: str, closed: ClosedDays, first: date) -> _Gaps:
    import holidays

    if _RESTRICTED not in getattr(holidays, code)().supported_categories:
        return
    restricted = _calendar(code, first, _RESTRICTED)
    # "No cable settlement" in Buenos Aires concerns only dollars that are held abroad.
    local = (day for day in sorted(restricted) if "cable" not in restricted[day].lower())
    if days := [day for day in local if day not in closed]:
        dates = join_capped(days, len(days))
        text = f"the market trades but does not settle on days that stay open here: {dates}"
        remedy = "add their dates to genesis.calendar"
        if first in days:  # a run can't start on a holiday
            remedy += ", and move calendar.start to another day"
        yield f"{text}; to close on them, {remedy}", days


def _weekend_workdays(code: str, closed: ClosedDays, first: date) -> _Gaps:
    calendar = _calendar(code, first)
    if getattr(calendar, "market", None):
        return  # an exchange may inherit its country's workdays, but doesn't trade on them
    worked = sorted(calendar.weekend_workdays)
    if days := [day for day in worked if day >= first and closed.is_weekend(day)]:
        example = f"{show_days([days[0].weekday()])} {days[0]}"
        text = f"the country works on weekend days that stay closed here, such as {example}"
        remedy = "set genesis.weekend = [] and add the closed weekend days to genesis.calendar"
        yield f"{text}; to open on them, {remedy}", days


def _code_of(name: str) -> str:
    """The main code of a valid calendar's country or market: ``DE`` for ``country:deu-he``."""
    from holidays.registry import COUNTRIES, FINANCIAL

    kind, _, codes = name.partition(":")
    alias = codes.strip().partition("-")[0].upper()
    entries = (COUNTRIES if kind == "country" else FINANCIAL).values()
    return next(entry[1] for entry in entries if alias in map(str.upper, entry))


def _years(first: date) -> range:
    from scenarios.files.calendars.countries import YEARS_AHEAD

    return range(first.year, first.year + YEARS_AHEAD + 1)


def _calendar(code: str, first: date, category: str | None = None) -> Any:
    import holidays

    with warnings.catch_warnings(action="ignore"):  # loading has reported the years it lacks
        return getattr(holidays, code)(years=_years(first), categories=category, language="en_US")
