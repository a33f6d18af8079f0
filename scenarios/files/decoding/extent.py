"""Scans the sheets of a zipped workbook for content that python-calamine misses or crashes on.

``workbooks.py`` reads cells with that library, and runs this scan first. The library allocates
every cell between a sheet's first and last value, and aborts the process if it can't; one stray
cell far from the table is enough. It also returns errors as empty cells, knows no number formats,
and panics on dates that are far out of range.
"""

import re
import struct
from itertools import product
from typing import IO, Final, NamedTuple

import msgspec

from scenarios.errors import WithRemedy

DEEPEST_HEADER: Final = 60
"""The number of leading rows that are searched for a table's header. A sheet may exceed the limit
on rows by this many."""
ALONE: Final = "save the table in a file of its own"
"""The advice that ends each error message about a workbook that is too large."""
ERROR: Final = "#VALUE!"
"""Stands for an error whose kind is not recorded."""
UNCALCULATED: Final = "#UNCALCULATED!"
"""Stands for a formula that was never calculated."""
DIVISION: Final = re.compile(r"[0#?](,+)(?![0#?,])")
"""The commas after the digits of a number format; each divides the shown number by 1,000."""
CURRENCY_SIGNS: Final = "$¢-¥\u058f\u060b\u09f3\u0e3f\u17db\u20a0-\u20c0"
"""The signs of currencies, as the content of a character class."""
_UNKNOWN_DIVISION: Final = "0" + "," * 9
"""A number format that stands in for "divides by an unknown factor". Its divisor matches no real
scale, such as millions. So if the table states a scale, the two disagree and the user is asked."""

_REFERENCE: Final = re.compile(r"([A-Za-z]+)([0-9]+)")
_LITERAL: Final = re.compile(r'"[^"]*"|\\.|\[\$[^\]]*\]')
"""Matches the literal text in a number format: quoted, escaped, or a currency in brackets."""
_SHOWN: Final = re.compile(r'([^\d"]*?)(?:(0\d+)|[.,]?\d(?:.*\d)?)([^\d"]*)')
"""Splits a cell's displayed text, such as "Rs 007 m", into three groups: the text before the
number, the number if it has leading zeros, and the text after it."""
_BUILT_IN: Final = {**{str(n): "d" for n in (*range(14, 23), 45, 47)}, "46": "[h]"}
"""The built-in number formats of dates and times (ECMA-376, 18.8.30)."""


class Limits(NamedTuple):
    """The maximum size of a sheet, and of a workbook."""

    rows: int
    columns: int
    cells: int
    sheets: int
    unpacked_bytes: int


class Marks(msgspec.Struct):
    """The scan's findings for one sheet: its size, and its errors, formats, merged and hidden
    cells. Cells are keyed by (row, column), both counted from 1."""

    name: str
    limits: Limits
    height: int = 0
    width: int = 0
    errors: dict[tuple[int, int], str] = {}
    formats: dict[tuple[int, int], str] = {}
    """The number formats that contain text, such as a currency, or that pad or divide."""
    indents: dict[tuple[int, int], int] = {}
    merged: dict[int, list[tuple[int, int]]] = {}
    """Top row -> the left column and the bottom row of each merged range."""
    hidden_rows: set[int] = set()
    is_hidden: bool = False
    """Whether the workbook hides the whole sheet."""

    def reach(self, row: int, column: int) -> None:
        """Grow the sheet's size to include a cell. If it exceeds the limits, raise ``WithRemedy``,
        an error whose message tells the user what to do."""
        self.height, self.width = max(self.height, row), max(self.width, column)
        rows, columns, cells, *_ = self.limits
        area = (self.height - 1) * self.width  # without the header
        if self.height > rows + DEEPEST_HEADER or self.width > columns or area > cells:
            size = f"{self.height:,} rows and {self.width:,} columns"
            size += f" (at most {rows:,} rows, {columns:,} columns and {cells:,} cells)"
            raise WithRemedy(f'sheet "{self.name}" has {size}; delete stray cells, or {ALONE}')

    def set_format(self, row: int, column: int, code: str) -> None:
        """Record a number format, if it contains text, pads with zeros or divides."""
        has_text = code.lower().removeprefix("general").strip("0#?.,@")
        if has_text or code.startswith("00") or DIVISION.search(code):
            self.formats[row, column] = code


class Scanner:
    """Collects the ``Marks`` of each sheet from the *parts* (zipped files) of a workbook.

    It reads xlsx (SpreadsheetML), OpenDocument and xlsb. The sheets must be scanned last, because
    their cells refer to the styles in other parts.
    """

    def __init__(self, limits: Limits) -> None:
        self.sheets: Final[dict[str, Marks]] = {}
        self._limits: Final = limits
        self._elements = 0
        """The number of XML elements so far, in all parts."""
        self._sheet_count = 0
        self._row = self._column = 0
        self._row_repeats = 0
        """The number of identical rows for which the current OpenDocument row element stands."""
        self._marks = Marks("", limits)
        self._codes: Final = dict(_BUILT_IN)
        """Id of a number format -> its code."""
        self._styles: dict[str, str] = {}
        """Index of a cell style -> the code of its number format."""
        self._indents: dict[str, int] = {}
        self._cell: dict[str, str] = {}
        """The XML attributes of the current cell."""
        self._value: list[str] | None = None
        """The pieces of the current cell's text; None outside of a value."""
        self._placeholders = {""}
        """The values that mean that a formula was never calculated."""
        self._is_row_hidden = False
        """Whether the current OpenDocument row is hidden. Only rows with values are recorded, since
        one element may stand for a million empty rows."""
        self._division = ""
        """``_UNKNOWN_DIVISION`` if any OpenDocument style divides its numbers. The scan doesn't
        track which cells use that style, so it assumes that any may."""
        self._number_cells: list[tuple[int, int]] = []
        """The positions that the current OpenDocument cell element fills, if it holds a number. One
        element can stand for many identical cells."""

    def scan(self, name: str, file: IO[bytes]) -> None:
        """Scan the part with the sheet ``name``. Raises ``ValueError`` if it is damaged."""
        from xml.parsers import expat

        self._begin_sheet(name)
        self._sheet_count = 0
        parser = expat.ParserCreate()
        parser.StartElementHandler, parser.EndElementHandler = self._start, self._end
        parser.CharacterDataHandler = self._on_text
        try:
            parser.ParseFile(file)
        except expat.ExpatError as error:
            raise ValueError(f"{name}: {error}") from None

    def scan_binary(self, name: str, data: bytes) -> None:
        """Scan an xlsb sheet: records of type, size and content ([MS-XLSB] 2.1.4)."""
        self._begin_sheet(name)
        at = 0
        while at < len(data):
            kind, at = _read_varint(data, at)
            size, at = _read_varint(data, at)
            # Read the record's first three integers, and make them count from 1. For a row or a
            # cell, ``index`` is its position. For a merged range, they are its top row, bottom row
            # and left column.
            index, second, third = (
                n + 1 for n in struct.unpack("<3I", data[at : at + 12].ljust(12))
            )
            if kind == 0 and not size:
                raise ValueError(f"{name} is damaged")
            if kind == 0:  # a row
                self._row = index
                if size > 11 and data[at + 11] & 0x10:  # the flag fDyZero of BrtRowHdr
                    self._marks.hidden_rows.add(index)
            elif 2 <= kind < 12:  # a value
                self._marks.reach(self._row, index)
                if kind in (3, 11):  # an error, as a constant or as a formula's result
                    self._marks.errors[self._row, index] = ERROR
            elif kind == 176:  # a merged range
                self._marks.merged.setdefault(index, []).append((third, second))
            at += size

    def _begin_sheet(self, name: str) -> None:
        self._marks = self.sheets.setdefault(name, Marks(name, self._limits))
        self._row = self._column = 0

    def _start(self, tag: str, attributes: dict[str, str]) -> None:
        """Handle an XML start tag: enforce the limits, and record what the element says."""
        name = tag.rpartition(":")[2]
        self._count_element(attributes, is_sheet=name == "sheet" or tag == "table:table")
        if tag.startswith("table:"):
            self._start_open_document(name, attributes)
        elif tag == "text:p" and self._number_cells:
            self._value = []
        # In xlsx, <c> is a cell, with its value in <v>, inline text in <is> or formula in <f>.
        elif name == "c":
            self._cell = attributes
            self._row, self._column = _cell_at(attributes.get("r", ""), self._row, self._column + 1)
            if indent := self._indents.get(attributes.get("s", "0")):
                self._marks.indents[self._row, self._column] = indent
        elif name == "alignment" and attributes.get("indent", "").isdecimal():
            self._indents.setdefault(str(len(self._styles) - 1), int(attributes["indent"]))
        elif name in ("v", "is", "f") and self._row:
            self._marks.reach(self._row, self._column)
            self._value = [] if name == "v" else None
            if name == "f":  # A formula counts as uncalculated until ``_end`` sees its value.
                self._marks.errors[self._row, self._column] = UNCALCULATED
        elif name == "calcPr" and attributes.get("fullCalcOnLoad") in ("1", "true"):
            self._placeholders.add("0")  # the writer left the calculation to a spreadsheet program
        elif attributes.get("number:display-factor", "1") != "1":
            self._division = _UNKNOWN_DIVISION
        elif name == "row":
            self._row, self._column = int(attributes.get("r", self._row + 1)), 0
            if attributes.get("hidden") in ("1", "true") or attributes.get("ht") in ("0", "0.0"):
                self._marks.hidden_rows.add(self._row)
        elif name == "mergeCell":
            first, _, last = attributes.get("ref", "").partition(":")
            top, left = _cell_at(first, 0, 0)
            self._marks.merged.setdefault(top, []).append((left, _cell_at(last, 0, 0)[0]))
        else:
            self._start_style(name, attributes)

    def _count_element(self, attributes: dict[str, str], *, is_sheet: bool) -> None:
        """Raises ``WithRemedy`` if an XML element exceeds the limit on cells or on sheets."""
        self._elements += 1
        max_elements = max(4 * self._limits.cells, 100_000)
        if self._elements + int(attributes.get("uniqueCount", 0)) > max_elements:
            raise WithRemedy(f"the file has more than {max_elements:,} cells and labels; {ALONE}")
        if is_sheet:
            self._sheet_count += 1
        if self._sheet_count > self._limits.sheets:
            raise WithRemedy(f"the file has more than {self._limits.sheets} sheets; {ALONE}")

    def _start_style(self, name: str, attributes: dict[str, str]) -> None:
        """Record an xlsx number format or cell style; ignore any other element."""
        if name == "numFmt":
            self._codes.setdefault(attributes.get("numFmtId", ""), attributes.get("formatCode", ""))
        elif name == "cellXfs":
            self._styles, self._indents = {}, {}
        elif name == "xf":
            code = self._codes.get(attributes.get("numFmtId", ""), "")
            self._styles[str(len(self._styles))] = code

    def _on_text(self, text: str) -> None:
        if self._value is not None:
            self._value.append(text)

    def _end(self, tag: str) -> None:
        """Handle an XML end tag; at the end of an xlsx value, record its error or format."""
        if tag.endswith("cellXfs"):  # later alignments belong to conditional formats
            self._indents.setdefault(str(len(self._styles) - 1), 0)
        if tag.endswith("sheetData"):
            self._row = 0  # Later formulas belong to validations and charts, and not to cells.
        if self._number_cells and tag == "table:table-cell":
            self._end_open_document()
        if self._value is None or self._number_cells:
            return
        value, self._value = "".join(self._value), None
        # The attribute "t" is the cell's type ("n" for a number, "e" for an error), and "s" its
        # style.
        position, kind = (self._row, self._column), self._cell.get("t", "n")
        if value not in self._placeholders or kind != "n":
            self._marks.errors.pop(position, None)
        if kind == "e":
            self._marks.errors[position] = value or ERROR
        elif kind == "n" and value and (code := self._styles.get(self._cell.get("s", ""))):
            self._marks.set_format(*position, code)
            if not 0 <= float(value) < 10**9:
                self._check_date(float(value), _LITERAL.sub("", code).lower())

    def _check_date(self, value: float, code: str) -> None:
        """Handle a value that is out of range for a date. If its format ``code`` shows it as a date
        or duration, mark the cell as an error, or raise ``WithRemedy`` if the value is huge."""
        is_duration = re.search(r"\[[hms]+\]", code)
        if is_duration or (value < 0 and re.search(r"[dmyhs](?![^\[]*\])", code)):
            if abs(value) >= 10**9:
                cell = f'sheet "{self._marks.name}", line {self._row}, column {self._column}'
                raise WithRemedy(f"{cell} has the invalid date {value:g}; fix it or its format")
            self._marks.errors[self._row, self._column] = "#NUM!"

    def _start_open_document(self, name: str, attributes: dict[str, str]) -> None:
        if name == "table":
            self._begin_sheet(attributes.get("table:name", ""))
        elif name == "table-row":
            self._row_repeats = int(attributes.get("table:number-rows-repeated", 1))
            self._row, self._column = self._row + self._row_repeats, 0
            self._is_row_hidden = attributes.get("table:visibility") in ("collapse", "filter")
        elif name in ("table-cell", "covered-table-cell"):
            left, marks = self._column + 1, self._marks
            self._column += int(attributes.get("table:number-columns-repeated", 1))
            if "office:value-type" not in attributes and "table:formula" not in attributes:
                return
            marks.reach(self._row, self._column)
            rows = range(self._row - self._row_repeats + 1, self._row + 1)
            if self._is_row_hidden:
                marks.hidden_rows.update(rows)
            for position in product(rows, range(left, self._column + 1)):
                if attributes.get("calcext:value-type") == "error":
                    marks.errors[position] = ERROR
                elif currency := attributes.get("office:currency"):
                    marks.set_format(*position, f"[${currency}]{self._division}")
                elif "office:value" in attributes and name == "table-cell":
                    self._cell = attributes
                    self._number_cells.append(position)
            if spanned := int(attributes.get("table:number-rows-spanned", 1)) - 1:
                marks.merged.setdefault(self._row, []).append((left, self._row + spanned))

    def _end_open_document(self) -> None:
        """Derive a number's format from the text that its cell shows."""
        code = self._division
        if shown := _SHOWN.fullmatch("".join(self._value or ())[:200]):
            digits = code or "0" * len(shown[2] or "0")
            code = f'"{shown[1]}"{digits}"{shown[3]}"'.replace('""', "")
            if float(self._cell["office:value"]) < 0:
                # The minus sign, brackets or "CR"/"DR" belong only in the format's part for
                # negatives.
                code = re.sub(r"[-\u2212()]|\b[CD][Rr]\b", "", code) + f";{code}"
        for position in self._number_cells:
            self._marks.set_format(*position, code)
        self._number_cells, self._value = [], None


def _cell_at(reference: str, row: int, column: int) -> tuple[int, int]:
    """Parse a cell reference such as B7 into (row, column); the arguments are the defaults."""
    if match := _REFERENCE.fullmatch(reference):
        row, column = int(match[2]), 0
        for letter in match[1][:8].upper():
            column = 26 * column + ord(letter) - ord("A") + 1
    return row, column


def _read_varint(data: bytes, at: int) -> tuple[int, int]:
    """Decode up to four groups of seven bits; return the number and the next offset."""
    number = 0
    for place, byte in enumerate(data[at : at + 4]):
        number |= (byte & 0x7F) << 7 * place
        if byte < 0x80:
            return number, at + place + 1
    return number, at + 4
