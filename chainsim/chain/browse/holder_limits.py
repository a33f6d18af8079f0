"""Reads the limits on holders, and an investor's holding periods, from a ledger's state.

A *series* is one bond or commodity token. Its rules may limit who holds how much, such as the share
held abroad, and may lock each purchase for some days before it can be sold. A ``History`` yields
the accepted transactions that concern a series, from which an exceeded limit is explained. Amounts
are in minor units, such as cents.
"""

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
"""Makes an ``Amount`` from a number of minor units and an asset's id."""


def holder_limits_in(
    state: LedgerState, series: Series, amount: ToAmount, history: History | None
) -> tuple[HolderLimit[Amount], ...]:
    """The limits of a series, each with how much of it is used. Without a ``history``, an exceeded
    limit comes without an explanation."""
    if not series.rules.limits:
        return ()
    parties = {party.id: party for party in state.entries(kinds.PARTY).values()}
    accounts = {account.id: account for account in state.entries(kinds.ACCOUNT).values()}
    balances, by_owner = [], Counter[str]()
    for (_, account, asset), balance in state.entries(kinds.BALANCE).items():
        if asset == series.id:
            balances.append((account, balance.total))
            by_owner[accounts[account].owner] += balance.total
    # Add up what the holding periods still lock.
    locked = 0
    for owner, held in by_owner.items():
        locked += sum(minor for _, minor in sale_dates(state, owner, series.id, held))
    return limits_of(series, state.genesis, parties, accounts, balances, amount, history, locked)


def sellable_of(state: LedgerState, owner: str, amount: ToAmount) -> Iterator[Sellable]:
    """Yields an investor's holdings of the series that have a holding period, split by the first
    day on which each part may be sold. That day is None for the part that is free already."""
    party = state.get(kinds.PARTY, owner)
    ids = [listed.id for listed in state.entries(kinds.SERIES).values() if listed.rules.hold_days]
    if not ids or party is None or party.role != "investor":
        return
    accounts = [
        record.id for record in state.entries(kinds.ACCOUNT).values() if record.owner == owner
    ]
    for series in sorted(ids):
        balances = (state.get(kinds.BALANCE, account, series) for account in accounts)
        held = sum(balance.total for balance in balances if balance)
        lockups = sale_dates(state, owner, series, held)
        if unlocked := held - sum(minor for _, minor in lockups):
            yield Sellable(amount(unlocked, series), None)
        yield from (Sellable(amount(minor, series), first_day) for first_day, minor in lockups)


def stored_history(database: Database, series: str) -> Iterator[Accepted]:
    """Yields, in the chain's order, the accepted transactions of ``TRACED_TYPES`` and all changes
    of a series' balances. With the database bound, this function is a ``History``."""
    receipts = {(row.height, row.position): row for row in lookup.accepted(database, TRACED_TYPES)}
    postings = defaultdict[tuple[int, int], list[Posting]](list)
    for row in lookup.postings(database, asset=series):
        # A row begins with its height and position; the rest is the posting.
        postings[row.height, row.position].append(Posting(*row[2:]))
    for place in sorted({*receipts, *postings}):
        if receipt := receipts.get(place):
            yield Accepted(receipt.type, receipt.body, postings[place])
        else:
            yield Accepted("", None, postings[place])
