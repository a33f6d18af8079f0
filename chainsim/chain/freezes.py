"""Adds to each stored balance its owner's country and any freeze on it, for exports and tables.

An authority can freeze an amount, which moves it to the *partition* (part of a balance) ``frozen``.
It can also freeze a whole account or party. That changes no balance, so only the ledger's state
shows it.
"""

from collections.abc import Iterator
from typing import Literal

from chainsim.chain.database import Database
from chainsim.chain.origin import read_origin
from chainsim.chain.schema import Row
from chainsim.chain.state import LedgerState, NoState, read_state
from nodes.ledger.store import kinds
from nodes.ledger.values.records import UNKNOWN_COUNTRY

FreezeScope = Literal["party", "account", "amount", "unknown", ""]
"""The widest freeze on a balance: "" if there is none, and "unknown" without the ledger's state."""


def balances_with_freezes(database: Database) -> Iterator[Row]:
    """Yields each row of ``balances``, followed by the scope of the widest freeze on it, and by its
    owner's country, which is empty if it is unknown."""
    try:
        state = read_state(database, read_origin(database))
    except NoState, ValueError:  # It is for verification to report any damage.
        state = None
    for row in database.rows("balances"):
        account, _, partition, amount = row[:4]
        scope = _full_freeze_scope(state, account) if state else "unknown"
        if scope in ("", "unknown") and partition == "frozen" and amount:
            scope = "amount"
        yield *row, scope, _owner_country(state, account) if state else ""


def _owner_country(state: LedgerState, id_: str) -> str:
    account = state.get(kinds.ACCOUNT, id_)
    owner = state.get(kinds.PARTY, account.owner) if account else None
    return owner.country if owner and owner.country != UNKNOWN_COUNTRY else ""


def _full_freeze_scope(state: LedgerState, id_: str) -> FreezeScope:
    account = state.get(kinds.ACCOUNT, id_)
    if account and state.get(kinds.FROZEN, "party", account.owner):
        return "party"
    return "account" if state.get(kinds.FROZEN, "account", id_) else ""
