"""Finds how long after the market's close the last settlement that the faults delayed took place.

Unlike an ``Extension`` of the business day, which ends at midnight, this includes what settles on a
later day. A row's *twin* is the same settlement in the run without faults. A *unit of valuation* is
the home currency, or an asset that has no exchange rate to it.
"""

from __future__ import annotations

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
    """The overrun in each unit that has one. ``table`` is joined with that without faults."""
    values = defaultdict[str, Counter[str]](Counter)
    longest: dict[str, tuple[int, int]] = {}
    for row in table.rows:
        for account, twin in row.comparisons.items():
            close_us = _missed_close_us(row, table)
            if close_us is None or row.settled_us is None or twin.settled_us is None:
                continue
            is_delayed = row.settled_us - twin.settled_us > table.tolerance_us
            if twin.settled_us > close_us and not is_delayed:
                continue  # it is as late without the faults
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
    if row.due.overtime:  # also if an extension of the day keeps the row on time
        return row.due.overtime.close_us
    if table.clock.hours or row.plan.at_us is None:
        return None
    # Midnight counts even if the scenario opens no business days, so that nothing is ever late.
    midnight_us = table.clock.cut_off(row.plan.at_us)
    return midnight_us if (row.settled_us or 0) > midnight_us else None
