"""Turns a name such as ``country:DE-HE`` or ``market:NYSE`` in ``genesis.calendar`` into dates.

The dates come from the third-party ``holidays`` package. They replace the name when a scenario
loads, so a stored run doesn't depend on the package's version. The user is warned where the package
may lack days on which banks close. Such remarks go into the calendar's ``FileSummary``: a
``caution`` is printed only if its days fall within the run, and a ``warn`` always.
"""

import warnings
from collections import Counter
from datetime import date, timedelta
from functools import cache
from itertools import chain
from typing import Any, Final

from nodes.ledger.instruments.registry import EARLIEST_YEAR, LATEST_YEAR
from scenarios.errors import did_you_mean, quoted
from scenarios.files.calendars.bank_holidays import (
    Named,
    estimates,
    full_day_holidays,
    further_bank_holidays,
    possible_bank_holidays,
)
from scenarios.files.calendars.coverage import warn_of_missing_years
from scenarios.files.calendars.holidays import extent
from scenarios.files.calendars.weekends import Weekends, weekly_closures
from scenarios.files.decoding.sheets import FileError
from scenarios.files.summary import FileSummary
from scenarios.support.short_lists import join_capped
from scenarios.tables.meanings import Meanings

YEARS_AHEAD: Final = 30
"""The years after the first business day that a calendar covers: the life of a long bond."""

_SAMPLE_YEARS: Final = range(2023, 2026)
"""The years in which a market's holidays are compared with a country's, to see if they match."""
_ESTIMATE_ERRORS: Final = range(-2, 3)
"""The days by which an estimated holiday may move, and so fall into a run."""


def named_holidays(
    name: str,
    first_year: int,
    summary: FileSummary,
    meanings: Meanings,
    weekends: Weekends | None = None,
) -> list[date]:
    """Return the holidays of ``country:CODE[-REGION]`` or ``market:CODE``, starting in the year
    before ``first_year``. Raises ``FileError``.

    The calendar's weekend days are added to ``weekends``. ``meanings.bank_holidays`` says whether
    days on which only banks close count too; they do in scenario files of schema 3 or later.
    """
    if not EARLIEST_YEAR <= first_year <= LATEST_YEAR:
        return []  # validation reports calendar.start
    is_country = name.startswith("country:")
    years = range(first_year - 1, first_year + YEARS_AHEAD + 1)
    # The package's own warnings are silenced; warn_of_missing_years reports gaps in any calendar.
    with warnings.catch_warnings(action="ignore"):
        calendar = _build_calendar(name, years)
        banking = further_bank_holidays(calendar) if is_country else {}
        possible = possible_bank_holidays(calendar) if is_country else {}
        estimated = [entry for entry in estimates(calendar).items() if entry[0].year >= first_year]
    days = sorted(full_day_holidays(calendar) | (banking if meanings.bank_holidays else {}))
    if not any(day.year == first_year for day in days):
        known = f"{calendar.start_year} to {calendar.end_year}"
        raise FileError(f"{name} has no holidays in {first_year}; it covers {known}")
    summary.rows = len(days)
    summary.note(extent(days))
    if estimated:
        day, title = estimated[0]
        summary.caution(
            f"{len(estimated)} dates are estimated, the first being {day}, "
            f"{title}; check them against the official list",
            (day + timedelta(error) for day, _ in estimated for error in _ESTIMATE_ERRORS),
        )
    if weekends:
        closures = weekly_closures(calendar.is_weekend, first_year, days[-1].year)
        weekends.add(closures, summary, lambda: _or_market(calendar) if is_country else "")
    warn_of_missing_years(calendar, years, summary)
    if not meanings.bank_holidays and (example := _describe_first_day(banking, first_year)):
        text = f"banks also close on days that stay open here, such as {example}"
        summary.caution(f"{text}; to close on them, set schema = 3{_or_market(calendar)}", banking)
    if example := _describe_first_day(possible, first_year):
        text = f"banks may also close on optional or government holidays, such as {example}"
        summary.caution(
            f"{text}; to close on them, add their dates{_or_market(calendar)}", possible
        )
    if is_country and not calendar.subdiv:
        _warn_of_regions(calendar, {*calendar, *days}, range(first_year, first_year + 2), summary)
    return days


def _describe_first_day(days: Named, first_year: int) -> str:
    """Describe the first of ``days`` in or after ``first_year``; "" if there is none."""
    return next((f"{day} ({name})" for day, name in days.items() if day.year >= first_year), "")


def _or_market(country: Any) -> str:
    """Return ", or name a market (…)" to end a piece of advice; "" if the country has none."""
    markets = _markets_of(country)
    return f", or name a market ({join_capped(markets, 4)})" if markets else ""


def _warn_of_regions(national: Any, closed: set[date], years: range, summary: FileSummary) -> None:
    """Warn if some of a country's regions have holidays that its national calendar lacks. If all of
    them do, the national calendar is right nowhere, so the warning is given for every run."""
    by_region: dict[str, list[tuple[date, str]]] = {}
    for region in national.subdivisions:
        name = f"country:{national.country}-{region}"
        with warnings.catch_warnings(action="ignore"):  # the missing years are reported already
            days = sorted(_build_calendar(name, years).items())
        if extra := [
            entry for entry in days if entry[0] not in closed and not national.is_weekend(entry[0])
        ]:
            by_region[name] = extra
    if not by_region:
        return
    (day, title), _ = Counter(chain(*by_region.values())).most_common(1)[0]
    is_everywhere = len(by_region) == len(national.subdivisions)
    text = f"{'all' if is_everywhere else 'some'} regions have further holidays, such as {day} "
    text += f"({title}); to close on them, name a region ({join_capped(by_region, 4)})"
    if markets := _markets_of(national):
        text += f" or a market ({join_capped(markets, 4)})"
    if is_everywhere:
        summary.warn(text)
    else:
        summary.caution(text, (day for day, _ in chain(*by_region.values())))


def _markets_of(national: Any) -> list[str]:
    """The names of a country's markets.

    The package doesn't link every market to its country. If it links none to this one, the result
    is the markets that close on all the country's holidays in ``_SAMPLE_YEARS``.
    """
    markets = _all_markets()
    parents = {
        name: getattr(market, "parent_entity", None) or () for name, market in markets.items()
    }
    if derived := [name for name, parent in parents.items() if isinstance(national, parent)]:
        return derived
    days = [day for day in type(national)(years=_SAMPLE_YEARS) if not national.is_weekend(day)]
    return [name for name, market in markets.items() if all(day in market for day in days)]


@cache
def _all_markets() -> dict[str, Any]:
    """Return each market's calendar by name. Its years are computed lazily, on first use."""
    import holidays

    codes = (entry[1] for entry in holidays.registry.FINANCIAL.values())
    return {f"market:{code}": getattr(holidays, code)() for code in codes}


def _build_calendar(name: str, years: range) -> Any:
    """Build the calendar of public holidays, and of bank holidays where these are listed apart."""
    import holidays

    kind, _, codes = name.partition(":")
    code, _, region = codes.strip().partition("-")
    is_country = kind == "country"
    known = holidays.registry.COUNTRIES if is_country else holidays.registry.FINANCIAL
    # A country's names are synonyms. A market's are not: each of Euronext's exchanges has its own
    # holidays, although the package lists them together.
    names = {
        alias.upper(): entry[1] if is_country else alias
        for entry in known.values()
        for alias in entry
    }
    if code.upper() not in names:
        example = "an ISO 3166 code, like DE" if is_country else "a code like ECB, NYSE or XLON"
        hint = did_you_mean(code.upper(), names)
        raise FileError(f"unknown {kind} {quoted(code)}{hint}; expected {example}")
    build = getattr(holidays, names[code.upper()])
    plain = build()
    regions = {name.upper(): name for name in (*plain.subdivisions, *plain.subdivisions_aliases)}
    if region and region.upper() not in regions:
        there = ", ".join(plain.subdivisions) or "none"
        raise FileError(f"{code} has no region {quoted(region)}; it has {there}")
    bank = ("bank",) if "bank" in plain.supported_categories else ()
    return build(
        years=years,
        subdiv=regions.get(region.upper()),
        categories=(plain.default_category, *bank),
        language="en_US",
    )
