"""Exports a run's ``chain.sqlite`` as an Excel workbook with a sheet for each table.

Unlike CSV, a workbook has typed cells, so an account called ``3-4`` isn't read as a date.
"""

import datetime
import zipfile
import zlib
from collections.abc import Iterable, Iterator, Sequence
from decimal import Decimal
from io import BytesIO
from itertools import chain, islice
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from chainsim.chain.database import Database, open_database
from chainsim.chain.export.tables import tables
from chainsim.chain.token_days import TokenDay
from chainsim.support.output_files import replace_atomically
from chainsim.support.output_kinds import OutputKind
from chainsim.support.text.foreign import sanitise_text

MAX_ROWS: Final = 1 << 20
"""Rows per sheet, including the header. Longer tables continue on another sheet."""
MAX_TEXT_LENGTH: Final = 32_767
"""Characters in a cell; longer text is cut and ends with three dots."""
MAX_EXACT: Final = 10**15
"""Spreadsheets round numbers from this size on, so these are written as text."""

UNITS: Final = (
    ("values", "unit"),
    ("money", "minor units of its currency or token: 1465 is 14.65 EUR, or 1,465 JPY"),
    ("bonds and bills", "minor units of their face value: 100000 is 1,000.00 EUR"),
    ("commodities", "thousandths of their unit: 1500 is 1.5 fine ounces, or 1.5 tonnes"),
    ("columns that end in _us", "microseconds: 2000000 is 2 seconds"),
)
"""The rows of the last sheet. The tables keep the columns and values that CSV has."""

_CREATED: Final = datetime.datetime(2000, 1, 1, tzinfo=datetime.UTC)
"""A fixed creation time, so that one run always exports the same bytes."""


class _OpenBuffer(BytesIO):
    """A buffer that stays open. After an error, XlsxWriter leaves its archive to the garbage
    collector, which would print a traceback if it had closed the buffer first."""

    def close(self) -> None:
        pass


def _is_unedited_export(path: Path) -> bool:
    """Whether a workbook has ``_CREATED`` as its time of change, which a spreadsheet would set."""
    try:
        with zipfile.ZipFile(path) as archive:
            properties = archive.read("docProps/core.xml")
    except zipfile.BadZipFile, KeyError, zlib.error, RuntimeError:
        return False
    return f">{_CREATED:%Y-%m-%dT%H:%M:%SZ}</dcterms:modified>".encode() in properties


KIND: Final = OutputKind("exported workbook", _is_unedited_export)


def write_workbook(source: Path | None, path: Path, history: Sequence[TokenDay] = ()) -> list[Path]:
    """Export a chain's tables as one Excel workbook. Raises ``Unreadable`` and ``OSError``."""
    with open_database(source) as database:
        path.parent.mkdir(parents=True, exist_ok=True)
        with replace_atomically(path) as draft:
            draft.write_bytes(_workbook_bytes(database, history))
    return [path]


def _workbook_bytes(database: Database, history: Sequence[TokenDay]) -> memoryview:
    """The content of the workbook's file."""
    from xlsxwriter import Workbook
    from xlsxwriter.exceptions import FileCreateError

    packed = _OpenBuffer()
    # After an error, XlsxWriter leaves files open, which Windows can't remove.
    with TemporaryDirectory(ignore_cleanup_errors=True) as scratch:
        options = {"constant_memory": True, "use_zip64": True, "tmpdir": scratch}
        try:
            with Workbook(packed, options) as book:
                book.set_properties({"created": _CREATED})
                for table, header, rows in tables(database, history):
                    for part, page in enumerate(_pages(rows), 1):
                        sheet = book.add_worksheet(table if part == 1 else f"{table} {part}")
                        _write_sheet(sheet, chain([header], page))
                _write_sheet(book.add_worksheet("units"), UNITS)
        except FileCreateError as error:
            raise error.args[0] from None  # the OSError that it wraps
    return packed.getbuffer()


def _pages(rows: Iterator[tuple[object, ...]]) -> Iterator[Iterable[tuple[object, ...]]]:
    """Splits rows into sheet-sized pages; yields at least one page."""
    yield islice(rows, MAX_ROWS - 1)
    # Taking one row shows that another page is needed. The header takes a row of each sheet.
    for first in rows:
        yield chain([first], islice(rows, MAX_ROWS - 2))


def _write_sheet(sheet: Any, rows: Iterable[tuple[object, ...]]) -> None:
    """Writes typed cells: XlsxWriter's ``write`` would turn text into formulas and links."""
    sheet.freeze_panes(1, 0)
    for line, row in enumerate(rows):
        for column, value in enumerate(row):
            if isinstance(value, int | float | Decimal) and -MAX_EXACT < value < MAX_EXACT:
                sheet.write_number(line, column, value)
            elif value is not None:
                _write_text(sheet, line, column, sanitise_text(str(value)))


def _write_text(sheet: Any, line: int, column: int, text: str) -> None:
    if len(text) > MAX_TEXT_LENGTH:
        text = text[: MAX_TEXT_LENGTH - 3] + "..."
    if text.startswith("<r>") and text.endswith("</r>"):
        # XlsxWriter would copy such text into the sheet as markup; in parts, it is escaped.
        sheet.write_rich_string(line, column, text[0], text[1], text[2:])
    else:
        sheet.write_string(line, column, text)
