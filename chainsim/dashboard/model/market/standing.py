"""Splits the value of a run's settlements by state, such as on time or overdue, for the
dashboard."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Literal

from chainsim.dashboard.model.market.items import Item, by_asset
from chainsim.results.values.money.totals import Settlements, Sum

State = Literal["on_time", "late", "failed", "overdue", "held", "open"]
"""The state of a settlement. The run's final summary has no ``overdue`` and ``held``: it counts
them as ``failed`` and ``open``. While the run goes on, they can still settle: an overdue one has
missed its deadline, and a held one has only waited longer than is normal."""

Standing = Mapping[State, Mapping[str, Sum]]
"""The value by state and asset. Each settlement counts in exactly one state."""


def waiting_state(item: Item, *, is_over: bool) -> State:
    """The state of an item that has waited longer than is normal."""
    if is_over:
        return "failed" if item.is_overdue else "open"
    return "overdue" if item.is_overdue else "held"


def value_by_state(money: Settlements, waiting: Sequence[Item], *, is_over: bool) -> Standing:
    """Splits the totals of a run, given the items that have waited longer than is normal."""

    def value(state: State) -> dict[str, Sum]:
        return by_asset(item for item in waiting if waiting_state(item, is_over=is_over) == state)

    overdue = value("overdue")
    held = value("held")
    lines = money.totals
    return {
        "overdue": overdue,
        "failed": {line.asset: line.failed - overdue[line.asset] for line in lines},
        "held": held,
        "late": {line.asset: line.late for line in lines},
        "on_time": {line.asset: line.on_time for line in lines},
        "open": {line.asset: line.open - held[line.asset] for line in lines},
    }
