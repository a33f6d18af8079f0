"""Totals the payments and trades that had to wait in the ledger's queue for cash, and then settled.

Amounts are converted to the home currency. An asset without an exchange rate gets a total of its
own. Either is called a *unit of valuation*.
"""

from collections import Counter, defaultdict
from collections.abc import Sequence

import msgspec

from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.money.valuation import Valuation


class Queued(msgspec.Struct, frozen=True):
    """The payments and trades of one unit of valuation that waited before they settled."""

    asset: str
    value: int
    mean_wait_us: int
    """The time from planned to settled, weighted by value."""


def queued(undisturbed: SettlementTable, valuation: Valuation) -> tuple[Queued, ...]:
    """Total the queued value, given the settlements of a run without faults. In such a run, any
    delay beyond the normal tolerance is due to the queue."""
    # Both are keyed by unit of valuation, then by asset. ``waited`` sums amount times delay.
    values = defaultdict[str, Counter[str]](Counter)
    waited = defaultdict[str, Counter[str]](Counter)
    for row in undisturbed.rows:
        delay_us = row.delay_us or 0
        settled_us = row.settled_us or 0
        is_delayed = undisturbed.normal_wait.is_exceeded(settled_us - delay_us, settled_us)
        if row.kind not in ("payment", "trade") or not is_delayed:
            continue
        for account in row.amounts:
            for asset, minor in row.by_asset(account, row.value(account), valuation):
                if minor:
                    values[valuation.unit_of(asset)][asset] += minor
                    waited[valuation.unit_of(asset)][asset] += minor * delay_us
    sums = []
    for unit in valuation.ordered(values):
        value = valuation.total(values[unit])
        sums.append(Queued(unit, round(value), round(valuation.total(waited[unit]) / value)))
    return tuple(sums)


def mean_queued(days: Sequence[Sequence[Queued]]) -> tuple[Queued, ...]:
    """The mean over several days; the waits stay weighted by value."""
    values = Counter[str]()
    waited = Counter[str]()
    for day in days:
        for part in day:
            values[part.asset] += part.value
            waited[part.asset] += part.value * part.mean_wait_us
    return tuple(
        Queued(asset, value // len(days), waited[asset] // value)
        for asset, value in values.items()
        if value
    )
