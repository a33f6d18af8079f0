"""Writes ``chain.sqlite``, the database in which a run's folder stores its chain.

The file holds the blocks with their receipts, the final balances and state, and the ``Origin``: the
genesis and whatever else is needed to verify the signatures. ``meta`` is a table of keys and values
that describe the run.
"""

import sqlite3
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from pathlib import Path

from chainsim.chain.database import Database
from chainsim.chain.origin import Extent, Origin, origin_row
from chainsim.chain.packing import CheckpointPacker, pack_batch
from chainsim.chain.rows import all_receipts, apply_postings, balance_rows, block_rows, storable_int
from chainsim.chain.schema import EMPTY_SCHEMA, NO_LEDGER, RUN_TABLES, SCHEMA, SIGNED_SCHEMA, Row
from chainsim.chain.state import CHECKSUM, state_checksum, state_rows
from consensus.messages import CertifiedState
from nodes.block import Block
from nodes.ledger.execution import Ledger
from nodes.ledger.values.records import BalanceKey


def write_chain(
    path: Path,
    origin: Origin,
    blocks: Iterable[tuple[Block, CertifiedState | None]],
    opening: Mapping[BalanceKey, int],
    meta: Mapping[str, str],
    final_ledger: Callable[[], Ledger | None] = lambda: None,
) -> None:
    """Writes a new file with the blocks, each with its stable checkpoint if it has one.
    ``opening`` are the balances at genesis. ``final_ledger`` is called after the last block, and
    gives the ledger whose state is stored."""
    chain, balances = origin.genesis.hash, dict(opening)
    packer = CheckpointPacker(chain, origin.genesis.committee.members)
    meta = {**meta, "chain": chain.hex()}
    count = height = checkpoints = 0
    with _open_for_writing(path) as connection:
        connection.executescript(SCHEMA + SIGNED_SCHEMA)
        for block, checkpoint in blocks:
            count += 1
            height = block.header.height
            for table, rows in block_rows(block).items():
                _insert(connection, table, rows)
            batch = pack_batch(chain, block.certificate.view, block.batch)
            _insert(connection, "batches", [(height, batch)])
            if checkpoint is not None:
                checkpoints += 1
                _insert(connection, "checkpoints", [(height, packer.pack(checkpoint))])
            apply_postings(balances, all_receipts(block))
        _insert(connection, "balances", balance_rows(opening, balances))
        if count and (ledger := final_ledger()):
            # The first of the ledger's Merkle trees holds its state.
            rows = state_rows(ledger.trees[0])
            _insert(connection, "state", rows)
            meta[CHECKSUM] = state_checksum(rows)
        _insert(connection, "meta", sorted(meta.items()))
        extent = Extent(count, height, checkpoints)
        _insert(connection, "origin", [origin_row(origin, extent, meta)])


@contextmanager
def database_in_memory(blocks: Iterable[Block]) -> Iterator[Database]:
    """A database that has only the rows of these blocks, for reading a chain that isn't stored."""
    with closing(sqlite3.connect(":memory:")) as connection:
        connection.executescript(SCHEMA)
        for block in blocks:
            for table, rows in block_rows(block).items():
                _insert(connection, table, rows)
        yield Database(connection)


def replace_balances(path: Path, rows: Sequence[Row]) -> None:
    """Overwrites the final balances. If some blocks are missing, ``write_chain`` can't derive the
    right ones from the postings."""
    with _open_for_writing(path) as connection:
        connection.execute("DELETE FROM balances")
        _insert(connection, "balances", rows)


def write_empty_chain(path: Path, meta: Mapping[str, str]) -> None:
    """Writes the file for a run of consensus without a ledger. A note in its ``meta`` says why it
    has no rows."""
    with _open_for_writing(path) as connection:
        connection.executescript(EMPTY_SCHEMA)
        _insert(connection, "meta", sorted({**meta, "note": NO_LEDGER}.items()))


def write_table(path: Path, name: str, rows: Iterable[Row]) -> None:
    """Inserts rows into the table ``obligations``, or creates and fills one of the ``RUN_TABLES``,
    which hold a run's measurements. Integers may be of any size."""
    with _open_for_writing(path) as connection:
        if name in RUN_TABLES:
            connection.execute(f"CREATE TABLE {name} ({RUN_TABLES[name]})")
        marks = ",".join("?" for _ in connection.execute(f"PRAGMA table_info({name})"))
        insert, cursor = f"INSERT INTO {name} VALUES ({marks})", connection.cursor()
        for row in rows:
            try:
                cursor.execute(insert, row)
            except OverflowError:  # SQLite's integers have only 64 bits.
                cursor.execute(
                    insert, [storable_int(cell) if type(cell) is int else cell for cell in row]
                )


@contextmanager
def _open_for_writing(path: Path) -> Iterator[sqlite3.Connection]:
    """Opens a chain's file for fast writing. It is closed however the block ends."""
    # Some builds of SQLite take a relative path that begins with "file:" for a URI.
    with closing(sqlite3.connect(path.absolute())) as connection, connection:
        connection.executescript("PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF;")
        yield connection


def _insert(connection: sqlite3.Connection, table: str, rows: Sequence[Row]) -> None:
    if rows:
        marks = ",".join("?" * len(rows[0]))
        connection.executemany(f"INSERT INTO {table} VALUES ({marks})", rows)
