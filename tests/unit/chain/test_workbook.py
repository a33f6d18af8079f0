"""An exported workbook has the rows that XlsxWriter would write, without its calls per cell."""

import re
import sqlite3
import zipfile
from contextlib import closing
from decimal import Decimal
from io import BytesIO
from pathlib import Path
from unittest.mock import Mock

import pytest
from xlsxwriter import Workbook
from xlsxwriter.worksheet import Worksheet

from chainsim.chain.export.sheet_rows import write_rows
from chainsim.chain.export.tables import TABLES
from chainsim.chain.export.workbook import write_workbook

NUMBERS = (0, -7, 10**15 - 1, 0.1, 1e-20, Decimal("98.5000"), Decimal("-0.0001"))
TEXTS = (
    "",
    "=A1",
    " a",
    "a\n",
    "\ta",
    "a\xa0",
    "<b>&amp;\"'",
    "_x0041_x0042_",
    "_x00_",
    "Zürich 🏦",
)


def test_rows_and_their_range_equal_those_of_xlsxwriter() -> None:
    header = [f"column {number}" for number in range(30)]
    rows = [(value, *[None] * 28, value) for value in (*NUMBERS, *TEXTS)]
    packed = BytesIO()
    with Workbook(packed, {"constant_memory": True}) as book:
        sheet = book.add_worksheet()
        sheet.add_write_handler(str, Worksheet.write_string)
        for line, row in enumerate([header, *rows]):
            sheet.write_row(line, 0, row)
    with zipfile.ZipFile(packed) as archive:
        expected = archive.read("xl/worksheets/sheet1.xml")

    written = BytesIO()
    cell_range = write_rows(written, header, rows)
    assert re.findall(b"(?s)<sheetData>(.*)</sheetData>", expected) == [written.getvalue()]
    assert f'<dimension ref="{cell_range}"/>'.encode() in expected


def test_long_text_is_cut_between_emojis_which_count_as_two_characters() -> None:
    written = BytesIO()
    write_rows(written, ["what"], [["a" + "🏦" * 20_000]])
    assert f"<t>a{'🏦' * 16_381}...</t>" in written.getvalue().decode()


def test_a_sheet_states_its_range_and_no_cell_passes_through_xlsxwriter(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with closing(sqlite3.connect(tmp_path / "chain.sqlite")) as connection, connection:
        for name in TABLES:
            connection.execute(f"CREATE TABLE {name} (what TEXT, amount INTEGER)")
        connection.executemany("INSERT INTO blocks VALUES ('a', ?)", zip(range(3)))
    writing = Mock()
    monkeypatch.setattr(Worksheet, "write_string", writing)
    monkeypatch.setattr(Worksheet, "write_number", writing)
    [path] = write_workbook(tmp_path / "chain.sqlite", tmp_path / "a.xlsx")
    assert writing.call_count == 0
    with zipfile.ZipFile(path) as archive:
        assert b'<dimension ref="A1:B4"/>' in archive.read("xl/worksheets/sheet1.xml")
