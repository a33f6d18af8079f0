"""Decodes text files and workbooks into rows of uninterpreted cells.

This is the first step in reading any table that a scenario names. ``sheets`` returns all candidate
tables, and later steps choose the one with the expected header. The module also defines
``FileError``, and the ways in which headers and cells are compared.

Third-party readers are imported lazily, because most runs need none.
"""

import csv
import datetime
import os
import re
import unicodedata
from collections.abc import Iterable, Iterator
from decimal import Decimal
from enum import StrEnum
from functools import lru_cache
from operator import add
from pathlib import Path
from typing import Final

import msgspec

from scenarios.errors import WithRemedy
from scenarios.files.decoding.extent import CURRENCY_SIGNS, Limits, Marks
from scenarios.files.decoding.line_ends import normalise_line_ends
from scenarios.support.unicode_files import encoding_from_bom, unicode_encoding

MAX_BYTES: Final = 32_000_000
"""The maximum file size; a workbook may unpack to ``EXPANSION`` times as much."""
EXPANSION: Final = 10
MAX_ROWS: Final = 50_000
"""The maximum number of rows. Some kinds of file, such as logs, are allowed a multiple of it."""
MAX_COLUMNS: Final = 2_000
MAX_CELLS: Final = 2_000_000
"""The maximum number of cells in a sheet, including empty ones."""
MAX_SHEETS: Final = 500
MAX_TEXT: Final = 200
"""The maximum length of a header, a number, a date or a time."""

WORKBOOK: Final = (b"PK\x03\x04", b"\xd0\xcf\x11\xe0")
"""The magic bytes of zip-based workbooks (xlsx, ods) and of xls."""

Cell = str | Decimal | datetime.date
"""A cell's value: trimmed text, or a number or date from a workbook."""


class Remedy(StrEnum):
    """The advice that is appended to the message of a ``FileError``."""

    STATED = ""  # the message gives its own
    GENERAL = "correct the file or its options, or use another file"  # or skip the error's line
    PATH = (
        "correct the path, which is relative to the scenario's folder and must name a readable file"
    )
    ENCODING = (
        'save it as UTF-8, or add its encoding beside the file, like encoding = "cp1252" for '
        "Windows in Western Europe and the Americas"
    )
    EXPORT = "export or download the file again, or use another one"
    COLUMNS = "delete the columns that aren't needed"
    SIZE = (
        "keep only the rows and columns that are needed, or the first lines: "
        "head -n 20000 {file} > part.csv (save a workbook as CSV first)"
    )
    ROWS = (
        'select fewer rows with an option like where = {{ Country = "India" }}, or delete those '
        "that aren't needed"
    )
    EVENT = "correct the event, or delete it from BEGIN:VEVENT to END:VEVENT"
    OPTION = "correct or remove that option"

    def unless_stated(self, cause: Exception) -> Remedy:
        """This remedy, or none if the message quotes a ``cause`` that gives its own advice."""
        return Remedy.STATED if isinstance(cause, WithRemedy) else self


class FileError(Exception):
    """An error in a data file, with line and column (from 1; 0 if not applicable)."""

    def __init__(
        self, message: str, line: int = 0, column: int = 0, remedy: Remedy = Remedy.GENERAL
    ) -> None:
        super().__init__(message)
        self.remedy: Final = remedy
        self.message: Final = message
        self.line: Final = line
        self.column: Final = column

    def __str__(self) -> str:
        where = f", line {self.line}" if self.line else ""
        where += f", column {self.column}" if self.column else ""
        return f"{where}: {self.message}"  # after the file's name


def too_large(limit: int, what: str, line: int = 0, remedy: Remedy = Remedy.SIZE) -> FileError:
    """The error for a table with more than ``limit`` rows, columns or cells."""
    return FileError(f"the table has more than {limit:,} {what}", line, remedy=remedy)


class SheetRow(msgspec.Struct, frozen=True, gc=False):
    """The cells of one row, with its line number from 1."""

    line: int
    cells: tuple[Cell, ...]
    unclosed: bool = False
    """Whether the last cell opens a quotation that is never closed."""
    formats: tuple[str, ...] = ()
    """Each cell's number format in a workbook, if that scales the value or adds text; else ""."""
    merged: tuple[int, ...] = ()
    """The indexes of the cells that are merged with the cell above, and repeat it."""
    indents: tuple[int, ...] = ()
    """The indentation of each cell, by spaces, bullets or style; may be empty if there is none."""
    is_hidden: bool = False
    """Whether a workbook hides the row, directly or by a filter."""
    source: str = ""
    """The row as a text file has it, if that has a quotation mark; otherwise empty."""

    @property
    def text(self) -> str:
        """The cells of a title or note, joined by spaces."""
        return " ".join(str(cell) for cell in self.cells if cell != "")


class Sheet(msgspec.Struct, frozen=True):
    """A candidate table: one worksheet, or a text file split at one separator."""

    name: str
    rows: tuple[SheetRow, ...]
    separator: str = ""
    """The column separator of a text file; empty for a worksheet."""
    is_hidden: bool = False


def file_bytes(path: Path, times: int = 1) -> bytes:
    """Read a file of at most ``times`` (up to 8) * ``MAX_BYTES`` bytes. Raises ``FileError``."""
    limit = MAX_BYTES * min(times, 8)
    try:
        if not path.is_file():
            raise FileError(
                "the path is not a regular file" if path.exists() else "there is no such file",
                remedy=Remedy.PATH,
            )
        size = path.stat().st_size
        if size > limit:
            raise FileError(
                f"the file has {size:,} bytes, but the limit is {limit:,}", remedy=Remedy.SIZE
            )
        return path.read_bytes()
    except (OSError, ValueError) as error:
        problem = f"the file can't be read: {getattr(error, 'strerror', None) or error}"
        if isinstance(error, PermissionError) and os.name == "nt":
            problem += "; if another program, such as Excel, has it open, close it there"
            raise FileError(problem, remedy=Remedy.STATED) from None
        raise FileError(problem, remedy=Remedy.PATH) from None


END_OF_FILE: Final = "\x1a"
"""The mark with which DOS programs end a text."""
_JSON: Final = re.compile(r'[\s\[]*+\{\s*("[^"\n]*"\s*:|\})|\s*+\[[\s\[]*+(["\]]|[\d.-]+\s*,)')
"""Matches the beginning of a JSON text. ``_JSON_END`` matches a last line that looks like JSON."""
_JSON_END: Final = re.compile(r'[]}],?$|" ?:')


def sheets(
    data: bytes, encoding: str | None = None, size: int = 1, *, is_filtered: bool = False
) -> list[Sheet]:
    """Parse a file into one candidate table per worksheet or separator. ``size`` multiplies the
    limits on a text file's rows and cells. If the rows will be filtered, only those that are kept
    count, so the limits on bytes and cells alone apply here. Raises ``FileError``."""
    if data.startswith(WORKBOOK):
        return _read_workbook(data)
    text = normalise_line_ends(decoded(data, encoding).removesuffix(END_OF_FILE))
    if text.lstrip()[:14].lower().startswith(("<!doctype", "<html", "<table", "<?xml")):
        raise FileError(
            "the file is a web page or XML; save it as CSV or as a workbook", remedy=Remedy.STATED
        )
    # A table's title may begin like JSON, but then its last row doesn't look like it.
    if _JSON.match(text) and _JSON_END.search(text.rstrip().rpartition("\n")[2]):
        name = "JSON Lines" if re.match(r"\s*+.*[]}]\s*\n[\[{]", text) else "JSON"
        formats = "CSV, TSV, workbooks (xlsx, xlsm, xlsb, xls, ods) and, for holidays, iCalendar"
        message = f"the file is {name}, but chainsim reads only {formats}; save it as one of those"
        raise FileError(message, remedy=Remedy.STATED)
    # A table that can be filtered has at least two cells in a row.
    max_lines = size * MAX_CELLS // 2 if is_filtered else (size + 1) * MAX_ROWS
    if text.rstrip(",;\t\r\n ").count("\n") > max_lines:
        if is_filtered:
            raise too_large(max_lines, "lines")
        raise too_large(size * MAX_ROWS, "rows", remedy=Remedy.ROWS)
    return [Sheet("", tuple(_rows(text, mark, size)), mark) for mark in _separators(text)]


def decoded(data: bytes, stated: str | None = None) -> str:
    """Decode Unicode, or text in the ``stated`` encoding. Raises ``FileError``.

    No code page is guessed, because a wrong guess garbles names without any error.
    """
    encoding = encoding_from_bom(data) or stated or unicode_encoding(data)
    try:
        return data.decode(encoding)
    except UnicodeDecodeError as error:
        before = error.object[: error.start].decode(encoding, "replace")
        line = normalise_line_ends(before).count("\n") + 1
        text = f"the file is not {encoding.removesuffix('-sig').upper()} text"
        raise FileError(text, line, remedy=Remedy.ENCODING) from None
    except LookupError, ValueError:
        raise FileError(f'unknown encoding "{encoding}"', remedy=Remedy.ENCODING) from None


_SEPARATOR_LINE: Final = re.compile(r'\s*"?sep=(.)"?\s*', re.IGNORECASE)
_CANDIDATES: Final = (",", ";", "\t", "|")
_INDENT: Final = re.compile(r"[\s.>·•\u2013\u2014-]{1,40}(?=\(?[^\W\d])")
"""Matches the spaces and bullets before a word. Those before a number only align it."""


def _separators(text: str) -> Iterable[str]:
    """Candidate column separators: the one in Excel's ``sep=`` line, or all that occur."""
    declaration = _SEPARATOR_LINE.fullmatch(text.split("\n", 1)[0])
    if declaration:
        return (declaration[1],)
    return tuple(mark for mark in _CANDIDATES if mark in text) or (",",)


def _rows(text: str, separator: str, size: int) -> Iterator[SheetRow]:
    """Parse delimited text into rows, skipping blank lines, code fences and rulers."""
    lines = re.findall(r".*\n|.+", text)
    reader = csv.reader(
        ("\n" if line.startswith("```") else line for line in (*lines, "\n")),
        delimiter=separator,
        skipinitialspace=separator != "\t",
    )
    line = 1
    count = 0
    mark = re.escape(separator)
    indented = re.compile(rf'(?:^|{mark})"?{_INDENT.pattern}')
    # The csv module drops the spaces before each cell, so this pattern recovers them.
    spaces = re.compile(rf'( *)(?:"[^"]*")*[^{mark}]*{mark}?')
    try:
        for cells in reader:
            source = "".join(lines[line - 1 : reader.line_num])
            row = SheetRow(
                line,
                tuple(map(trimmed, cells)),
                unclosed=reader.line_num > len(lines),
                source=source if '"' in source else "",
            )
            if cells and indented.search(lines[line - 1]):
                written = map(add, spaces.findall(lines[line - 1]), cells)
                row = msgspec.structs.replace(row, indents=tuple(map(_indent_width, written)))
            line = reader.line_num + 1
            count += len(cells)
            if count > size * MAX_CELLS:
                raise too_large(size * MAX_CELLS, "cells", row.line)
            if _has_content(row) and not _SEPARATOR_LINE.fullmatch(separator.join(cells)):
                if len(cells) > MAX_COLUMNS:
                    raise too_large(MAX_COLUMNS, "columns", row.line, Remedy.COLUMNS)
                yield row
    except csv.Error as error:
        raise FileError(
            f"the file can't be read as a table: {error}", line, remedy=Remedy.EXPORT
        ) from None


def _indent_width(cell: object) -> int:
    return len(lead[0]) if (lead := _INDENT.match(str(cell))) else 0


def _has_content(row: SheetRow) -> bool:
    """Whether a row is more than blanks or a ruler such as "-----"."""
    return any(not isinstance(cell, str) or cell.strip("-=_:. ") for cell in row.cells)


@lru_cache(maxsize=4096)  # so that equal cells share their memory
def trimmed(text: str) -> str:
    """Normalise text to NFKC and strip surrounding whitespace and invisible characters."""
    if text.isascii():
        return text.replace("\0", "").strip()
    plain = text if _has_footnote(text) else unicodedata.normalize("NFKC", text)
    plain = plain.replace("\0", "")
    return plain.strip().strip("\ufeff\u200b\u200e\u200f").strip()


def _has_footnote(text: str) -> bool:
    """Whether a number has a footnote mark, as in "100²". NFKC would turn that into "1002"."""
    marks = re.findall(r"(?:(?<=\d)|(?<=\d[ .,]))[^ -~]|[^ -~](?= ?\d)", text)
    # Unicode categories: No and Nl are other numerals, Lm is a raised letter, and So a symbol.
    kinds = set(map(unicodedata.category, marks))
    is_name = re.search(r"[^\W\d]{4}", text)  # like "Fund № 5"
    return "No" in kinds or bool(kinds & {"Nl", "Lm", "So"} and not is_name)


def words(header: Cell) -> str:
    """Normalise a header to lower-case words: ``BidAmount`` becomes ``bid amount``."""
    return _normalise_words(str(header))


@lru_cache(maxsize=256)  # each header is compared with every known name
def _normalise_words(text: str) -> str:
    apart = re.sub(r"(?<=[a-z])(?=[A-Z])", " ", text)
    return " ".join(re.findall(rf"[^\W_]+|[%#{CURRENCY_SIGNS}]", apart.casefold()))


def header_key(header: Cell) -> str:
    """A header without letter case, spaces and punctuation."""
    return words(header).replace(" ", "")


def same(one: Cell, other: Cell) -> bool:
    """Whether two headers are equal apart from letter case, spaces and punctuation."""
    return header_key(one) == header_key(other)


def filter_key(cell: Cell) -> str:
    """A cell without letter case and spaces, as the row filter ``where`` compares it."""
    text = trimmed(str(cell)).upper().replace("İ", "I")  # Turkish has two pairs of the letter i
    return "".join(text.casefold().split())


def _read_workbook(data: bytes) -> list[Sheet]:
    from scenarios.files.decoding.workbooks import read_worksheets

    limits = Limits(2 * MAX_ROWS, MAX_COLUMNS, MAX_CELLS, MAX_SHEETS, EXPANSION * MAX_BYTES)
    try:
        return [
            Sheet(name, tuple(_grid_rows(values, marks)), is_hidden=marks.is_hidden)
            for name, values, marks in read_worksheets(data, limits)
        ]
    except ValueError as error:
        text = f"can't be read as a workbook: {error}"
        raise FileError(text, remedy=Remedy.EXPORT.unless_stated(error)) from None


def _grid_rows(values: list[list[object]], marks: Marks) -> Iterator[SheetRow]:
    """The rows of a worksheet. A merged cell repeats in the rows below, but not to its right."""
    # Column index -> (last line, value) of each merged cell that reaches down from an earlier row.
    open_merges: dict[int, tuple[int, Cell]] = {}
    for line, raw in enumerate(values, start=1):
        cells = [
            marks.errors.get((line, n)) or typed(value) for n, value in enumerate(raw, start=1)
        ]
        has_content = _has_content(SheetRow(line, tuple(cells)))
        open_merges = {n: merge for n, merge in open_merges.items() if merge[0] >= line}
        merged = tuple(open_merges)
        for index, (_, value) in open_merges.items():
            cells[index] = value
        for column, bottom in marks.merged.get(line, ()):
            if column <= len(cells):
                open_merges[column - 1] = bottom, cells[column - 1]
        if has_content:
            formats = (marks.formats.get((line, n + 1), "") for n in range(len(cells)))
            # A step of a cell's style counts as two spaces, since one space may be a slip.
            styled = (2 * marks.indents.get((line, n + 1), 0) for n in range(len(cells)))
            indents = tuple(map(add, styled, map(_indent_width, raw)))
            yield SheetRow(
                line,
                tuple(cells),
                formats=tuple(formats),
                merged=merged,
                indents=indents,
                is_hidden=line in marks.hidden_rows,
            )


def typed(value: object) -> Cell:
    """Convert a value of a workbook or a DataFrame to a ``Cell``."""
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, int | float):
        return Decimal(value) if isinstance(value, int) else _round_float_noise(float(value))
    if isinstance(value, datetime.datetime):
        is_day = value.time() == datetime.time() and value.tzinfo is None
        return value.date() if is_day else value.isoformat(" ")
    if isinstance(value, datetime.date):
        return value
    return trimmed(str(value))


def _round_float_noise(value: float) -> Cell:
    """Remove floating-point noise by rounding to 15 digits, as a spreadsheet shows a number. A
    large amount stays exact if rounding would lose real digits."""
    exact, shown = Decimal(repr(value)), Decimal(format(value, ".15g"))
    if not exact.is_finite():
        return "#NUM!"
    _, digits, exponent = exact.normalize().as_tuple()
    # A value of 16 digits with at most 6 decimals is taken as typed, and not as a rounding error.
    is_typed = len(digits) == 16 and int(exponent) >= -6
    return exact if is_typed or abs(exact - shown) >= Decimal("0.0005") else shown
