"""Measures the *overrun*: how much value the faults delayed past the market's close, and how long.

If a payment that was due before a close at 17:00 settles at 9:00 the next day, the overrun is 16
hours. (An ``Extension`` of the business day is a different measure, which ends at midnight.)

A *unit of valuation* is the home currency, or an asset that has no exchange rate to it.
"""

from collections import Counter, defaultdict

import msgspec

from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.money.valuation import Valuation


class Overrun(msgspec.Struct, frozen=True, kw_only=True):
    """The value that the faults delayed until after a close, in one unit of valuation."""

    asset: str
    value: int
    close_us: int
    """The close that was missed for longest; midnight in a market without opening hours."""
    late_us: int
    """The time from that close until the last of its settlements."""


def overruns(table: SettlementTable, valuation: Valuation) -> tuple[Overrun, ...]:
    """Returns one overrun for each unit of valuation in which something settled after a close.
    The rows of ``table`` must already be compared with those of the run without faults."""
    values = defaultdict[str, Counter[str]](Counter)
    longest: dict[str, tuple[int, int]] = {}  # unit -> (time after the close, the close)
    for row in table.rows:
        for account, comparison in row.comparisons.items():
            close_us = _missed_close_us(row, table)
            if close_us is None or row.settled_us is None or comparison.settled_us is None:
                continue
            is_delayed = table.normal_wait.is_exceeded(comparison.settled_us, row.settled_us)
            if comparison.settled_us > close_us and not is_delayed:
                continue  # The settlement is just as late without the faults.
            for asset, minor in row.by_asset(account, row.value(account), valuation):
                unit = valuation.unit_of(asset)
                values[unit][asset] += minor or 0
                longest[unit] = max(
                    longest.get(unit, (0, 0)), (row.settled_us - close_us, close_us)
                )
    return tuple(
        Overrun(
            asset=unit,
            value=round(valuation.total(values[unit])),
            close_us=close_us,
            late_us=late_us,
        )
        for unit, (late_us, close_us) in longest.items()
    )


def _missed_close_us(row: Movement, table: SettlementTable) -> int | None:
    """The time of the close that a settlement missed; None if it missed none."""
    if row.due.overtime:  # This is set even if the day was extended, so that the row is on time.
        return row.due.overtime.close_us
    if table.clock.hours or row.plan.at_us is None:
        return None
    # A market without opening hours closes at midnight. That counts here even for compressed days
    # that nothing opens, whose settlements are never marked as late.
    midnight_us = table.clock.cut_off(row.plan.at_us)
    return midnight_us if (row.settled_us or 0) > midnight_us else None
