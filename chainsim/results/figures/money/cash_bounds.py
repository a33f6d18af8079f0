"""The two bounds of the cash that each party needs on a day, if all that is due settled as planned.

They come from the table of settlements and not from the postings, so a payment counts even if it
failed. Payment-system simulators call them the lower and the upper bound of liquidity.
"""

from collections import Counter
from collections.abc import Callable, Iterator
from datetime import date
from typing import NamedTuple

from chainsim.results.figures.harm.total_harm import planned_settlement_us
from chainsim.results.tables.settlements.liquidity import PartyDay
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.tables.settlements.table import SettlementTable
from chainsim.results.values.money.totals import COLUMN_OF


class Bounds(NamedTuple):
    """A party's need for opening cash in one currency, in minor units."""

    lower: int = 0
    """The net debit at the close. With less cash, the day's payments can't all settle in any
    order."""
    upper: int = 0
    """The largest net debit during the day. With this much cash, no payment has to wait."""


def liquidity_bounds(
    table: SettlementTable, day_at: Callable[[int], date | None]
) -> dict[PartyDay, Bounds]:
    """The bounds of each party that the plan ever gives a net debit."""
    debits = Counter[PartyDay]()
    peaks = Counter[PartyDay]()
    for at_us, row in sorted(_planned(table), key=lambda pair: (pair[0], pair[1].plan.step or 0)):
        day = day_at(at_us)
        for (party, currency), debit in _net_debits(table, row).items():
            key = day, party, currency
            debits[key] += debit
            peaks[key] = max(peaks[key], debits[key])
    return {key: Bounds(max(0, debits[key]), peak) for key, peak in peaks.items() if peak}


def _planned(table: SettlementTable) -> Iterator[tuple[int, Movement]]:
    """Yield the rows that were to settle within the scenario, each with its time."""
    for row in table.rows:
        at_us = planned_settlement_us(table, row)
        if at_us is None or row.outcome not in COLUMN_OF:
            continue
        if row.kind == "trade" and row.due.date:
            # A trade that is matched in advance needs its cash only on its settlement date.
            start_us = table.clock.start_of(row.due.date)
            if start_us is None:
                continue
            at_us = max(at_us, start_us)
        if at_us <= table.end_us:
            yield at_us, row


def _net_debits(table: SettlementTable, row: Movement) -> Counter[tuple[str, str]]:
    """The cash that a row takes, by (party, currency). Its legs settle together."""
    debits = Counter[tuple[str, str]]()
    for account in row.amounts:
        for leg in row.legs(account):
            if leg.asset not in table.currencies:
                continue
            if leg.source:
                debits[table.owner(leg.source), leg.asset] += leg.amount
            if leg.target:
                debits[table.owner(leg.target), leg.asset] -= leg.amount
    return debits
