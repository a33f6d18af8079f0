"""Finds what names files in a scenario's document. What reads them is imported if there are any."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Final

from scenarios.errors import ScenarioError

SUFFIXES: Final = (
    ".csv", ".tsv", ".tab", ".txt", ".xlsx", ".xlsm", ".xlsb", ".xls", ".ods", ".ics",
)  # fmt: skip

Located = Callable[[ScenarioError], ScenarioError]
"""Gives an error the place in the file that its value came from."""


def expand(document: dict[str, Any], folder: Path) -> tuple[list[ScenarioError], Located]:
    """Reads every file that ``document`` names, from ``folder``, and changes it in place."""
    named = [place for place in _places(document) if _names_files(*place)]
    if not named:
        return [], lambda error: error
    from scenarios.files.substitution import fill

    return fill(named, folder)


def named_files(document: dict[str, Any], folder: Path) -> list[Path]:
    """Every file that ``expand`` would read, each once."""
    found: dict[Path, None] = {}
    for table, key, _, _ in _places(document):
        value = table[key]
        options = isinstance(value, dict)
        names = [value.get("file")] if options else value if isinstance(value, list) else [value]
        found |= {folder / n: None for n in names if isinstance(n, str) and (options or is_file(n))}
    return list(found)


def is_file(value: Any) -> bool:
    """Whether a text names a file, not something that ships."""
    return isinstance(value, str) and ("/" in value or value.lower().endswith(SUFFIXES))


def _names_files(table: dict[str, Any], key: str, _path: str, use: str) -> bool:
    value = table[key]
    if use == "calendar" and isinstance(value, list):
        return any(isinstance(item, str) for item in value)
    return is_file(value) or (isinstance(value, dict) and "file" in value)


def _places(document: dict[str, Any]) -> Iterator[tuple[dict[str, Any], str, str, str]]:
    """(table, key, path, use) of everything that may name a file."""
    for section, key, use in (
        ("network", "latency", "latency"),
        ("genesis", "calendar", "calendar"),
        ("genesis", "balances", "balances"),
    ):
        table = document.get(section)
        if isinstance(table, dict) and key in table:
            yield table, key, f"{section}.{key}", use
    workloads = document.get("workload")
    for index, table in enumerate(workloads if isinstance(workloads, list) else ()):
        for key in ("bids", "steps"):
            if isinstance(table, dict) and key in table:
                yield table, key, f"workload[{index}].{key}", key
