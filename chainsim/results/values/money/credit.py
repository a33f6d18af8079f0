"""The central bank's intraday credit to banks, as the summary stores it. Amounts are minor units.

A bank draws credit during the day and should repay it by the evening. A debt that remains is
*overnight*.
"""

import datetime
from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import Final

import msgspec

MAX_ROWS: Final = 200
"""The maximum number of ``CreditDay`` rows that a summary lists for each currency."""


class CreditDay(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """A bank's credit from the central bank, on one day and in one currency."""

    date: datetime.date | None
    party: str
    currency: str
    line: int
    """The largest amount that the bank had drawn, including any debt from the day before."""
    peak_use: int
    """The largest amount that the bank used beyond its own cash."""
    overnight: int | None
    """The debt at midnight, or at the end of the run; None until then."""
    shortfall: int = 0
    """The part of ``overnight`` for which the bank had no cash."""
    missed_draw: bool = False
    """Whether a draw that was planned for this day didn't reach the ledger on it."""


class Credit(msgspec.Struct, frozen=True, kw_only=True):
    """All banks' credit in one currency. Each amount is their sum on the day when it is highest."""

    currency: str
    line: int
    peak_use: int
    overnight: int
    days: int
    """The number of days with credit or a missed draw."""
    nights: int
    """The number of those that ended with a debt."""
    is_open: bool
    """Whether the last day has not ended, so that more may stay overnight."""
    banks: tuple[CreditDay, ...]
    """The banks' days, those with the largest overnight debts first, and then by use."""
    lacked_cash: bool = False
    """Whether any debt stayed overnight because its bank had no cash for it."""
    had_cash: bool = False
    """Whether any debt stayed overnight although its bank had the cash."""
    missed_draws: tuple[str, ...] = ()
    """The banks that missed a draw on any day."""


def credit_totals(rows: Iterable[CreditDay]) -> tuple[Credit, ...]:
    """The summary of each currency in which there was credit."""
    by_currency = defaultdict[str, list[CreditDay]](list)
    for row in rows:
        by_currency[row.currency].append(row)
    return tuple(_total(currency, by_currency[currency]) for currency in sorted(by_currency))


def _total(currency: str, rows: Sequence[CreditDay]) -> Credit:
    days = defaultdict[datetime.date | None, list[CreditDay]](list)
    for row in rows:
        days[row.date].append(row)
    nights = [sum(row.overnight or 0 for row in day) for day in days.values()]
    ranked = sorted(rows, key=lambda row: (-(row.overnight or 0), -row.peak_use, -row.line))
    return Credit(
        currency=currency,
        line=max(sum(row.line for row in day) for day in days.values()),
        peak_use=max(sum(row.peak_use for row in day) for day in days.values()),
        overnight=max(nights),
        days=len(days),
        nights=sum(map(bool, nights)),
        is_open=any(row.overnight is None for row in rows),
        banks=tuple(ranked[:MAX_ROWS]),
        lacked_cash=any(row.shortfall for row in rows),
        had_cash=any((row.overnight or 0) > row.shortfall for row in rows),
        missed_draws=tuple(sorted({row.party for row in rows if row.missed_draw})),
    )
