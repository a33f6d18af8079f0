"""Finds the fields of a scenario that name a data file in place of a value.

A *document* is a scenario's parsed TOML, before validation. A *reference* in it is a path, as in
``balances = "cash.csv"``, or a table with options, as in ``{ file = "cash.csv", decimal = "," }``.
``substitution.py`` replaces the references by the files' contents.
"""

from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Final

from scenarios.errors import ScenarioError
from scenarios.support.paths import is_file_path, with_slashes
from scenarios.syntax.raw import table_at, tables_with_paths

SUFFIXES: Final = (
    ".csv", ".tsv", ".tab", ".txt", ".xlsx", ".xlsm", ".xlsb", ".xls", ".ods", ".ics",
)  # fmt: skip

FRAME: Final = "DataFrame"
"""The name of a table that the API was given as a DataFrame."""

Located = Callable[[list[ScenarioError]], list[ScenarioError]]
"""A function that adds the data file's name, line and column, and a remedy, to errors."""


def file_fields(document: dict[str, Any]) -> list[tuple[dict[str, Any], str, str, str]]:
    """Return (table, key, field path, kind of file) for each field that refers to a file. The
    field's value is ``table[key]``, and its path is a name such as ``genesis.balances``."""
    return [place for place in _places(document) if _names_files(*place)]


def named_files(document: dict[str, Any], folder: Path) -> list[Path]:
    """The paths of all data files that a document refers to, each once."""
    paths: dict[Path, None] = {}
    for table, key, _, _ in _places(document):
        value = table[key]
        for item in value if isinstance(value, list) else [value]:
            name = item.get("file") if isinstance(item, dict) else is_file_path(item) and item
            # A table with "text" carries the file's content itself, so it needs no file.
            if isinstance(name, str) and not (isinstance(item, dict) and "text" in item):
                paths[folder / with_slashes(name, folder)] = None
    return list(paths)


def prefix_file_paths(document: dict[str, Any], folder: Path) -> None:
    """Prefix the relative paths of a document's data files with ``folder``, in place."""

    def moved(item: Any) -> Any:
        if isinstance(item, list):
            return list(map(moved, item))
        if isinstance(item, dict) and isinstance(item.get("file"), str) and "text" not in item:
            return item | {"file": (folder / item["file"]).as_posix()}
        return (folder / item).as_posix() if is_file_path(item) and folder.parts else item

    for table, key, _, _ in file_fields(document):
        table[key] = moved(table[key])


def data_file_advice(path: str) -> str:
    """The message for a data file that is given in place of a scenario; otherwise empty."""
    name = Path(path).name
    if not name.lower().endswith(SUFFIXES) or name.lower().endswith(".txt"):
        return ""
    text = "this is a data file, not a scenario; name it in a scenario file beside it, as "
    if name.lower().endswith(".ics"):
        return f'{text}genesis.calendar = "{name}"'
    others = (
        "genesis.parties, genesis.calendar, network.latency, or a workload's rows, bids, steps "
        "or file of prices"
    )
    return f'{text}genesis.balances = "{name}", or likewise as {others}'


def is_country_or_market(value: Any) -> bool:
    """Whether a value names a calendar of the ``holidays`` package."""
    return isinstance(value, str) and value.startswith(("country:", "market:"))


def _names_files(table: dict[str, Any], key: str, _path: str, kind: str) -> bool:
    value = table[key]
    if kind == "calendar" and isinstance(value, list):
        return any(isinstance(item, str | dict) for item in value)
    if kind == "parties" and isinstance(value, list):
        return any(map(is_file_reference, value))
    if kind == "prices":
        return isinstance(value, str) or is_file_reference(value)
    if kind == "calendar" and is_country_or_market(value):
        return True
    return is_file_reference(value)


def is_file_reference(value: Any) -> bool:
    """Whether a value is a file's path, or a table of a file and its options."""
    return is_file_path(value) or (isinstance(value, dict) and "file" in value)


def _places(document: dict[str, Any]) -> Iterator[tuple[dict[str, Any], str, str, str]]:
    """Yield (table, key, path, file kind) for each field that may refer to a file."""
    for section, key, kind in (
        ("network", "latency", "latency"),
        ("genesis", "calendar", "calendar"),
        ("genesis", "parties", "parties"),
        ("genesis", "balances", "balances"),
    ):
        table = table_at(document, section)
        if key in table:
            yield table, key, f"{section}.{key}", kind
    for path, table in tables_with_paths(document, "workload"):
        for key, kind in (("bids", "bids"), ("steps", "steps"), ("rows", "log")):
            if key in table:
                yield table, key, f"{path}.{key}", kind
        if table.get("kind") == "prices" and "file" in table:
            yield table, "file", f"{path}.file", "prices"
