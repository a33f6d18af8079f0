"""Finds how the one-way payments of contracts differ from those of the run without faults.

A payment is *one-way* if its call gives nothing in return, like the verb ``pay``. A call in which a
party gives one thing and gets another is an *exchange*, like the verb ``sell``, even if the
contract makes it from two payments. A missed payment may still be owed, but a missed exchange is
not: each side keeps what it would have given.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterator, Sequence
from typing import NamedTuple

from chainsim.results.comparison.calls import debt_key
from chainsim.results.tables.settlements.movement import Leg, Movement
from chainsim.results.tables.settlements.table import SettlementTable
from consensus.types import Digest


class Route(NamedTuple):
    """The payer, payee and asset of a payment. A mint has no payer, and a burn has no payee."""

    contract: str
    """The contract that makes the payment; empty for a payment without one."""
    payer: str
    payee: str
    asset: str


def route_of(row: Movement, leg: Leg, owner: Callable[[str], str]) -> Route:
    """The route of one leg of a row. ``owner`` gives the party of an account."""
    payer, payee = leg.source and owner(leg.source), leg.target and owner(leg.target)
    return Route(row.reference if row.is_of_contract else "", payer, payee, leg.asset)


def shortfalls(table: SettlementTable, baseline: SettlementTable) -> Counter[Route]:
    """Return how much less ``table`` paid one-way than ``baseline``; negative if it paid more."""
    amounts = _paid(baseline, _debts(table))
    amounts.subtract(_paid(table, _debts(baseline)))
    return amounts


def _debts(table: SettlementTable) -> set[Hashable]:
    return {debt_key(row) for row in table.rows if row.kind == "debt" and row.opened_by}


def _paid(table: SettlementTable, debts_of_other_run: set[Hashable]) -> Counter[Route]:
    """The sums of a run's one-way payments. A debt counts as one if only this run has it."""
    calls = defaultdict[tuple[str, Digest], list[Movement]](list)
    for row in table.rows:
        if row.is_of_contract and row.opened_by:
            calls[row.reference, row.opened_by].append(row)
    paid = Counter[Route]()
    for rows in calls.values():
        if _is_exchange(rows, table):
            continue
        for row in rows:
            # Of a debt that both runs have, the contract itself says what is still owed.
            is_recorded = row.kind == "debt" and debt_key(row) in debts_of_other_run
            is_given_up = row.ending is not None and row.settled_us is None
            if not (is_recorded or is_given_up):
                for route, amount in _routes(row, table):
                    paid[route] += amount
    return paid


def _is_exchange(rows: Sequence[Movement], table: SettlementTable) -> bool:
    """Whether a party gives one thing and gets another in the ``rows`` of a call. A debt is another
    thing than its asset, so a loan is an exchange too."""
    given = defaultdict[str, set[tuple[str, bool]]](set)
    received = defaultdict[str, set[tuple[str, bool]]](set)
    for row in rows:
        for route, _ in _routes(row, table):
            thing = route.asset, row.kind == "debt"
            given[route.payer].add(thing)
            received[route.payee].add(thing)
    return any(len(given[party] | received[party]) > 1 for party in given.keys() & received.keys())


def _routes(row: Movement, table: SettlementTable) -> Iterator[tuple[Route, int]]:
    for account in row.amounts:
        for leg in row.legs(account):
            yield route_of(row, leg, table.owner), leg.amount
