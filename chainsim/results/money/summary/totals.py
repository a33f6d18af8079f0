"""Condenses the table of settlements to totals by asset and by party, in linear time."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from datetime import date
from heapq import nlargest
from itertools import chain, zip_longest
from typing import Final

import msgspec
from msgspec.structs import replace

from chainsim.results.changes.values import MAX_CAUSES, Cause
from chainsim.results.money.movement import Movement
from chainsim.results.money.summary.obligations import BREACHES
from chainsim.results.money.summary.subjects import summarise
from chainsim.results.money.summary.values import (
    COLUMN_OF,
    COLUMNS,
    Line,
    Part,
    Settlements,
    Sum,
    Usage,
)
from chainsim.results.money.table import SettlementTable
from scenarios.units import PPM

MAX_PARTIES: Final = 30
"""The number of parties that a list names for each asset."""


class _Entry(msgspec.Struct, gc=False):
    """What one row adds to the lines of one asset."""

    asset: str
    value: int | None
    accounts: tuple[str, str]
    """The debtor and the creditor."""
    parts: tuple[Part, ...]
    """The row's column, and the parts of that column to which it belongs."""
    delay_us: int
    is_second_leg: bool = False
    due_to_faults: int = 0
    """The part of ``value`` that doesn't count as late or failed anyway."""


class _Tally:
    """The values of the rows that make up one ``Line``."""

    __slots__ = ("longest_delay_us", "values")

    def __init__(self) -> None:
        self.values: Final = defaultdict[Part, list[int | None]](list)
        self.longest_delay_us = 0

    def add(self, entry: _Entry) -> None:
        for part in entry.parts:
            is_shared = part in ("late_anyway", "failed_anyway")
            self.values[part].append(entry.value and entry.value - is_shared * entry.due_to_faults)
        self.longest_delay_us = max(self.longest_delay_us, entry.delay_us)

    def line(self, asset: str, party: str = "") -> Line:
        sums: dict[str, Sum] = {
            part: Sum(len(values), sum(filter(None, values)), values.count(None))
            for part, values in self.values.items()
        }
        due = sum((sums[it] for it in COLUMNS if it in sums), Sum())
        return replace(
            Line(asset=asset, party=party, due=due, longest_delay_us=self.longest_delay_us), **sums
        )


def condense(table: SettlementTable) -> Settlements:
    """The summary of a table."""
    found = overview(table)
    assets = [it.asset for it in found.totals]
    payers, payees = (_by_party(table, assets, side) for side in (0, 1))
    return replace(found, payers=payers, payees=payees, liquidity=_largest_usage(table))


def overview(table: SettlementTable) -> Settlements:
    """The summary of a table without its lists of parties, which take the longest."""
    is_compared = table.baseline_liquidity is not None
    totals: dict[str, _Tally] = defaultdict(_Tally)
    exchanges = Counter[Part]()
    for entry in _entries(table):
        totals[entry.asset].add(entry)
        if entry.is_second_leg:
            exchanges.update(("due", *entry.parts))
    assets = sorted(totals, key=lambda it: (it in table.units, it))
    due = [it for it in table.rows if it.outcome in COLUMN_OF]
    endings = Counter(row.ending.kind for row in table.rows if row.ending)
    return Settlements(
        source="plan" if table.clock.timed else "chain",
        is_compared=is_compared,
        totals=tuple(totals[it].line(it) for it in assets),
        details=summarise(due, table.clock.day_us, table.decimals, by_value=True),
        missed_close=_has_missed_close(table),
        causes=_causes(table),
        units={it: table.units[it] for it in assets if it in table.units},
        exchanges=dict(exchanges),
        missed_bids=endings["missed-auction"] + endings["replaced"],
        missed_orders=endings["replaced"] or msgspec.UNSET,
        impacts=table.impacts,
    )


def _entries(table: SettlementTable) -> Iterator[_Entry]:
    """Yield an entry for each row that was due, and one for the second currency of an exchange."""
    is_compared = table.baseline_liquidity is not None
    for batch in table.rows:
        if not (column := COLUMN_OF.get(batch.outcome)):
            continue
        own: tuple[Part, ...] = (column, "delayed") if batch.is_delayed else (column,)
        delay_us = (batch.delay_us or 0) if batch.is_delayed else 0
        for account in batch.amounts:
            parts = (*own, *_attribution(batch, account)) if is_compared else own
            value, sides = batch.value(account), _sides(batch, account)
            caused = (other.harm or 0) if (other := batch.comparisons.get(account)) else 0
            yield _Entry(batch.asset, value, sides, parts, delay_us, due_to_faults=caused)
            if batch.kind == "trade" and batch.series in table.currencies:
                leg = batch.goods.legs[account]
                yield _Entry(leg.asset, leg.amount, leg[:2], parts, delay_us, is_second_leg=True)


def _sides(batch: Movement, account: str) -> tuple[str, str]:
    """A mint or burn counts for its one account on both sides; unsold securities have no payer."""
    debtor, creditor = batch.responsible(account), batch.sides(account)[1]
    return debtor or (creditor if batch.kind == "mint" else ""), creditor or debtor


def _attribution(batch: Movement, account: str) -> Iterator[Part]:
    """Yield the parts that compare a row with the run without faults."""
    other = batch.comparisons.get(account)
    if other is None:
        if batch.is_delayed:
            yield "delayed_anyway"
    elif other.effect == "extra":
        yield "extra"
    elif other.shares(batch.outcome):
        yield "late_anyway" if batch.outcome == "late" else "failed_anyway"


def _by_party(table: SettlementTable, assets: Iterable[str], side: int) -> tuple[Line, ...]:
    """The lines of the payers (side 0) or payees (side 1) that are worst hit, followed by a line
    for the others."""

    ranks: dict[str, dict[str, list[int]]] = {
        asset: defaultdict(lambda: [0, 0, 0]) for asset in assets
    }
    for entry in _entries(table):
        gravity = 0 if entry.parts[0] in ("late", "failed") else 1 if entry.delay_us else 2
        ranks[entry.asset][table.owner(entry.accounts[side])][gravity] += entry.value or 1
    tallies = {
        asset: {
            it: _Tally()
            for it in (*nlargest(MAX_PARTIES, filter(None, own), key=own.__getitem__), "")
        }
        for asset, own in ranks.items()
    }
    for entry in _entries(table):
        named = tallies[entry.asset]
        (named.get(table.owner(entry.accounts[side])) or named[""]).add(entry)
    return tuple(
        it.line(asset, party)
        for asset, own in tallies.items()
        for party, it in own.items()
        if it.values
    )


def _has_missed_close(table: SettlementTable) -> bool:
    hours, late = table.clock.hours, [it for it in table.rows if it.outcome == "late"]
    if hours is None or not late:
        return False
    return all(
        hours.close_after(max(0, (it.due.at_us or 0) - 1)) <= (it.ended_us or 0) for it in late
    )


def _causes(table: SettlementTable) -> tuple[Cause, ...]:
    """The causes of late and failed rows, or else of other effects, by their shares of the affected
    value. Amounts in different assets can't be added, but these shares can."""
    rows = [
        (batch, it.cause, it.harm or batch.value(account) or it.value or 1)
        for batch in table.rows
        for account, it in batch.comparisons.items()
        if it.cause
    ]
    values: dict[str, Counter[Cause]] = defaultdict(Counter)
    for batch, cause, value in [it for it in rows if it[0].outcome in BREACHES] or rows:
        values[batch.asset][cause] += value
    shares, first = Counter[Cause](), dict[Cause, Cause]()
    for own in values.values():
        total = own.total()
        for cause, value in own.items():
            first.setdefault(cause.root, cause)
            shares[cause.root] += value * PPM // total
    return tuple(first[root] for root, _ in shares.most_common(MAX_CAUSES))


def usage(table: SettlementTable) -> Iterator[Usage]:
    """Yield the liquidity of each day, party and currency that had a net debit in either run."""
    own, other = table.liquidity, table.baseline_liquidity
    for key in sorted({*own, *(other or ())}, key=lambda it: (it[0] or date.min, it[1:])):
        before = None if other is None else other.get(key, 0)
        yield Usage(
            date=key[0], party=key[1], currency=key[2], used=own.get(key, 0), baseline_used=before
        )


def _largest_usage(table: SettlementTable) -> tuple[Usage, ...]:
    by_currency: dict[str, list[Usage]] = defaultdict(list)
    for it in usage(table):
        by_currency[it.currency].append(it)
    largest = (
        nlargest(MAX_PARTIES, own, key=lambda it: (it.extra, it.used))
        for own in by_currency.values()
    )
    return tuple(filter(None, chain.from_iterable(zip_longest(*largest))))
