"""Computes three figures of money by brute force, from exported tables of settlements.

This is a second implementation of their definitions in the manual, so it imports nothing of
chainsim. It takes the runs with and without faults as two tables, and ignores their joined columns.
"""

from collections import defaultdict
from collections.abc import Mapping, Sequence
from fractions import Fraction
from typing import Any, Final

Row = Mapping[str, Any]
Rates = Mapping[str, int]
"""The value of a minor unit of each currency that counts; rows in any other are left out."""

SALES: Final = ("allotment", "buy-back", "auction")


def _value(row: Row, rates: Rates) -> int:
    return int(row["amount_minor"] or 0) * rates.get(row["currency"], 0)


def value_unsettled(rows: Sequence[Row], rates: Rates) -> int:
    """All that failed, or was overdue and unpaid at the end."""
    return sum(
        _value(row, rates) for row in rows if row["outcome"] in ("failed", "unpaid", "unsold")
    )


def mean_delay(rows: Sequence[Row], rates: Rates, sale_us: int, end_us: int) -> int | None:
    """The time from planned to settled, by value. The only sale is planned for ``sale_us``."""
    waited = total = 0
    for row in rows:
        if row["outcome"] == "void":
            continue
        planned_us = sale_us if row["kind"] in SALES else row["planned_us"]
        total += _value(row, rates)
        waited += _value(row, rates) * ((row["settled_us"] or end_us) - planned_us)
    return round(Fraction(waited, total)) if total else None


def value_held_up(
    rows: Sequence[Row], baseline: Sequence[Row], rates: Rates, threshold_us: int
) -> int:
    """The largest value, at one moment, that had settled in ``baseline`` but not in ``rows``."""
    expected = _businesses(baseline, rates)
    actual = _businesses(rows, rates)

    def held_up(now_us: int) -> int:
        total = 0
        for business, settlements in expected.items():
            # A wait counts once it exceeds the threshold.
            due = sum(value for at_us, value in settlements if at_us + threshold_us <= now_us)
            settled = sum(value for at_us, value in actual[business] if at_us <= now_us)
            total += max(0, due - settled)
        return total

    times_us = [row["settled_us"] + threshold_us for row in baseline if row["settled_us"]]
    return max(map(held_up, times_us), default=0)


def value_saved(
    shorter: Sequence[Row], longer: Sequence[Row], baseline: Sequence[Row], rates: Rates
) -> int:
    """The value that settles in ``baseline`` and with the longer outage, but never with the
    shorter one. A bank that returns earlier can spend the cash that a later settlement needs."""
    runs = [_businesses(rows, rates) for rows in (baseline, shorter, longer)]
    saved = 0
    for business in runs[0]:
        expected, short, long = (sum(value for _, value in run[business]) for run in runs)
        saved += max(0, min(expected, long) - short)
    return saved


def _businesses(rows: Sequence[Row], rates: Rates) -> dict[object, list[tuple[int, int]]]:
    """(time, value) of the settled rows of each sale, coupon and other settlement."""
    businesses = defaultdict[object, list[tuple[int, int]]](list)
    for row in rows:
        columns = ["kind", "planned_us", "cash_from", "cash_to", "amount_minor", "currency"]
        if row["kind"] in (*SALES, "coupon"):
            columns = ["kind", "series", "reference"]
        if row["settled_us"]:
            name = tuple(row[column] for column in columns)
            businesses[name].append((row["settled_us"], _value(row, rates)))
    return businesses
