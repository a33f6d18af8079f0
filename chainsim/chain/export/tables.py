"""Exports the tables of a run's ``chain.sqlite`` as CSV files, for programs and statistics."""

import csv
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Final

from chainsim.chain.database import Database, open_database
from chainsim.chain.derived_table import DerivedTable
from chainsim.chain.freezes import balances_with_freezes
from chainsim.chain.schema import RUN_TABLES, Row
from chainsim.support.output_files import replace_atomically
from chainsim.support.text.foreign import sanitise_cell

TABLES: Final = (
    "blocks",
    "transactions",
    "receipts",
    "postings",
    "balances",
    "votes",
    "obligations",
    "log",
    "requests",
    "service",
    "settlements",
    "liquidity",
    "credit",
    "party_names",
)


def tables(
    database: Database, derived: Sequence[DerivedTable] = ()
) -> Iterator[tuple[str, tuple[str, ...], Iterator[Row]]]:
    """The name, header and rows of each table that a chain is exported as. The ``derived`` ones
    come last."""
    for name in TABLES:
        header = database.columns(name)
        if name == "balances":
            yield name, (*header, "freeze", "country"), balances_with_freezes(database)
        elif header or name not in ("obligations", *RUN_TABLES):  # not every run has those
            yield name, header, database.rows(name)
    for table in derived:
        yield table.name, table.header, iter(table.rows)


def write_tables(
    chain: Path | None, folder: Path, derived: Sequence[DerivedTable] = ()
) -> list[Path]:
    """Writes one CSV file per table, with a header. Raises ``Unreadable`` and ``OSError``.

    Excel needs a byte-order mark to read UTF-8, but some programs treat it as part of the first
    column's name. So only files with non-ASCII characters get the mark.
    """
    written = []
    with open_database(chain) as database, ExitStack() as drafts:
        ascii_tables = {
            name
            for name, header, rows in tables(database, derived)
            if _is_ascii(header) and all(map(_is_ascii, rows))
        }
        folder.mkdir(parents=True, exist_ok=True)
        for name, header, rows in tables(database, derived):
            path = folder / f"{name}.csv"
            encoding = "utf-8" if name in ascii_tables else "utf-8-sig"
            # Each file is written as a draft, and all replace their targets only at the end.
            draft = drafts.enter_context(replace_atomically(path))
            with draft.open("w", encoding=encoding, newline="") as file:
                writer = csv.writer(file)
                writer.writerow(map(sanitise_cell, header))
                writer.writerows(map(sanitise_cell, row) for row in rows)
            written.append(path)
    return written


def _is_ascii(row: tuple[object, ...]) -> bool:
    return all(str(value).isascii() for value in row)
