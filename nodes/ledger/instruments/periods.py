"""A bond's interest periods and day counts, on dates that are not yet adjusted for holidays.

A *stub* is an irregular first or last period. Regular coupon dates are counted from an *anchor*:

- Normally they run back from maturity, so that any stub comes first.
- If the terms ask for a last stub, they run forward from the issue date.
- If the terms give a first coupon date, they run forward from that date, unless counting back from
  maturity reaches it and the stub isn't last.

The day counts are those of the ISDA 2006 definitions, section 4.16; ``30/360`` is the bond basis.
"""

from calendar import isleap
from datetime import date
from fractions import Fraction
from functools import lru_cache
from itertools import pairwise
from typing import Final, NamedTuple

from nodes.ledger.conventions.calendar import ONE_DAY, add_months
from nodes.ledger.conventions.terms import DayCount
from nodes.ledger.instruments.presets import PRESETS, Conventions, conventions
from nodes.ledger.values.records import Series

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
    """A date as an integer in units of 1/(365 * 366) year, in which a day of a normal year and one
    of a leap year are both whole numbers."""
    elapsed = (day - date(day.year, 1, 1)).days
    return day.year * YEAR["ACT/ACT-ISDA"] + elapsed * (365 if isleap(day.year) else 366)


class Period(NamedTuple):
    """One interest period."""

    start: date
    end: date
    regular: tuple[date, ...]
    """The start and end dates of the regular periods that cover this one. A stub is covered by
    imaginary full periods, against which ACT/ACT-ICMA measures it."""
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

    def coupon_years(self, day_count: DayCount, *, equal_coupons: bool) -> Fraction:
        """The year fraction that the period's coupon pays for. With equal coupons, the day count
        measures only the days outside whole regular periods."""
        if not equal_coupons:
            return self.years(day_count, self.start, self.end)
        total = Fraction(0)
        for first, last in pairwise(self.regular):
            if self.start <= first and last <= self.end:
                total += Fraction(1, self.frequency)
            else:
                total += self.years(day_count, max(self.start, first), min(self.end, last))
        return total


def runs_whole_years(series: Series) -> bool:
    """Whether a series matures on an anniversary of its issue; 29 February matches the 28th."""
    issue, maturity = series.issue_date, series.maturity_date
    months = 12 * (maturity.year - issue.year)
    return add_months(issue, months) == maturity or add_months(maturity, -months) == issue


def shift_months(day: date, months: int, month_end: bool) -> date:
    """Add months to a date; with ``month_end``, the last day of a month gives a last day."""
    if month_end and (day + ONE_DAY).day == 1:
        return add_months(day + ONE_DAY, months) - ONE_DAY
    return add_months(day, months)


@lru_cache(maxsize=1 << 10)
def periods(series: Series) -> tuple[Period, ...]:
    """The interest periods from issue to maturity; notional ones for a zero coupon."""
    terms = conventions(series)
    issue, first, maturity = series.issue_date, terms.first_coupon_date, series.maturity_date
    is_forward = terms.stub.endswith("last")
    if first is None:
        anchor, limit = (issue, maturity) if is_forward else (maturity, issue)
        is_regular = PRESETS[series.instrument].tenor == "years" and not has_explicit_stub(series)
        days = _regular_dates(terms, anchor, limit)
        is_long = terms.stub.startswith("long")
        return _periods_to(terms, days, limit, is_long=is_long, is_regular=is_regular)
    # With a first coupon date: count back from maturity if that reaches the date. Otherwise the
    # first period ends on it, and the others are counted forward from it.
    days = _regular_dates(terms, maturity, first - ONE_DAY)
    if first == maturity or (first in days and not is_forward):
        return _periods_to(terms, days, issue)
    opening = _periods_to(terms, _regular_dates(terms, first, first - ONE_DAY), issue)
    days = _regular_dates(terms, first, maturity)
    return opening + _periods_to(terms, days, maturity, is_long=terms.stub == "long-last")


def _regular_dates(terms: Conventions, anchor: date, limit: date) -> list[date]:
    """The regular dates from ``anchor`` towards ``limit``, up to the first at or beyond it."""
    sign = 1 if anchor < limit else -1
    days = [anchor]
    while sign * (limit - days[-1]).days > 0:
        days.append(shift_months(anchor, sign * 12 // terms.frequency * len(days), terms.month_end))
    return days


def _periods_to(
    terms: Conventions,
    regular_dates: list[date],
    limit: date,
    *,
    is_long: bool = False,
    is_regular: bool = False,
) -> tuple[Period, ...]:
    """The periods between ``regular_dates``, in date order, with ``limit`` replacing the last date.

    The period at ``limit`` is then usually a stub. ``is_long`` merges that stub with its neighbour,
    and ``is_regular`` treats it as a full period.
    """
    *days, replaced = regular_dates
    # The dates run away from the anchor: forward in time (1) or backward (-1).
    sign = 1 if days[0] < limit else -1
    months = sign * 12 // terms.frequency
    regular_ends = replaced, shift_months(days[-1], months, terms.month_end)
    has_stub = not is_regular and limit not in regular_ends
    if has_stub and is_long and len(days) > 1:
        days.pop()
    # Find the regular periods that cover the period at ``limit``, for ``Period.regular``.
    covering = [days[-1]]
    while sign * (limit - covering[-1]).days > 0:
        covering.append(shift_months(covering[-1], months, terms.month_end) if has_stub else limit)
    bounds = [sorted(pair) for pair in pairwise([*days, limit])]
    counted = [Period(start, end, (start, end), terms.frequency) for start, end in bounds]
    counted[-1] = counted[-1]._replace(regular=tuple(sorted(covering)))
    return tuple(counted[::sign])


def has_explicit_stub(series: Series) -> bool:
    """Whether a series sets its own stub, in which case it need not run whole years or weeks."""
    return bool(series.terms and (series.terms.stub or series.terms.first_coupon_date))
