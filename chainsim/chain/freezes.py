"""Marks the frozen balances. A freeze of a whole account or party leaves their partitions as they
are, so only the ledger's state shows it."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Literal

from chainsim.chain.database import Database
from chainsim.chain.origin import read_origin
from chainsim.chain.schema import Row
from chainsim.chain.state import LedgerState, NoState, read_state
from nodes.ledger.store import kinds

FreezeScope = Literal["party", "account", "amount", "unknown", ""]


def balances_with_freezes(database: Database) -> Iterator[Row]:
    """Yields each row of ``balances``, followed by the scope of the widest freeze on it."""
    try:
        state = read_state(database, read_origin(database))
    except (NoState, ValueError):  # It is for verification to report any damage.
        state = None
    for row in database.rows("balances"):
        account, _, partition, amount = row[:4]
        scope = _full_freeze(state, account) if state else "unknown"
        if scope in ("", "unknown") and partition == "frozen" and amount:
            scope = "amount"
        yield *row, scope


def _full_freeze(state: LedgerState, id_: str) -> FreezeScope:
    account = state.get(kinds.ACCOUNT, id_)
    if account and state.get(kinds.FROZEN, "party", account.owner):
        return "party"
    return "account" if state.get(kinds.FROZEN, "account", id_) else ""
