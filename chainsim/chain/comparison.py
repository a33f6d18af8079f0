"""Finds and describes the first difference between the rows of a stored chain and the right ones.

The right rows come from executing the blocks again (``chainsim verify``), or from the database of a
replay (``chainsim replay --verify``).
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cache
from itertools import zip_longest
from pathlib import Path
from typing import Final

from chainsim.chain.database import Database, open_database
from chainsim.chain.origin import read_origin
from chainsim.chain.schema import BLOCK_TABLES, RUN_TABLES, Row
from chainsim.support.text.prefixes import common_prefix

_KEYS: Final = ("height", "position", "account", "asset", "validator", "key", "party", "reference")
"""The columns by which a message identifies a row."""
_SHOWN: Final = 48
"""The number of characters shown of a long value."""


@cache
def columns_of(table: str) -> tuple[str, ...]:
    """The columns of a table that every release stores."""
    with open_database(None) as empty:
        return empty.columns(table)


def row_difference(
    table: str, columns: Sequence[str], stored: Iterable[Row], right: Iterable[Row]
) -> str:
    """Describes the first row in which a table differs; empty if all are equal."""
    stored, right = iter(stored), iter(right)
    for number, (stored_row, right_row) in enumerate(zip_longest(stored, right), start=1):
        if stored_row == right_row:
            continue
        # One row of look-ahead tells a deleted or added row from an edited one.
        if stored_row is None or stored_row == next(right, None):
            return f"the table {table} lacks a row{_row_label(columns, right_row, number)}"
        if right_row is None or right_row == next(stored, None):
            return f"the table {table} has an extra row{_row_label(columns, stored_row, number)}"
        for column, value, expected in zip(columns, stored_row, right_row, strict=True):
            if value != expected:
                place = _row_label(columns, right_row, number)
                return f"{table}.{column}{place} {_value_difference(value, expected)}"
    return ""


def block_difference(stored: Mapping[str, list[Row]], right: Mapping[str, list[Row]]) -> str:
    """Describes the first difference in the rows of one block; empty if they are equal."""
    for table in BLOCK_TABLES:
        if stored[table] != right[table]:
            return row_difference(table, columns_of(table), stored[table], right[table])
    return ""


def _row_label(columns: Sequence[str], row: Row, number: int) -> str:
    """Identifies a row in a message, by its key columns or else by its number."""
    cells = zip(columns, row, strict=True)
    keys = [
        f"{name} {str(value)[:_SHOWN]}" for name, value in cells if name in _KEYS and value != ""
    ]
    return f" ({', '.join(keys)})" if keys else f" (row {number:,})"


def _value_difference(value: object, expected: object) -> str:
    """Says how two values differ; long ones are shown only around their first difference."""
    if isinstance(expected, bytes):
        return "has other bytes than it should"
    texts = [repr(value), repr(expected)]
    if max(map(len, texts)) > _SHOWN:
        start = max(0, len(common_prefix(texts)) - _SHOWN // 2)
        texts = [_excerpt(text, start) for text in texts]
    return f"is {texts[0]}, but should be {texts[1]}"


def _excerpt(text: str, start: int) -> str:
    before = "…" if start else ""
    after = "…" if len(text) > start + _SHOWN else ""
    return before + text[start : start + _SHOWN] + after


def database_difference(
    path: Path, reference: Path, *, is_same_release: bool, last_height: int | None = None
) -> str:
    """Describes the first difference from a ``reference`` database. Raises ``Unreadable``.

    The tables that are derived from a run, such as its settlements, can differ between releases, so
    they count only if one release wrote both files. With ``last_height``, only the blocks up to it
    are compared.
    """
    with (
        open_database(path, ValueError, check="integrity_check") as stored,
        open_database(reference) as right,
    ):
        origin, tables = read_origin(stored), list(BLOCK_TABLES)
        if origin is not None or is_same_release:
            expected = read_origin(right)
            if (origin and origin.genesis.hash) != (expected and expected.genesis.hash):
                return "the table origin lacks the run's genesis"
            tables.append("batches")
        if last_height is None:
            tables.append("balances")
        if last_height is None and is_same_release:
            tables += ["checkpoints", "state", "meta", "obligations", *RUN_TABLES]
        for table in tables:
            columns = right.columns(table)
            if stored.columns(table) != columns:
                return f"the table {table} was removed, added or given other columns"
            if not columns:
                continue
            rows = [
                _comparable_rows(database, table, last_height, is_same_release)
                for database in (stored, right)
            ]
            if difference := row_difference(table, columns, *rows):
                return difference
    return ""


def _comparable_rows(
    database: Database, table: str, last_height: int | None, is_same_release: bool
) -> Iterator[Row]:
    if table == "balances" and not is_same_release:  # early releases omit emptied accounts
        return database.select("SELECT * FROM balances WHERE amount != 0")
    if last_height is None:
        return database.rows(table)
    return database.select(f"SELECT * FROM {table} WHERE height <= ?", last_height)
