"""The types in which a user's CSV file or spreadsheet is read, and the parsing of its cells.

A reader, such as that of a payment log, describes each field that it expects by a ``Column``.
``table.read`` then returns a ``Table`` with one ``Record`` for each row of data. The *options* are
the file's settings in the scenario, such as which header holds which field. A *scale* is a
multiplier of amounts, such as "million" or "K".
"""

import datetime
import re
from collections.abc import Callable, Collection, Iterable
from decimal import Decimal
from typing import Final

import msgspec

from scenarios.files.decoding.extent import UNCALCULATED
from scenarios.files.decoding.sheets import Cell, FileError, Remedy, SheetRow
from scenarios.files.formats import (
    SIX_DIGITS,
    AmbiguousMark,
    AmbiguousOrder,
    Dates,
    Numbers,
    Unclear,
    normalise_sign,
    split_number,
    stray_symbol,
)
from scenarios.files.locales.cldr import Codes, currency_signs
from scenarios.files.number_formats import shown_id, shown_number
from scenarios.files.options import OptionNeeded

SECTION: Final = "section"
"""The pseudo-header by which the options ``where`` and ``ignore`` refer to ``Record.section``."""

NOTES: Final = re.compile(r"notes?|remarks?|comments?|description|memo|narrative")
"""Matches the headers of columns of free text."""
HARMLESS: Final = re.compile(
    rf"({NOTES.pattern}"
    r"|#|no|nr|(s|sr|sl|serial|row|line)( no| number)?|rank|index"
    r"|(street |postal |e ?mail )?address( line)?|street|post ?code|postal code|zip( code)?"
    r"|e ?mail|(tele)?phone)( ?\d)?"
)
"""Matches the headers of columns that can be left unread: notes, row numbers and addresses."""
_LINK: Final = re.compile(r"(?i)(?:[a-z]+://|www\.)\S+")

ERRORS: Final = (
    "#N/A", "#VALUE!", "#REF!", "#DIV/0!", "#NAME?", "#NUM!", "#NULL!", "#SPILL!", UNCALCULATED,
)  # fmt: skip
"""The error values of spreadsheet formulas, such as #N/A."""
NIL: Final = ("-", "\u2013", "\u2014", "nil")
"""The cell texts that mean that there is no amount."""
_OVERPUNCHED: Final = re.compile(r"0\d+[A-R]")
"""Matches a mainframe number such as 00012K. Its letter is a signed last digit, not a scale."""
_PLACEHOLDER: Final = re.compile(r"[\W_0]*|nan|NaN|(?i:n[/.]?a\.?|nil|null|none|unknown|tb[acd])")


def is_placeholder(text: str) -> bool:
    """Whether a cell's text stands for a missing name, as "N/A" and "-" do.

    "nan" and "NaN" count, but not "Nan", which is the name of a city.
    """
    return bool(_PLACEHOLDER.fullmatch(text))


class Column(msgspec.Struct, frozen=True):
    """An expected column, with the header names and unit words accepted for it."""

    key: str
    names: tuple[str, ...]
    required: bool = True
    numeric: bool = False
    units: Collection[str] = ()
    alternative: str = ""
    """The key of a column that can take the place of this required one."""
    replaces: str = ""
    """The key of a required column that this one can stand in for. It does so if the options name
    this column, or if the table has no unknown header that might be the required column."""
    doubtful: Collection[str] = ()
    """The ``names`` that are ambiguous; the user must confirm them if the table has unknown
    headers."""
    summed: bool = False
    """Whether a row of totals holds the sum of this column."""
    meaning: str = ""
    """Explains the field when an error message asks the user what a column holds."""
    ranked: bool = False
    """Whether ``names`` is in order of preference, so that two matching headers are no error."""
    fits: Callable[[str], bool] | None = None
    """A test of a cell's text. An ambiguous header matches only if some cell below it passes."""
    description: str = ""
    """Describes the column in the manual's list of the columns of a log."""


class CellEntry(msgspec.Struct, frozen=True, gc=False):
    """A cell's value with its line and column; both are 0 for a default."""

    value: Cell
    line: int
    column: int
    format: str = ""
    """The cell's number format in a workbook, if that changes what the user sees: by adding text or
    leading zeros, or by dividing the number."""

    @property
    def text(self) -> str:
        """The cell as an id: a workbook's number has its leading zeros, and no exponent."""
        value = self.value
        return shown_id(self.format, f"{value:f}") if isinstance(value, Decimal) else str(value)


class Record(msgspec.Struct, frozen=True):
    """A row of a table: its cells by the columns' keys; empty ones are left out."""

    line: int
    cells: dict[str, CellEntry]
    row: tuple[Cell, ...] = ()
    """All cells, including those of unread columns."""
    section: str = ""
    """The nearest line of text above the row, which may be the heading of a group of rows."""

    def required(self, key: str) -> CellEntry:
        """Return a mandatory cell. Raises ``FileError`` if it is empty."""
        if key not in self.cells:
            raise FileError(f"the {key} is missing", self.line)
        return self.cells[key]

    def at(self, index: int) -> str:
        """The text of the cell in any column; empty if the row is shorter."""
        return str(self.row[index]) if index < len(self.row) else ""

    def refuse_uncalculated(self, index: int) -> None:
        """Raises ``FileError`` if the cell in a column is a formula without a result."""
        if self.at(index) == UNCALCULATED:
            text = "the cell's formula was never calculated; open the workbook in a spreadsheet "
            text += (
                "program, recalculate all cells and save it, or write values in place of formulas"
            )
            raise FileError(text, self.line, index + 1, Remedy.STATED)


class Table(msgspec.Struct, frozen=True):
    """The records below a header, with their units and number and date formats."""

    records: tuple[Record, ...]
    units: dict[str, str]
    """Each column's unit, taken from the options, the header or the row below it."""
    numbers: Callable[[int], Numbers]
    """A function that returns the number parser of a column."""
    dates: Callable[[], Dates]
    remarks: tuple[SheetRow, ...]
    """Titles above the header, and notes below it."""
    headers: dict[str, str]
    """Each column's header, as written."""
    unread: dict[int, str] = {}
    """The headers of the other columns that have cells, by index."""
    formats: dict[int, frozenset[str]] = {}
    """In a workbook, the number formats of each column that is read, by its number from 1."""
    settled: dict[tuple[str, str, str], tuple[str, int | None]] = {}
    """Caches the asset and scale that apply to numbers without a unit. The key is (the column's
    key, the row's asset, its currency)."""
    own_units: dict[str, str] = {}
    """Each column's unit as the file states it, whatever the options say."""
    six_digits: Callable[[int], str] | None = None
    """Gives the order of day, month and year in a column's dates such as 270104; "" if unknown."""
    codes: Codes = frozenset()
    """The scenario's currencies, whose signs and languages the cells may use."""
    read_dates: dict[int, dict[str, tuple[CellEntry, datetime.date]]] = {}
    """Caches parsed dates: column -> text -> (the first cell with that text, its date)."""
    _marks: dict[str, frozenset[str]] = {}

    def column(self, key: str) -> list[CellEntry]:
        """The filled cells of a field."""
        return [record.cells[key] for record in self.records if key in record.cells]

    def number(self, cell: CellEntry) -> tuple[Decimal, str]:
        """A cell's number, and the unit beside it. Raises ``FileError``."""
        if isinstance(cell.value, Decimal):
            return cell.value, ""
        numbers = self.numbers(cell.column)
        try:
            return numbers.number(str(cell.value))
        except AmbiguousMark as error:
            text = f"{error}; for a decimal {'point' if numbers.likely_mark == '.' else 'comma'}"
            raise OptionNeeded(text, cell.line, cell.column, decimal=numbers.likely_mark) from None
        except Unclear as error:
            raise _at(cell, error) from None

    def marks(self, key: str) -> frozenset[str]:
        """The distinct units, such as "EUR" or "%", beside the numbers in the column ``key``. A
        trailing "Cr" (credit) is removed."""
        if key not in self._marks:
            numbers = (split_number(normalise_sign(str(cell.value))) for cell in self.column(key))
            units = {number.unit for number in numbers if number}
            self._marks[key] = frozenset(re.sub(r"(?i) +cr\.?$", "", unit) for unit in units)
        return self._marks[key]

    def figure(self, cell: CellEntry) -> tuple[Decimal, str]:
        """Parses an amount or price; returns the signed number as its cell shows it, and its unit.

        Raises ``FileError`` for an unknown symbol, since that may stand for a minus.
        """
        if isinstance(cell.value, Decimal):
            codes = self.formats.get(cell.column, frozenset())
            return shown_number(cell.format, cell.value, codes) if cell.format else cell.value, ""
        text = normalise_sign(str(cell.value))
        number, unit = self.number(CellEntry(text, cell.line, cell.column))
        symbol = unit and stray_symbol(unit)
        may_be_scale = unit.lower() in ("k", "m", "b") and text.startswith(unit)
        # Try the local currency signs first: "S/5" is five soles, and "K5" may be five kwacha.
        if symbol or may_be_scale:
            currencies = [code for code in self.codes if unit in currency_signs(code)]
            if len(currencies) == 1:
                return number, currencies[0]
        if symbol:
            text = f'"{cell.value}" has the unknown symbol {symbol}; write a sign as a minus, '
            raise FileError(f"{text}and a currency as its code", cell.line, cell.column)
        if _OVERPUNCHED.fullmatch(text):
            text = f'the letter in "{text}" may be a last digit with its sign, as mainframes write '
            raise FileError(
                f"{text}it; export plain numbers", cell.line, cell.column, Remedy.STATED
            )
        if may_be_scale:
            text = f'"{unit}" before a number may be a currency or a scale'
            raise FileError(text, cell.line, cell.column)
        return number, unit

    def date(self, cell: CellEntry) -> datetime.date:
        """A cell's date. Raises ``FileError``."""
        known = self.read_dates.setdefault(cell.column, {})
        if cell.text not in known:
            known[cell.text] = cell, self._parsed_date(cell)
        return known[cell.text][1]

    def _parsed_date(self, cell: CellEntry) -> datetime.date:
        if isinstance(cell.value, datetime.date):
            return cell.value
        text = cell.text
        order = (
            self.six_digits(cell.column) if self.six_digits and SIX_DIGITS.fullmatch(text) else ""
        )
        try:
            return self.dates().date(text, order)
        except AmbiguousOrder as error:
            first = self.dates().likely_first
            text = f"{error}; if the {first} is first"
            raise OptionNeeded(text, cell.line, cell.column, dates=f"{first}-first") from None
        except Unclear as error:
            raise _at(cell, error) from None


def _at(cell: CellEntry, error: Unclear) -> FileError:
    """Convert a parser's error into one that names the cell's line and column."""
    return FileError(str(error), cell.line, cell.column, Remedy.GENERAL.unless_stated(error))


def are_links(cells: Iterable[str]) -> bool:
    """Whether a column holds web addresses, which can be left unread whatever its header."""
    filled = (cell for cell in cells if cell and not is_placeholder(cell))
    return bool(_LINK.fullmatch(next(filled, ""))) and all(map(_LINK.fullmatch, filled))
