"""Splits the value of a run's settlements by state, such as on time or overdue, for the
dashboard."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Literal

from chainsim.dashboard.model.market.items import Item, by_asset
from chainsim.results.figures.money.loss_attribution import split_by_origin
from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.money.obligations import FAILURES
from chainsim.results.values.money.totals import Settlements, Sum

State = Literal["on_time", "late", "failed", "blocked", "overdue", "held", "open"]
"""The state of a settlement. The run's final summary has no ``overdue`` and ``held``: it counts
them as ``failed`` and ``open``. While the run goes on, they can still settle: an overdue one has
missed its deadline, and a held one has only waited longer than is normal. The summary's
``failed`` also includes ``blocked``: what an authority's order, such as a freeze, has stopped."""

Standing = Mapping[State, Mapping[str, Sum]]
"""The value by state and asset. Each settlement counts in exactly one state."""


def waiting_state(item: Item, *, is_over: bool) -> State:
    """The state of an item that has waited longer than is normal."""
    if is_over:
        return "failed" if item.is_overdue else "open"
    return "overdue" if item.is_overdue else "held"


def blocked_rows(items: Iterable[Item], table: SettlementTable) -> Iterator[tuple[str, Sum]]:
    """Yields the asset and value of each settlement that an order stopped. As in the summary, one
    that is known to succeed without the faults is left out."""
    for row in (row for item in items for row in item.rows if row.outcome in FAILURES):
        for account in row.blocked_by:
            if all(part.origin != "faults" for part in split_by_origin(row, account, table)):
                yield row.asset, Sum.of([row.value(account)])
                if row.kind == "trade" and row.series in table.currencies:  # it counts in both
                    yield row.series, Sum.of([row.goods.legs[account].amount])


def value_by_state(
    money: Settlements,
    waiting: Sequence[Item],
    blocked: Iterable[tuple[str, Sum]],
    *,
    is_over: bool,
) -> Standing:
    """Splits the totals of a run, given the items that have waited longer than is normal, and the
    result of ``blocked_rows``."""

    def value(state: State) -> dict[str, Sum]:
        return by_asset(item for item in waiting if waiting_state(item, is_over=is_over) == state)

    overdue = value("overdue")
    held = value("held")
    stopped = defaultdict[str, Sum](Sum)
    for asset, part in blocked:
        stopped[asset] += part
    lines = money.totals
    return {
        "overdue": overdue,
        "failed": {
            line.asset: line.failed - overdue[line.asset] - stopped[line.asset] for line in lines
        },
        "blocked": stopped,
        "held": held,
        "late": {line.asset: line.late for line in lines},
        "on_time": {line.asset: line.shown("on_time") for line in lines},
        "open": {line.asset: line.open - held[line.asset] for line in lines},
    }
