"""Adds a *remedy*, a sentence on what the user can do, to each error in a data file.

Data files are the CSV files and workbooks that a scenario imports. Their readers convert rows
through ``convert_records``, which reports all unreadable rows at once and suggests an import option
that skips them. ``Remedy.STATED`` marks an error whose message has a remedy already.
"""

from collections.abc import Callable, Iterable, Sequence
from typing import Final

from msgspec.structs import replace

from scenarios.files.advice import Advice
from scenarios.files.date_doubts import check_dates
from scenarios.files.decoding.sheets import FileError, Remedy
from scenarios.files.options import (
    FileTable,
    OptionNeeded,
    Reading,
    SkippedLines,
    collapse_to_ranges,
)
from scenarios.files.records import Record, Table
from scenarios.support.short_lists import join_capped

MAX_SKIPPED: Final = 10
"""The most rows for which the option ``skip``, a list of line numbers, is suggested. For more rows,
``unreadable = "skip"`` is suggested, which skips all bad rows."""


def explain_file_error(error: FileError, options: FileTable) -> str:
    """The message for an error in a file, with its place and remedy."""
    text = f"{options.file}{error}"
    if isinstance(error, OptionNeeded):
        return text + Advice(options.stated()).ending(text, error.options)
    if error.remedy is Remedy.STATED:
        return text
    text += " Otherwise, " if text.endswith("?") else "; "
    if error.remedy is Remedy.GENERAL and error.line and error.line not in SkippedLines(options):
        return explain_file_error(skipping(error, [error.line]), options)
    return text + error.remedy.format(file=options.file)


def skipping(error: FileError, lines: Sequence[int], *, by_line: bool = True) -> OptionNeeded:
    """Extend ``error`` with an option that skips the rows on ``lines``: by their line numbers if
    ``by_line``, and otherwise as unreadable."""
    text = error.message + (" Otherwise, " if error.message.endswith("?") else "; ")
    if len(lines) == 1:
        text += "correct the row or, to leave it out"
    else:
        text += (
            f"correct the {len(lines):,} rows with errors (line {join_capped(lines)}) or, to leave "
        )
        text += "them out"
    if by_line:
        return OptionNeeded(text, error.line, error.column, skip=collapse_to_ranges(lines))
    return OptionNeeded(text, error.line, error.column, unreadable="skip")


def convert_records[T](
    table: Table,
    convert: Callable[[Record], T],
    options: Reading,
    records: Iterable[Record] | None = None,
) -> tuple[list[T], Table]:
    """Convert a table's records; return the results, and the table without the unreadable rows.

    Raises one ``FileError`` for all unreadable rows, unless the options skip them. An error with
    its own remedy, such as an ambiguous date, is raised at once and is never skipped.
    """
    summary, values, readable, lines = options.summary, [], [], []
    first: FileError | None = None
    for record in table.records if records is None else records:
        is_hidden = record.line in summary.hidden_lines
        before = None
        # Converting a row adds its amounts to the summary's totals. Save them first, in order to
        # undo a skipped row, and to total the rows that the workbook hides separately.
        if options.unreadable or is_hidden:
            before = dict(summary.totals), dict(summary.rounded)
        try:
            values.append(convert(record))
            readable.append(record)
            if before is not None and is_hidden:
                summary.count_as_hidden(before[0])
        except FileError as error:
            if not error.line or error.remedy is Remedy.STATED:
                raise
            first = first or error
            lines.append(record.line)
            summary.hidden_lines.discard(record.line)
            if before is not None:
                summary.totals, summary.rounded = before
    if first is not None:
        if not readable:
            text = f"{first.message}; no row can be read: correct the cells, name other columns "
            text += "with the option columns, or use another file"
            raise FileError(text, first.line, first.column, Remedy.STATED)
        if not options.unreadable:
            raise skipping(first, lines, by_line=len(lines) <= MAX_SKIPPED)
        summary.rows = len(readable)
        text = f"rows skipped as unreadable: {len(lines):,} (line {join_capped(lines)})"
        summary.note(f"{text}; the first: {first.message}")
    check_dates(table, options)
    return values, replace(table, records=tuple(readable))
