"""Writes a run's chain as an SQLite database.

Digests are lower-case hex, amounts integer minor units, times microseconds of virtual time.
"""

from __future__ import annotations

import sqlite3
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import closing
from pathlib import Path
from typing import Any, Final

import msgspec

from consensus.messages import Request
from nodes.block import Block
from nodes.ledger.receipts import Posting, Receipt
from nodes.ledger.references import shown_code
from nodes.ledger.transactions import decode

BalanceKey = tuple[str, str, str]
"""(account, asset, partition), as in ``nodes.ledger.receipts.Posting``."""

SCHEMA: Final = """
CREATE TABLE meta (key TEXT PRIMARY KEY, value TEXT NOT NULL) WITHOUT ROWID;
CREATE TABLE blocks (
    height INTEGER PRIMARY KEY, hash TEXT NOT NULL, parent TEXT NOT NULL, time_us NOT NULL,
    epoch INTEGER NOT NULL, view INTEGER NOT NULL, transactions INTEGER NOT NULL,
    batch_digest TEXT NOT NULL, transactions_root TEXT NOT NULL, receipts_root TEXT NOT NULL,
    state_root TEXT NOT NULL, reply_root TEXT NOT NULL);
CREATE TABLE transactions (
    height INTEGER NOT NULL REFERENCES blocks, position INTEGER NOT NULL, digest TEXT NOT NULL,
    sender TEXT NOT NULL, number NOT NULL, type TEXT NOT NULL, body TEXT NOT NULL,
    cosigners TEXT NOT NULL, PRIMARY KEY (height, position)) WITHOUT ROWID;
CREATE TABLE receipts (
    height INTEGER NOT NULL, position INTEGER NOT NULL, sender TEXT NOT NULL,
    number NOT NULL, type TEXT NOT NULL, code TEXT NOT NULL, detail TEXT NOT NULL,
    minted TEXT NOT NULL, data TEXT NOT NULL, PRIMARY KEY (height, position)) WITHOUT ROWID;
CREATE TABLE postings (
    height INTEGER NOT NULL, position INTEGER NOT NULL, account TEXT NOT NULL,
    asset TEXT NOT NULL, partition TEXT NOT NULL, delta INTEGER NOT NULL);
CREATE TABLE balances (
    account TEXT NOT NULL, asset TEXT NOT NULL, partition TEXT NOT NULL, amount INTEGER NOT NULL,
    PRIMARY KEY (account, asset, partition)) WITHOUT ROWID;
CREATE TABLE votes (
    height INTEGER NOT NULL REFERENCES blocks, view INTEGER NOT NULL, validator TEXT NOT NULL,
    digest TEXT NOT NULL, signature TEXT NOT NULL, PRIMARY KEY (height, validator)) WITHOUT ROWID;
CREATE TABLE obligations (
    kind TEXT NOT NULL, series TEXT NOT NULL, reference TEXT NOT NULL, debtor TEXT NOT NULL,
    creditor TEXT NOT NULL, amount, currency TEXT NOT NULL, quantity INTEGER NOT NULL,
    due_date TEXT, due_us, outcome TEXT NOT NULL, ended_us INTEGER, late_us INTEGER NOT NULL,
    late_hours REAL NOT NULL, reason TEXT NOT NULL, planned_us INTEGER, delay_us INTEGER,
    planned_at TEXT, ended_at TEXT, tax NOT NULL, net, unit TEXT NOT NULL);
CREATE INDEX receipts_by_code ON receipts (code);
CREATE INDEX postings_by_account ON postings (account, asset);
"""

RUN_TABLES: Final = {
    "requests": """
    client TEXT NOT NULL, party TEXT, ticket INTEGER, number, type TEXT NOT NULL, source TEXT,
    outcome TEXT NOT NULL, code TEXT NOT NULL, digest TEXT NOT NULL, planned_us INTEGER,
    due_us INTEGER, sent_us INTEGER, executed_us INTEGER, final_us INTEGER, wait_us INTEGER,
    client_down_us INTEGER, window_us INTEGER, client_cpu_us INTEGER, pool_us INTEGER,
    consensus_us INTEGER, reply_us INTEGER, outage_us INTEGER, uncounted_us INTEGER,
    finality_us INTEGER, due_at TEXT, final_at TEXT, held_us INTEGER, payee TEXT, payment_minor,
    asset TEXT, cut_off_at TEXT, cut_off_outcome TEXT, settled_at TEXT""",
    "service": """
    state TEXT NOT NULL, from_us INTEGER NOT NULL, until_us INTEGER NOT NULL,
    length_us INTEGER NOT NULL, cause TEXT NOT NULL, from_at TEXT, until_at TEXT""",
    "settlements": """
    kind TEXT NOT NULL, series TEXT NOT NULL, reference TEXT NOT NULL, payer TEXT NOT NULL,
    payee TEXT NOT NULL, cash_from TEXT NOT NULL, cash_to TEXT NOT NULL, amount,
    currency TEXT NOT NULL, delivery_from TEXT NOT NULL, delivery_to TEXT NOT NULL,
    delivery_asset TEXT NOT NULL, quantity NOT NULL, tax NOT NULL, tax_to TEXT NOT NULL,
    outcome TEXT NOT NULL, reason TEXT NOT NULL, planned_us INTEGER, due_us, settled_us INTEGER,
    late_us INTEGER NOT NULL, delay_us INTEGER, planned_at TEXT, due_at TEXT, settled_at TEXT,
    source TEXT NOT NULL, effect TEXT, cause TEXT, baseline_outcome TEXT, baseline_value,
    baseline_settled_us INTEGER, urgent INTEGER NOT NULL""",
    "liquidity": """
    date TEXT, party TEXT NOT NULL, currency TEXT NOT NULL, used NOT NULL, baseline_used,
    lower_bound, upper_bound""",
    "credit": """
    date TEXT, party TEXT NOT NULL, currency TEXT NOT NULL, line NOT NULL, peak_use NOT NULL,
    overnight""",
    "party_names": "party TEXT NOT NULL, name TEXT NOT NULL",
    "log": """
    workload INTEGER NOT NULL, reference TEXT NOT NULL, date TEXT NOT NULL, time TEXT NOT NULL,
    source TEXT NOT NULL, target TEXT NOT NULL, amount, currency TEXT NOT NULL, quantity,
    series TEXT NOT NULL, outcome TEXT NOT NULL, reason TEXT NOT NULL, due_us INTEGER,
    settled_us INTEGER, ledger_id TEXT NOT NULL, height INTEGER, position INTEGER,
    delay_us INTEGER, delay_minutes REAL""",
}
"""The columns of the tables that describe a run, and not its chain."""

NO_LEDGER: Final = "the protocol ran alone, without ledger or clients"
"""The reason why the tables of a run with a schedule are empty."""
EMPTY_SCHEMA: Final = SCHEMA + "".join(
    f"CREATE TABLE {name} ({RUN_TABLES[name]});"
    for name in ("requests", "service", "settlements", "liquidity")
)
"""The tables that every run has."""

_MAX_INTEGER: Final = 2**63 - 1


def _connect(path: Path) -> sqlite3.Connection:
    """Open a chain's file for fast writing."""
    # Some builds of SQLite take a relative path that begins with "file:" for a URI.
    connection = sqlite3.connect(path.absolute())
    connection.executescript("PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF;")
    return connection


def write_chain(
    path: Path,
    blocks: Iterable[Block],
    opening: Mapping[BalanceKey, int],
    meta: Mapping[str, str],
    obligations: Iterable[tuple[Any, ...]] = (),
) -> None:
    """Export blocks to a new SQLite file. ``opening`` are the balances at genesis."""
    balances = dict(opening)
    with closing(_connect(path)) as connection:
        connection.executescript(SCHEMA)
        with connection:
            _insert(connection, "meta", sorted(meta.items()))
            for block in blocks:
                _write_block(connection, block)
                for _, posting in _postings(block):
                    key = (posting.account, posting.asset, posting.partition)
                    balances[key] = balances.get(key, 0) + posting.delta
            # An emptied account keeps its opening rows, so that an import empties it too.
            funded = {key[0] for key, amount in balances.items() if amount}
            emptied = {key for key in opening if key[0] not in funded}
            rows = [(*key, it) for key, it in sorted(balances.items()) if it or key in emptied]
            _insert(connection, "balances", rows)
            _insert_all(connection, "obligations", obligations)


def write_empty_chain(path: Path, meta: Mapping[str, str]) -> None:
    """Write the file of a run of the protocol alone, whose ``meta`` says why it has no rows."""
    with closing(_connect(path)) as connection:
        connection.executescript(EMPTY_SCHEMA)
        with connection:
            _insert(connection, "meta", sorted({**meta, "note": NO_LEDGER}.items()))


def write_table(path: Path, name: str, rows: Iterable[tuple[Any, ...]]) -> None:
    """Add one of the ``RUN_TABLES`` to a chain's file."""
    with closing(_connect(path)) as connection, connection:
        connection.execute(f"CREATE TABLE {name} ({RUN_TABLES[name]})")
        _insert_all(connection, name, rows)


def _insert_all(connection: sqlite3.Connection, table: str, rows: Iterable[Sequence[Any]]) -> None:
    """Insert any number of rows, whose integers may be of any size."""
    marks = ",".join("?" for _ in connection.execute(f"PRAGMA table_info({table})"))
    insert, cursor = f"INSERT INTO {table} VALUES ({marks})", connection.cursor()
    for row in rows:
        try:
            cursor.execute(insert, row)
        except OverflowError:
            cursor.execute(insert, [_integer(it) if type(it) is int else it for it in row])


def _write_block(connection: sqlite3.Connection, block: Block) -> None:
    header = block.header
    height = header.height
    row = (
        height,
        header.hash.hex(),
        header.parent.hex(),
        _integer(header.time_us),
        header.epoch,
        block.certificate.view,
        len(block.batch.requests),
        header.batch_digest.hex(),
        header.transactions_root.hex(),
        header.receipts_root.hex(),
        header.state_root.hex(),
        block.reply_root.hex(),
    )
    _insert(connection, "blocks", [row])
    _insert(connection, "transactions", _transaction_rows(block))
    _insert(connection, "receipts", _receipt_rows(block))
    postings = [
        (height, position, p.account, p.asset, p.partition, p.delta)
        for position, p in _postings(block)
    ]
    _insert(connection, "postings", postings)
    votes = {vote.sender: vote for vote in block.certificate.votes}
    rows = [
        (height, vote.view, sender, vote.digest.hex(), vote.signature.hex())
        for sender, vote in votes.items()
    ]
    _insert(connection, "votes", rows)


def _receipts(block: Block) -> tuple[Receipt, ...]:
    """A block's request receipts, then its system receipts, as in its receipts' Merkle tree."""
    return block.receipts + block.system_receipts


def _postings(block: Block) -> Iterator[tuple[int, Posting]]:
    """Yields (receipt position, posting) for each posting of a block."""
    for position, receipt in enumerate(_receipts(block)):
        for posting in receipt.postings:
            yield position, posting


def _transaction_rows(block: Block) -> list[tuple[Any, ...]]:
    types = dict(enumerate(receipt.type for receipt in block.receipts))
    return [
        (
            block.header.height,
            position,
            request.digest.hex(),
            request.sender,
            _integer(request.number),
            types.get(position, ""),
            _readable(request.operation),
            ",".join(_cosigners(request)),
        )
        for position, request in enumerate(block.batch.requests)
    ]


def _receipt_rows(block: Block) -> list[tuple[Any, ...]]:
    return [
        (
            block.header.height,
            position,
            receipt.client,
            _integer(receipt.number),
            receipt.type,
            shown_code(receipt.code, receipt.detail),
            receipt.detail,
            _json(receipt.minted),
            _json(dict(receipt.data)),
        )
        for position, receipt in enumerate(_receipts(block))
    ]


def _insert(connection: sqlite3.Connection, table: str, rows: Iterable[tuple[Any, ...]]) -> None:
    rows = list(rows)
    if rows:
        marks = ",".join("?" * len(rows[0]))
        connection.executemany(f"INSERT INTO {table} VALUES ({marks})", rows)


def _integer(value: int) -> int | str:
    """Converts integers beyond 64 bits, which a Byzantine client may send, to text."""
    return value if -_MAX_INTEGER <= value <= _MAX_INTEGER else str(value)


def _json(value: Any) -> str:
    return msgspec.json.encode(value).decode()


def _cosigners(request: Request) -> list[str]:
    transaction = decode(request.operation)
    approvers = transaction.approvers if transaction else ()
    return list(dict.fromkeys([*(each.party for each in request.cosignatures), *approvers]))


def _readable(operation: bytes) -> str:
    """The operation as JSON, or as a quoted hex string if it isn't valid MessagePack."""
    try:
        return _json(msgspec.msgpack.decode(operation))
    except (msgspec.MsgspecError, UnicodeDecodeError, TypeError, ValueError, RecursionError):
        return _json(operation.hex())
