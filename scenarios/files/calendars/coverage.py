"""Finds the years for which the ``holidays`` package knows only some of a calendar's holidays.

The package takes many movable holidays from tables of dates. Beyond the end of such a table, it
silently omits the holiday. This module detects that by looking for yearly holidays that vanish.
"""

import warnings
from collections import defaultdict
from datetime import date
from typing import Any, Final

from scenarios.files.summary import FileSummary
from scenarios.support.short_lists import join_capped

_LAST_DECREED_YEAR: Final = 2027
"""A holiday that vanishes by this year may really have been abolished or renamed. No such decision
is known further ahead, so one that vanishes later must have run out of its table."""
_FIRST_TABLE_YEAR: Final = 2001
_LAST_TABLE_YEAR: Final = 2035
"""The first and last year of the package's tables of Hindu holidays."""
_EVIDENCE_YEARS: Final = 5
"""A table counts as ended if its holiday occurs this many years in a row, and is then absent for at
least as many."""


def warn_of_missing_years(calendar: Any, years: range, summary: FileSummary) -> None:
    """Warn of the ``years`` that a calendar covers only in part, or not at all."""
    covered = range(max(years[0], calendar.start_year), min(years[-1], calendar.end_year) + 1)
    tables = _ended_tables(calendar, covered)
    remedy = "if payments fall in those years, add the missing dates to genesis.calendar"

    by_last_year: dict[int, list[str]] = defaultdict(list)
    for name, known in tables.items():
        if known[-1] < covered[-1]:
            by_last_year[known[-1]].append(name)
    if by_last_year:
        span = _describe_years(max(min(by_last_year) + 1, covered[0]), covered[-1])
        ends = (
            f"after {year} it lacks {join_capped(by_last_year[year], 3)}"
            for year in sorted(by_last_year)
        )
        # Warn even if the run ends earlier, because its bonds may have payments in those years.
        summary.caution(f"the calendar covers {span} only in part: {'; '.join(ends)}; {remedy}")

    late = [name for name, known in tables.items() if known[0] == _FIRST_TABLE_YEAR]
    # ``years`` begins one year before the run.
    first_run_year = years[1]
    if late and first_run_year < _FIRST_TABLE_YEAR:
        span = _describe_years(first_run_year, _FIRST_TABLE_YEAR - 1)
        lacks = f"before {_FIRST_TABLE_YEAR} it lacks {join_capped(late, 3)}"
        summary.caution(f"the calendar covers {span} only in part: {lacks}; {remedy}")

    # The ledger refuses to open a year without any holiday, but a second calendar could hide the
    # gap.
    if uncovered := range(calendar.end_year + 1, years.stop):
        text = f"the calendar has no holidays after {calendar.end_year}; {remedy}"
        days = range(date(uncovered[0], 1, 1).toordinal(), date(uncovered.stop, 1, 1).toordinal())
        summary.caution(text, map(date.fromordinal, days))


def _ended_tables(calendar: Any, covered: range) -> dict[str, list[int]]:
    """The holidays whose tables end, each with its years in ascending order."""
    first = min(covered[0], _LAST_DECREED_YEAR - _EVIDENCE_YEARS)
    last = min(max(covered[-1], _LAST_TABLE_YEAR) + _EVIDENCE_YEARS, calendar.end_year)
    # ``observed=False`` keeps each holiday on its own date and under one name, even on a weekend.
    with warnings.catch_warnings(action="ignore"):  # only India's calendar warns by itself
        plain = type(calendar)(
            years=range(first, last + 1),
            subdiv=calendar.subdiv,
            categories=calendar.categories,
            observed=False,
            language="en_US",
        )
    years_of: dict[str, set[int]] = defaultdict(set)
    for day in sorted(plain):
        for name in plain.get_list(day):
            years_of[name.removesuffix(" (estimated)")].add(day.year)
    tables = {}
    for name, years in years_of.items():
        end = max(years)
        was_yearly = years.issuperset(range(end - _EVIDENCE_YEARS + 1, end))
        if was_yearly and _LAST_DECREED_YEAR < end <= last - _EVIDENCE_YEARS:
            tables[name] = sorted(years)
    return tables


def _describe_years(first: int, last: int) -> str:
    return f"the year {first}" if first == last else f"the years {first} to {last}"
