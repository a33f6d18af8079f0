"""Reads the records below a table's header, skipping titles, totals and notes.

The reader of each kind of data file lists the ``Column``s that it expects, calls ``read`` with the
header and the file's options, and converts the resulting records. It must also pass the table to
``unused.account_for``. ``header.places`` maps a column's index to its (key, unit). A sheet with a
``separator`` is from a text file, and one without is from a workbook.

The options come from the scenario. ``skip`` leaves out lines, and ``where`` selects rows by a
column's value, as in ``where = { Currency = "EUR" }``, or by their *section*: the last heading
above them. A row is *doubtful* if it may be a total of other rows, and *damaged* if a merged cell
or a stray comma makes its amount unreliable.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable
from functools import cache
from itertools import product
from typing import Final

from msgspec.structs import replace

from scenarios.errors import did_you_mean, quoted
from scenarios.files.absent_values import apply_nil_names, warn_of_unused_defaults
from scenarios.files.decoding.sheets import (
    MAX_ROWS,
    Cell,
    FileError,
    Remedy,
    SheetRow,
    folded,
    header_key,
    same,
    too_large,
    words,
)
from scenarios.files.formats import SIX_DIGITS, Dates, Numbers, order_near, written
from scenarios.files.header import DEEPEST_HEADER, Column, Header, Places
from scenarios.files.options import REST, OptionNeeded, Reading, SkippedLines
from scenarios.files.records import ERRORS, SECTION, CellEntry, Record, Table
from scenarios.files.row_totals.double_counting import doubt_double_counting
from scenarios.files.row_totals.totals import Doubts, question_sum, without_totals
from scenarios.support.short_lists import listed

MAX_REMARK: Final = 5_000
"""The maximum length of a title or note."""
MAX_AREA: Final = 10_000_000
"""The limit on records times unread columns. It bounds the work for a file with one very long
row."""

_NOTE: Final = re.compile(r"(sources?|notes?) ?:.*|(\*|# )\D*", re.IGNORECASE)
_YEAR: Final = re.compile(r"\b\d{4}\b")


def read(header: Header, columns: tuple[Column, ...], options: Reading, size: int = 1) -> Table:
    """Parse the rows below a header: at most ``size * MAX_ROWS`` records. Raises ``FileError``."""
    sheet, places = header.sheet, header.places
    options.summary.sheet = sheet.name
    skip = SkippedLines(options)
    rows = [row for row in sheet.rows[header.index + 1 :] if row.line not in skip]
    units = {key: unit for key, unit in places.values() if unit}
    # The first row may hold units, such as "EUR million", which add to those in the header.
    if rows and _is_units(rows[0], places, columns):
        for number, (key, _) in places.items():
            if number < len(rows[0].cells) and rows[0].cells[number]:
                both = f"{units.get(key, '')} {words(rows[0].cells[number])}".split()
                units[key] = " ".join(dict.fromkeys(both))
        del rows[0]
    remarks = [row for row in sheet.rows[: max(0, header.index)] if row.line not in skip]
    if remarks:
        options.summary.note(f"skipped as titles: {listed(quoted(row.text) for row in remarks)}")
    records, damaged = _records(header, rows, columns, options, remarks)
    # ``size`` can at most double the limit for a workbook.
    if len(records) > (limit := MAX_ROWS * (size if sheet.separator else min(size, 2))):
        raise too_large(limit, "rows")
    names = header.names
    apply_nil_names(records, options)
    # ``where`` can be applied only after the totals are found, and finding them needs the number
    # format. So formats are inferred from a guess at the rows that ``where`` will select.
    likely, others = _likely_selection(records, header, options)
    table = Table(
        records=tuple(records),
        units=units | {key: words(unit) for key, unit in options.units.items()},
        own_units=units,
        codes=options.codes,
        numbers=_number_formats(header, likely, others, columns, options),
        dates=_date_format([*likely, *others], options),  # The first clear date decides.
        six_digits=_six_digit_orders(likely, others, names, options),
        remarks=tuple(remarks[: 2 * DEEPEST_HEADER]),
        headers={key: names[number] for number, (key, _) in places.items()},
    )
    _check_options(table, names, options)
    skipped = [_record(row, places) for row in sheet.rows[header.index + 1 :] if row.line in skip]
    hidden = {row.line for row in rows if row.is_hidden}
    # Separate the rows of totals from the records. The check for double counting below needs them.
    records, doubts = without_totals(
        table, columns, skipped, [row.line for row in remarks], options
    )
    if not records:
        raise FileError("the table has a header, but no rows", remedy=Remedy.EXPORT)
    selecting = _selecting_columns(header, options)
    if not sheet.separator:
        for record, index in product(records, selecting):
            record.refuse_uncalculated(index)
    has_totals = len(records) < len(table.records) or "total" in options.lines.values()
    non_total_lines = {record.line for record in records}
    totals = [record for record in table.records if record.line not in non_total_lines]
    totals += [record for record in skipped if options.lines.get(str(record.line)) == "total"]
    skipped = [record for record in skipped if options.lines.get(str(record.line)) != "total"]
    table = replace(table, records=tuple(records))
    # Apply `where`. Only the rows that it selects must be free of damage and doubt.
    records = _selected(records, header, doubts.lines, options)
    lines = {record.line for record in records}
    _refuse_doubtful(lines, damaged, doubts, hidden, options)
    if not sheet.separator:
        for record, index in product(records, places):
            record.refuse_uncalculated(index)
    for record in table.records:
        if record.line in doubts.questions and record.line not in lines:
            doubts.warn_if_total_of_groups(record, selecting, options)
    if any(column.summed for column in columns):
        if has_totals or not question_sum(table, records, options):
            doubt_double_counting(table, totals, skipped, lines, header, options)
        if options.skip:
            options.summary.note(f"left out by the options: line {listed(options.skip)}")
    # Record what the reader and the summary need to know about the remaining rows.
    filled = {n for record in records for n, cell in enumerate(record.row) if cell != ""}
    options.summary.rows = len(records)
    if hidden:
        options.summary.hidden_lines = hidden.intersection(record.line for record in records)
    unread = {n: names[n] for n in sorted(filled) if n not in places}
    if len(records) * len(unread) > size * MAX_AREA:
        raise too_large(size * MAX_AREA, "cells, counting empty ones")
    table = replace(table, records=tuple(records), unread=unread)
    if not sheet.separator:
        for number, (key, _) in places.items():
            table.formats[number + 1] = frozenset(cell.format for cell in table.column(key))
    warn_of_unused_defaults(table, options)
    return table


def _refuse_doubtful(
    selected: set[int],
    damaged: dict[int, FileError],
    doubts: Doubts,
    hidden: set[int],
    options: Reading,
) -> None:
    """Raises ``FileError`` for a ``selected`` line that is damaged, or that may be a total."""
    if lines := selected.intersection(damaged):
        raise damaged[min(lines)]
    try:
        doubts.ask(selected, options)
    except OptionNeeded as question:
        if hidden:  # the total of a filtered table often covers only the rows that are shown
            question.details.append(f"hidden rows are counted too: line {listed(sorted(hidden))}")
        raise


def _selecting_columns(header: Header, options: Reading) -> list[int]:
    """The indexes of the columns that ``where`` names."""
    return [
        n for n, name in enumerate(header.names) if any(same(name, key) for key in options.where)
    ]


def _check_options(table: Table, names: list[str], options: Reading) -> None:
    """Raises ``FileError`` for an entry of ``ignore`` or ``units`` that names nothing."""
    known = set(map(header_key, names))
    for name in options.ignore:
        if name not in (SECTION, REST) and header_key(name) not in known:
            text = f"ignore names the unknown column {quoted(name)}{did_you_mean(name, names)}"
            raise FileError(text, remedy=Remedy.OPTION)
    for key in options.units.keys() - table.headers.keys() - options.defaults.keys():
        raise FileError(f"units.{key} has no effect: no column has the {key}", remedy=Remedy.OPTION)


def _record(row: SheetRow, places: Places, section: str = "") -> Record:
    cells = {
        key: CellEntry(row.cells[n], row.line, n + 1, row.formats[n] if row.formats else "")
        for n, (key, _) in places.items()
        if n < len(row.cells) and row.cells[n] != ""
    }
    return Record(row.line, cells, row.cells, section)


def _records(
    header: Header,
    rows: list[SheetRow],
    columns: tuple[Column, ...],
    options: Reading,
    remarks: list[SheetRow],
) -> tuple[list[Record], dict[int, FileError]]:
    """Turn the rows into records, and append those that are notes to ``remarks``.

    A damaged row raises ``FileError``, unless ``where`` might still leave it out. Its error is then
    returned, in a dict by line."""
    damaged: dict[int, FileError] = {}
    last_selecting = max(_selecting_columns(header, options), default=0)
    title, section = header.title, remarks[-1].text if remarks else ""
    defaults = {key: CellEntry(value, 0, 0) for key, value in options.defaults.items()}
    summed = {n for n, (key, _) in header.places.items() if key in ("amount", "quantity")}
    needs_several = sum(column.required for column in columns) > 1
    records, skipped, titles = [], [], len(remarks)
    for row in rows:
        if row.unclosed:
            text = "a quotation mark is never closed; add or remove one"
            raise FileError(text, row.line, len(row.cells), Remedy.STATED)
        if summed.isdisjoint(row.merged) and _is_note(row, options, needs_several=needs_several):
            remarks.append(row)
            section = row.text
            skipped.append(row.line)
        elif row.cells == title:
            skipped.append(row.line)
        else:
            record = _record(row, header.places, section)
            if merged := summed.intersection(row.merged):
                text = "the amount's cell is merged with the one above; unmerge them"
                error = FileError(text, row.line, min(merged) + 1)
                if not options.where:
                    raise error
                damaged[row.line] = error
            if header.sheet.separator == "," and any(row.cells[len(title) :]):
                numeric = (record.cells.get(column.key) for column in columns if column.numeric)
                if split := _split_number(row, filter(None, numeric)):
                    # The split has shifted the later cells, so ``where`` can't rely on those.
                    if not options.where or split.column <= last_selecting:
                        raise split
                    damaged[row.line] = split
            records.append(replace(record, cells=defaults | record.cells) if defaults else record)
    if long := [row.line for row in remarks if len(row.text) > MAX_REMARK]:
        text = f"a title or note has more than {MAX_REMARK:,} characters; to leave it out"
        raise OptionNeeded(text, long[0], skip=long)
    if skipped:
        options.summary.note(f"skipped as notes: line {listed(skipped)}")
    if notes := [quoted(row.text) for row in remarks[titles:]]:
        options.summary.note(f"the notes say: {listed(notes)}")
    return records, damaged


def _selected(
    records: list[Record], header: Header, doubtful: Collection[int], options: Reading
) -> list[Record]:
    """The records that ``where`` selects. ``doubtful`` has the lines that may be totals. Raises
    ``FileError`` if ``where`` names an unknown column, or a value that no row has."""
    names = header.names
    for name, value in options.where.items():
        indexes = [n for n, title in enumerate(names) if title == name]
        indexes += [n for n, title in enumerate(names) if same(title, name)]
        if not indexes and name != SECTION:
            text = f'where names the unknown column "{name}"{did_you_mean(name, names)}'
            raise FileError(text, remedy=Remedy.OPTION)
        shown = _shown_ids(header, indexes[0], value) if indexes else {}
        cells = [
            shown.get(record.line, record.at(indexes[0])) if indexes else record.section
            for record in records
        ]
        labels = [cell for cell in cells if cell]
        # A "|" separates alternatives, unless a cell has the whole value.
        wanted = [value] if folded(value) in map(folded, set(cells)) else value.split("|")
        keys = set(map(folded, wanted))
        chosen = {cell for cell in set(cells) if folded(cell) in keys}
        repeated = _repeated(cells)
        if options.blanks == "repeat":
            cells = repeated
        elif not options.blanks and _labels_groups(cells, records, doubtful):
            if [cell in chosen for cell in cells] != [cell in chosen for cell in repeated]:
                cause = f'empty cells of "{name}" are taken to repeat the cell above'
                options.doubt(cause, 'if not, write "empty"; if so', blanks="repeat")
            cells = repeated
        present = set(map(folded, set(cells)))
        for absent in (label for label in wanted if folded(label) not in present):
            text = f'no row has {name} = "{absent}"{did_you_mean(absent, labels)}'
            text += "" if indexes or labels else "; the lines that are read include no heading"
            raise FileError(text, remedy=Remedy.OPTION)
        kept = [record for record, cell in zip(records, cells, strict=True) if cell in chosen]
        options.summary.note(f'{len(kept):,} of {len(records):,} rows have {name} = "{value}"')
        records = kept
    return records


def _repeated(cells: list[str]) -> list[str]:
    """The cells of a column, with each empty one replaced by the one above."""
    filled = list(cells)
    for index in range(1, len(filled)):
        filled[index] = filled[index] or filled[index - 1]
    return filled


def lines_of_other_groups(header: Header, options: Reading) -> set[int]:
    """The lines that ``where`` is sure to leave out, even if empty cells repeat the one above.

    Unlike the final selection, this needs no knowledge of which rows are notes and totals.
    """
    rows = header.sheet.rows[header.index + 1 :]
    lines = set()
    for name, value in options.where.items():
        wanted = set(map(folded, (value, *value.split("|"))))
        for index in (n for n, title in enumerate(header.names) if same(title, name)):
            cells = [str(row.cells[index]) if index < len(row.cells) else "" for row in rows]
            labels = cells if options.blanks == "empty" else _repeated(cells)
            for row, cell, label in zip(rows, cells, labels, strict=True):
                if folded(cell) not in wanted and folded(label) not in wanted:
                    lines.add(row.line)
    return lines


def _likely_selection(
    records: list[Record], header: Header, options: Reading
) -> tuple[list[Record], list[Record]]:
    """Separate the records that ``where`` may select from the others."""
    if not options.where:
        return records, []
    lines = lines_of_other_groups(header, options)
    if section := options.where.get(SECTION):
        wanted = set(map(folded, (section, *section.split("|"))))
        lines.update(record.line for record in records if folded(record.section) not in wanted)
    likely = [record for record in records if record.line not in lines]
    return likely, [record for record in records if record.line in lines]


def _labels_groups(cells: list[str], records: list[Record], doubtful: Collection[int]) -> bool:
    """Whether a column seems to label groups of rows, with each label only in a group's first
    row."""
    labels = [
        cell
        for cell, record in zip(cells, records, strict=True)
        if cell and record.line not in doubtful  # A total may repeat the label of its group.
    ]
    return bool(cells[0]) and len(set(labels)) == len(labels)


def _shown_ids(header: Header, index: int, value: str) -> dict[int, str]:
    """Let ``where`` match a workbook's cells as they are displayed, such as 0042 for the number 42.
    Returns line -> displayed text, for the cells in column ``index`` that match ``value``."""
    wanted = folded(value).split("|")
    rows = (row for row in header.sheet.rows if row.formats)
    cells = (cell for row in rows for cell in _record(row, {index: ("id", "")}).cells.values())
    return {cell.line: cell.text for cell in cells if folded(cell.text) in wanted}


def _split_number(row: SheetRow, numbers: Iterable[CellEntry]) -> FileError | None:
    """The error for a row that is too long because a comma may have split a number."""
    for cell in numbers:
        both = ",".join(map(str, row.cells[cell.column - 1 : cell.column + 1]))
        if re.search(r"\d,\d", both) and written(both):
            text = f"the row has more cells than the header; if {both} is one number, quote it"
            return FileError(text, cell.line, cell.column, Remedy.STATED)
    return None


def _number_formats(
    header: Header,
    records: list[Record],
    left_out: list[Record],
    columns: tuple[Column, ...],
    options: Reading,
) -> Callable[[int], Numbers]:
    """Return a function from a column's number (from 1; 0 for all together) to its number parser.

    The decimal mark is inferred from the cells of ``records``. If they don't reveal it, the rows
    that ``where`` has ``left_out`` are used too, unless that gives contradictory evidence. In a
    matrix, whose numeric columns have no fixed headers, all columns share one parser.
    """
    separator = header.sheet.separator
    numeric = {column.key: column for column in columns if column.numeric}
    numeric_indexes = [n for n, (key, _) in header.places.items() if key in numeric]

    def inferred_from(rows: list[Record], indexes: list[int]) -> Numbers:
        cells = (record.row[n] for record in rows for n in indexes if n < len(record.row))
        return Numbers(_texts(cells), options.decimal, separator)

    def inferred(indexes: list[int]) -> Numbers:
        selected = inferred_from(records, indexes)
        if selected.mark or not left_out:
            return selected
        of_all = inferred_from([*records, *left_out], indexes)
        return selected if of_all.contrary else of_all

    @cache
    def parser_of(column: int) -> Numbers:
        if column and not any(field.names for field in numeric.values()):
            return parser_of(0)
        parser = inferred([column - 1] if column else numeric_indexes)
        if parser.mark or not parser.ambiguous:
            return parser
        if separator == "," and "." in parser.ambiguous:
            options.summary.note(f'default: the point in "{parser.ambiguous}" is a decimal mark')
        elif (
            not options.is_strict
            and (usual := inferred(numeric_indexes)).mark == parser.likely_mark
        ):
            text = f'"{parser.ambiguous}" is read with the decimal mark of the other numbers; '
            options.summary.warn(f'{text}confirm it with decimal = "{usual.mark}"')
            return usual
        return parser

    return parser_of


def _date_format(records: list[Record], options: Reading) -> Callable[[], Dates]:
    """Return a function that gives the date parser, as inferred from the columns that are read. If
    those leave the order of day and month open, scenarios with ``schema = 1`` use all columns."""

    @cache
    def dates() -> Dates:
        cells = (cell.value for record in records for cell in record.cells.values())
        parser = Dates(_texts(cells), options.dates, options.codes)
        if parser.order or options.is_strict:
            return parser
        return Dates(_texts(cell for record in records for cell in record.row), None, options.codes)

    return dates


def _six_digit_orders(
    records: list[Record], left_out: list[Record], names: list[str], options: Reading
) -> Callable[[int], str]:
    """Return a function from a column's number to the order of day, month and year in its six-digit
    dates, such as 270104. The order is "" unless only one puts them near the run's first day.

    Each column has its own order, because dates from SWIFT messages may stand beside others.
    """

    def texts_of(rows: list[Record], column: int) -> list[str]:
        cells = (cell for record in rows for cell in record.cells.values())
        texts = {cell.text for cell in cells if cell.column == column}
        return sorted(filter(SIX_DIGITS.fullmatch, texts))

    @cache
    def order_of(column: int) -> str:
        if options.dates or options.first_day is None or not column:
            return ""
        order = order_near(texts_of([*records, *left_out], column), options.first_day)
        if left_out and not order:
            order = order_near(texts_of(records, column), options.first_day)
        if order:
            text = f"the dates of six digits in {quoted(names[column - 1])} are read as {order}"
            options.summary.note(f"{text}, which alone fits calendar.start")
        return order

    return order_of


def _texts(cells: Iterable[Cell]) -> Iterable[str]:
    return dict.fromkeys(cell for cell in cells if isinstance(cell, str))


def _is_units(row: SheetRow, places: Places, columns: tuple[Column, ...]) -> bool:
    """Whether a row contains only unit words in the numeric columns."""
    units = {column.key: column.units for column in columns if column.numeric}
    below = [
        bool(named := words(row.cells[number]).split())
        and all(word in units[key] for word in named)
        for number, (key, _) in places.items()
        if key in units and number < len(row.cells) and row.cells[number] != ""
    ]
    return bool(below) and all(below)


def _is_note(row: SheetRow, options: Reading, *, needs_several: bool) -> bool:
    """Whether a row is a note or heading: a single text that begins like "Source:", or that can't
    be a record. ``needs_several`` says that a record needs more than one cell."""
    filled = [cell for n, cell in enumerate(row.cells) if cell != "" and n not in row.merged]
    if len(filled) != 1 or not isinstance(filled[0], str) or filled[0] in ERRORS:
        return False
    if options.directory.has_account(filled[0]) or filled[0] in options.directory.parties:
        return False  # a record without its amount
    if options.lines.get(str(row.line)) == "record":
        return False
    number = written(filled[0])
    is_heading = number is None or bool(re.search(r"(?i)day|week|month|year|[a-z]{2}\d", filled[0]))
    if SECTION in options.where and not needs_several:  # a calendar's row may be a date alone
        return bool(_NOTE.fullmatch(filled[0])) or not re.search(r"\d", _YEAR.sub("", filled[0]))
    return bool(_NOTE.fullmatch(filled[0])) or (needs_several and is_heading)
