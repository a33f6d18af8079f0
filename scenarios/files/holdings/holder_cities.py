"""Assigns the holders in a file of opening balances to the cities in its column ``city``.

Each row of such a CSV file or spreadsheet names a *holder*, a party that owns the balance. Its city
determines its network latencies to the validators. The ``options`` are the scenario's instructions
for reading the file, and ``options.directory`` has the scenario's parties and cities.
"""

from collections import Counter
from typing import Final

from scenarios.errors import quoted
from scenarios.files import names
from scenarios.files.decoding.sheets import FileError, Remedy, words
from scenarios.files.options import Reading
from scenarios.files.records import CellEntry, Column, Record, Table, is_placeholder
from scenarios.support.short_lists import join_capped
from scenarios.syntax.shorthands import city_key

MAX_CITIES: Final = 50
"""The maximum number of cities that the file's summary lists."""


def city_column(options: Reading) -> Column:
    """Declares the column of cities, and whether a header "City" is recognised by itself.

    It isn't in a scenario of format version 1 (not ``is_strict``), nor if the option ``where``
    filters rows by it. Earlier releases ignored the column in those cases, and such scenarios must
    keep their results. They can opt in with ``meanings = { City = "city" }``.
    """
    was_unread = not options.is_strict or "city" in map(words, options.where)
    return Column("city", () if was_unread else ("city",), required=False)


def assign_cities(holders: list[str], table: Table, options: Reading) -> None:
    """Give each holder the city of its row. ``holders`` has one id for each row of ``table``.
    Raises ``FileError`` for a city without latencies, or a holder with two cities."""
    directory = options.directory
    known_cities = directory.shipped_cities
    # `city_key` equates different spellings of a city; this maps each key to the spelling in use.
    spelled = directory.city_spellings | {city_key(city): city for city in known_cities}
    stated: dict[str, str] = {}
    defaults: dict[str, str] = {}
    first_lines: dict[str, int] = {}
    for holder, record in zip(holders, table.records, strict=True):
        cell = _city_cell(record, options)
        if holder not in directory.parties:
            continue
        first_lines.setdefault(holder, record.line)
        if cell is None:
            continue
        name = names.renamed(cell, options)
        city = spelled.setdefault(city_key(name), name)
        if known_cities and city not in known_cities:
            cause = f"network.latency lacks the city {quoted(city)}"
            raise _city_error(f"{cause}; correct the name, set your own latencies", cell, table)
        declared = directory.parties[holder].get("city")
        if cell.line:  # the file states the city; line 0 marks a default from the options
            first = stated.setdefault(holder, str(declared or city))
            if city_key(first) != city_key(city):
                cause = f'"{holder}" is in {quoted(city)}, but already in {quoted(first)}'
                raise _city_error(f"{cause}; give each holder one city", cell, table)
        elif not directory.city_of(holder):
            defaults[holder] = city
    directory.assign("city", defaults | stated)
    if "city" in table.headers:
        _note_cities(first_lines, options)


def _city_cell(record: Record, options: Reading) -> CellEntry | None:
    """A row's city. A placeholder such as "n/a" counts as empty, and gets the default, if any."""
    cell = record.cells.get("city")
    if cell is None or cell.text in options.names or not is_placeholder(cell.text):
        return cell
    default = options.defaults.get("city")
    return None if default is None else CellEntry(default, 0, 0)


def _note_cities(first_lines: dict[str, int], options: Reading) -> None:
    """Add to the file's summary how many holders each city has, and which holders have none."""
    counts = Counter[str]()
    spelled: dict[str, str] = {}
    unplaced = []
    for holder, line in first_lines.items():
        if city := options.directory.city_of(holder):
            counts[spelled.setdefault(city_key(city), city)] += 1
        else:
            unplaced.append(f"{holder} (line {line})")
    # Alphabetical order puts most misspellings next to the right name.
    if cities := [f"{city} ({counts[city]:,})" for city in sorted(counts, key=city_key)]:
        options.summary.note(f"holders by city: {join_capped(cities, MAX_CITIES)}")
    if unplaced:
        options.summary.note(f"holders without a city: {join_capped(unplaced)}")


def _city_error(text: str, cell: CellEntry, table: Table) -> FileError:
    if header := table.headers.get("city"):
        text += f', or leave the column out with meanings = {{ {quoted(header)} = "ignore" }}'
    return FileError(text, cell.line, cell.column, Remedy.STATED)
