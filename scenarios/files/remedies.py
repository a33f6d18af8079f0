"""Adds a remedy to each error in a data file, and reports all of a file's problems at once."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Sequence
from itertools import groupby
from typing import Any, Final, TypeVar

from msgspec.structs import replace

from scenarios.files.header import PLACEHOLDER
from scenarios.files.options import FileTable, OptionNeeded, Reading, SkippedLines
from scenarios.files.records import Record, Table
from scenarios.files.references import FRAME
from scenarios.files.sheets import FileError, Remedy
from scenarios.files.summary import FileSummary, listed
from scenarios.syntax.toml_writer import inline

T = TypeVar("T")

MAX_QUESTIONS: Final = 10
MAX_SKIPPED: Final = 10
"""Up to this many unreadable rows, the option ``skip`` is suggested; above, ``unreadable``."""


def explained(error: FileError, options: FileTable, field: str) -> str:
    """The message for an error in the file that ``field`` names, with its place and remedy."""
    text = f"{options.file}{error}"
    if isinstance(error, OptionNeeded):
        return f"{text}, {_writing(error.added_to(options), field)}"
    if error.remedy is Remedy.STATED:
        return text
    text += " Otherwise, " if text.endswith("?") else "; "
    if error.remedy is Remedy.GENERAL and error.line and error.line not in SkippedLines(options):
        return explained(skipping(error, [error.line]), options, field)
    return text + error.remedy.format(file=options.file)


def _writing(options: FileTable, field: str) -> str:
    """The advice on how to write a file's options: in TOML, or in Python for a DataFrame."""
    given = {it: getattr(options, it) for it in FileTable.__struct_fields__ if it != "text"}
    given = {name: value for name, value in given.items() if value}
    if options.text is None or options.file != FRAME:
        return f"write {field.rpartition('.')[2]} = {inline(given)}"
    return "pass " + json.dumps(given, ensure_ascii=False).replace(f'"{FRAME}"', "frame", 1)


def refusal(error: FileError, options: Reading, read: Callable[[Reading], Any]) -> list[str]:
    """Build the lines of a single error message for a data file that was refused with ``error``.

    The file is ``read`` again with each suggested option, until it loads. The message then has all
    questions, the first rows as they would be read, and the complete mapping.
    """
    field, lines, asked = options.summary.field, [], list[OptionNeeded]()
    while isinstance(error, OptionNeeded) and len(asked) < MAX_QUESTIONS:
        summary = FileSummary(file=options.file, decimals=options.decimals)
        further = replace(error.added_to(options), summary=summary, is_trial=True)
        if any(it.options == error.options for it in asked):
            break
        asked.append(error)
        options = further
        if PLACEHOLDER in options.columns.values():
            break
        try:
            lines = _preview(
                read(replace(options, directory=options.directory.detached())), summary
            )
            break
        except FileError as another:
            error = another
    else:
        if not asked:
            return [explained(error, options, field)]
        lines = [f"then: {explained(error, options, field)}"]
    questions = []
    for it in asked:
        own = inline({name: value for name, value in it.options.items() if value})[2:-2]
        questions.append(f"{options.file}{it}" + (f": {own}" if len(asked) > 1 else ", see below"))
        questions += [f"  {detail}" for detail in it.details]
    return [*questions, *lines, f"if all this is right, {_writing(options, field)}"]


def _preview(value: Any, summary: FileSummary) -> list[str]:
    """The first rows of a file as written and as read, and its totals."""
    items = value["pairs"] if isinstance(value, dict) else value
    shown = (inline(it).removeprefix("{ ").removesuffix(" }") for it in items[:3])
    rows = [[f"  {it[:200]}" for it in each] for each in (summary.sample, shown)]
    lines = ["the first rows, as written:", *rows[0]] if rows[0] else []
    lines += [f"with these options, it is read as {summary.extent}, beginning:", *rows[1]]
    return [*lines, *summary.notes, *(f"warning: {it}" for it in summary.warnings)]


def skipping(error: FileError, lines: Sequence[int], *, by_line: bool = True) -> OptionNeeded:
    """Extend ``error`` with a suggested option that skips the rows on ``lines``."""
    text = error.message + (" Otherwise, " if error.message.endswith("?") else "; ")
    if len(lines) == 1:
        text += "correct the row or, to leave it out"
    else:
        text += f"correct the {len(lines):,} rows with errors (line {listed(lines)}) or, to leave "
        text += "them out"
    if by_line:
        return OptionNeeded(text, error.line, error.column, skip=_abridged(lines))
    return OptionNeeded(text, error.line, error.column, unreadable="skip")


def _abridged(lines: Sequence[int]) -> list[int | str]:
    """Shorten ascending line numbers by replacing each long consecutive run with a range."""
    found: list[int | str] = []
    for _, group in groupby(enumerate(lines), key=lambda it: it[1] - it[0]):
        run = [line for _, line in group]
        found += [f"{run[0]}-{run[-1]}"] if len(run) > MAX_SKIPPED else run
    return found


def converted(
    found: Table,
    convert: Callable[[Record], T],
    options: Reading,
    records: Iterable[Record] | None = None,
) -> tuple[list[T], Table]:
    """Convert a table's records; return the results, and the table without the unreadable rows.

    Raises one ``FileError`` for all unreadable rows, unless the options skip them. An error with
    its own remedy, such as an ambiguous date, is raised at once and is never skipped.
    """
    summary, values, kept, lines = options.summary, [], [], []
    first: FileError | None = None
    for record in found.records if records is None else records:
        before = (dict(summary.totals), dict(summary.rounded)) if options.unreadable else None
        try:
            values.append(convert(record))
            kept.append(record)
        except FileError as error:
            if not error.line or error.remedy is Remedy.STATED:
                raise
            first = first or error
            lines.append(record.line)
            if before is not None:
                summary.totals, summary.rounded = before
    if first is not None:
        if not kept:
            text = f"{first.message}; no row can be read: correct the cells, name other columns "
            text += "with the option columns, or use another file"
            raise FileError(text, first.line, first.column, Remedy.STATED)
        if not options.unreadable:
            raise skipping(first, lines, by_line=len(lines) <= MAX_SKIPPED)
        summary.rows = len(kept)
        text = f"rows skipped as unreadable: {len(lines):,} (line {listed(lines)})"
        summary.note(f"{text}; the first: {first.message}")
    return values, replace(found, records=tuple(kept))
