"""Selects rows of a stored chain, for ``chainsim show``. Nothing here verifies them.

A *receipt* is the ledger's result of a transaction, and a *posting* is one change of a balance. In
the conditions of queries, ``r`` is the table of receipts, and ``t`` that of transactions.
"""

import json
from collections import defaultdict
from collections.abc import Collection, Iterator
from functools import cached_property
from typing import Final, NamedTuple

import msgspec

from chainsim.chain.database import Database
from chainsim.support.text.transactions import stored_transaction
from nodes.ledger.transactions import Body, Transaction
from nodes.ledger.values.receipts import DVP_EXPIRE

_DATA: Final = msgspec.json.Decoder(dict[str, str])


class HeaderRow(NamedTuple):
    """A row of the table ``blocks``."""

    height: int
    hash: str
    parent: str
    time_us: int
    epoch: int
    view: int
    transactions: int
    batch_digest: str
    transactions_root: str
    receipts_root: str
    state_root: str


class ReceiptRow(msgspec.Struct, frozen=True, dict=True):
    """A receipt with its block's time and its transaction. The last three fields are None for the
    receipt of an action that the ledger took by itself."""

    height: int
    position: int
    time_us: int
    sender: str
    number: int | str
    """Text if it exceeds 64 bits."""
    type: str
    code: str
    detail: str
    data_json: str
    digest: str | None
    body_json: str | None
    cosigners: str | None

    @property
    def order(self) -> tuple[int, bool, int]:
        """A key that sorts by execution. Trades expire first in a block, but are stored last."""
        return self.height, self.type != DVP_EXPIRE, self.position

    @cached_property
    def data(self) -> dict[str, str]:
        """The receipt's further results, as ``data_by_name`` has stored them."""
        return _DATA.decode(self.data_json)

    @cached_property
    def transaction(self) -> Transaction | None:
        return stored_transaction(self.body_json, self.type) if self.body_json else None

    @property
    def body(self) -> Body | None:
        return self.transaction.body if self.transaction else None


class PostingRow(NamedTuple):
    """A row of the table ``postings``."""

    height: int
    position: int
    account: str
    asset: str
    partition: str
    delta: int


class RequestRow(NamedTuple):
    """A row of the table ``requests``; None stands for what didn't happen, or wasn't stored.

    The module ``schema`` explains the columns. Those from ``held_us`` to ``reply_us`` split the
    request's wait by cause.
    """

    client: str
    party: str
    number: int | None
    digest: str
    sent_us: int | None
    type: str = ""
    outcome: str = "open"
    code: str = ""
    due_us: int | None = None
    executed_us: int | None = None
    final_us: int | None = None
    wait_us: int | None = None
    held_us: int | None = None
    client_down_us: int | None = None
    window_us: int | None = None
    client_cpu_us: int | None = None
    pool_us: int | None = None
    consensus_us: int | None = None
    reply_us: int | None = None
    payee: str | None = None
    payment_minor: int | None = None
    asset: str | None = None
    ticket: int | None = None
    start_us: int | None = None

    @property
    def was_held(self) -> bool:
        """Whether the request waited for an earlier step, even if no column counts that time."""
        starts_later = self.due_us is not None and (self.start_us or 0) > self.due_us
        return bool(self.held_us) or starts_later


def headers(database: Database) -> dict[int, HeaderRow]:
    """All headers by height, in ascending order."""
    return {row[0]: HeaderRow(*row) for row in database.rows("blocks", HeaderRow._fields)}


def signers(database: Database, height: int) -> tuple[str, ...]:
    """The validators whose signatures are in a block's commit certificate."""
    rows = database.select("SELECT validator FROM votes WHERE height = ?", height)
    return tuple(validator for (validator,) in rows)


def receipts(database: Database, **columns: object) -> list[ReceiptRow]:
    """The receipts that have these values in their columns."""
    return _select_receipts(database, _equal(columns, "r."), *columns.values())


def accepted(database: Database, types: Collection[str]) -> list[ReceiptRow]:
    """The receipts of these types whose code is OK."""
    marks = ", ".join("?" * len(types))
    # The plus sign keeps SQLite from the index of codes, in which nearly every row is OK.
    return _select_receipts(database, f"+r.code = 'OK' AND r.type IN ({marks})", *types)


def receipts_by_hash(database: Database, prefix: str) -> list[ReceiptRow]:
    """The transactions whose hash begins with these lower-case hexadecimal digits."""
    # "g" sorts after every hexadecimal digit.
    return _select_receipts(database, "t.digest BETWEEN ?1 AND ?1 || 'g'", prefix)


def receipts_mentioning(database: Database, text: str) -> list[ReceiptRow]:
    """The receipts whose data or transaction has ``text`` as a whole string, in any case."""
    condition = "instr(lower(r.data), lower(?1)) OR instr(lower(t.body), lower(?1))"
    return _select_receipts(database, condition, msgspec.json.encode(text).decode())


def of_log(database: Database, reference: str) -> list[ReceiptRow]:
    """The receipts of the payments with this reference (in any case) in a user's payment log."""
    if "position" not in database.columns("log"):
        return []
    places = "SELECT height, position FROM log WHERE lower(reference) = lower(?)"
    return _select_receipts(database, f"(r.height, r.position) IN ({places})", reference)


def receipts_in_account_blocks(database: Database, account: str) -> list[ReceiptRow]:
    """All receipts of the blocks that change a balance of ``account``."""
    condition = "r.height IN (SELECT height FROM postings WHERE account = ?)"
    return _select_receipts(database, condition, account)


def postings(database: Database, **columns: object) -> list[PostingRow]:
    """The postings that have these values in their columns, in their stored order."""
    fields = ", ".join(PostingRow._fields)
    query = f"SELECT {fields} FROM postings WHERE {_equal(columns)} ORDER BY rowid"
    return list(map(PostingRow._make, database.select(query, *columns.values())))


def postings_by_receipt(
    database: Database, heights: Collection[int]
) -> dict[tuple[int, int], list[PostingRow]]:
    """The postings of these blocks, by their receipt's height and position. No index covers
    those columns, so each call scans the table, and should serve many receipts."""
    fields = ", ".join(PostingRow._fields)
    # One JSON array stands for all heights, because SQLite limits the number of parameters.
    condition, array = "height IN (SELECT value FROM json_each(?))", json.dumps(list(heights))
    query = f"SELECT {fields} FROM postings WHERE {condition} ORDER BY rowid"
    by_receipt = defaultdict(list)
    for row in map(PostingRow._make, database.select(query, array)):
        by_receipt[row.height, row.position].append(row)
    return by_receipt


def balances(database: Database, **columns: object) -> dict[tuple[str, str, str], int]:
    """The final balances that have these values in their columns, by account, asset, partition."""
    rows = database.select(f"SELECT * FROM balances WHERE {_equal(columns)}", *columns.values())
    return {(account, asset, partition): amount for account, asset, partition, amount in rows}


def net_minted(database: Database, asset: str) -> int:
    """The amount of an asset that all blocks have created, less what they have destroyed."""
    return sum(dict(minted).get(asset, 0) for _, minted, _ in minting_receipts(database))


def minting_receipts(database: Database) -> Iterator[tuple[int, list[tuple[str, int]], str]]:
    """Yields the height, the changes of supply by asset, and the JSON data of each receipt that
    mints or burns."""
    query = (
        "SELECT height, minted, data FROM receipts WHERE minted != '[]' ORDER BY height, position"
    )
    for height, minted, data in database.select(query):
        yield height, [(asset, change) for asset, change in msgspec.json.decode(minted)], data


def deadlines_of_unpaid_debts(database: Database) -> list[tuple[str | None, int | None]]:
    """The due date and due time of each contract's debt that the run's obligations call unpaid."""
    if not database.columns("obligations"):
        return []
    unpaid = "FROM obligations WHERE kind = 'debt' AND outcome = 'unpaid'"
    return list(database.select(f"SELECT due_date, due_us {unpaid}"))


def _select_receipts(database: Database, condition: str, *values: object) -> list[ReceiptRow]:
    rows = database.select(
        "SELECT r.height, r.position, b.time_us, r.sender, r.number, r.type, r.code, r.detail, "
        "r.data, t.digest, t.body, t.cosigners FROM receipts r JOIN blocks b USING (height) "
        f"LEFT JOIN transactions t USING (height, position) WHERE {condition}",
        *values,
    )
    return sorted((ReceiptRow(*row) for row in rows), key=lambda receipt: receipt.order)


def _equal(columns: Collection[str], table: str = "") -> str:
    """An SQL condition with a placeholder for each column; always true if there is none."""
    return " AND ".join(f"{table}{name} = ?" for name in columns) or "1"
