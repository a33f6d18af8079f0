"""Interest periods and day counts, on unadjusted dates.

Dates are counted back from maturity, or forward from issue if the stub is last. The day counts are
those of the ISDA 2006 definitions, section 4.16; ``30/360`` is the bond basis.
"""

from __future__ import annotations

from calendar import isleap
from datetime import date
from fractions import Fraction
from functools import lru_cache
from itertools import pairwise
from typing import Final, NamedTuple

from nodes.ledger.calendar import ONE_DAY, add_months
from nodes.ledger.instruments.presets import PRESETS, conventions
from nodes.ledger.records import Series
from nodes.ledger.terms import DayCount

YEAR: Final[dict[DayCount, int]] = {
    "ACT/ACT-ISDA": 365 * 366,
    "ACT/365": 365,
    "ACT/360": 360,
    "30/360": 360,
    "30E/360": 360,
}
"""The length of a year in the unit of ``count_days``."""


def count_days(day_count: DayCount, start: date, end: date) -> int:
    """The days from ``start`` to ``end`` under a day-count convention other than ACT/ACT-ICMA.
    Divide the result by the convention's entry in ``YEAR`` to get years."""
    if day_count == "ACT/ACT-ISDA":
        return _isda_position(end) - _isda_position(start)
    if day_count in ("30/360", "30E/360"):
        first = min(start.day, 30)
        last = min(end.day, 30) if day_count == "30E/360" or first == 30 else end.day
        return 360 * (end.year - start.year) + 30 * (end.month - start.month) + last - first
    return (end - start).days


def _isda_position(day: date) -> int:
    elapsed = (day - date(day.year, 1, 1)).days
    return day.year * YEAR["ACT/ACT-ISDA"] + elapsed * (365 if isleap(day.year) else 366)


class Period(NamedTuple):
    """One interest period."""

    start: date
    end: date
    regular: tuple[date, ...]
    """The bounds of the regular periods that cover this period; notional ones for a stub."""
    frequency: int

    def years(self, day_count: DayCount, start: date, end: date) -> Fraction:
        """The year fraction between two days of the period."""
        if day_count in YEAR:
            return Fraction(count_days(day_count, start, end), YEAR[day_count])
        total = Fraction(0)
        for first, last in pairwise(self.regular):
            days = max(0, (min(end, last) - max(start, first)).days)
            total += Fraction(days, (last - first).days * self.frequency)
        return total


def runs_whole_years(series: Series) -> bool:
    """Whether a series matures on an anniversary of its issue; 29 February matches the 28th."""
    issue, maturity = series.issue_date, series.maturity_date
    months = 12 * (maturity.year - issue.year)
    return add_months(issue, months) == maturity or add_months(maturity, -months) == issue


def _shift(day: date, months: int, month_end: bool) -> date:
    if month_end and (day + ONE_DAY).day == 1:
        return add_months(day + ONE_DAY, months) - ONE_DAY
    return add_months(day, months)


@lru_cache(maxsize=1 << 10)
def periods(series: Series) -> tuple[Period, ...]:
    """The interest periods from issue to maturity; notional ones for a zero coupon."""
    terms = conventions(series)
    sign = 1 if terms.stub.endswith("last") else -1
    anchor, limit = (series.issue_date, series.maturity_date)[::sign]
    months = sign * 12 // terms.frequency
    days = [anchor]
    while sign * (limit - days[-1]).days > 0:
        days.append(_shift(anchor, months * len(days), terms.month_end))
    regular_ends = days.pop(), _shift(days[-1], months, terms.month_end)
    has_stub = limit not in regular_ends and not _is_regular_by_preset(series)
    if has_stub and terms.stub.startswith("long") and len(days) > 1:
        days.pop()
    covering = [days[-1]]
    while sign * (limit - covering[-1]).days > 0:
        covering.append(_shift(covering[-1], months, terms.month_end) if has_stub else limit)
    bounds = [sorted(pair) for pair in pairwise([*days, limit])]
    found = [Period(start, end, (start, end), terms.frequency) for start, end in bounds]
    found[-1] = found[-1]._replace(regular=tuple(sorted(covering)))
    return tuple(found[::sign])


def _is_regular_by_preset(series: Series) -> bool:
    """Whether the instrument's defaults make the first coupon a full one: whole years, no stub."""
    has_stub_rule = bool(series.terms and series.terms.stub)
    return PRESETS[series.instrument].tenor == "years" and not has_stub_rule
