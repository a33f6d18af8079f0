"""Builds a bond's terms for both the ledger and QuantLib."""

from datetime import date
from typing import Any

import QuantLib as ql  # noqa: N813 - the name its own documentation uses

from nodes.ledger.conventions.terms import Terms
from nodes.ledger.instruments.presets import conventions
from nodes.ledger.instruments.validation import term_problems
from nodes.ledger.values.records import Series

DAY_COUNTS = {
    "ACT/ACT-ICMA": ql.ActualActual(ql.ActualActual.ISMA),
    "ACT/ACT-ISDA": ql.ActualActual(ql.ActualActual.ISDA),
    "ACT/365": ql.Actual365Fixed(),
    "ACT/360": ql.Actual360(),
    "30/360": ql.Thirty360(ql.Thirty360.BondBasis),
    "30E/360": ql.Thirty360(ql.Thirty360.European),
}
TOLERANCE = 1e-9
"""Per 100 of face."""


def day_of(day: date) -> Any:
    return ql.Date(day.day, day.month, day.year)


def series_of(instrument: Any, issue: date, maturity: date, coupon_e4: int, **own: Any) -> Series:
    series = Series(
        id="s",
        instrument=instrument,
        issue_date=issue,
        maturity_date=maturity,
        denomination=100,
        issuer_account="mof/cash",
        coupon_e4=coupon_e4,
        terms=Terms(**own),
    )
    assert term_problems(series) == []
    return series


def quantlib_schedule(series: Series, *, merged: bool = True) -> Any:
    """QuantLib's schedule; a long stub is made by naming the coupon date next to it."""
    own = conventions(series)
    is_first = own.stub.endswith("first")
    rule = ql.DateGeneration.Backward if is_first else ql.DateGeneration.Forward
    tenor = ql.Period(12 // own.frequency, ql.Months)
    rest = (tenor, ql.NullCalendar(), ql.Unadjusted, ql.Unadjusted, rule, own.month_end)
    short = ql.Schedule(day_of(series.issue_date), day_of(series.maturity_date), *rest)
    dates = list(short)
    if own.stub.startswith("short") or not merged or len(dates) < 3 or all(short.isRegular()):
        return short
    step = ql.NullCalendar().advance(dates[-2], tenor, ql.Unadjusted, own.month_end)
    if not is_first and step == dates[-1]:  # a whole period is no stub
        return short
    del dates[1 if is_first else -2]
    regular = [True] * (len(dates) - 1)
    regular[0 if is_first else -1] = False
    return ql.Schedule(dates, *rest[1:4], tenor, rule, own.month_end, regular)
