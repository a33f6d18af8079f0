"""Measures the sheets of a workbook before it is loaded.

The workbook reader allocates every cell between a sheet's first and last value, and aborts the
process if it can't. One stray cell far from the table is enough.
"""

from __future__ import annotations

import re
import struct
from collections.abc import Iterator
from contextlib import suppress
from typing import IO, Final
from xml.parsers import expat
from zipfile import ZipFile

from scenarios.errors import WithRemedy

Position = tuple[str, int, int]
"""A sheet's name or zip member, and the row and column of a value in it, from 1."""

_REFERENCE: Final = re.compile(r"([A-Za-z]+)([0-9]+)")
_DIMENSIONS: Final = re.compile(rb"\x00\x02\x0e\x00(.{12})\x00\x00", re.DOTALL)
_CHUNK: Final = 1 << 16


def positions(packed: ZipFile, max_elements: int, max_sheets: int) -> Iterator[Position]:
    """Yield the position of each value. Raises ``ValueError`` for a damaged or oversized part."""
    scanner = _Scanner(max_elements, max_sheets)
    for part in packed.namelist():
        with packed.open(part) as file:
            if re.fullmatch(r"xl/worksheets/sheet[^/]*\.bin", part):
                yield from _binary(part, file.read())
            elif part.lower().endswith(".xml"):
                yield from scanner.scan(part, file)


def xls_cells(data: bytes) -> int:
    """The cells that the sheets of an xls file declare, including formatted empty ones.

    Dimensions records ([MS-XLS] 2.4.90) are found by their signature, so this is an estimate.
    """
    ranges = (struct.unpack("<IIHH", found) for found in _DIMENSIONS.findall(data))
    return sum(
        (bottom - top) * (right - left)
        for top, bottom, left, right in ranges
        if top < bottom <= 1 << 16 and left < right <= 1 << 8
    )


def sheet_name(packed: ZipFile, part: str) -> str:
    """The name of the xlsx sheet that is stored in ``part``; ``part`` itself if it is unknown."""
    from xml.etree.ElementTree import ParseError, fromstring

    with suppress(KeyError, ParseError):
        links = fromstring(packed.read("xl/_rels/workbook.xml.rels"))
        ids = {it.get("Id") for it in links if f"/{part}".endswith(it.get("Target", "?"))}
        for sheet in fromstring(packed.read("xl/workbook.xml")).iterfind(".//{*}sheet"):
            if any(key.endswith("}id") and value in ids for key, value in sheet.items()):
                return sheet.get("name", part)
    return part


class _Scanner:
    """Follows the rows and cells of SpreadsheetML and OpenDocument parts."""

    def __init__(self, max_elements: int, max_sheets: int) -> None:
        self._max_sheets = max_sheets
        self._sheets = 0
        self._left = max_elements
        self._sheet = ""
        self._row = self._column = 0
        self._found: list[Position] = []

    def scan(self, part: str, file: IO[bytes]) -> Iterator[Position]:
        self._sheet, self._row, self._column, self._sheets = part, 0, 0, 0
        parser = expat.ParserCreate()
        parser.StartElementHandler = self._start
        try:
            while chunk := file.read(_CHUNK):
                parser.Parse(chunk)
                yield from self._found
                self._found.clear()
        except expat.ExpatError as error:
            raise ValueError(f"{part}: {error}") from None

    def _start(self, tag: str, attributes: dict[str, str]) -> None:
        self._left -= 1
        if self._left < 0 or int(attributes.get("uniqueCount", 0)) > self._left:
            raise WithRemedy("it has too many cells; save the table alone")
        name = tag.rpartition(":")[2]
        self._sheets += name == "sheet" or tag == "table:table"
        if self._sheets > self._max_sheets:
            raise WithRemedy(f"it has more than {self._max_sheets} sheets; save the table alone")
        if name == "c":
            self._column += 1
            if found := _REFERENCE.fullmatch(attributes.get("r", "")):
                self._row, self._column = int(found[2]), _column_number(found[1])
        elif name in ("v", "is"):
            self._found.append((self._sheet, self._row, self._column))
        elif name == "row":
            self._row, self._column = int(attributes.get("r", self._row + 1)), 0
        elif tag == "table:table":
            self._sheet, self._row = attributes.get("table:name", ""), 0
        elif name == "table-row":
            self._row += int(attributes.get("table:number-rows-repeated", 1))
            self._column = 0
        elif name in ("table-cell", "covered-table-cell"):
            self._column += int(attributes.get("table:number-columns-repeated", 1))
            if "office:value-type" in attributes or "table:formula" in attributes:
                self._found.append((self._sheet, self._row, self._column))


def _column_number(letters: str) -> int:
    number = 0
    for letter in letters[:8].upper():
        number = 26 * number + ord(letter) - ord("A") + 1
    return number


_ROW_RECORD: Final = 0
_VALUE_RECORDS: Final = range(2, 12)


def _binary(part: str, data: bytes) -> Iterator[Position]:
    """Follow an xlsb sheet: records of type, size and content ([MS-XLSB] 2.1.4)."""
    at = row = 0
    while at < len(data):
        kind, at = _varint(data, at)
        size, at = _varint(data, at)
        index = int.from_bytes(data[at : at + 4], "little") + 1
        if kind == _ROW_RECORD:
            if not size:
                raise ValueError(f"{part} is damaged")
            row = index
        elif kind in _VALUE_RECORDS:
            yield part, row, index
        at += size


def _varint(data: bytes, at: int) -> tuple[int, int]:
    """Decode up to four groups of seven bits; return the number and the next offset."""
    number = 0
    for place, byte in enumerate(data[at : at + 4]):
        number |= (byte & 0x7F) << 7 * place
        if byte < 0x80:
            return number, at + place + 1
    return number, at + 4
