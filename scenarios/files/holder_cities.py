"""Places the holders of a register in the cities that its column ``city`` gives."""

from __future__ import annotations

from scenarios.errors import quoted
from scenarios.files import names
from scenarios.files.options import Reading
from scenarios.files.records import Column, Entry, Table
from scenarios.files.sheets import FileError, Remedy, words
from scenarios.raw_genesis import Raw
from scenarios.syntax.shorthands import city_key


def city_column(options: Reading) -> Column:
    """The column of cities. Where earlier releases loaded a file without reading the header "City",
    only an option maps it, so that those scenarios keep their results."""
    was_unread = not options.is_strict or "city" in map(words, options.where)
    return Column("city", () if was_unread else ("city",), required=False)


def place_holders(rows: list[Raw], table: Table, options: Reading) -> None:
    """Give the holder of each row the row's city. Raises ``FileError``."""
    directory = options.directory
    matrix = directory.shipped_cities
    spelled = directory.city_spellings | {city_key(city): city for city in matrix}
    owners = {row["account"]: row["owner"] for row in rows if "owner" in row}
    stated: dict[str, str] = {}
    defaults: dict[str, str] = {}
    for row, record in zip(rows, table.records, strict=True):
        cell = record.cells.get("city")
        account = row["account"]
        holder = str(owners.get(account) or directory.accounts[account].get("owner"))
        if cell is None or holder not in directory.parties:
            continue
        name = names.renamed(cell, options)
        city = spelled.setdefault(city_key(name), name)
        if matrix and city not in matrix:
            cause = f"network.latency lacks the city {quoted(city)}"
            raise _refusal(f"{cause}; correct the name, set your own latencies", cell, table)
        declared = directory.parties[holder].get("city")
        if cell.line:
            first = stated.setdefault(holder, str(declared or city))
            if city_key(first) != city_key(city):
                cause = f'"{holder}" is in {quoted(city)}, but already in {quoted(first)}'
                raise _refusal(f"{cause}; give each holder one city", cell, table)
        elif not directory.city_of(holder):
            defaults[holder] = city
    directory.place(defaults | stated)


def _refusal(text: str, cell: Entry, table: Table) -> FileError:
    if header := table.headers.get("city"):
        text += f', or leave the column out with meanings = {{ {quoted(header)} = "ignore" }}'
    return FileError(text, cell.line, cell.column, Remedy.STATED)
