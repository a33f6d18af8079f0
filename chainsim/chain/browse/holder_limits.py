"""Reads the limits on holders, and an investor's holding periods, from a ledger's state."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterator

from chainsim.chain import lookup
from chainsim.chain.browse.values import Amount, Sellable
from chainsim.chain.database import Database
from chainsim.chain.state import LedgerState
from nodes.ledger.limit_use import (
    TRACED_TYPES,
    Accepted,
    History,
    HolderLimit,
    limits_of,
    sale_dates,
)
from nodes.ledger.store import kinds
from nodes.ledger.values.receipts import Posting
from nodes.ledger.values.records import Series

ToAmount = Callable[[int, str], Amount]
"""Takes minor units and an asset."""


def limits_in(
    state: LedgerState, series: Series, amount: ToAmount, history: History | None
) -> tuple[HolderLimit[Amount], ...]:
    """The limits of a series with their use. Without a ``history``, an excess has no reasons."""
    if not series.rules.limits:
        return ()
    parties = {party.id: party for party in state.entries(kinds.PARTY).values()}
    accounts = {account.id: account for account in state.entries(kinds.ACCOUNT).values()}
    balances, by_owner = [], Counter[str]()
    for (_, account, asset), balance in state.entries(kinds.BALANCE).items():
        if asset == series.id:
            balances.append((account, balance.total))
            by_owner[accounts[account].owner] += balance.total
    locked = 0
    for owner, held in by_owner.items():
        locked += sum(minor for _, minor in sale_dates(state, owner, series.id, held))
    return limits_of(series, state.genesis, parties, accounts, balances, amount, history, locked)


def sellable_of(state: LedgerState, owner: str, amount: ToAmount) -> Iterator[Sellable]:
    """When an investor may sell its holdings of the series that have a holding period."""
    party = state.get(kinds.PARTY, owner)
    ids = [each.id for each in state.entries(kinds.SERIES).values() if each.rules.hold_days]
    if not ids or party is None or party.role != "investor":
        return
    accounts = [each.id for each in state.entries(kinds.ACCOUNT).values() if each.owner == owner]
    for series in sorted(ids):
        balances = (state.get(kinds.BALANCE, account, series) for account in accounts)
        held = sum(balance.total for balance in balances if balance)
        lockups = sale_dates(state, owner, series, held)
        if unlocked := held - sum(minor for _, minor in lockups):
            yield Sellable(amount(unlocked, series), None)
        yield from (Sellable(amount(minor, series), first_day) for first_day, minor in lockups)


def stored_history(database: Database, series: str) -> Iterator[Accepted]:
    """The ``History`` of a stored chain."""
    receipts = {(row.height, row.position): row for row in lookup.accepted(database, TRACED_TYPES)}
    postings = defaultdict[tuple[int, int], list[Posting]](list)
    for row in lookup.postings(database, asset=series):
        postings[row.height, row.position].append(Posting(*row[2:]))
    for place in sorted({*receipts, *postings}):
        if receipt := receipts.get(place):
            yield Accepted(receipt.type, receipt.body, postings[place])
        else:
            yield Accepted("", None, postings[place])
