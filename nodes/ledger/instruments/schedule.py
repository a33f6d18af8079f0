"""The payment schedule of a bond series: coupon dates, payment days and record dates.

A coupon is paid on its date or, if that is no business day, as the series' business-day rule says,
with the amount unchanged. It belongs to the holders at the close of its record date, which is
``record_days`` business days before the payment. Redemption is paid with the last coupon.

The argument ``closed`` holds the days on which the market is closed.
"""

from collections.abc import Iterator
from datetime import date
from functools import lru_cache

import msgspec

from nodes.ledger.conventions.calendar import (
    business_days_before,
    is_business_day,
    next_business_day,
    previous_business_day,
)
from nodes.ledger.conventions.closed_days import Closed, ClosedDays
from nodes.ledger.conventions.terms import BusinessDay
from nodes.ledger.instruments.bonds import coupon_dates
from nodes.ledger.instruments.presets import conventions
from nodes.ledger.values.market_records import Upcoming
from nodes.ledger.values.records import Series


class CouponDate(msgspec.Struct, frozen=True):
    """One coupon's number (from 1) and its unadjusted, payment and record dates."""

    number: int
    unadjusted: date
    payment_date: date
    record_date: date
    is_declared: bool = False
    """Whether it stands for an income that a contract has declared, and is in no schedule."""


def payment_day(day: date, closed: Closed, rule: BusinessDay = "following") -> date:
    """``day`` if it is a business day, otherwise the one that ``rule`` selects."""
    if is_business_day(day, closed):
        return day
    moved, other = next_business_day(day, closed), previous_business_day(day, closed)
    if rule.endswith("preceding"):
        moved, other = other, moved
    return other if rule.startswith("modified") and moved.month != day.month else moved


def redemption_day(series: Series, closed: Closed) -> date:
    """The business day on which the face value is due."""
    return payment_day(series.maturity_date, closed, conventions(series).business_day)


def schedule(series: Series, closed: Closed) -> tuple[CouponDate, ...]:
    """All coupons of a series in date order; empty for bills."""
    return _coupon_schedule(series, ClosedDays.of(closed))


@lru_cache(maxsize=1 << 12)
def _coupon_schedule(series: Series, closed: Closed) -> tuple[CouponDate, ...]:
    terms = conventions(series)
    coupons = []
    for number, day in enumerate(coupon_dates(series), 1):
        pays = payment_day(day, closed, terms.business_day)
        recorded = business_days_before(pays, terms.record_days, closed)
        coupons.append(CouponDate(number, day, pays, recorded))
    return tuple(coupons)


def ex_coupons(series: Series, closed: Closed, settlement: date) -> int:
    """Count the coming coupons that a buyer misses, because their record date precedes the
    ``settlement`` of the purchase. This is 1 in an ex-coupon period, and normally 0."""
    day = payment_day(settlement, closed, "preceding")
    return sum(
        coupon.record_date < day and settlement < coupon.unadjusted
        for coupon in schedule(series, closed)
    )


def buyers_first_coupon(series: Series, closed: Closed, due: date) -> int:
    """The number of the first coupon that goes to the buyer in a trade that settles on ``due``.

    All code must use this to decide whether a trade is cum or ex coupon. That keeps the coupons
    that the buyer gets consistent with the accrued interest that it pays (``bonds.accrued_e4``).
    """
    due = min(max(due, series.issue_date), series.maturity_date)
    return 1 + sum(day <= due for day in coupon_dates(series)) + ex_coupons(series, closed, due)


def upcoming_coupon(series: Series, closed: Closed, first_payment: date) -> Upcoming | None:
    """The first coupon that is paid on ``first_payment`` or later; None if there is none."""
    for coupon in schedule(series, closed):
        if coupon.payment_date >= first_payment:
            return Upcoming(coupon.number, coupon.record_date)
    return None


def recorded_by(series: Series, closed: Closed, number: int, today: date) -> Iterator[CouponDate]:
    """Yield the coupons, from ``number`` on, whose record date is before ``today``."""
    for coupon in schedule(series, closed)[number - 1 :]:
        if coupon.record_date >= today:
            return
        yield coupon
