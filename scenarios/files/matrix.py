"""Reads the network's latencies between cities from a user's data file.

The file is either a *square* table, with a row and a column for each city, or a list of rows with
from, to and milliseconds. The header of a square table may lack the corner cell above the rows'
names. If the file is ambiguous, ``OptionNeeded`` is raised. It tells the user which option to add
to the scenario; its text ends in a lead-in, such as "if so", that the suggested option completes.

Published tables mark a pair that was not measured with a blank, a dash, "n/a", 0 or -1. Such a pair
is left out; validation reports it only if the scenario has nodes in both cities.

A city's latency to itself applies between its nodes and clients. Names of cities match in any
letter case. A client whose city isn't in the matrix is placed in the city of the first validator.
"""

import re
from collections import Counter
from collections.abc import Iterable
from decimal import Decimal
from difflib import get_close_matches
from functools import cache
from itertools import pairwise
from statistics import median
from typing import Final

import msgspec
from msgspec.structs import replace

from scenarios.errors import MAX_LISTED
from scenarios.files import table
from scenarios.files.decoding.sheets import (
    MAX_COLUMNS,
    Cell,
    FileError,
    Remedy,
    Sheet,
    SheetRow,
    words,
)
from scenarios.files.formats import split_number
from scenarios.files.header import DEEPEST_HEADER, Column, Header, cells_below, find
from scenarios.files.headerless import bare_sheet, classify_cell
from scenarios.files.options import OF_TABLES, OptionNeeded, Reading, SkippedLines
from scenarios.files.records import CellEntry, Record, Table
from scenarios.files.remedies import convert_records, skipping
from scenarios.files.unused import check_unused_columns
from scenarios.support.short_lists import join_capped
from scenarios.syntax.raw import Raw
from scenarios.tables.meanings import Meanings

MAX_KEPT: Final = 50
"""If a file has more cities than this, only those that the scenario names are kept."""

SIZE: Final = 4
"""A list of measurements may be this many times larger than the usual limit for data files."""

MEASURED: Final = {
    "one way": "one-way", "oneway": "one-way", "round trip": "round-trip",
    "roundtrip": "round-trip", "rtt": "round-trip", "ping": "round-trip",
}  # fmt: skip
"""Header phrases that mark latencies as one-way or round-trip."""

OPTIONS: Final = (*OF_TABLES, "decimal", "units", "measured", "repeated", "row_order")
_LIST_OPTIONS: Final = ("columns", "defaults")
_ENDS: Final = ("from", "to")
_TO_MS: Final = {
    "us": Decimal("0.001"),
    "µs": Decimal("0.001"),
    "ms": Decimal(1),
    "s": Decimal(1000),
}
_ALIASES: Final = {"milliseconds": "ms", "millis": "ms", "msec": "ms", "seconds": "s", "sec": "s",
                   "microseconds": "us", "μs": "us"}  # fmt: skip
_UNITS: Final = (*_TO_MS, *_ALIASES, "in")
_FOREIGN_UNIT: Final = re.compile(r"(?i)se[ckg][ou]n|mi[ck]ro|nano|(?![\x00-\u024f])[^\W\d]")
"""Matches a word for seconds or their parts in Latin letters, and any letter of another script."""
_UNIT_IN_NOTE: Final = re.compile(
    rf"(?:^|\b[Ii]n |, |[(\[_])({'|'.join(_TO_MS)}|(?i:{'|'.join(_ALIASES)}))(?=$|[)\],.]| \()"
)
"""Finds a unit in a title or note, as in "Latency (ms)" or "Times in seconds"."""
_UNMEASURED: Final = re.compile(r"(?i)[-\u2013\u2014?x]*|#?n/?a|nan|null|none|inf|-1([.,]0*)?")
_LATENCY_WORDS: Final = ("latency", "delay", "time", "value", "mean", "average", "avg", "median")

_COLUMNS: Final = (
    Column("from", ("from", "source", "origin", "a", "from city", "city a", "source city")),
    Column("to", ("to", "target", "destination", "b", "to city", "city b", "target city")),
    Column(
        "latency",
        (
            "ms",
            *_LATENCY_WORDS,
            *MEASURED,
            *(f"{how} {name}" for how in MEASURED for name in _LATENCY_WORDS),
        ),
        numeric=True,
        units=_UNITS,
    ),
)


def latencies(sheets: list[Sheet], options: Reading) -> Raw:
    """Read a latency table as a ``network.latency`` value. Raises ``FileError``."""
    skipped = SkippedLines(options)
    sheets = [
        _with_city_labels(
            replace(sheet, rows=tuple(r for r in sheet.rows if r.line not in skipped)), options
        )
        for sheet in sheets
    ]
    sheets = [_with_corner(sheet) for sheet in _split_at_spaces(sheets[0]) or sheets]
    small = [sheet for sheet in sheets if len(sheet.rows) <= MAX_COLUMNS + DEEPEST_HEADER]
    _refuse_unnamed_cities(small)
    squares = [matrix for sheet in small if (matrix := _square(sheet) or _unlabelled_square(sheet))]
    # Prefer a matrix whose rows are labelled.
    square = min(squares, key=lambda matrix: matrix.doubt is not None, default=None)
    if square is not None and len(squares) > 1:
        cause = f"{len(squares)} sheets have a matrix, and the option sheet selects none"
        cause += f'; the first is "{square.sheet.name}"'
        options.doubt(
            cause, "to read that one", since=Meanings.strict_files, sheet=square.sheet.name
        )
    pairs = _from_square(square, options) if square is not None else _from_rows(sheets, options)
    heading = _detect_latency_kind(sheets)
    if heading and options.measured and heading != options.measured:
        raise FileError(
            f"its header says {heading}, and measured = {options.measured!r}", remedy=Remedy.OPTION
        )
    measured = options.measured or heading
    if not measured:
        text = 'say how its times were measured: "one-way" or, like a ping, "round-trip"; if so'
        raise OptionNeeded(text, measured="round-trip")
    pairs = _unify_names(pairs)
    # A latency of 0 normally means "not measured". Scenarios in the oldest format (schema 1, which
    # is not strict) take it literally, if the file is a list, or a square table of only zeros.
    is_zero_literal = not options.is_strict and (
        square is None or not any(pair["ms"] for pair in pairs)
    )
    zeros = [pair for pair in pairs if pair["ms"] == 0 and is_zero_literal]
    pairs = _drop_unmeasured(_merge_repeats(pairs, options), zeros, options)
    _warn_of_diagonal(pairs, options)
    return {"kind": "matrix", "measured": measured, "pairs": pairs}


def _with_city_labels(sheet: Sheet, options: Reading) -> Sheet:
    """Replace multi-line labels, such as "Paris" above "eu-west-3", by the scenario's city names.

    A label matches a city if the whole label or one of its lines is the city's name. A city that
    matches several labels replaces none of them.
    """
    labels = {
        cell for row in sheet.rows for cell in row.cells if isinstance(cell, str) and "\n" in cell
    }
    names: dict[Cell, str] = {}
    for city in sorted(options.directory.cities):
        matches = [
            label for label in labels if words(city) in map(words, (label, *label.splitlines()))
        ]
        if len(matches) == 1:
            names[matches[0]] = city
    rows = (
        replace(row, cells=tuple(names.get(cell, cell) for cell in row.cells)) for row in sheet.rows
    )
    return replace(sheet, rows=tuple(rows)) if names else sheet


def _split_at_spaces(sheet: Sheet) -> list[Sheet]:
    """Split a one-column sheet at spaces. Returns [the new sheet] if all rows get the same number
    of cells, else []. Comments ("#") stay whole, as does a header given as an option (line 0)."""
    rows = [row for row in sheet.rows if not row.line or not row.text.startswith("#")]
    if any(len(row.cells) > 1 for row in rows if row.line):
        return []
    rows = [
        SheetRow(row.line, tuple(row.text.split()), is_hidden=row.is_hidden) if row.line else row
        for row in rows
    ]
    notes = (row for row in sheet.rows if row.line and row.text.startswith("#"))
    widths = {len(row.cells) for row in _with_corner(Sheet(sheet.name, tuple(rows), " ")).rows}
    ordered = tuple(sorted((*rows, *notes), key=lambda row: row.line))
    return [Sheet(sheet.name, ordered, " ")] if len(widths) == 1 and min(widths) > 1 else []


def _with_corner(sheet: Sheet) -> Sheet:
    """Insert the empty corner cell of a square table whose header begins with a city. Without
    it, each name would stand above the latencies of the city before it."""
    for index, row in enumerate(sheet.rows[:DEEPEST_HEADER]):
        if _lacks_corner(row, sheet.rows[index + 1 : index + 1 + MAX_COLUMNS]):
            header = replace(row, cells=("", *row.cells))
            return replace(sheet, rows=(*sheet.rows[:index], header, *sheet.rows[index + 1 :]))
    return sheet


def _lacks_corner(header: SheetRow, below: Iterable[SheetRow]) -> bool:
    """Whether ``header`` lacks its corner cell: its first cell is already one of the cities that
    label the rows ``below``."""
    names = _header_cities(header, -1)
    if 0 not in names or len(names) < sum(cell != "" for cell in header.cells):
        return False
    first, *others = map(words, names.values())
    labels = {words(row.cells[0]) for row in below if _may_be_row_of_square(row)}
    return first in labels and first not in others and not labels.isdisjoint(others)


def _may_be_row_of_square(row: SheetRow) -> bool:
    """Whether the row's second cell is not a name. In a list of pairs, it would be a city."""
    if len(row.cells) < 2:
        return bool(row.cells)
    return not _has_names([str(row.cells[1])])


def _warn_of_diagonal(pairs: list[Raw], options: Reading) -> None:
    """Warn of cities whose latency to themselves exceeds their median latency to others."""
    to_itself = {pair["from"]: pair["ms"] for pair in pairs if pair["from"] == pair["to"]}
    others: dict[str, list[Decimal]] = {}
    for pair in pairs:
        if pair["from"] != pair["to"]:
            for city in (pair["from"], pair["to"]):
                others.setdefault(city, []).append(pair["ms"])
    far = [city for city, ms in to_itself.items() if city in others and ms > median(others[city])]
    if far:
        cities = join_capped(
            f"{city} ({to_itself[city]:,.1f} ms)"
            for city in sorted(far, key=lambda c: -to_itself[c])
        )
        text = f"further from itself than from most other cities: {cities}; this applies "
        options.summary.caution(f"{text}within the city, so correct or empty a wrong cell")


def _refuse_unnamed_cities(sheets: list[Sheet]) -> None:
    """Raises ``OptionNeeded`` for a latency matrix that has only numbers and no city names."""
    for sheet in sheets:
        cells = [cell for cell in sheet.rows[0].cells if cell != ""] if bare_sheet([sheet]) else []
        if (
            cells
            and len(cells) == len(sheet.rows)
            and all(classify_cell(cell) == "number" for cell in cells)
        ):
            text = "has no header, so its cities have no names; with yours in place of these"
            raise OptionNeeded(text, header=[f"city-{n + 1}" for n in range(len(cells))])


def _merge_repeats(pairs: list[Raw], options: Reading) -> list[Raw]:
    """Merge repeated latencies of a city pair into their median. Raises ``OptionNeeded`` unless the
    option ``repeated`` allows that."""
    times: dict[tuple[str, str], list[Decimal]] = {}
    for pair in pairs:
        times.setdefault((pair["from"], pair["to"]), []).extend(filter(None, [pair["ms"]]))
    repeated = [pair for pair, values in times.items() if len(values) > 1]
    if not repeated:
        return pairs
    if not options.repeated:
        text = f"{' to '.join(repeated[0])} is listed twice or more; to use each pair's median"
        raise OptionNeeded(text, repeated="median")
    options.summary.note(f"pairs with the median of several measurements: {len(repeated):,}")
    return [
        {"from": a, "to": b, "ms": median(values or [Decimal(0)])}
        for (a, b), values in times.items()
    ]


def _detect_latency_kind(sheets: list[Sheet]) -> str:
    """Detect "one-way" or "round-trip" in titles and headers; empty if absent or ambiguous."""
    texts = (words(cell) for sheet in sheets for row in sheet.rows[:20] for cell in row.cells
             if isinstance(cell, str))  # fmt: skip
    ways = {how for text in texts for name, how in MEASURED.items() if f" {name}" in f" {text}"}
    return ways.pop() if len(ways) == 1 else ""


class _Square(msgspec.Struct, frozen=True):
    """A table with a column for each city, and a row for each."""

    sheet: Sheet
    header_index: int
    label_column: int
    """The index of the column that labels each row with its city."""
    doubt: str | None = None
    """None if the file labels its rows. Otherwise the rows are assumed to be in column order, and
    this is the evidence against that assumption, or "" if there is none."""


def _square(sheet: Sheet) -> _Square | None:
    """Find a matrix whose headers match the row labels in its first, second or last column."""
    last = max((n for row in sheet.rows for n, cell in enumerate(row.cells) if cell), default=0)
    sides = {
        side: [words(r.cells[side]) if len(r.cells) > side else None for r in sheet.rows]
        for side in (0, last, 1)
    }
    for index, row in enumerate(sheet.rows[:DEEPEST_HEADER]):
        for side, cells in sides.items():
            above = {words(name) for name in _header_cities(row, side).values()}
            labels = {cell for cell in cells[index + 1 :] if cell is not None}
            common = len(above & labels)
            # At least two names, and more than half of them, must label both a column and a row.
            if common > 1 and common * 2 > min(len(above), len(labels)):
                return _Square(sheet, index, side)
    return None


def _unlabelled_square(sheet: Sheet) -> _Square | None:
    """Find a matrix without row labels, and add a last column that labels its rows in column order.

    A diagonal value other than 0 suggests that this order is wrong, and is reported in ``doubt``.
    Columns with the same name are numbered, as in "Paris (1)" and "Paris (2)".
    """
    for index, row in enumerate(sheet.rows[:DEEPEST_HEADER]):
        names = _header_cities(row, -1)
        if len(names) < 2 or len(names) < sum(cell != "" for cell in row.cells):
            continue
        below = [r for r in sheet.rows[index + 1 :] if _has_only_numbers(r, names)]
        corner = next(iter(names))
        if len(below) == len(names) - 1 and not any(any(r.cells[: corner + 1]) for r in below):
            del names[corner]  # It is not a city, but the title of an empty label column.
        if len(below) != len(names):
            continue
        side = max(len(r.cells) for r in (row, *below))
        named = list(sheet.rows[: index + 1])
        cities, doubt = list(names.values()), ""
        for rank, (number, name) in enumerate(names.items(), 1):
            names[number] += f" ({cities[:rank].count(name)})" if cities.count(name) > 1 else ""
        named[-1] = SheetRow(row.line, tuple(names.get(n, "") for n in range(side + 1)))
        for (number, name), data_row in zip(names.items(), below, strict=True):
            diagonal = str(data_row.cells[number]) if number < len(data_row.cells) else ""
            # A header on line 0 comes from the option ``header``, so the user has stated the order.
            if diagonal.strip("0.,-") and row.line:
                doubt = (
                    doubt or f"the rows have no names, and {name} would be {diagonal} from itself"
                )
            blank = [""] * (side - len(data_row.cells))
            named.append(
                SheetRow(
                    data_row.line, (*data_row.cells, *blank, name), is_hidden=data_row.is_hidden
                )
            )
        return _Square(Sheet(sheet.name, tuple(named), sheet.separator), index, side, doubt)
    return None


def _has_only_numbers(row: SheetRow, names: dict[int, str]) -> bool:
    """Whether a row has only numbers or blanks in the city columns, and is blank elsewhere."""
    filled = {n: cell for n, cell in enumerate(row.cells) if cell not in ("", "-")}
    return filled.keys() <= names.keys() and all(
        not isinstance(cell, str) or not _is_name(cell) for cell in filled.values()
    )


def _header_cities(row: SheetRow, side: int) -> dict[int, str]:
    """The city names in a header row by column index, skipping column ``side`` (-1 for none)."""
    cells = enumerate(row.cells)
    return {n: c for n, c in cells if n != side and isinstance(c, str) and _is_name(c)}


def _is_name(text: str) -> bool:
    """Whether a cell names a place. "UK South 2" and "ap1" do; "12", "12 ms" and "n/a" don't."""
    if text.replace(".", "").isdigit():  # the usual cell of a large file
        return text.count(".") == 3  # an IP address
    number = split_number(text)
    if number is None:
        return bool(words(text)) and not re.fullmatch(r"(?i)#?n/a|nan", text)
    return text[0].isalpha() or text[0] == "*"


def _has_names(cells: list[str]) -> bool:
    """Whether a column contains only text, so that it holds no latencies."""
    return bool(cells) and all(_is_name(cell) and not _UNMEASURED.fullmatch(cell) for cell in cells)


def _refuse_second_table(square: _Square) -> None:
    """Raises ``OptionNeeded`` if another matrix follows, with the lines to leave out."""
    rows, side = square.sheet.rows[square.header_index :], square.label_column
    end, seen = rows[0].line, set[str]()

    def label(row: SheetRow) -> str:
        return words(row.cells[side]) if side < len(row.cells) else ""

    for row, below in pairwise(rows[1:]):
        names = {words(name) for name in _header_cities(row, side).values()}
        # A long table may repeat its header, followed by cities that had no row yet.
        is_continued = row.cells == rows[0].cells and label(below) not in seen
        if len(names) > 1 and label(below) in names and not is_continued:
            text = "another table begins here; to read only the first"
            raise OptionNeeded(text, row.line, skip=[f"{end + 1}-{rows[-1].line}"])
        if label(row) and sum(cell != "" for cell in row.cells) > 1:
            end = row.line
            seen.add(label(row))


def _drop_unneeded(square: _Square, options: Reading) -> tuple[Sheet, dict[int, str], list[str]]:
    """Drop unneeded cities; return the smaller sheet, its city columns and the dropped names."""
    sheet, index, side = square.sheet, square.header_index, square.label_column
    columns = _header_cities(sheet.rows[index], side)
    below = (row for row in sheet.rows[index + 1 :] if sum(cell != "" for cell in row.cells) > 1)
    labels = {row.line: words(row.cells[side]) for row in below if side < len(row.cells)}
    needed, labelled = _needed((*columns.values(), *labels.values()), options), {*labels.values()}
    rows = (row for row in sheet.rows if row.line not in labels or labels[row.line] in needed)
    names = {
        number: name
        for number, name in columns.items()
        if words(name) in needed
        and (words(name) in labelled or not _has_names(cells_below(sheet, index, number)))
    }
    others = [name for name in columns.values() if words(name) not in needed]
    return Sheet(sheet.name, tuple(rows), sheet.separator), names, others


def _from_square(square: _Square, options: Reading) -> list[Raw]:
    """Read a square table as a list of {"from", "to", "ms"}."""
    if square.doubt and not options.row_order:
        text = f"{square.doubt}; put each row's city before it or, if their order is the columns'"
        raise OptionNeeded(text, row_order="as-columns")
    _refuse_second_table(square)
    options.refuse_others(
        "a square table", *(option for option in OPTIONS if option not in _LIST_OPTIONS)
    )
    index, side = square.header_index, square.label_column
    sheet, names, others = _drop_unneeded(square, options)
    columns = tuple(Column(name, (), required=False, numeric=True) for name in names.values())
    header = Header(sheet, index, {side: ("", ""), **{n: (name, "") for n, name in names.items()}})
    unit = words(options.units.get("latency", ""))
    if options.units.keys() - {"latency"}:
        raise FileError("units accepts only the key latency", remedy=Remedy.OPTION)
    parsed = table.read(header, columns, replace(options, units={}))
    options.summary.rows += len(square.sheet.rows) - len(sheet.rows)
    check_unused_columns(parsed, (), options, used=others)
    corner = SheetRow(sheet.rows[index].line, sheet.rows[index].cells[side : side + 1])
    unit = unit or _unit_in_notes((*parsed.remarks, corner))
    _doubt_titles(() if unit else parsed.remarks, options)
    column_cities = {words(name) for name in names.values()}
    row_cities: dict[str, str] = {}
    errors = []
    for record in parsed.records:
        city = str(record.cells[""].value) if "" in record.cells else ""
        if not city or words(city) in row_cities:
            text = f'duplicate row for the city "{city}"' if city else "the row names no city"
            errors.append(FileError(text, record.line, side + 1))
        else:
            row_cities[words(city)] = city
    if errors:
        raise skipping(errors[0], [error.line for error in errors])

    def pairs_of(record: Record) -> list[Raw]:
        city, pairs = str(record.cells[""].value), []
        for name in names.values():
            cell = record.cells.get(name)
            text = "" if cell is None else str(cell.value)
            is_pair = words(name) in row_cities and words(city) in column_cities
            # Text in a column or row that is not a city's is a remark, and is skipped.
            if is_pair or _UNMEASURED.fullmatch(text) or not _is_name(text):
                row = {"from": city, "to": row_cities.get(words(name), name)}
                pairs.append({**row, "ms": _latency_ms(parsed, cell, unit)})
        return pairs

    return [pair for pairs in convert_records(parsed, pairs_of, options)[0] for pair in pairs]


def _doubt_titles(rows: tuple[SheetRow, ...], options: Reading) -> None:
    """Doubt the titles ``rows`` if one seems to give a unit in another language, and otherwise warn
    of them, since no pattern knows every language."""
    if not rows:
        return
    suspects = tuple(row for row in rows if _FOREIGN_UNIT.search(row.text))
    rows = suspects or rows
    texts = join_capped((f'"{row.text[:80]}"' for row in rows), 4)
    cause = f"a title may give the unit of the latencies: {texts}"
    question, units = 'name the unit, like "us"; for milliseconds', {"latency": "ms"}
    if suspects:
        options.doubt(cause, question, rows[0].line, units=units)
    else:
        options.summary.advise(f"line {rows[0].line}: {cause}; {question}", {"units": units})


def _drop_unmeasured(pairs: list[Raw], zeros: list[Raw], options: Reading) -> list[Raw]:
    """Drop the city pairs without a measured latency.

    ``zeros`` are the pairs whose 0 is meant literally; they stay unless the opposite direction was
    measured. A city without any measurement stays too, so that an error can name its missing pairs.
    """
    kept = [pair for pair in pairs if pair["ms"]]
    gaps = sum(not pair["ms"] and pair["from"] != pair["to"] for pair in pairs)
    linked = {frozenset((pair["from"], pair["to"])) for pair in kept}
    for pair in zeros:
        if len(ends := frozenset((pair["from"], pair["to"]))) == 2 and ends not in linked:
            options.summary.warn(
                "a latency of 0 is taken literally; empty it if it wasn't measured"
            )
            linked.add(ends)
            kept.append(pair)
            gaps -= 1
    if gaps:
        options.summary.note(f"cells taken as not measured (0, blank or n/a): {gaps:,}")
    known = {pair[end] for pair in kept for end in _ENDS}
    cities = dict.fromkeys(pair[end] for pair in pairs for end in _ENDS)
    return kept + [{"from": c, "to": c, "ms": Decimal(0)} for c in cities if c not in known]


def _needed(cities: Iterable[str], options: Reading) -> set[str]:
    """The normalised names of the cities to keep. From a large file, keep only the scenario's
    cities and, if one is missing, some others for the error message to suggest."""
    known = list(dict.fromkeys(map(words, dict.fromkeys(cities))))
    if len(known) <= MAX_KEPT:
        return set(known)
    needed = set(map(words, options.directory.cities)) & set(known)
    for missing in set(map(words, options.directory.node_cities)) - needed:
        needed |= {*known[:MAX_LISTED], *get_close_matches(missing, known)}
    options.summary.note(f"kept the {len(needed):,} of {len(known):,} cities that may be needed")
    return needed


def _unify_names(pairs: list[Raw]) -> list[Raw]:
    """Unify city names that differ in case or punctuation to their most frequent spelling."""
    spelled: dict[str, Counter[str]] = {}
    for end in _ENDS:
        for pair in pairs:
            spelled.setdefault(words(pair[end]), Counter())[pair[end].strip("*")] += 1
    usual = {key: names.most_common(1)[0][0] for key, names in spelled.items()}
    return [{**p, "from": usual[words(p["from"])], "to": usual[words(p["to"])]} for p in pairs]


def _from_rows(sheets: list[Sheet], options: Reading) -> list[Raw]:
    """Read a table with one row per pair of cities as a list of {"from", "to", "ms"}."""
    parsed = table.read(find(sheets, _COLUMNS, options), _COLUMNS, options, size=SIZE)
    unit = parsed.units.get("latency") or _unit_in_notes(parsed.remarks)
    _doubt_titles(() if unit else parsed.remarks, options)
    options.summary.note(f'latencies are from "{parsed.headers.get("latency")}", in {unit or "ms"}')

    check_unused_columns(parsed, _COLUMNS, options)
    needed = _needed((str(cell.value) for key in _ENDS for cell in parsed.column(key)), options)
    is_needed = cache(lambda name: words(name) in needed)
    records = (
        record
        for record in parsed.records
        if all(is_needed(record.cells[k].value) for k in _ENDS if k in record.cells)
    )

    def pair(record: Record) -> Raw:
        row: Raw = {key: str(record.required(key).value) for key in _ENDS}
        return {**row, "ms": _latency_ms(parsed, record.cells.get("latency"), unit)}

    return convert_records(parsed, pair, options, records)[0]


def _unit_in_notes(rows: Iterable[SheetRow]) -> str:
    """The latency unit in a table's titles and notes, or "". Raises ``FileError`` for two units."""
    name = ""
    for row in rows:
        for match in _UNIT_IN_NOTE.finditer(row.text):
            if name and name.rstrip("s") != words(match[1]).rstrip("s"):
                text = f'both "{name}" and "{match[1]}" may be the unit; for the first'
                raise OptionNeeded(text, row.line, units={"latency": name})
            name = words(match[1])
    return name


def _latency_ms(parsed: Table, cell: CellEntry | None, unit: str) -> Decimal | None:
    """A cell's latency in milliseconds, using its own unit, else the column's, else ms; None if
    the pair was not measured."""
    if cell is None or _UNMEASURED.fullmatch(str(cell.value)):
        return None
    number, own_unit = parsed.number(cell)
    named = [_ALIASES.get(word, word) for word in (words(own_unit) or unit).split() if word != "in"]
    factor = _TO_MS.get(named[0]) if len(named) == 1 else None if named else Decimal(1)
    if factor is None:
        raise FileError(f'unknown unit "{own_unit or unit}"', cell.line, cell.column)
    if number < 0:
        raise FileError("a latency can't be negative", cell.line, cell.column)
    return number * factor
