"""Edits a stored chain as a careless tool or a forger without keys would."""

import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

from msgspec.structs import replace

from chainsim.api.chains import block_source
from chainsim.chain.schema import RUN_TABLES
from chainsim.chain.walk import Walk
from chainsim.chain.writer import write_chain
from nodes import merkle
from nodes.block import Block

DERIVED = ("obligations", *RUN_TABLES)


def execute(folder: Path, statement: str, *values: object) -> list[tuple]:
    with closing(sqlite3.connect(folder / "chain.sqlite")) as connection, connection:
        connection.execute("PRAGMA synchronous = OFF")
        return connection.execute(statement, values).fetchall()


def tables(folder: Path) -> list[str]:
    return [
        name for (name,) in execute(folder, "SELECT name FROM sqlite_master WHERE type = 'table'")
    ]


def _changed(value: object) -> object:
    """A value of the same type and form."""
    if isinstance(value, int | float):
        return value + 1000
    if isinstance(value, bytes):
        return value[:-1] + bytes([value[-1] ^ 1])
    text = value or ""
    digits = [place for place, character in enumerate(text) if character.isdigit()]
    if not digits:
        return text + "x"
    place = digits[len(digits) // 2]
    return f"{text[:place]}{int(text[place]) % 9 + 1}{text[place + 1 :]}"


def _statements(folder: Path, table: str, places, junk) -> Iterator[tuple[str, str, tuple]]:
    rows = execute(folder, f"SELECT * FROM {table}")
    columns = [row[1] for row in execute(folder, f"PRAGMA table_info({table})")]
    where = " AND ".join(f"{column} IS ?" for column in columns)
    insert = f"INSERT INTO {table} VALUES ({','.join('?' * len(columns))})"
    for row in dict.fromkeys(rows[int(place * (len(rows) - 1))] for place in places if rows):
        yield f"{table}: deleted", f"DELETE FROM {table} WHERE {where}", row
        yield f"{table}: added", insert, row
        yield f"{table}: added", insert, (_changed(row[0]), *row[1:])
        yield f"{table}: added", insert, (row[0], _changed(row[1]), *row[2:])
        for column, old in zip(columns, row, strict=True):
            for new in (_changed(old), *junk):
                if new != old:
                    update = f"UPDATE {table} SET {column} = ? WHERE {where}"
                    yield f"{table}.{column}", update, (new, *row)


def each_edit(folder: Path, names, places=(0.5,), junk=()) -> Iterator[str]:
    """Makes one edit after another, and yields its name while it is in place. ``places`` selects
    rows, from 0 for the first to 1 for the last; ``junk`` are further values for each cell."""
    path = folder / "chain.sqlite"
    original = path.read_bytes()
    for table in names:
        for name, statement, values in _statements(folder, table, places, junk):
            try:
                execute(folder, statement, *values)
            except sqlite3.IntegrityError:  # the schema itself forbids this edit
                continue
            yield name
            path.write_bytes(original)


def rewrite(folder: Path, change, **origin_changes) -> None:
    """Stores the chain with right checksums after ``change`` has edited its list of (block,
    checkpoint), and removes the summary, which would give the edit away."""
    with block_source(folder) as source:
        walk = Walk(source)
        pairs = [list(pair) for pair in walk.blocks()]
    change(pairs)
    meta = dict(execute(folder, "SELECT * FROM meta"))
    for name in ("chain.sqlite", "summary.json"):
        (folder / name).unlink()
    origin = replace(source.origin, **origin_changes)
    write_chain(folder / "chain.sqlite", origin, pairs, walk.opening, meta, lambda: walk.ledger)


def overpaid(block: Block) -> Block:
    """The block with doubled postings, and a header that matches them."""
    receipts = tuple(
        replace(receipt, postings=tuple(replace(p, delta=2 * p.delta) for p in receipt.postings))
        for receipt in block.receipts
    )
    root = merkle.root([receipt.digest for receipt in receipts + block.system_receipts])
    return replace(block, receipts=receipts, header=replace(block.header, receipts_root=root))


def with_votes(block: Block, votes) -> Block:
    return replace(block, certificate=replace(block.certificate, commits=tuple(votes)))
