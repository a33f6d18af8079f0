"""Chooses among the sheets of a workbook, and reports the hidden sheets and rows that are read.

Every table in a data file is read through ``read_chosen_sheet``. A text file also arrives as a list
of sheets, one for each separator that may split its lines.
"""

from collections.abc import Callable

from msgspec.structs import replace

from scenarios.errors import quoted
from scenarios.files.decoding.sheets import FileError, Remedy, Sheet
from scenarios.files.headerless import classify_cell, with_header
from scenarios.files.kinds import Content
from scenarios.files.options import OptionNeeded, Reading
from scenarios.files.summary import FileSummary
from scenarios.support.short_lists import join_capped
from scenarios.syntax.toml_writer import to_inline_toml

Reader = Callable[[list[Sheet], Reading], Content]
"""Finds one kind of table among some sheets, and converts it."""


def read_chosen_sheet(reader: Reader, sheets: list[Sheet], options: Reading) -> Content:
    """Read the sheet that the option ``sheet`` names, or else preferably a visible one. Raises
    ``FileError``."""
    candidates = _with_headers(_requested_sheets(sheets, options), options)
    visible = [sheet for sheet in candidates if not sheet.is_hidden]
    hidden = [sheet.name for sheet in candidates if sheet.is_hidden and sheet.rows]
    if options.sheet is not None or not hidden:
        content = reader(candidates, options)
    elif _needs_hidden(reader, visible, candidates, options):
        content = reader(candidates, options)
        name = options.summary.sheet
        text = f"the hidden sheet {quoted(name)} is read, because no visible sheet has the expected"
        options.doubt(f"{text} table", "if that is the right sheet", sheet=name)
    else:
        content = _read_visible(reader, visible, hidden, options)
    if len(sheets) > 1 and options.summary.sheet:
        options.summary.notes.insert(0, f"sheet: {quoted(options.summary.sheet)}")
    _check_hidden_rows(options)
    return content


def _requested_sheets(sheets: list[Sheet], options: Reading) -> list[Sheet]:
    """The sheet that the option ``sheet`` names, or all of them. Raises ``FileError``."""
    if options.sheet is None:
        return sheets
    if named := [sheet for sheet in sheets if sheet.name == options.sheet]:
        return named
    known = ", ".join(sheet.name for sheet in sheets if sheet.name)
    there = f"its sheets are {known}" if known else "only workbooks have sheets"
    raise FileError(f'the file has no sheet "{options.sheet}"; {there}', remedy=Remedy.OPTION)


def _with_headers(sheets: list[Sheet], options: Reading) -> list[Sheet]:
    """Add the option ``header``, if it is given, to each sheet as a row."""
    if not options.header:
        return sheets
    width = len(options.header)  # prefer the separator that gives most rows this many cells
    sheets = sorted(
        sheets,
        key=lambda sheet: -sum(len(row.cells) == width for row in sheet.rows if sheet.separator),
    )
    return [with_header(sheet, options.header) for sheet in sheets]


def _needs_hidden(
    reader: Reader, visible: list[Sheet], all_sheets: list[Sheet], options: Reading
) -> bool:
    """Whether the table is on a hidden sheet, behind a cover sheet for example."""
    error = _trial_read_error(reader, visible, options)
    if error is None:
        return False
    # A visible sheet has data, and may only need an option to explain its headers. Ask the user for
    # that, instead of falling back to a hidden sheet.
    if options.is_strict and isinstance(error, OptionNeeded) and any(map(_has_figures, visible)):
        return False
    return _trial_read_error(reader, all_sheets, options) is None


def _trial_read_error(reader: Reader, sheets: list[Sheet], options: Reading) -> FileError | None:
    """Read the sheets without changing the scenario; return the error, or None on success."""
    summary = FileSummary(file=options.file, decimals=options.decimals)
    try:
        if not any(sheet.rows for sheet in sheets):
            raise FileError("is empty", remedy=Remedy.EXPORT)
        reader(sheets, replace(options, summary=summary, directory=options.directory.detached()))
    except FileError as error:
        return error
    return None


def _has_figures(sheet: Sheet) -> bool:
    """Whether a sheet has a number, date or time below its first row."""
    return any(classify_cell(cell) != "text" for row in sheet.rows[1:] for cell in row.cells)


def _read_visible(
    reader: Reader, visible: list[Sheet], hidden: list[str], options: Reading
) -> Content:
    """Read a visible sheet, and mention the ``hidden`` ones in the summary or in the error."""
    left_out = f"hidden sheets are not read: {join_capped(map(quoted, hidden))}"
    advice = f"{left_out}; to read one, add an option like sheet = {to_inline_toml(hidden[0])}"
    if not any(sheet.rows for sheet in visible):
        raise FileError(f"the visible sheets are empty, and {advice}", remedy=Remedy.STATED)
    try:
        content = reader(visible, options)
    except OptionNeeded as question:
        question.details.append(advice)
        raise
    except FileError as error:
        if options.summary.sheet:  # the table was found, so the other sheets don't matter
            raise
        text = f"{error.message} ({advice})"
        raise FileError(text, error.line, error.column, error.remedy) from None
    options.summary.note(left_out)
    return content


def _check_hidden_rows(options: Reading) -> None:
    """Doubt the records that a spreadsheet program doesn't show, with their number and value."""
    summary = options.summary
    lines = sorted(summary.hidden_lines)
    if not lines:
        return
    text = f"hidden or filtered rows are read too: {len(lines):,} (line {join_capped(lines)})"
    if summary.hidden_totals:
        text += f", with a total of {summary.amounts(summary.hidden_totals)}"
    if len(lines) < summary.rows:
        options.doubt_rows(text, lines)
    else:  # a table without any row would be refused
        options.doubt_reading(text, "use another sheet or file", lines)
