"""Adds up a run's settlements, by asset and by party, for its summary.

Each row (``Movement``) of the ``SettlementTable`` is a payment, trade or other movement of value.
A ``Line`` holds the totals of one asset or party in fields that are called *parts*: ``due`` for all
rows, one part for each outcome (such as ``late``), and subtotals. For example, ``late_anyway`` is
the value that is also late in the *baseline*, the same run without faults.

An *order* is an authority's instruction, such as a freeze. A row *escapes* an order if the order
stops it in the baseline, but it settles in the run with faults.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from datetime import date
from heapq import nlargest
from itertools import chain
from operator import attrgetter
from typing import Final

import msgspec
from msgspec.structs import replace

from chainsim.results.figures.money.loss_attribution import banks_short_of_cash, setbacks_of
from chainsim.results.figures.money.overtime import extension_of
from chainsim.results.figures.money.worst_rows import interleaved, limit_of, summarise
from chainsim.results.tables.settlements.liquidity import PartyDay
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.changes import MAX_CAUSES, Cause
from chainsim.results.values.money.credit import credit_totals
from chainsim.results.values.money.obligations import BREACHES
from chainsim.results.values.money.orders import AuthorityOrder, Escape, merge_orders
from chainsim.results.values.money.totals import COLUMN_OF, Line, Part, Settlements, Sum, Usage
from scenarios.values.units import PPM

MAX_PARTIES: Final = 30
"""The number of parties that a list names for each asset."""


class _Entry(msgspec.Struct, gc=False):
    """One row's contribution to the totals of one asset."""

    row: Movement
    value: int | None
    accounts: tuple[str, str]
    """The paying and the receiving account."""
    parts: tuple[Part, ...]
    """The fields of ``Line`` to which the value is added."""
    harm: int = 0
    """The share of ``value`` that is late or fails only because of the faults."""


def summarise_settlements(table: SettlementTable, *, with_parties: bool = True) -> Settlements:
    """Returns a table's totals. The lists of parties take the longest, and can be left out."""
    is_compared = table.baseline_liquidity is not None
    due = [row for row in table.rows if row.outcome in COLUMN_OF]
    entries: dict[str, list[_Entry]] = defaultdict(list)
    exchanges = Counter[Part]()
    """Counts the trades of one currency for another, which appear in the totals of both."""
    for row in due:
        if row.is_routine_refund:
            continue
        row_parts: tuple[Part, ...] = ("due", COLUMN_OF[row.outcome])
        row_parts += ("delayed",) if row.is_delayed else ()
        if row.kind == "refund" and row.outcome == "late":
            row_parts += ("late_refunds",)
        if row.changes_cash_supply and row.outcome == "on-time":
            row_parts += ("cash_supply",)
        if row.changes_cash_supply and row.outcome == "late":
            row_parts += ("late_cash_supply",)
        for account in row.amounts:
            parts = (*row_parts, *_baseline_parts(row, account)) if is_compared else row_parts
            harm = (other.harm or 0) if (other := row.comparisons.get(account)) else 0
            entry = _Entry(row, row.value(account), _sides(row, account), parts, harm)
            entries[row.asset].append(entry)
            if row.kind == "trade" and row.series in table.currencies:  # it counts in both
                leg = row.goods.legs[account]
                entries[leg.asset].append(_Entry(row, leg.amount, leg[:2], parts))
                exchanges.update(parts)
    entries = dict(sorted(entries.items(), key=lambda item: (item[0] in table.units, item[0])))
    endings = Counter(row.ending.kind for row in table.rows if row.ending)
    overflow = sum(limit_of(row) == "queue" for row in due if row.outcome in BREACHES)
    return Settlements(
        source="plan" if table.clock.timed else "chain",
        is_compared=is_compared,
        totals=tuple(_sum_entries(asset, "", group) for asset, group in entries.items()),
        payers=tuple(_lines_by_party(table, entries, 0)) if with_parties else (),
        payees=tuple(_lines_by_party(table, entries, 1)) if with_parties else (),
        details=summarise(due, table.clock.day_us, table.decimals, by_value=True),
        missed_close=_has_missed_close(table),
        causes=_causes(table),
        liquidity=_largest_usage(table) if with_parties else (),
        units={asset: table.units[asset] for asset in entries if asset in table.units},
        exchanges=dict(exchanges),
        missed_bids=endings["missed-auction"] + endings["replaced"],
        missed_orders=endings["replaced"] or msgspec.UNSET,
        impacts=table.impacts,
        total_harm=table.total_harm,
        baseline_harm=table.baseline_harm,
        hold_ups=table.hold_ups,
        credit=credit_totals(table.credit) or msgspec.UNSET,
        short_borrowers=(with_parties and banks_short_of_cash(table)) or msgspec.UNSET,
        unconverted=table.unconverted or msgspec.UNSET,
        curves=table.curves or msgspec.UNSET,
        extension=extension_of(table) or msgspec.UNSET,
        escapes=tuple(_escapes(table)) or msgspec.UNSET,
        queue_overflow=overflow or msgspec.UNSET,
        setbacks=setbacks_of(table) if with_parties else msgspec.UNSET,
    )


def escaped_rows(table: SettlementTable) -> Iterator[tuple[Movement, str, AuthorityOrder]]:
    """Yield (row, account, order) for each row that escaped an authority's order."""
    for row in table.rows:
        for account, comparison in row.comparisons.items():
            if comparison.escaped:
                yield row, account, comparison.escaped


def _escapes(table: SettlementTable) -> Iterator[Escape]:
    """Total the escaped rows by asset and by the order's type and authority, largest first."""
    orders = defaultdict[tuple[str, AuthorityOrder], list[AuthorityOrder]](list)
    values = Counter[tuple[str, AuthorityOrder]]()
    buyers = defaultdict[tuple[str, AuthorityOrder], set[str]](set)
    for row, account, order in escaped_rows(table):
        if order.type == "SERIES_RESTRICT" and (delivery := row.delivery(account)):
            buyers[row.asset, order.family].add(table.owner(delivery.target))
        orders[row.asset, order.family].append(order)
        values[row.asset, order.family] += row.value(account) or 0
    for (asset, family), value in values.most_common():
        group = orders[asset, family]
        named = tuple(sorted(buyers[asset, family])) or msgspec.UNSET
        yield Escape(merge_orders(group), asset, len(group), value, named)


def _sum_entries(asset: str, party: str, entries: Sequence[_Entry]) -> Line:
    """Sum entries into a ``Line``. The ``_anyway`` parts exclude what only the faults caused."""
    values = defaultdict[str, list[int | None]](list)
    for entry in entries:
        for part in entry.parts:
            is_shared = part in ("late_anyway", "failed_anyway")
            values[part].append(entry.value and entry.value - (entry.harm if is_shared else 0))
    delays_us = (entry.row.delay_us or 0 for entry in entries if entry.row.is_delayed)
    line = Line(asset=asset, party=party, longest_delay_us=max(delays_us, default=0))
    return replace(line, **{part: Sum.of(amounts) for part, amounts in values.items()})


def _sides(row: Movement, account: str) -> tuple[str, str]:
    """The (paying, receiving) accounts of a row. A mint or burn has its one account on both sides,
    and unsold securities have no payer."""
    debtor, creditor = row.responsible(account), row.sides(account)[1]
    return debtor or (creditor if row.kind == "mint" else ""), creditor or debtor


def _baseline_parts(row: Movement, account: str) -> Iterator[Part]:
    """Yield the subtotals to which a row belongs, given its outcome in the baseline."""
    other = row.comparisons.get(account)
    if other is None:
        if row.is_delayed:
            yield "delayed_anyway"
    elif other.effect == "extra":
        yield "extra"
    elif other.shares(row.outcome):
        yield "late_anyway" if row.outcome == "late" else "failed_anyway"


def _lines_by_party(
    table: SettlementTable, entries: Mapping[str, Sequence[_Entry]], side: int
) -> Iterator[Line]:
    """For each asset, yield a line for each of the worst-hit payers (side 0) or payees (side 1),
    and one line for all others. Securities that an auction left unsold have no payer, and get a
    line of their own first."""
    for asset, group in entries.items():
        by_party: dict[str, list[_Entry]] = defaultdict(list)
        # Each party's value that was late or failed, that was only delayed, and the rest.
        ranks: dict[str, list[int]] = defaultdict(lambda: [0, 0, 0])
        for entry in group:
            # New units have no payer, and withdrawn ones no payee.
            has_party = entry.row.kind != ("mint", "burn")[side]
            party = table.owner(entry.accounts[side]) if has_party else ""
            by_party[party].append(entry)
            severity = 0 if entry.row.outcome in BREACHES else 1 if entry.row.is_delayed else 2
            ranks[party][severity] += entry.value or 1
        if side == 0 and {entry.row.kind for entry in by_party.get("", ())} == {"auction"}:
            yield replace(_sum_entries(asset, "", by_party.pop("")), is_unsold=True)
        for party in nlargest(MAX_PARTIES, filter(None, ranks), key=ranks.__getitem__):
            yield _sum_entries(asset, party, by_party.pop(party))
        if by_party:
            yield _sum_entries(asset, "", list(chain.from_iterable(by_party.values())))


def _has_missed_close(table: SettlementTable) -> bool:
    """Whether there are late rows, and all of them settled only after their day's closing time."""
    hours, late = table.clock.hours, [row for row in table.rows if row.outcome == "late"]
    if hours is None or not late:
        return False
    return all(
        hours.close_after(max(0, (row.due.at_us or 0) - 1)) <= (row.ended_us or 0) for row in late
    )


def _causes(table: SettlementTable) -> tuple[Cause, ...]:
    """The main causes of late and failed rows or, if there are none, of the faults' other effects.

    Amounts in different assets can't be added. So a cause is ranked by its share of the affected
    value in each asset, summed over the assets.
    """
    rows = [
        (row, other.cause, other.harm or row.value(account) or other.value or 1)
        for row in table.rows
        for account, other in row.comparisons.items()
        if other.cause
    ]
    values: dict[str, Counter[Cause]] = defaultdict(Counter)
    for row, cause, value in [caused for caused in rows if caused[0].outcome in BREACHES] or rows:
        values[row.asset][cause] += value
    shares, first = Counter[Cause](), dict[Cause, Cause]()
    for by_cause in values.values():
        total = by_cause.total()
        for cause, value in by_cause.items():
            first.setdefault(cause.root, cause)
            shares[cause.root] += value * PPM // total
    return tuple(first[root] for root, _ in shares.most_common(MAX_CAUSES))


def liquidity_usage(table: SettlementTable, extra_keys: Iterable[PartyDay] = ()) -> Iterator[Usage]:
    """Yield the liquidity used, with and without faults, for each (day, party, currency) that had
    a net debit in either run or is in ``extra_keys``."""
    actual, baseline = table.liquidity, table.baseline_liquidity
    keys = {*actual, *(baseline or ()), *extra_keys}
    for key in sorted(keys, key=lambda key: (key[0] or date.min, key[1:])):
        before = None if baseline is None else baseline.get(key, 0)
        yield Usage(
            date=key[0],
            party=key[1],
            currency=key[2],
            used=actual.get(key, 0),
            baseline_used=before,
        )


def _largest_usage(table: SettlementTable) -> tuple[Usage, ...]:
    """For each currency, the entries of ``liquidity_usage`` that the faults raised the most."""
    by_currency: dict[str, list[Usage]] = defaultdict(list)
    for need in liquidity_usage(table):
        by_currency[need.currency].append(need)
    rank = attrgetter("extra", "used")
    return tuple(interleaved(nlargest(MAX_PARTIES, needs, rank) for needs in by_currency.values()))
