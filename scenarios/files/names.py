"""Reads the cells that name parties and assets, and finds such names in ignored columns."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable
from typing import Any, Final

from scenarios.errors import did_you_mean, quoted
from scenarios.files.directory import Directory
from scenarios.files.header import same
from scenarios.files.money_words import CURRENCY_WORDS
from scenarios.files.options import FileTable, OptionNeeded, Reading
from scenarios.files.sheets import FileError, Remedy
from scenarios.files.summary import listed
from scenarios.files.table import Column, Entry, Table, cell_at
from scenarios.syntax.toml_writer import inline
from scenarios.units import CURRENCIES

_MAX_UNKNOWN: Final = 100
"""The most unknown assets that one error lists."""

ISIN: Final = re.compile(r"\b[A-Z]{2}[A-Z0-9]{9}[0-9]\b")

ASSET_COLUMNS: Final = (
    Column("asset", ("asset", "series", "security", "instrument", "security id", "bond"),
           required=False),
    Column("isin", ("isin", "isin code", "isin no", "isin number", "security isin", "cusip"),
           required=False),
    Column("currency", ("currency", "ccy", "currency code", "curr", "cur"), required=False),
)  # fmt: skip


def renamed(cell: Entry, options: FileTable) -> str:
    """A cell's text, or the id that the scenario's ``names`` gives for it."""
    text = str(cell.value)
    return options.names.get(text, text)


def currency_code(name: str, directory: Directory) -> str | None:
    """The currency that a cell names by its code, symbol or name."""
    if name in directory.currencies:
        return name
    by_word = CURRENCY_WORDS.get(name.lower().rstrip("."), ())
    meant = (name.upper(),) if name.upper() in CURRENCIES else by_word
    return next(
        (code for code in meant if code in directory.currencies), meant[0] if meant else None
    )


def series_in(text: str, directory: Directory) -> list[str]:
    """The ids of the series that a title names, and its unknown ISINs."""
    if whole := directory.security(text):
        return [whole]
    parts = [it for it in re.findall(r"\w[\w.-]*\w", text) if it in directory.series]
    return list(
        dict.fromkeys([*parts, *(directory.security(it) or it for it in ISIN.findall(text))])
    )


def unknown_security(name: str, cell: Entry, directory: Directory) -> FileError:
    """The error for a security that the scenario lacks."""
    text = f'unknown asset "{name}"{did_you_mean(name, directory.series)}'
    text += "; add it to genesis.series" + (f' with isin = "{name}"' if ISIN.match(name) else "")
    if not directory.series:
        return FileError(text, cell.line, cell.column, Remedy.STATED)
    first = next(iter(directory.series))
    return OptionNeeded(
        f"{text}, or, if it is {first}", cell.line, cell.column, names={name: first}
    )


def refuse_unknown_assets(found: Table, options: Reading) -> None:
    """Raises ``FileError`` that lists all the currencies or securities that the scenario lacks."""
    directory, home = options.directory, options.currencies[""]
    securities = [key for key in ("isin", "asset") if key in found.headers]
    for key in ("currency", *securities[: len(securities) == 1]):
        cells = [it.cells[key] for it in found.records if key in it.cells and it.cells[key].line]
        counts = Counter(str(cell.value) for cell in cells)
        meant = {text: options.names.get(text, text) for text, _ in counts.most_common()}
        codes = {text: currency_code(name, directory) for text, name in meant.items()}
        unknown = [it for it in meant if not codes[it] and not directory.security(meant[it])]
        lacking = sorted({it for it in codes.values() if it and it not in directory.currencies})
        if len(unknown) > (key != "currency"):
            cell = next(it for it in cells if str(it.value) == unknown[0])
            shown, like = unknown[:_MAX_UNKNOWN], next(iter(directory.series), home)
            if key == "currency":
                text = f"unknown currency {quoted(unknown[0])} ({len(unknown):,} unknown in all); "
                text += f"add names = {inline(dict.fromkeys(shown, 'ISO CODE'))}"
                like = home
            else:
                text = f"unknown assets ({len(unknown):,}): {listed(shown, _MAX_UNKNOWN)}; add "
                text += "each to genesis.series, with this id, name or isin"
            usual = next((it for it in meant if it not in unknown), unknown[0])
            remedy: dict[str, Any] = {"where": {found.headers[key]: usual}}
            text += f"; or, to read only the {counts[usual]:,} rows of {quoted(usual)}"
            if usual in unknown:
                text, remedy["names"] = f"{text} as {like}", {usual: like}
            raise OptionNeeded(text, cell.line, cell.column, **remedy)
        if len(lacking) > 1:
            text = f"amounts are in {', '.join(lacking)}, which the ledger lacks; set "
            raise FileError(
                f"{text}genesis.currencies = {inline([*directory.currencies, *lacking])}",
                remedy=Remedy.STATED,
            )


def firm(cell: Entry, options: Reading, created: list[str]) -> str:
    """The id of a dealer or custodian. An unknown one is added as a dealer and listed in
    ``created``, unless its name looks like a misspelt id."""
    name, directory = renamed(cell, options), options.directory
    if party := directory.party(name):
        return party
    if str(cell.value) not in options.names and (near := directory.misspelt(name)):
        text = f'unknown party "{name}"; did you mean "{near}"? To add it as a new dealer'
        raise OptionNeeded(text, cell.line, cell.column, names={name: name})
    created.append(directory.add_party(name, "dealer"))
    return created[-1]


def note_created(what: str, ids: list[str], options: Reading) -> None:
    """List the parties that a file added in its summary."""
    if ids:
        options.summary.note(f"{what}: {listed(map(options.directory.shown, ids))}")


def refuse_ignored(
    found: Table,
    options: FileTable,
    key: str,
    is_value: Callable[[str], object],
    share: float = 0.5,
) -> None:
    """Raises ``OptionNeeded`` if an ignored column has values of ``key``: at least ``share``
    of its distinct cells."""
    for index, header in found.ignored.items():
        if any(same(header, name) for name in options.ignore):
            continue
        cells = {cell_at(record, index): record.line for record in reversed(found.records)}
        cells.pop("", None)
        like = [cell for cell in cells if is_value(cell)]
        if like and len(like) >= share * len(cells):
            text = f'"{like[-1]}" in the column "{header}" may be the {key}; '
            text += f'if not, add ignore = ["{header}"]; if so'
            column = index + 1 if header == f"column {index + 1}" else header
            raise OptionNeeded(text, cells[like[-1]], index + 1, columns={key: column})
