"""Reads receipts and balances from a run's ``chain.sqlite``, for the exporters.

A *receipt* is the ledger's result of a transaction, with the *postings* that change balances. A
*system receipt* records something that the ledger did by itself. A *partition* is a part of a
balance, such as the free or the frozen one.
"""

from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

import msgspec

from chainsim.chain import lookup
from chainsim.chain.database import Database, open_database
from chainsim.chain.freezes import balances_with_freezes
from chainsim.chain.origin import read_origin
from chainsim.chain.queries import decoded_body
from chainsim.support.text.transactions import stored_transaction
from nodes.ledger.outcomes.custody import is_move
from nodes.ledger.outcomes.settled_deals import SettledKind, contract_deals
from scenarios.syntax.party_names import obscured_names


class ChainEntry(msgspec.Struct, frozen=True):
    """A receipt together with its transaction."""

    height: int
    position: int
    sender: str
    number: int
    type: str
    code: str
    day: str
    """The business date in force when it took effect, ISO 8601; empty before the first."""
    body: dict[str, Any]
    """The transaction's body as JSON values; empty for system receipts."""
    minted: tuple[tuple[str, int], ...]
    postings: tuple[tuple[str, str, str, int], ...]
    """(account, asset, partition, change)"""
    is_move: bool = False
    """Whether the transaction transfers an investor's holding to that investor's new custodian."""
    deals: tuple[SettledKind, ...] = ()
    """For a contract's call: the kind of each deal that it made."""


class Taxed(NamedTuple):
    """A coupon or redemption, paid or not, from which tax is withheld; amounts in minor units."""

    due_date: str
    kind: str
    series: str
    reference: str
    creditor: str
    outcome: str
    currency: str
    amount: int
    tax: int
    net: int


class ReceiptChain(msgspec.Struct, frozen=True):
    """A chain's receipts in execution order, and the resulting balances."""

    entries: tuple[ChainEntry, ...]
    balances: dict[tuple[str, str, str], int]
    """Final balances by (account, asset, partition)."""
    taxed: tuple[Taxed, ...] = ()
    party_names: dict[str, str] = {}
    """Party id -> name, only where the id doesn't spell the name."""
    freezes: dict[tuple[str, str, str], str] = {}
    """For each key of ``balances``, the scope of the widest freeze on it; "" if there is none."""

    def opening(self) -> dict[tuple[str, str, str], int]:
        """Balances at genesis: the final balances minus all postings."""
        balances = dict(self.balances)
        for entry in self.entries:
            for account, asset, partition, delta in entry.postings:
                key = (account, asset, partition)
                balances[key] = balances.get(key, 0) - delta
        return {key: amount for key, amount in balances.items() if amount}


def read_chain(path: Path | None) -> ReceiptChain:
    """Loads the receipts and balances of a chain database. Raises ``Unreadable``."""
    with open_database(
        path, msgspec.MsgspecError, KeyError, TypeError, ValueError, RecursionError
    ) as database:
        return ReceiptChain(
            tuple(_read_entries(database)),
            lookup.balances(database),
            _read_taxed_obligations(database),
            _read_party_names(database),
            # A row begins with (account, asset, partition), and ends with (scope, country).
            {row[:3]: row[-2] for row in balances_with_freezes(database)},
        )


def _read_party_names(database: Database) -> dict[str, str]:
    """Reads the names for ``ReceiptChain.party_names``, from the genesis if the database has it."""
    if origin := read_origin(database):
        return obscured_names(origin.genesis.parties)
    # No signature covers this table, so it is only the fallback.
    return dict(database.rows("party_names")) if database.columns("party_names") else {}


def _read_taxed_obligations(database: Database) -> tuple[Taxed, ...]:
    if "tax" not in database.columns("obligations"):
        return ()  # an earlier release stored the run
    query = f"SELECT {', '.join(Taxed._fields)} FROM obligations WHERE tax ORDER BY rowid"
    return tuple(map(Taxed._make, database.select(query)))


def _read_entries(database: Database) -> Iterator[ChainEntry]:
    postings: dict[tuple[int, int], list[tuple[str, str, str, int]]] = {}
    for row in lookup.postings(database):
        postings.setdefault((row.height, row.position), []).append(row[2:])
    day, origin = "", read_origin(database)
    owners = {account.id: account.owner for account in origin.genesis.accounts} if origin else {}
    # The ledger expires trades (DVP_EXPIRE) before it executes a block's transactions, but stores
    # those receipts after them. The sort restores the order of execution.
    rows = database.select(
        "SELECT r.height, r.position, r.sender, r.number, r.type, r.code, r.minted, r.data, t.body "
        "FROM receipts r LEFT JOIN transactions t USING (height, position) "
        "ORDER BY r.height, r.type != 'DVP_EXPIRE', r.position"
    )
    for height, position, sender, number, type_name, code, minted, data, content in rows:
        body = decoded_body(content)
        if (type_name, code) == ("DAY_OPEN", "OK"):
            day = body["date"]
        elif (type_name, code) == ("ACCOUNT_OPEN", "OK"):
            owners[body["id"]] = body["owner"]
        # Only a transfer, which has a target, can be a move to another custodian.
        transaction = stored_transaction(content, type_name) if "target" in body else None
        deals = contract_deals(msgspec.json.decode(data)) if "contract" in body else ()
        yield ChainEntry(
            height=height,
            position=position,
            sender=sender,
            number=number,
            type=type_name,
            code=code,
            day=day,
            body=body,
            minted=tuple((asset, amount) for asset, amount in msgspec.json.decode(minted)),
            postings=tuple(postings.get((height, position), ())),
            is_move=transaction is not None and is_move(transaction.body, owners.get),
            deals=tuple(deal.kind for deal in deals),
        )
