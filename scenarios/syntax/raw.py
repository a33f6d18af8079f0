"""Reads a scenario's parsed TOML before it is validated.

A value of the wrong type counts as absent here, because the later conversion to structs reports it.
"""

from collections.abc import Iterator
from typing import Any

Raw = dict[str, Any]
"""An unvalidated table of a scenario."""


def table_at(value: Any, *path: str) -> Raw:
    """The table at ``path``; an empty one if there is none."""
    if not isinstance(value, dict):
        return {}
    return table_at(value.get(path[0]), *path[1:]) if path else value


def array_at(value: Any, *path: str) -> list[Any]:
    """The array at ``path``; an empty one if there is none."""
    items = table_at(value, *path[:-1]).get(path[-1])
    return items if isinstance(items, list) else []


def tables(value: Any, *path: str) -> list[Raw]:
    """The tables in the array at ``path``."""
    return [item for item in array_at(value, *path) if isinstance(item, dict)]


def named_tables(value: Any, *path: str) -> list[Raw]:
    """The tables in the array at ``path`` that have an id."""
    return [table for table in tables(value, *path) if isinstance(table.get("id"), str)]


def tables_with_paths(parent: Any, key: str, prefix: str = "") -> Iterator[tuple[str, Raw]]:
    """Yield (field path, table) for the array ``key``. ``prefix`` begins each path."""
    for index, item in enumerate(array_at(parent, key)):
        if isinstance(item, dict):
            yield f"{prefix}{key}[{index}]", item


def steps_with_paths(document: Raw) -> Iterator[tuple[str, Raw]]:
    """Yield (field path, table) for the steps of all workloads."""
    for path, workload in tables_with_paths(document, "workload"):
        yield from tables_with_paths(workload, "steps", f"{path}.")
