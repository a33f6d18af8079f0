"""Decodes text files and workbooks into rows of uninterpreted cells.

Third-party readers are imported lazily, because most runs need none.
"""

from __future__ import annotations

import csv
import datetime
import re
import unicodedata
from collections.abc import Iterable, Iterator
from decimal import Decimal
from enum import StrEnum
from io import BytesIO
from pathlib import Path
from typing import TYPE_CHECKING, Final

import msgspec

from scenarios.errors import WithRemedy

if TYPE_CHECKING:
    from zipfile import ZipFile

MAX_BYTES: Final = 32_000_000
"""The maximum file size; a workbook may unpack to ``EXPANSION`` times as much."""
EXPANSION: Final = 10
MAX_ROWS: Final = 50_000
MAX_COLUMNS: Final = 2_000
MAX_CELLS: Final = 2_000_000
"""The maximum number of cells in a sheet, including empty ones."""
MAX_XLS_CELLS: Final = 20_000_000
"""The maximum for all sheets of an xls file, which are loaded together at 32 bytes a cell."""
MAX_SHEETS: Final = 500
_ALONE: Final = "save the table in a file of its own"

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
    ENCODING = 'set the file\'s encoding, like encoding = "cp1252"'
    EXPORT = "export or download the file again, or use another one"
    COLUMNS = "delete the columns that aren't needed"
    SIZE = (
        "keep only the rows and columns that are needed, or the first lines: "
        "head -n 20000 {file} > part.csv (save a workbook as CSV first)"
    )
    EVENT = "correct the event, or delete it from BEGIN:VEVENT to END:VEVENT"
    OPTION = "correct or remove that option"

    def unless_stated(self, cause: Exception) -> Remedy:
        """The remedy for an error that repeats the message of ``cause``."""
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


class Row(msgspec.Struct, frozen=True):
    """The cells of one row, with its line number from 1."""

    line: int
    cells: tuple[Cell, ...]
    unclosed: bool = False
    """Whether the last cell opens a quotation that is never closed."""


class Sheet(msgspec.Struct, frozen=True):
    """A candidate table: one worksheet, or a text file split at one separator."""

    name: str
    rows: tuple[Row, ...]
    separator: str = ""
    """The column separator of a text file; empty for a worksheet."""


def file_bytes(path: Path, times: int = 1) -> bytes:
    """Read a file of up to ``times``, at most 8, the usual size. Raises ``FileError``."""
    limit = MAX_BYTES * min(times, 8)
    try:
        if not path.is_file():
            raise FileError(
                "is not a file" if path.exists() else "there is no such file", remedy=Remedy.PATH
            )
        size = path.stat().st_size
        if size > limit:
            raise FileError(f"{size:,} bytes is too large (at most {limit:,})", remedy=Remedy.SIZE)
        return path.read_bytes()
    except (OSError, ValueError) as error:
        raise FileError(
            f"can't be read: {getattr(error, 'strerror', None) or error}", remedy=Remedy.PATH
        ) from None


def sheets(data: bytes, encoding: str | None = None, size: int = 1) -> list[Sheet]:
    """Parse a file into one candidate table per worksheet or separator. ``size`` multiplies the
    limits on a text file's rows and cells. Raises ``FileError``."""
    if data.startswith(WORKBOOK):
        return _workbook(data)
    text = decoded(data, encoding)
    if text.lstrip()[:14].lower().startswith(("<!doctype", "<html", "<table", "<?xml")):
        raise FileError(
            "holds a web page or XML; save it as CSV or as a workbook", remedy=Remedy.STATED
        )
    if text.rstrip(",;\t\r\n ").count("\n") > (size + 1) * MAX_ROWS:
        raise FileError(f"has more than {size * MAX_ROWS:,} rows", remedy=Remedy.SIZE)
    return [Sheet("", tuple(_rows(text, mark, size)), mark) for mark in _separators(text)]


_MARKS: Final = (
    (b"\xef\xbb\xbf", "utf-8-sig"),
    (b"\xff\xfe\x00\x00", "utf-32"),
    (b"\x00\x00\xfe\xff", "utf-32"),
    (b"\xff\xfe", "utf-16"),
    (b"\xfe\xff", "utf-16"),
)
"""Byte-order marks."""


def unicode_text(data: bytes) -> str:
    """Decode UTF-8, or UTF-16 or UTF-32 if the first bytes indicate it. Raises ``FileError``."""
    return _decoded_as(data, _by_mark(data) or _by_zeros(data) or "utf-8")


def decoded(data: bytes, encoding: str | None = None) -> str:
    """Decode text, detecting its encoding if necessary. Raises ``FileError`` on failure."""
    known = _by_mark(data) or encoding or _by_zeros(data)
    if known:
        return _decoded_as(data, known)
    try:
        return data.decode("utf-8")
    except UnicodeDecodeError:
        pass
    text = _guessed(data)
    if text is None:
        raise FileError(
            'has an unknown encoding; set one, like encoding = "cp1252"', remedy=Remedy.STATED
        )
    return text


_LATIN: Final = ("cp1252", "cp1250", "cp1254", "mac_roman")
"""Code pages of languages in Latin letters; the first one, of Western Europe, is the commonest."""
_FOREIGN: Final = re.compile(rb"[\x80-\xff]+")


def _guessed(data: bytes) -> str | None:
    """Decode text with the most likely legacy code page; None if none fits.

    Statistical detection is unreliable on short files, and a multi-byte guess may swallow a
    separator. Latin code pages are therefore preferred when most non-ASCII bytes are isolated.
    """
    from charset_normalizer import from_bytes

    lengths = [len(found[0]) for found in _FOREIGN.finditer(data)]
    if 4 * lengths.count(1) >= 3 * len(lengths):
        latin = from_bytes(data, cp_isolation=list(_LATIN))
        best = latin.best()
        if best is not None and not best.coherence:  # no language was detected
            best = next((one for one in latin if _LATIN[0] in one.could_be_from_charset), best)
        if best is not None:
            return str(best)
    best = from_bytes(data).best()
    return None if best is None else str(best)


def _by_mark(data: bytes) -> str:
    return next((name for mark, name in _MARKS if data.startswith(mark)), "")


def _by_zeros(data: bytes) -> str:
    """Detect UTF-16 without a byte-order mark from its zero bytes; "" for other text."""
    if data[:1000].count(b"\x00") * 3 <= len(data[:1000]):
        return ""
    return "utf-16-be" if data[:1] == b"\x00" else "utf-16-le"


def _decoded_as(data: bytes, encoding: str) -> str:
    try:
        return data.decode(encoding)
    except LookupError:
        raise FileError(f'unknown encoding "{encoding}"', remedy=Remedy.ENCODING) from None
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        raise FileError(
            f"is not {encoding.removesuffix('-sig').upper()} text", line, remedy=Remedy.ENCODING
        ) from None


_SEPARATOR_LINE: Final = re.compile(r'\s*"?sep=(.)"?\s*', re.IGNORECASE)
_CANDIDATES: Final = (",", ";", "\t", "|")


def _separators(text: str) -> Iterable[str]:
    """Candidate column separators: the one in Excel's ``sep=`` line, or all that occur."""
    declaration = _SEPARATOR_LINE.fullmatch(text.split("\n", 1)[0])
    if declaration:
        return (declaration[1],)
    return tuple(mark for mark in _CANDIDATES if mark in text) or (",",)


def _rows(text: str, separator: str, size: int) -> Iterator[Row]:
    """Parse delimited text into rows, skipping blank lines, code fences and rulers."""
    lines = text.replace("\r\n", "\n").replace("\r", "\n").splitlines(keepends=True)
    reader = csv.reader(
        ("\n" if line.startswith("```") else line for line in (*lines, "\n")),
        delimiter=separator,
        skipinitialspace=separator != "\t",
    )
    line, count = 1, 0
    try:
        for cells in reader:
            row = Row(line, tuple(map(trimmed, cells)), unclosed=reader.line_num > len(lines))
            line = reader.line_num + 1
            count += len(cells)
            if count > size * MAX_CELLS:
                raise FileError(
                    f"has more than {size * MAX_CELLS:,} cells", row.line, remedy=Remedy.SIZE
                )
            if _has_content(row) and not _SEPARATOR_LINE.fullmatch(separator.join(cells)):
                yield _bounded(row, size)
    except csv.Error as error:
        raise FileError(f"can't be read as a table: {error}", line, remedy=Remedy.EXPORT) from None


def _bounded(row: Row, size: int) -> Row:
    if row.line > (size + 1) * MAX_ROWS:
        raise FileError(f"has more than {size * MAX_ROWS:,} rows", row.line, remedy=Remedy.SIZE)
    if len(row.cells) > MAX_COLUMNS:
        raise FileError(f"has more than {MAX_COLUMNS:,} columns", row.line, remedy=Remedy.COLUMNS)
    return row


def _has_content(row: Row) -> bool:
    return any(not isinstance(cell, str) or cell.strip("-=_:. ") for cell in row.cells)


def trimmed(text: str) -> str:
    """Normalise text to NFKC and strip surrounding whitespace and invisible characters."""
    plain = text if text.isascii() else unicodedata.normalize("NFKC", text)
    plain = plain.replace("\0", "")
    return plain.strip().strip("\ufeff\u200b\u200e\u200f").strip()


def _workbook(data: bytes) -> list[Sheet]:
    import zipfile
    import zlib

    import python_calamine as calamine

    from scenarios.files.extent import xls_cells

    try:
        if data.startswith(b"PK"):
            with zipfile.ZipFile(BytesIO(data)) as packed:
                _check_extent(packed)
        elif (cells := xls_cells(data)) > MAX_XLS_CELLS:
            raise FileError(
                f"its sheets span {cells:,} cells; delete stray cells, or {_ALONE}",
                remedy=Remedy.STATED,
            )
        with calamine.CalamineWorkbook.from_filelike(BytesIO(data)) as book:
            if len(book.sheet_names) > MAX_SHEETS:
                raise FileError(
                    f"has more than {MAX_SHEETS} sheets; {_ALONE}", remedy=Remedy.STATED
                )
            return [_worksheet(book.get_sheet_by_name(name), name) for name in book.sheet_names]
    except (
        calamine.CalamineError, zipfile.BadZipFile, zlib.error,
        OSError, ValueError, EOFError, RuntimeError,
    ) as error:  # fmt: skip
        raise FileError(
            f"can't be read as a workbook: {error}", remedy=Remedy.EXPORT.unless_stated(error)
        ) from None


def _check_extent(packed: ZipFile) -> None:
    """Refuse a zipped workbook that would take too much memory or time to load."""
    from scenarios.files.extent import positions, sheet_name

    size = sum(part.file_size for part in packed.infolist())
    if size > EXPANSION * MAX_BYTES:
        raise FileError(f"unpacks to {size:,} bytes, which is too large", remedy=Remedy.SIZE)
    extents: dict[str, tuple[int, int]] = {}
    for part, row, column in positions(packed, max(4 * MAX_CELLS, 100_000), MAX_SHEETS):
        height, width = extents.get(part, (0, 0))
        if row > height or column > width:
            extents[part] = height, width = max(height, row), max(width, column)
            if _too_large(height, width):
                raise _oversized(sheet_name(packed, part), height, width)
    if sum(height * width for height, width in extents.values()) > 4 * MAX_CELLS:
        raise FileError(
            f"has more than {4 * MAX_CELLS:,} cells in all its sheets; {_ALONE}",
            remedy=Remedy.STATED,
        )


def _too_large(height: int, width: int) -> bool:
    return height > 2 * MAX_ROWS or width > MAX_COLUMNS or height * width > MAX_CELLS


def _oversized(sheet: str, height: int, width: int) -> FileError:
    size = f"{height:,} rows and {width:,} columns"
    return FileError(
        f'sheet "{sheet}" reaches {size}: too many; delete stray cells, or {_ALONE}',
        remedy=Remedy.STATED,
    )


def _worksheet(sheet: object, name: str) -> Sheet:
    import python_calamine as calamine

    assert isinstance(sheet, calamine.CalamineSheet)
    height, width = (last + 1 for last in sheet.end or (-1, -1))
    if _too_large(height, width):
        raise _oversized(name, height, width)
    rows = []
    for number, cells in enumerate(sheet.to_python(skip_empty_area=False), start=1):
        row = Row(number, tuple(map(_typed, cells)))
        if _has_content(row):
            rows.append(row)
    return Sheet(name, tuple(rows))


def _typed(value: object) -> Cell:
    """Convert a workbook value to a ``Cell``, rounding floats to a spreadsheet's 15 digits."""
    if isinstance(value, bool):
        return str(value).lower()
    if isinstance(value, int | float):
        return Decimal(repr(value)) if isinstance(value, int) else Decimal(format(value, ".15g"))
    if isinstance(value, datetime.datetime):
        return value.date() if value.time() == datetime.time() else value.isoformat(" ")
    if isinstance(value, datetime.date):
        return value
    return trimmed(str(value))
