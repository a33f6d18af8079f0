"""Flattens a contract's table into the columns of a CSV file or a worksheet.

A row is stored as JSON. Each field gets a column, and a nested field a name such as
``loan.amount``. A ``NamedTuple`` is stored without its fields' names, so those are numbered. Any
other list stays JSON.
"""

import re
from collections.abc import Iterator, Sequence
from decimal import Decimal
from typing import Final

import msgspec

from chainsim.chain.browse.values import ContractRow

MAX_COLUMNS: Final = 200
"""Rows with more fields are dicts whose keys are data. They stay JSON, in the column ``value``."""

_DECIMAL: Final = re.compile(r"-?(0|[1-9][0-9]*)(\.[0-9]+)?(E[+-][0-9]{1,2})?")
"""Matches the text of a ``Decimal``. It has no leading zeros, unlike a code such as 007."""


def flat_table(rows: Sequence[ContractRow]) -> tuple[tuple[str, ...], list[tuple[object, ...]]]:
    """The header and the rows of a table that isn't empty. Each part of the key has a column."""
    keys = [row.key if isinstance(row.key, tuple) else (row.key,) for row in rows]
    columns: dict[str, list[object]] = {}
    for place in range(max(map(len, keys))):
        parts = (key[place] if place < len(key) else None for key in keys)
        columns[f"key {place + 1}" if place else "key"] = list(map(_cell, parts))

    records = [dict(_fields(value, "")) for value in _with_numbered_fields(rows)]
    names = _field_names(records)
    if len(names) > MAX_COLUMNS:
        records, names = [{"": row.value} for row in rows], [""]
    for name in names:
        heading = name.removeprefix(".") or "value"
        while heading in columns:
            heading = f"value.{heading}"
        columns[heading] = _column([record.get(name) for record in records])
    return tuple(columns), list(zip(*columns.values(), strict=True))


def _with_numbered_fields(rows: Sequence[ContractRow]) -> list[object]:
    """The values of the rows. If all are lists of one length, they are tuples, and become dicts."""
    values = [row.value for row in rows]
    if all(isinstance(value, list) and len(value) == len(values[0]) for value in values):
        names = [f"value {place + 1}" for place in range(len(values[0]))]
        return [dict(zip(names, value, strict=True)) if value else value for value in values]
    return values


def _fields(value: object, path: str) -> Iterator[tuple[str, object]]:
    """Yields each innermost value with its path, such as ``.loan.amount``."""
    if isinstance(value, dict) and value:
        for name, inner in value.items():
            yield from _fields(inner, f"{path}.{name}")
    else:
        yield path, value


def _field_names(records: Sequence[dict[str, object]]) -> list[str]:
    """The paths in all records. An optional object that some rows lack needs no column beside those
    of its fields."""
    paths = dict.fromkeys(path for record in records for path in record)
    parents = {path.rpartition(".")[0] for path in paths if path}
    filled = {path for record in records for path in record if record[path] is not None}
    return [path for path in paths if path in filled or path not in parents]


def _column(values: list[object]) -> list[object]:
    """JSON has a decimal as a string, so a column has numbers if all its strings read as such."""
    if all(_DECIMAL.fullmatch(value) for value in values if isinstance(value, str)):
        values = [Decimal(value) if isinstance(value, str) else value for value in values]
    return list(map(_cell, values))


def _cell(value: object) -> object:
    is_json = isinstance(value, bool | list | dict)
    return msgspec.json.encode(value).decode() if is_json else value
