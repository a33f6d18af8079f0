"""Sums up the value that waited in the ledger's queue for cash, and then settled.

Amounts are added up per *unit of valuation*: the home currency, or an asset that has no exchange
rate to it.
"""

from __future__ import annotations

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
    """The queued value of a run without faults, in which only the queue delays a settlement."""
    values = defaultdict[str, Counter[str]](Counter)
    waited = defaultdict[str, Counter[str]](Counter)
    for row in undisturbed.rows:
        delay_us = row.delay_us or 0
        if row.kind not in ("payment", "trade") or delay_us <= undisturbed.tolerance_us:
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
