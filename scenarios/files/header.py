"""Finds the header row in a user's data file, and matches its cells to the expected columns.

A header may stand below titles, and may carry a unit, as in "Amount (EUR million)". Each expected
``Column`` has a *key*, such as ``amount``, and the names that it may go by. The user's options
(``Reading``) can also map a key to a header, as in ``columns = { amount = "Betrag" }``. If columns
are missing or ambiguous, the error is a *question* (``OptionNeeded``) that shows which option to
add.

A text file's separator isn't known in advance, so the file arrives as several ``Sheet`` objects,
one for each candidate separator.
"""

from collections.abc import Iterable
from itertools import combinations
from typing import Final

import msgspec
from msgspec.structs import replace

from scenarios.errors import did_you_mean, quoted, typo_hint
from scenarios.files.column_questions import column_meanings_error, commonest, possible_fields
from scenarios.files.decoding.extent import DEEPEST_HEADER
from scenarios.files.decoding.sheets import MAX_TEXT, Cell, FileError, Remedy, Sheet, same, words
from scenarios.files.follow_ups import DEFAULTS, add_follow_ups
from scenarios.files.headerless import bare_sheet, classify_cell, numbered_column_names, with_header
from scenarios.files.options import OptionNeeded, Reading, SkippedLines
from scenarios.files.quantities.money_words import with_codes
from scenarios.files.records import HARMLESS, Column

__all__ = ["DEEPEST_HEADER", "Column", "Header", "Places", "cells_below", "find", "match"]

SAMPLED_ROWS: Final = 1000
"""The number of rows from which the values of a column are sampled."""

Places = dict[int, tuple[str, str]]
"""Maps a column index to the column's (key, unit)."""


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

    @property
    def names(self) -> list[str]:
        """The name by which options refer to each column: its header, or else "column N"."""
        width = max(len(row.cells) for row in self.sheet.rows)
        texts = [str(cell)[:MAX_TEXT] for cell in self.title] + [""] * (width - len(self.title))
        return [text or f"column {n + 1}" for n, text in enumerate(texts)]


def match(header: Cell, columns: Iterable[Column]) -> tuple[Column, str] | None:
    """The expected column that a header cell names, and its unit; None if unknown."""
    name = words(header)
    for column in columns:
        if name in column.names:
            return column, ""
        parts = name.split()
        for unit_start in range(len(parts) - 1, 0, -1):
            if parts[unit_start] not in column.units:
                break
            if " ".join(parts[:unit_start]) in column.names:
                return column, " ".join(parts[unit_start:])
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
    others: list[Header] = []
    for sheet in sheets:
        for index, row in enumerate(sheet.rows[:DEEPEST_HEADER]):
            if row.line in skipped:
                continue
            places, clash = _places(sheet, index, columns, options, rest=rest)
            if places and _missing_keys(Header(sheet, index, places), columns, options):
                # Retry with local currency signs understood as units. The first attempt ignores
                # them, so that "Value (R$)" doesn't compete with a plain "Amount".
                places, clash = _places(sheet, index, columns, options, rest=rest, signs=True)
            header = Header(sheet, index, places)
            if not _missing_keys(header, columns, options):
                if clash is not None:
                    raise clash
                best.append(header)
                break
            others.append(header)
    if not best:
        raise _no_header_error(sheets, others, columns, options)
    best.sort(key=lambda header: -len(header.places))
    if len(best) > 1 and best[0].sheet.name and best[0].sheet.name != best[1].sheet.name:
        names = " and ".join(f'"{header.sheet.name}"' for header in best[:2])
        text = f"the sheets {names} both have such a table; to read the first"
        raise OptionNeeded(text, sheet=best[0].sheet.name)
    return best[0]


def _no_header_error(
    sheets: list[Sheet], candidates: list[Header], columns: tuple[Column, ...], options: Reading
) -> FileError:
    """The error for a file in which no row has all required columns. It describes the one of the
    ``candidates`` that looks most like a header."""
    if not candidates:
        return FileError("is empty", remedy=Remedy.EXPORT)
    # If a separator gives all rows the same number of cells, only its sheets are considered.
    even = {sheet.separator for sheet in sheets if _is_evenly_split(sheet)}
    candidates = [header for header in candidates if header.sheet.separator in even] or candidates
    likeliest = max(candidates, key=lambda header: _rank_as_header(header, options))
    return _headerless_error(sheets, columns, options) or _lacking_columns(
        likeliest, columns, options
    )


def _is_evenly_split(sheet: Sheet) -> bool:
    widths = {len(row.cells) for row in sheet.rows[:SAMPLED_ROWS]}
    return len(widths) == 1 and widths != {1}


def _rank_as_header(header: Header, options: Reading) -> tuple[bool, int, float, int]:
    """A sort key for how much a row looks like the header, when no row has all columns.

    A header that the options supply (its line number is 0) ranks first. Ties are broken by the
    number of columns that the options map, then by the number of text cells with data below them,
    then by the number of all cells with data below them.
    """
    row, *below = header.sheet.rows[header.index : header.index + 4]
    filled = {n for lower in below for n, cell in enumerate(lower.cells) if cell != ""}
    titles = [cell for n, cell in enumerate(row.cells) if cell != "" and n in filled]
    is_above_numbers = any(
        len(lower.cells) == len(row.cells) and "number" in map(classify_cell, lower.cells)
        for lower in below[:1]
    )
    is_comment = str(row.cells[0]).startswith("# ") and not is_above_numbers
    texts = 0 if is_comment else sum(classify_cell(cell) == "text" for cell in titles)
    mapped = sum(key in options.columns for key, _ in header.places.values())
    text_score = texts + len(header.places) / 2 if len(titles) > 1 else 0
    return not row.line, mapped, text_score, len(titles)


def _headerless_error(
    sheets: list[Sheet], columns: tuple[Column, ...], options: Reading
) -> FileError | None:
    """If the file has no header and begins with data, returns the error that asks the user to name
    its columns. Otherwise returns None."""
    skipped = SkippedLines(options)
    sheet = bare_sheet(
        replace(sheet, rows=tuple(row for row in sheet.rows if row.line not in skipped))
        for sheet in sheets
    )
    if sheet is None or any(match(cell, columns) for row in sheet.rows[:20] for cell in row.cells):
        return None
    names = numbered_column_names(sheet.rows[0])
    sheet = with_header(sheet, tuple(names))
    header = Header(sheet, 0, _mapped(sheet, 0, columns, options))
    if not _missing_keys(header, columns, options):
        return OptionNeeded(
            "begins with data, so it has no header; to name its columns", header=names
        )
    error = _lacking_columns(header, columns, options)
    if isinstance(error, OptionNeeded):
        error.certain = {"header": names}
        error.examples = [example | error.certain for example in error.examples]
        error.details.insert(0, "the file begins with data, so it has no header")
    return error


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


def _missing_keys(header: Header, columns: tuple[Column, ...], options: Reading) -> list[str]:
    """Returns the keys that are required, or mapped in the options, but missing from ``header``."""
    matched = {key for key, _ in header.places.values()}
    given = {
        *matched,
        *options.defaults,
        *(c.replaces for c in columns if c.key in options.columns),
    }
    others = {str(cell) for n, cell in enumerate(header.title) if n not in header.places}
    others -= {"", *options.where}
    # If every unrecognised header is irrelevant (a note, a row number), none of them can be the
    # required column, so a matched column that may replace it is accepted instead.
    if all(HARMLESS.fullmatch(words(title)) or options.ignores(title) for title in others):
        given |= {c.replaces for c in columns if c.key in matched and c.replaces}
    required = [c.key for c in columns if c.required and not given & {c.key, c.alternative}]
    return list(dict.fromkeys([*(key for key in options.columns if key not in matched), *required]))


def _places(
    sheet: Sheet,
    index: int,
    columns: tuple[Column, ...],
    options: Reading,
    *,
    rest: bool,
    signs: bool = False,
) -> tuple[Places, FileError | None]:
    """Matches the cells of the row ``index`` to the expected columns.

    Returns the matches, and an error if two cells match the same column. With ``signs``, a local
    currency sign such as "R$" is accepted as a header's unit.
    """
    row = sheet.rows[index]
    places, clash = _mapped(sheet, index, columns, options), None
    taken: dict[str, int] = {}
    for number, cell in enumerate(row.cells):
        if not isinstance(cell, str) or not 0 < len(cell) <= MAX_TEXT or number in places:
            continue
        matched = match(cell, columns)
        has_money_unit = matched is not None and matched[1] and "$" in matched[0].units
        if has_money_unit or (signs and matched is None):
            matched = match(with_codes(cell, options.codes), columns) or matched
        # A header with several meanings counts only if some cell below it fits this column.
        if matched and (fits := matched[0].fits) and (below := cells_below(sheet, index, number)):
            matched = matched if any(map(fits, below)) else None
        key = matched[0].key if matched else words(cell).replace(" ", "_")
        if key in options.columns or options.ignores(cell):
            continue
        if matched is None and rest:
            places[number] = (key, "")
        elif matched is not None:
            # Of two headers for one column, keep the one with the preferred name, if there is one.
            if key in taken and matched[0].ranked:
                ranks = [_name_rank(title, matched[0]) for title in (row.cells[taken[key]], cell)]
                if ranks[0] < ranks[1]:
                    continue
                if ranks[0] > ranks[1]:
                    del places[taken.pop(key)]
            if key in taken:
                first = row.cells[taken[key]]
                text = f'"{first}" and "{cell}" may both be the {key}; to read the first'
                remedy = {key: str(first) if row.cells.count(first) == 1 else taken[key] + 1}
                question = OptionNeeded(text, row.line, number + 1, columns=remedy)
                both = (taken[key], number)
                question.details = [
                    commonest(str(row.cells[n]), cells_below(sheet, index, n, whole=True))
                    for n in both
                ]
                clash = clash or question
                continue
            taken[key] = number
            places[number] = (key, matched[1])
    return places, clash


def cells_below(sheet: Sheet, index: int, number: int, *, whole: bool = False) -> list[str]:
    """The filled cells of the column ``number`` below the row ``index``, or a sample of them."""
    rows = sheet.rows[index + 1 : None if whole else index + SAMPLED_ROWS]
    return [
        str(cell)[:MAX_TEXT]
        for row in rows
        for cell in row.cells[number : number + 1]
        if cell != ""
    ]


def _name_rank(header: Cell, column: Column) -> int:
    """The index of the first of ``column.names`` with which ``header`` begins."""
    return next(
        n for n, name in enumerate(column.names) if f"{words(header)} ".startswith(f"{name} ")
    )


def _mapped(sheet: Sheet, index: int, columns: tuple[Column, ...], options: Reading) -> Places:
    """Find the columns that the option ``columns`` names, with the units in their headers."""
    places: Places = {}
    row = sheet.rows[index]
    if any(str(name).startswith("column ") for name in options.columns.values()):
        width = max(len(lower.cells) for lower in sheet.rows[index : index + SAMPLED_ROWS])
        row = replace(row, cells=row.cells + ("",) * (width - len(row.cells)))
    units = {column.key: column.units for column in columns}
    # A row with a single filled cell is the table's title, and its cells can't be picked by number.
    is_title = sum(cell != "" for cell in row.cells) < min(2, sum(c.required for c in columns))
    for key, name in options.columns.items():
        if isinstance(name, int):
            indexes = [name - 1] if 0 < name <= len(row.cells) and not is_title else []
        else:
            indexes = [n for n, cell in enumerate(row.cells) if cell == name]
            indexes = indexes or [n for n, cell in enumerate(row.cells) if same(cell, name)]
            untitled = (n for n, cell in enumerate(row.cells) if cell == "" and not is_title)
            indexes = indexes or [n for n in untitled if name == f"column {n + 1}"]
        if len(indexes) > 1:
            text = f'several columns are called "{name}"; to read the first'
            raise OptionNeeded(text, row.line, indexes[1] + 1, columns={key: indexes[0] + 1})
        for number in indexes:
            if isinstance(name, int) and classify_cell(row.cells[number]) != "text":
                text = "has a number in place of a header; if the file has no header"
                raise OptionNeeded(text, row.line, header=numbered_column_names(row))
            title = str(row.cells[number])
            if "$" in units.get(key, ()):  # a column of money
                title = with_codes(title[:MAX_TEXT], options.codes)
            unit = [word for word in words(title).split() if word in units.get(key, ())]
            places[number] = (key, " ".join(unit))
    return places


def _lacking_columns(header: Header, columns: tuple[Column, ...], options: Reading) -> FileError:
    """Builds the error for a header that lacks a required column, or one that the options map.
    Where possible, it asks the user what the unrecognised columns mean."""
    line, names = header.sheet.rows[header.index].line or 1, header.names
    lacking = _missing_keys(header, columns, options)
    shown = f"the header is taken to be: {', '.join(names)[:200]}"
    if lacking[0] in options.columns:
        name = str(options.columns[lacking[0]])
        text = f'no column "{name}"{typo_hint(name, names)}; {shown}'
        return FileError(text, line, remedy=Remedy.OPTION)
    # The missing column may have been mistaken for another. So uncertain matches are withdrawn, and
    # the user is asked about those columns too.
    recognised = {n: key for n, (key, _) in header.places.items()}
    for n, key in list(recognised.items()):
        column = next((column for column in columns if column.key == key), None)
        name = words(names[n]).removesuffix(header.places[n][1]).strip()
        is_uncertain = column and (name in column.doubtful or column.replaces in lacking)
        is_uncertain = is_uncertain or (key == "unit" and "amount" in lacking)
        if is_uncertain and key not in options.columns:
            del recognised[n]
    sampled = {
        n: cells for n in range(len(names)) if (cells := cells_below(header.sheet, header.index, n))
    }
    samples = {
        names[n]: cells
        for n, cells in sampled.items()
        if n not in recognised and not options.ignores(names[n]) and names[n] not in options.where
    }
    certain = {n: header.places[n] for n in recognised}
    lacking = _missing_keys(Header(header.sheet, header.index, certain), columns, options)
    text = f"no column for {', '.join(lacking)}"
    if len(samples) < len({*lacking} - DEFAULTS.keys()):
        text += f"; {shown}; add what is missing, or use another file"
        return FileError(text, line, remedy=Remedy.STATED)
    text += "".join(f"; {quoted(names[n])} is the {key}" for n, key in recognised.items())
    text += "; say what these columns mean" if samples else ""
    fields = [column for column in columns if column.key not in options.columns]
    fields = possible_fields(fields, samples, recognised.values(), options)
    wanted = [column for column in columns if column.key in lacking]
    question = column_meanings_error(text, samples, fields, wanted, line, options.codes)
    unmet = [
        field.key
        for field in fields
        if field.key in lacking
        or (samples and not field.required and field.key not in recognised.values())
    ]
    add_follow_ups(question, {names[n]: cells for n, cells in sampled.items()}, unmet, options)
    return question
