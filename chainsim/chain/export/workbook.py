"""Exports a run's ``chain.sqlite`` as an Excel workbook with a sheet for each table.

Unlike CSV, a workbook has typed cells, so an account called ``3-4`` isn't read as a date.

A workbook is a ZIP archive with an XML file for each sheet. XlsxWriter makes that archive with
empty sheets, which are then filled with the rows that ``sheet_rows`` has written.
"""

import datetime
import shutil
import zipfile
import zlib
from collections.abc import Iterable, Iterator, Sequence
from contextlib import ExitStack
from io import BytesIO
from itertools import chain, islice
from pathlib import Path
from tempfile import TemporaryFile
from typing import IO, Final, NamedTuple

from chainsim.chain.database import Database, open_database
from chainsim.chain.derived_table import DerivedTable, distinct_name
from chainsim.chain.export.sheet_rows import write_rows
from chainsim.chain.export.tables import tables
from chainsim.support.output_files import replace_atomically
from chainsim.support.output_kinds import OutputKind

MAX_ROWS: Final = 1 << 20
"""Rows per sheet, including the header. Longer tables continue on another sheet."""
MAX_NAME_LENGTH: Final = 31
"""Characters in the name of a sheet."""

UNITS: Final = (
    ("money", "minor units of its currency or token: 1465 is 14.65 EUR, or 1,465 JPY"),
    ("bonds and bills", "minor units of their face value: 100000 is 1,000.00 EUR"),
    ("commodities", "thousandths of their unit: 1500 is 1.5 fine ounces, or 1.5 tonnes"),
    ("columns that end in _us", "microseconds: 2000000 is 2 seconds"),
)
"""The first rows of the last sheet. The tables keep the columns and values that CSV has."""

_CREATED: Final = datetime.datetime(2000, 1, 1, tzinfo=datetime.UTC)
"""A fixed creation time, so that one run always exports the same bytes."""


class _Sheet(NamedTuple):
    """A worksheet whose rows are waiting to be put into the workbook."""

    name: str
    rows: IO[bytes]
    """A temporary file with the XML of the rows, positioned at its end."""
    cell_range: str


def _is_unedited_export(path: Path) -> bool:
    """Whether a workbook has ``_CREATED`` as its time of change, which a spreadsheet would set."""
    try:
        with zipfile.ZipFile(path) as archive:
            properties = archive.read("docProps/core.xml")
    except zipfile.BadZipFile, KeyError, zlib.error, RuntimeError:
        return False
    return f">{_CREATED:%Y-%m-%dT%H:%M:%SZ}</dcterms:modified>".encode() in properties


KIND: Final = OutputKind("exported workbook", _is_unedited_export)


def write_workbook(
    source: Path | None, path: Path, derived: Sequence[DerivedTable] = ()
) -> list[Path]:
    """Export a chain's tables as one Excel workbook. Raises ``Unreadable`` and ``OSError``."""
    with open_database(source) as database, ExitStack() as files:
        path.parent.mkdir(parents=True, exist_ok=True)
        sheets = []
        for name, header, rows in _sheet_tables(database, derived):
            file = files.enter_context(TemporaryFile())
            sheets.append(_Sheet(name, file, write_rows(file, header, rows)))
        with replace_atomically(path) as draft:
            draft.write_bytes(_workbook_bytes(sheets))
    return [path]


def _sheet_tables(
    database: Database, derived: Sequence[DerivedTable]
) -> Iterator[tuple[str, tuple[str, ...], Iterable[tuple[object, ...]]]]:
    """The name, header and rows of each sheet."""
    taken: set[str] = set()
    for table, header, rows in tables(database, derived):
        for part, page in enumerate(_pages(rows), 1):
            name = table if part == 1 else f"{table} {part}"
            yield distinct_name(name, taken, MAX_NAME_LENGTH), header, page
    own_units = [(table.name, table.unit) for table in derived if table.unit]
    yield "units", ("values", "unit"), (*UNITS, *own_units)


def _pages(rows: Iterator[tuple[object, ...]]) -> Iterator[Iterable[tuple[object, ...]]]:
    """Splits rows into sheet-sized pages; yields at least one page."""
    yield islice(rows, MAX_ROWS - 1)
    # Taking one row shows that another page is needed. The header takes a row of each sheet.
    for first in rows:
        yield chain([first], islice(rows, MAX_ROWS - 2))


def _workbook_bytes(sheets: Sequence[_Sheet]) -> memoryview:
    """The content of the workbook's file."""
    by_file = {f"xl/worksheets/sheet{number}.xml": sheet for number, sheet in enumerate(sheets, 1)}
    packed = BytesIO()
    with _empty_workbook(sheets) as empty, zipfile.ZipFile(packed, "w") as archive:
        for entry in empty.infolist():
            content = empty.read(entry)
            if sheet := by_file.pop(entry.filename, None):
                _add_sheet(archive, entry, content, sheet)
            else:
                archive.writestr(entry, content)
    assert not by_file, "XlsxWriter numbers the files of the sheets from 1"
    return packed.getbuffer()


def _empty_workbook(sheets: Sequence[_Sheet]) -> zipfile.ZipFile:
    """The archive of a workbook with these sheets, but without their rows."""
    from xlsxwriter import Workbook

    packed = BytesIO()
    with Workbook(packed, {"in_memory": True}) as book:
        book.set_properties({"created": _CREATED})
        for sheet in sheets:
            book.add_worksheet(sheet.name).freeze_panes(1, 0)
    return zipfile.ZipFile(packed)


def _add_sheet(
    archive: zipfile.ZipFile, entry: zipfile.ZipInfo, empty_xml: bytes, sheet: _Sheet
) -> None:
    """Adds the XML of an empty sheet to the archive, filled with the sheet's range and rows."""
    start, end = empty_xml.split(b"<sheetData/>")
    start = start.replace(b'<dimension ref="A1"', f'<dimension ref="{sheet.cell_range}"'.encode())
    # From the expected size, zipfile decides whether the entry needs the format for large files.
    entry.file_size += sheet.rows.tell()
    sheet.rows.seek(0)
    with archive.open(entry, "w") as file:
        file.write(start + b"<sheetData>")
        shutil.copyfileobj(sheet.rows, file)
        file.write(b"</sheetData>" + end)
