"""Finds a table's header row, and matches its cells to the expected columns."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Collection, Iterable
from difflib import SequenceMatcher
from itertools import combinations
from typing import Final

import msgspec

from scenarios.errors import did_you_mean, nearest, quoted
from scenarios.files.formats import written
from scenarios.files.headerless import bare_rows, header_needed, kind_of, numbered
from scenarios.files.options import OptionNeeded, Reading, SkippedLines
from scenarios.files.sheets import MAX_TEXT, Cell, FileError, Remedy, Row, Sheet, same, words
from scenarios.files.summary import listed
from scenarios.syntax.toml_writer import inline
from scenarios.units import CURRENCIES

DEEPEST_HEADER: Final = 60
"""The number of leading rows searched for a header."""

SAMPLED_ROWS: Final = 1000
"""The number of rows that are sampled to test a suggested column mapping."""

PLACEHOLDER: Final = "HEADER"
"""Stands in a suggested mapping for a column that the user has to choose."""

_FIGURES: Final = re.compile(r"[\d.,' -]+")

Places = dict[int, tuple[str, str]]
"""Maps a column index to the column's (key, unit)."""


class Column(msgspec.Struct, frozen=True):
    """An expected column, with the header names and unit words accepted for it."""

    key: str
    names: tuple[str, ...]
    required: bool = True
    numeric: bool = False
    units: Collection[str] = ()
    alternative: str = ""
    """The key of a column that can take the place of this required one."""
    summed: bool = False
    """Whether a row of totals holds the sum of this column."""
    hints: str = ""
    """Words that suggest a header for a mapping, but don't suffice to read its column."""
    ranked: bool = False
    """Whether ``names`` is in order of preference, so that two matching headers are no error."""
    varies: bool = False
    """Whether the column's values differ between rows; if so, a constant one isn't suggested."""
    opposite: str = ""
    """For a party column, the key of the counterparty's column; both are suggested together."""
    fits: Callable[[str], bool] | None = None
    """A test that the cells must pass if the column's header has several meanings."""


class Header(msgspec.Struct, frozen=True):
    """The position and recognised columns of a table's header row."""

    sheet: Sheet
    index: int
    """The index of the header row; -1 for a table without a header."""
    places: Places

    @property
    def title(self) -> tuple[Cell, ...]:
        """The cells of the header row."""
        return self.sheet.rows[self.index].cells if self.index >= 0 else ()


def mirrored(one: Cell, other: Cell) -> bool:
    """Whether two headers differ in exactly one word, like "Buyer code" and "Seller code"."""
    left, right = words(one).split(), words(other).split()
    return len(left) == len(right) and sum(a != b for a, b in zip(left, right, strict=True)) == 1


def match(header: Cell, columns: Iterable[Column]) -> tuple[Column, str] | None:
    """The expected column that a header cell names, and its unit; None if unknown."""
    name = words(header)
    for column in columns:
        if name in column.names:
            return column, ""
        found = name.split()
        for cut in range(len(found) - 1, 0, -1):
            if found[cut] not in column.units:
                break
            if " ".join(found[:cut]) in column.names:
                return column, " ".join(found[cut:])
    return None


def find(
    sheets: Iterable[Sheet],
    columns: tuple[Column, ...],
    options: Reading,
    *,
    rest: bool = False,
) -> Header:
    """Find the header with all required columns and the most optional ones. With ``rest``, unknown
    columns are kept under their own names. Raises ``FileError``."""
    if not rest:
        _check_keys(columns, options)
    for (key, name), (other, again) in combinations(options.columns.items(), 2):
        if same(str(name), str(again)):
            raise FileError(
                f'the option columns maps "{name}" to both {key} and {other}; remove one of them',
                remedy=Remedy.STATED,
            )
    sheets, skipped = list(sheets), SkippedLines(options)
    best: list[Header] = []
    likeliest: tuple[tuple[int, int], Header | None] = ((-1, 0), None)
    for sheet in sheets:
        for index, row in enumerate(sheet.rows[:DEEPEST_HEADER]):
            if row.line in skipped:
                continue
            places, clash = _places(sheet, index, columns, options, rest=rest)
            header = Header(sheet, index, places)
            if not _lacking(header, columns, options):
                if clash is not None:
                    raise clash
                best.append(header)
                break
            if (rank := _rank_as_header(header, columns)) > likeliest[0]:
                likeliest = rank, header
    if not best:
        _refuse_bare(sheets, columns, options)
        raise _no_header(likeliest[1], columns, options)
    best.sort(key=lambda header: -len(header.places))
    if len(best) > 1 and best[0].sheet.name and best[0].sheet.name != best[1].sheet.name:
        names = " and ".join(f'"{header.sheet.name}"' for header in best[:2])
        text = f"the sheets {names} both have such a table; to read the first"
        raise OptionNeeded(text, sheet=best[0].sheet.name)
    return best[0]


def _rank_as_header(header: Header, columns: tuple[Column, ...]) -> tuple[int, int]:
    """Score a row as a header: (recognised columns, less 1 if it has numbers; text cells)."""
    texts = [it for it in header.title if it != "" and not _FIGURES.fullmatch(str(it))]
    if len(texts) < 2 or str(texts[0]).startswith("# "):
        return 0, min(len(texts), 1)
    hinted = sum(any(_is_hinted(str(it)[:MAX_TEXT], column) for it in texts) for column in columns)
    has_figures = len(texts) < sum(it != "" for it in header.title)
    return max(0, len(header.places) + hinted - has_figures), len(texts)


def _refuse_bare(sheets: list[Sheet], columns: tuple[Column, ...], options: Reading) -> None:
    """Raises ``FileError`` if the file begins with data in place of a header."""
    rows = bare_rows(sheets)
    if not rows or any(match(cell, columns) for row in rows for cell in row.cells):
        return
    needed = [it for it in columns if it.required and it.key not in options.defaults]
    wanted = {
        it.names[0]: "number" if it.numeric else "time" if it.key in ("time", "date") else "text"
        for it in needed
    }
    text = "has no header; name its columns by position: header = "
    text += f"{inline(numbered(rows[0]))}, with {', '.join(wanted)} in their places; "
    text += "if it lacks these columns, use another file"
    raise header_needed(rows, wanted) or FileError(text, rows[0].line, remedy=Remedy.STATED)


def _check_keys(columns: tuple[Column, ...], options: Reading) -> None:
    """Raises ``FileError`` if an option names a field that this kind of table lacks."""
    for option in ("columns", "units", "defaults"):
        keys = [column.key for column in columns if column.numeric or option != "units"]
        for key in getattr(options, option):
            if key not in keys:
                raise FileError(
                    f'{option} has the unknown field "{key}"{did_you_mean(key, keys)}',
                    remedy=Remedy.OPTION,
                )


def _lacking(header: Header, columns: tuple[Column, ...], options: Reading) -> list[str]:
    """The keys of the required or mapped columns that a row lacks."""
    found = {key for key, _ in header.places.values()}
    given = found | set(options.defaults)
    required = [c.key for c in columns if c.required and not given & {c.key, c.alternative}]
    return list(dict.fromkeys([*(key for key in options.columns if key not in found), *required]))


def _places(
    sheet: Sheet, index: int, columns: tuple[Column, ...], options: Reading, *, rest: bool
) -> tuple[Places, FileError | None]:
    """Match a row's cells to the expected columns; also return an error if two match the same."""
    row = sheet.rows[index]
    places, clash = _mapped(row, columns, options), None
    taken: dict[str, int] = {}
    for number, cell in enumerate(row.cells):
        if not isinstance(cell, str) or not 0 < len(cell) <= MAX_TEXT or number in places:
            continue
        found = match(cell, columns)
        if found and (fits := found[0].fits) and (below := cells_below(sheet, index, number)):
            found = found if any(fits(str(it)) for it in below) else None
        key = found[0].key if found else words(cell).replace(" ", "_")
        if key in options.columns or any(same(cell, name) for name in options.ignore):
            continue
        if found is None and rest:
            places[number] = (key, "")
        elif found is not None:
            if key in taken and found[0].ranked:
                ranks = [_rank(it, found[0]) for it in (row.cells[taken[key]], cell)]
                if ranks[0] < ranks[1]:
                    continue
                if ranks[0] > ranks[1]:
                    del places[taken.pop(key)]
            if key in taken:
                first = row.cells[taken[key]]
                is_hinted = _is_hinted(cell, found[0]) and not _is_hinted(first, found[0])
                if mate := options.columns.get(found[0].opposite):
                    is_hinted = mirrored(cell, str(mate)) and not mirrored(first, str(mate))
                which, chosen = ("second", number) if is_hinted else ("first", taken[key])
                text = f'"{first}" and "{cell}" may both be the {key}; to read the {which}'
                remedy = {key: reference(row, chosen)}
                clash = clash or OptionNeeded(text, row.line, number + 1, columns=remedy)
                continue
            taken[key] = number
            places[number] = (key, found[1])
    return places, clash


def _is_hinted(header: Cell, column: Column) -> bool:
    return not {*words(header).split()}.isdisjoint(column.hints.split())


def cells_below(sheet: Sheet, index: int, number: int) -> list[Cell]:
    """A sample of the filled cells of the column ``number``, below the row ``index``."""
    rows = sheet.rows[index + 1 : index + SAMPLED_ROWS]
    return [it.cells[number] for it in rows if number < len(it.cells) and it.cells[number] != ""]


def _rank(header: Cell, column: Column) -> int:
    """The index of the first of ``column.names`` with which ``header`` begins."""
    return next(n for n, it in enumerate(column.names) if f"{words(header)} ".startswith(f"{it} "))


def _mapped(row: Row, columns: tuple[Column, ...], options: Reading) -> Places:
    """Find the columns that the option ``columns`` names, with the units in their headers."""
    places: Places = {}
    units = {column.key: column.units for column in columns}
    is_title = sum(cell != "" for cell in row.cells) < min(2, sum(c.required for c in columns))
    for key, name in options.columns.items():
        if isinstance(name, int):
            found = [name - 1] if 0 < name <= len(row.cells) and not is_title else []
        else:
            found = [n for n, cell in enumerate(row.cells) if cell == name]
            found = found or [n for n, cell in enumerate(row.cells) if same(cell, name)]
        if len(found) > 1:
            text = f'several columns are called "{name}"; to read the first'
            raise OptionNeeded(text, row.line, found[1] + 1, columns={key: found[0] + 1})
        for number in found:
            if isinstance(name, int) and kind_of(row.cells[number]) != "text":
                text = "has a number in place of a header; if the file has no header"
                raise OptionNeeded(text, row.line, header=numbered(row))
            unit = [word for word in words(row.cells[number]).split() if word in units.get(key, ())]
            places[number] = (key, " ".join(unit))
    return places


def reference(row: Row, number: int) -> str | int:
    """The value for ``columns`` that selects a column: its header if unique, else its number."""
    cell = row.cells[number]
    return str(cell) if cell != "" and row.cells.count(cell) == 1 else number + 1


def _no_header(header: Header | None, columns: tuple[Column, ...], options: Reading) -> FileError:
    if header is None:
        return FileError("is empty", remedy=Remedy.EXPORT)
    row = header.sheet.rows[header.index]
    seen = {n: str(cell)[:MAX_TEXT] for n, cell in enumerate(row.cells) if cell != ""}
    lacking = _lacking(header, columns, options)
    shown = f"the header is taken to be: {', '.join(seen.values())[:200]}"
    if lacking[0] in options.columns:
        name = str(options.columns[lacking[0]])
        text = f'no column "{name}"{nearest(name, seen.values())}; {shown}'
        return FileError(text, row.line, remedy=Remedy.OPTION)
    wanted = [column for column in columns if column.key in lacking]
    hint = nearest(
        wanted[0].names[0], (words(it) for n, it in seen.items() if n not in header.places)
    )
    text = f"no column for {', '.join(lacking)}{hint}; {shown}"
    remedy = (
        {} if any(map(_FIGURES.fullmatch, seen.values())) else _proposal(header, wanted, columns)
    )
    absent = [it.key for it in wanted if not remedy.keys() & {it.key, it.alternative}]
    if not absent:
        return OptionNeeded(f"{text}; if these are the right columns", row.line, columns=remedy)
    free = [n for n in seen if n not in header.places and reference(row, n) not in remedy.values()]
    text += f"; if the file has no {', '.join(absent)}, add it or use another file; otherwise, "
    text += f"with your column in place of {PLACEHOLDER}, which overrides ignore, and if "
    text += "the others don't matter"
    remedy |= dict.fromkeys(absent, PLACEHOLDER)
    below = {n: cells_below(header.sheet, header.index, n) for n in free}
    ignore = [seen[n] for n in free if not _may_name_assets(seen[n], below[n], columns, options)]
    error = OptionNeeded(text, row.line, columns=remedy, ignore=ignore)
    error.details = [commonest(seen[n], below[n]) for n in free]
    return error


def _may_name_assets(
    header: str, cells: list[Cell], columns: tuple[Column, ...], options: Reading
) -> bool:
    """Whether an unread column may name assets, so that ``ignore`` must not be suggested for it."""
    assets = (it for it in columns if it.key in ("asset", "currency"))
    known = (it in options.currencies or it in CURRENCIES for it in cells)
    return any(_is_hinted(header, it) for it in assets) or any(known)


def commonest(header: str, cells: Iterable[Cell]) -> str:
    """Describe a column by its header and its commonest values, with their counts."""
    counts = Counter(str(it) for it in cells).most_common()
    values = (f"{quoted(it) if it else 'empty'} ({count:,})" for it, count in counts)
    return f"{quoted(header)}: {listed(values, 5)}"


def _proposal(
    header: Header, wanted: list[Column], columns: tuple[Column, ...]
) -> dict[str, str | int]:
    """For each required column, the most similar header, if any. Cell values can only rule a column
    out, so a column of user ids is never taken for amounts."""
    row = header.sheet.rows[header.index]
    taken = [n for n, (key, _) in header.places.items() if key != "date"]  # it may have the times
    free = [n for n, it in enumerate(row.cells) if n not in taken and 0 < len(str(it)) <= MAX_TEXT]
    cells = {n: cells_below(header.sheet, header.index, n) for n in free}
    numeric = [n for n in free if 2 * sum(map(_is_number, cells[n])) >= max(1, len(cells[n]))]
    constant = [n for n in free if len(cells[n]) > 2 and len(set(cells[n])) == 1]
    pairs = [
        (_likeness(words(row.cells[n]), it), column.key, it.key, n)
        for column in wanted
        for it in (column, *(other for other in columns if other.key == column.alternative))
        for n in free
        if (n in numeric or not it.numeric) and not (it.varies and n in constant)
    ]
    sizes = {n: len(set(it)) for n, it in cells.items()}  # regions tell rows apart, not providers
    opposites = {column.key: column.opposite for column in columns}
    sides = [(key, n) for likeness, _, key, n in pairs if likeness and opposites[key]]
    chosen: dict[str, tuple[str, int]] = {}

    def is_matched(key: str, number: int) -> bool:
        """Whether a column's header mirrors the counterparty's, as "Buyer" mirrors "Seller"."""
        settled = [*chosen.values(), *((it, n) for n, (it, _) in header.places.items())]
        mates = [n for it, n in settled if it == opposites[key]]
        mates = mates or [n for it, n in sides if it == opposites[key]]
        return any(mirrored(row.cells[number], row.cells[n]) for n in mates)

    pairs = [pair for pair in pairs if pair[0]]
    while pairs := [pair for pair in pairs if pair[1] not in chosen and pair[3] in free]:
        _, purpose, key, number = max(
            pairs, key=lambda it: (is_matched(*it[2:]), it[0], sizes[it[3]])
        )
        chosen[purpose] = key, number
        free.remove(number)
    return {key: reference(row, number) for key, number in chosen.values()}


def _is_number(cell: Cell) -> bool:
    is_date = re.fullmatch(r"\d\d?\.\d\d?\.\d{2,4}", str(cell))
    number = None if is_date else written(str(cell))
    return number is not None and not re.match(r"[^\W\d]+\d", str(cell))


def _likeness(name: str, column: Column) -> float:
    ratio = max((SequenceMatcher(None, name, known).ratio() for known in column.names), default=0)
    has_name = any(f" {it} " in f" {name} " for it in column.names)
    has_unit = any(word in column.units and word not in ("in", "of") for word in name.split())
    return (
        (ratio if ratio > 0.75 else 0)
        + (has_name or 0.75 * _is_hinted(name, column))
        + has_unit / 2
    )
