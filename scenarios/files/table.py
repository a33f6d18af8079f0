"""Turns the rows of a user's CSV file or worksheet into records, without titles, notes and totals.

    1  Holdings at 31 March
    2  Owner,Currency,Amount
    3  Bank A,EUR,100
    4  Bank B,EUR,250
    5  Total,EUR,350
    6  Source: central bank

Here, ``read`` returns a ``Table`` with records for lines 3 and 4. The caller has already found the
header (line 2), and lists the ``Column``s that it expects. Afterwards, it converts the records, and
must call ``unused.check_unused_columns``, which checks that no important column was left unread.

The scenario can give options for the file. Two of them matter throughout this module:

- ``skip = [4]`` leaves out lines.
- ``where = { Currency = "EUR" }`` selects rows by a column's value. The special key "section"
  selects rows by the nearest heading above them.

Where the file is ambiguous, the code raises ``OptionNeeded``, an error that tells the user which
option would settle the question. ``options.summary`` collects notes and warnings for the user.
"""

import re
from collections.abc import Callable, Collection, Iterable, Sequence
from functools import cache
from itertools import product
from typing import Final

from msgspec.structs import replace

from scenarios.errors import did_you_mean, quoted
from scenarios.files.absent_values import apply_nil_names, check_unused_defaults
from scenarios.files.decoding.sheets import (
    MAX_ROWS,
    Cell,
    FileError,
    Remedy,
    SheetRow,
    filter_key,
    header_key,
    same,
    too_large,
    words,
)
from scenarios.files.formats import (
    SIX_DIGITS,
    SOUTH_ASIAN_SCALE,
    Dates,
    Numbers,
    infer_date_order,
    split_number,
)
from scenarios.files.header import DEEPEST_HEADER, Column, Header, Places
from scenarios.files.options import REST, OptionNeeded, Reading, SkippedLines
from scenarios.files.records import ERRORS, SECTION, CellEntry, Record, Table
from scenarios.files.row_totals.double_counting import check_double_counting
from scenarios.files.row_totals.totals import Doubts, report_sum_row, without_totals
from scenarios.files.split_numbers import doubt_split_thousands, split_number_error
from scenarios.support.short_lists import join_capped
from scenarios.tables.meanings import Meanings

MAX_REMARK: Final = 5_000
"""The maximum length of a title or note."""
MAX_AREA: Final = 10_000_000
"""The limit on records times unread columns. It bounds the work for a file with one very long
row."""

# Matches "Source: ...", "Notes: ...", and a footnote without digits that begins with "*" or "# ".
_NOTE: Final = re.compile(r"(sources?|notes?) ?:.*|(\*|# )\D*", re.IGNORECASE)
_YEAR: Final = re.compile(r"\b\d{4}\b")


def read(header: Header, columns: tuple[Column, ...], options: Reading, size: int = 1) -> Table:
    """Read the rows below a header into a ``Table``. Raises ``FileError``.

    The steps are: drop titles and notes, infer how numbers and dates are written, drop totals,
    apply ``where``, and check the rows that remain. The table may keep ``size * MAX_ROWS`` records;
    kinds of file that are usually long, such as logs, pass a ``size`` above 1.
    """
    # ``places`` maps the index of each recognised column to (key, unit in the header), such as
    # 2 -> ("amount", "eur"). ``sheet.separator`` is "" for a workbook, and "," or the like for CSV.
    sheet, places = header.sheet, header.places
    options.summary.sheet = sheet.name
    skip = SkippedLines(options)
    rows = [row for row in sheet.rows[header.index + 1 :] if row.line not in skip]
    has_unit_row = rows and _is_units_row(rows[0], places, columns)
    units = _stated_units(places, rows.pop(0).cells if has_unit_row else ())
    # Begin the list of titles and notes with the rows above the header (index -1: no header).
    remarks = [row for row in sheet.rows[: max(0, header.index)] if row.line not in skip]
    if remarks:
        options.summary.note(
            f"skipped as titles: {join_capped(quoted(row.text) for row in remarks)}"
        )
    records, damaged = _parse_rows(header, rows, columns, options, remarks)
    # ``size`` can at most double the limit for a workbook.
    limit = MAX_ROWS * (size if sheet.separator else min(size, 2))
    if len(records) > limit and not options.where:
        raise too_large(limit, "rows", remedy=Remedy.ROWS)
    names = header.names
    apply_nil_names(records, options)  # for amounts such as "N/A" that the user declares to be nil
    # Number and date formats should be inferred from the rows that ``where`` selects. But ``where``
    # is applied after the totals are found, and finding totals needs the number format. So guess
    # which rows ``where`` will select, and prefer those.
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
    # Drop the totals. A total may include rows that the user skips, so those rows are needed too.
    # ``doubts`` has the rows that may be either totals or records; they stay in ``records``.
    skipped = [_record(row, places) for row in sheet.rows[header.index + 1 :] if row.line in skip]
    hidden = {row.line for row in rows if row.is_hidden}
    records, doubts = without_totals(
        table, columns, skipped, [row.line for row in remarks], options
    )
    if not records:
        raise FileError("the table has a header, but no rows", remedy=Remedy.EXPORT)
    where_columns = _selecting_columns(header, options)
    _refuse_uncalculated(records, where_columns, header)  # ``where`` can't compare such a cell
    # Keep the totals for the check for double counting below. The option ``lines`` lets the user
    # declare a line to be a total, as in ``lines = { 14 = "total" }``, even a line that is skipped.
    has_totals = len(records) < len(table.records) or "total" in options.lines.values()
    non_total_lines = {record.line for record in records}
    totals = [record for record in table.records if record.line not in non_total_lines]
    totals += [record for record in skipped if options.lines.get(str(record.line)) == "total"]
    skipped = [record for record in skipped if options.lines.get(str(record.line)) != "total"]
    table = replace(table, records=tuple(records))
    # Apply ``where``. An unreliable amount or a possible total is an error only in a selected row.
    records = _filter_by_where(records, header, doubts.lines, options)
    if len(records) > limit:
        raise too_large(limit, "rows that `where` selects", remedy=Remedy.ROWS)
    selected_lines = {record.line for record in records}
    _refuse_doubtful(selected_lines, damaged, doubts, hidden, options)
    _refuse_uncalculated(records, places, header)
    numeric = {column.key for column in columns if column.numeric}
    for index, (key, _) in places.items():
        if sheet.separator == "," and key in numeric:
            doubt_split_thousands(records, header, index, options)
    # ``where`` has left out a possible total. Ask if that may be a total of the selected rows too.
    for record in table.records:
        if record.line in doubts.questions and record.line not in selected_lines:
            doubts.check_total_of_groups(record, where_columns, options)
    # If the table has amounts that can be added up, look for rows that are counted twice. In a
    # table without known totals, ``report_sum_row`` first looks for a last or first row that is the
    # sum of the others. If it reports such a row, the general check isn't needed.
    if any(column.summed for column in columns):
        if has_totals or not report_sum_row(table, records, options):
            check_double_counting(table, totals, skipped, selected_lines, header, options)
        if skip.entries:
            options.summary.note(f"left out by the options: line {join_capped(skip.entries)}")
    options.summary.rows = len(records)
    if hidden:
        options.summary.hidden_lines = hidden & selected_lines
    table = _with_selection(table, records, header, size * MAX_AREA)
    check_unused_defaults(table, options)
    return table


def _stated_units(places: Places, unit_row: Sequence[Cell]) -> dict[str, str]:
    """Map each column's key to the words of its unit. ``unit_row`` has the cells of a row of units
    below the header, such as "EUR million", which add to the units in the header."""
    units = {key: unit for key, unit in places.values() if unit}
    for index, (key, _) in places.items():
        if index < len(unit_row) and unit_row[index]:
            unit_words = f"{units.get(key, '')} {words(unit_row[index])}".split()
            units[key] = " ".join(dict.fromkeys(unit_words))
    return units


def _refuse_uncalculated(records: list[Record], indexes: Iterable[int], header: Header) -> None:
    """Raises ``FileError`` if a workbook has a formula without a stored result in these columns."""
    if not header.sheet.separator:
        for record, index in product(records, indexes):
            record.refuse_uncalculated(index)


def _with_selection(table: Table, records: list[Record], header: Header, max_area: int) -> Table:
    """Narrow ``table`` to ``records``. Note the unrecognised columns in which they have content,
    and a workbook's cell formats. Raises ``FileError`` if that would exceed ``max_area`` cells."""
    names = header.names
    filled = {n for record in records for n, cell in enumerate(record.row) if cell != ""}
    unread = {n: names[n] for n in sorted(filled) if n not in header.places}
    if len(records) * len(unread) > max_area:
        raise too_large(max_area, "cells, counting empty ones")
    table = replace(table, records=tuple(records), unread=unread)
    if not header.sheet.separator:
        for index, (key, _) in header.places.items():
            table.formats[index + 1] = frozenset(cell.format for cell in table.column(key))
    return table


def _refuse_doubtful(
    selected: set[int],
    damaged: dict[int, FileError],
    doubts: Doubts,
    hidden: set[int],
    options: Reading,
) -> None:
    """Raises ``FileError`` if one of the ``selected`` lines can't be trusted as a record.

    ``damaged`` has the error of each line whose amount is unreliable. ``doubts`` has the lines that
    may be totals, and ``doubts.ask`` asks the user to decide. ``hidden`` has the lines that a
    workbook hides.
    """
    if lines := selected.intersection(damaged):
        raise damaged[min(lines)]
    try:
        doubts.ask(selected, options)
    except OptionNeeded as question:
        if hidden:  # the total of a filtered table often covers only the rows that are shown
            question.details.append(
                f"hidden rows are counted too: line {join_capped(sorted(hidden))}"
            )
        raise


def _selecting_columns(header: Header, options: Reading) -> list[int]:
    """The indexes of the columns that ``where`` names."""
    return [
        n for n, name in enumerate(header.names) if any(same(name, key) for key in options.where)
    ]


def _check_options(table: Table, names: list[str], options: Reading) -> None:
    """Raises ``FileError`` if the option ``ignore`` or ``units`` names a column that the table
    lacks. ``ignore`` may also name the headings (``SECTION``) or all other columns (``REST``)."""
    known = set(map(header_key, names))
    for name in options.ignore:
        if name not in (SECTION, REST) and header_key(name) not in known:
            text = f"ignore names the unknown column {quoted(name)}{did_you_mean(name, names)}"
            raise FileError(text, remedy=Remedy.OPTION)
    for key in options.units.keys() - table.headers.keys() - options.defaults.keys():
        raise FileError(f"units.{key} has no effect: no column has the {key}", remedy=Remedy.OPTION)


def _record(row: SheetRow, places: Places, section: str = "") -> Record:
    """Return a row as a record, which has the filled cells of the recognised columns by key."""
    cells = {
        key: CellEntry(row.cells[n], row.line, n + 1, row.formats[n] if row.formats else "")
        for n, (key, _) in places.items()
        if n < len(row.cells) and row.cells[n] != ""
    }
    return Record(row.line, cells, row.cells, section)


def _parse_rows(
    header: Header,
    rows: list[SheetRow],
    columns: tuple[Column, ...],
    options: Reading,
    remarks: list[SheetRow],
) -> tuple[list[Record], dict[int, FileError]]:
    """Turn the rows into records, and append the notes and headings among them to ``remarks``.

    Returns the records, and a dict from line to error for the *damaged* rows. A row is damaged if
    a merged cell or a stray comma makes its amount unreliable. Normally, such a row raises its
    ``FileError`` at once. With ``where``, the row may never be used, so the error is only returned.
    """
    damaged: dict[int, FileError] = {}
    last_where_index = max(_selecting_columns(header, options), default=0)
    # ``section`` is the latest heading. The last title above the header counts as the first one.
    header_cells, section = header.title, remarks[-1].text if remarks else ""
    # The option ``defaults`` fills empty cells. Line 0 and column 0 mean "not from the file".
    defaults = {key: CellEntry(value, 0, 0) for key, value in options.defaults.items()}
    amounts = {n for n, (key, _) in header.places.items() if key in ("amount", "quantity")}
    needs_several = sum(column.required for column in columns) > 1
    records, skipped, title_count = [], [], len(remarks)
    for row in rows:
        if row.unclosed:
            text = "a quotation mark is never closed; add or remove one"
            raise FileError(text, row.line, len(row.cells), Remedy.STATED)
        # A note or heading. A row whose amount is merged with the cell above is never a note.
        if amounts.isdisjoint(row.merged) and _is_note(row, options, needs_several=needs_several):
            remarks.append(row)
            section = row.text
            skipped.append(row.line)
            continue
        # The header is repeated, as at the top of each printed page.
        if row.cells == header_cells:
            skipped.append(row.line)
            continue
        record = _record(row, header.places, section)
        # One amount spans several rows, so each of those rows would count it in full.
        if merged := amounts.intersection(row.merged):
            text = "the amount's cell is merged with the one above; unmerge them"
            error = FileError(text, row.line, min(merged) + 1)
            if not options.where:
                raise error
            damaged[row.line] = error
        # The row is longer than the header. An unquoted 1,500 may have become two cells.
        if header.sheet.separator == "," and any(row.cells[len(header_cells) :]):
            numeric = (record.cells.get(column.key) for column in columns if column.numeric)
            if split := split_number_error(row, filter(None, numeric)):
                # The extra cell shifts all later cells. If ``where`` tests one of those, it
                # can't tell whether the row is needed, so the error can't wait.
                if not options.where or split.column <= last_where_index:
                    raise split
                damaged[row.line] = split
        records.append(replace(record, cells=defaults | record.cells) if defaults else record)
    if long := [row.line for row in remarks if len(row.text) > MAX_REMARK]:
        text = f"a title or note has more than {MAX_REMARK:,} characters; to leave it out"
        raise OptionNeeded(text, long[0], skip=long)
    if skipped:
        options.summary.note(f"skipped as notes: line {join_capped(skipped)}")
    if notes := [quoted(row.text) for row in remarks[title_count:]]:
        options.summary.note(f"the notes say: {join_capped(notes)}")
    return records, damaged


def _filter_by_where(
    records: list[Record], header: Header, doubtful: Collection[int], options: Reading
) -> list[Record]:
    """Return the records that match every entry of ``where``.

    ``{ Currency = "EUR|USD" }`` keeps the rows with EUR or USD in the column Currency. Values are
    compared without letter case and spaces. ``doubtful`` has the lines that
    may be totals. Raises ``FileError`` for an unknown column, or for a value that no row has.
    """
    names = header.names
    for name, value in options.where.items():
        # Find the column, preferring an exact match. The key "section" needs no column.
        indexes = [n for n, title in enumerate(names) if title == name]
        indexes += [n for n, title in enumerate(names) if same(title, name)]
        if not indexes and name != SECTION:
            text = f'where names the unknown column "{name}"{did_you_mean(name, names)}'
            raise FileError(text, remedy=Remedy.OPTION)
        # Collect the text to compare for each record: its cell in that column, or else its heading.
        shown = _shown_ids(header, indexes[0], value) if indexes else {}
        cells = [
            shown.get(record.line, record.at(indexes[0])) if indexes else record.section
            for record in records
        ]
        labels = [cell for cell in cells if cell]
        # "EUR|USD" means either value, unless some cell literally contains "EUR|USD".
        wanted = [value] if filter_key(value) in map(filter_key, set(cells)) else value.split("|")
        keys = set(map(filter_key, wanted))
        chosen = {cell for cell in set(cells) if filter_key(cell) in keys}
        # A table may write "EUR" only in the first row of a group, and leave the cells below empty.
        # The option ``blanks`` says whether empty cells repeat the cell above.
        repeated = _filled_down(cells)
        if options.blanks == "repeat":
            cells = repeated
        elif not options.blanks and _labels_groups(cells, records, doubtful):
            # The option is missing, but the column looks like that. If filling the cells changes
            # the selection, ``doubt`` asks the user to confirm it (or warns, in old scenarios).
            if [cell in chosen for cell in cells] != [cell in chosen for cell in repeated]:
                cause = f'empty cells of "{name}" are taken to repeat the cell above'
                options.doubt(
                    cause,
                    'if not, write "empty"; if so',
                    since=Meanings.strict_files,
                    blanks="repeat",
                )
            cells = repeated
        # A wanted value that no row has is probably misspelt. Report the first such value.
        present = set(map(filter_key, set(cells)))
        for absent in (label for label in wanted if filter_key(label) not in present):
            text = f'no row has {name} = "{absent}"{did_you_mean(absent, labels)}'
            text += "" if indexes or labels else "; the lines that are read include no heading"
            raise FileError(text, remedy=Remedy.OPTION)
        kept = [record for record, cell in zip(records, cells, strict=True) if cell in chosen]
        options.summary.note(f'{len(kept):,} of {len(records):,} rows have {name} = "{value}"')
        records = kept
    return records


def _filled_down(cells: list[str]) -> list[str]:
    """Fill each empty cell of a column from above: ["EUR", "", "USD"] -> ["EUR", "EUR", "USD"]."""
    filled = list(cells)
    for index in range(1, len(filled)):
        filled[index] = filled[index] or filled[index - 1]
    return filled


def lines_of_other_groups(header: Header, options: Reading) -> set[int]:
    """Return the lines that ``where`` is sure to leave out, judging by the raw rows alone.

    With ``where = { Currency = "EUR" }``, these are the rows with USD, and the rows with an empty
    cell below USD. A row with an empty cell below EUR may yet be selected, so it isn't returned.
    Unlike the final selection, this works before notes and totals have been identified.
    """
    rows = header.sheet.rows[header.index + 1 :]
    lines = set()
    for name, value in options.where.items():
        wanted = set(map(filter_key, (value, *value.split("|"))))
        for index in (n for n, title in enumerate(header.names) if same(title, name)):
            cells = [str(row.cells[index]) if index < len(row.cells) else "" for row in rows]
            labels = cells if options.blanks == "empty" else _filled_down(cells)
            for row, cell, label in zip(rows, cells, labels, strict=True):
                if filter_key(cell) not in wanted and filter_key(label) not in wanted:
                    lines.add(row.line)
    return lines


def _likely_selection(
    records: list[Record], header: Header, options: Reading
) -> tuple[list[Record], list[Record]]:
    """Return two lists: the records that ``where`` may select, and those it will leave out."""
    if not options.where:
        return records, []
    lines = lines_of_other_groups(header, options)
    if section := options.where.get(SECTION):
        wanted = set(map(filter_key, (section, *section.split("|"))))
        lines.update(record.line for record in records if filter_key(record.section) not in wanted)
    likely = [record for record in records if record.line not in lines]
    return likely, [record for record in records if record.line in lines]


def _labels_groups(cells: list[str], records: list[Record], doubtful: Collection[int]) -> bool:
    """Whether a column seems to name each group of rows only once, as in ["EUR", "", "USD", ""].
    That is so if the first cell is filled, and no label occurs twice."""
    labels = [
        cell
        for cell, record in zip(cells, records, strict=True)
        if cell and record.line not in doubtful  # A total may repeat the label of its group.
    ]
    return bool(cells[0]) and len(set(labels)) == len(labels)


def _shown_ids(header: Header, index: int, value: str) -> dict[int, str]:
    """Let ``where`` match a workbook's cells as they are displayed, such as 0042 for the number 42.
    Returns line -> displayed text, for the cells in column ``index`` that match ``value``."""
    wanted = filter_key(value).split("|")
    # Only a workbook's rows have ``formats``. ``_record`` is borrowed to get one column's cell.
    rows = (row for row in header.sheet.rows if row.formats)
    cells = (cell for row in rows for cell in _record(row, {index: ("id", "")}).cells.values())
    return {cell.line: cell.text for cell in cells if filter_key(cell.text) in wanted}


def _number_formats(
    header: Header,
    records: list[Record],
    left_out: list[Record],
    columns: tuple[Column, ...],
    options: Reading,
) -> Callable[[int], Numbers]:
    """Return a function that gives the number parser for a column.

    "1.500" may mean 1.5 or 1500. If the same column also has "2.75", the point must be the decimal
    mark. So each parser infers its decimal mark from the cells of its column in ``records``.
    ``left_out`` are the rows that ``where`` won't select; they are used only as further evidence.

    The returned function takes the column's number, counted from 1. The number 0 stands for all
    numeric columns together.
    """
    separator = header.sheet.separator
    numeric = {column.key: column for column in columns if column.numeric}
    numeric_indexes = [n for n, (key, _) in header.places.items() if key in numeric]

    def inferred_from(rows: list[Record], indexes: list[int]) -> Numbers:
        cells = (record.row[n] for record in rows for n in indexes if n < len(record.row))
        return Numbers(_texts(cells), options.decimal, separator)

    def inferred(indexes: list[int]) -> Numbers:
        """Return a parser for these columns. Its ``mark`` is "" if no cell reveals the mark."""
        selected = inferred_from(records, indexes)
        if selected.mark or not left_out:
            return selected
        # Consult the other rows too, unless they contradict each other about the mark.
        of_all = inferred_from([*records, *left_out], indexes)
        return selected if of_all.contrary else of_all

    @cache
    def parser_of(column: int) -> Numbers:
        # In a matrix, such as one of latencies between cities, the numeric columns have no fixed
        # header ``names``. They all hold the same kind of number, and share one parser.
        if column and not any(field.names for field in numeric.values()):
            return parser_of(0)
        parser = inferred([column - 1] if column else numeric_indexes)
        # Usually the mark is known, or no cell needs it. ``ambiguous`` is a cell such as "1.500".
        if parser.mark or not parser.ambiguous:
            return parser
        if column and SOUTH_ASIAN_SCALE.search(header.names[column - 1]):
            return Numbers((), ".", separator)
        # If commas separate the columns, the parser takes a point as the decimal mark.
        if separator == "," and "." in parser.ambiguous:
            options.summary.note(f'default: the point in "{parser.ambiguous}" is a decimal mark')
        # Scenarios with ``schema = 1`` aren't strict, and may borrow the mark of the other numeric
        # columns. It must be the ``likely_mark``: a comma if ";" separates columns, else a point.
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
    """Return a function that gives the table's date parser.

    3/4/2026 may be in March or April. The first date that is clear, such as 25/4/2026, decides the
    order of day and month for the whole table. Only the recognised columns are searched. If they
    have no clear date, scenarios with ``schema = 1``, which aren't strict, search all columns.
    """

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
    """Return a function that tells how a column's six-digit dates are written.

    270104 may be 4 January 2027 or 27 January 2004. If the run begins in January 2027, only the
    first reading is near that day, so the order is "year-first". The order is "" if the dates don't
    decide it in this way.

    The function takes the column's number, counted from 1. Each column has its own order, because
    one column may be copied from SWIFT messages (year first) and another typed by hand.
    """

    def texts_of(rows: list[Record], column: int) -> list[str]:
        cells = (cell for record in rows for cell in record.cells.values())
        texts = {cell.text for cell in cells if cell.column == column}
        return sorted(filter(SIX_DIGITS.fullmatch, texts))

    @cache
    def order_of(column: int) -> str:
        # There is nothing to infer if the user states the order, or the run has no stated first
        # day. Column 0 is a value from the option ``defaults``.
        if options.dates or options.first_day is None or not column:
            return ""
        order = infer_date_order(texts_of([*records, *left_out], column), options.first_day)
        # Rows that ``where`` leaves out may be far from the run's dates, so try without them.
        if left_out and not order:
            order = infer_date_order(texts_of(records, column), options.first_day)
        if order:
            text = f"the dates of six digits in {quoted(names[column - 1])} are read as {order}"
            options.summary.note(f"{text}, which alone fits calendar.start")
        return order

    return order_of


def _texts(cells: Iterable[Cell]) -> Iterable[str]:
    """Return the distinct texts among the cells, without a workbook's numbers and dates."""
    return dict.fromkeys(cell for cell in cells if isinstance(cell, str))


def _is_units_row(row: SheetRow, places: Places, columns: tuple[Column, ...]) -> bool:
    """Whether a row states units, such as "EUR million", and isn't a record. At least one of its
    numeric columns must be filled, and all of those may contain only known unit words."""
    units = {column.key: column.units for column in columns if column.numeric}
    is_unit = [
        bool(cell_words := words(row.cells[index]).split())
        and all(word in units[key] for word in cell_words)
        for index, (key, _) in places.items()
        if key in units and index < len(row.cells) and row.cells[index] != ""
    ]
    return bool(is_unit) and all(is_unit)


def _is_note(row: SheetRow, options: Reading, *, needs_several: bool) -> bool:
    """Whether a row is a note or a heading, and not a record.

    Such a row has just one filled cell, with text such as "Source: central bank" or "Treasury
    bills". ``needs_several`` says that the table has several required columns, so that a single
    cell can't be a complete record.
    """
    filled = [cell for n, cell in enumerate(row.cells) if cell != "" and n not in row.merged]
    # ``ERRORS`` are a spreadsheet's error values, such as "#N/A".
    if len(filled) != 1 or not isinstance(filled[0], str) or filled[0] in ERRORS:
        return False
    if options.directory.has_account(filled[0]) or filled[0] in options.directory.parties:
        return False  # the text names an account or party, so this is a record without its amount
    if options.lines.get(str(row.line)) == "record":
        return False  # the user has declared the line to be a record
    number = split_number(filled[0])
    # A text without a number can be a heading. So can "3 Month" or "FY24", despite their digits.
    is_heading = number is None or bool(re.search(r"(?i)day|week|month|year|[a-z]{2}\d", filled[0]))
    # In a list of holidays, a date alone is a complete record. If ``where`` asks for headings in
    # such a table, a heading is a text with no digits except a year, such as "Holidays 2026".
    if SECTION in options.where and not needs_several:
        return bool(_NOTE.fullmatch(filled[0])) or not re.search(r"\d", _YEAR.sub("", filled[0]))
    return bool(_NOTE.fullmatch(filled[0])) or (needs_several and is_heading)
