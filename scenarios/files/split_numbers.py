"""Finds the numbers that an unquoted comma has split into two cells of a CSV file.

The row ``Bank A,1,500`` has the cells "1" and "500". The mistake can be detected if it makes the
row longer than the header, or if the "500" lands in a column of text.
"""

import re
from collections.abc import Iterable
from typing import Final

from scenarios.errors import quoted
from scenarios.files.decoding.sheets import FileError, Remedy, SheetRow, words
from scenarios.files.formats import split_number
from scenarios.files.header import Header
from scenarios.files.options import Reading
from scenarios.files.records import NOTES, CellEntry, Record, is_placeholder

_THOUSANDS: Final = re.compile(r"\D*[1-9]\d{0,2},\d{3}(\.\d+)?( [A-Z]{3})?")
"""Matches a number with one comma between its thousands, such as "$1,500" or "1,250.50 EUR"."""
_CELL: Final = re.compile(r' *(?=("?))(?:"[^"]*")*[^,]*,?')
"""Matches a cell of a CSV row. Its group is the opening quotation mark, or else empty."""


def split_number_error(row: SheetRow, numbers: Iterable[CellEntry]) -> FileError | None:
    """The error for a row that is longer than the header, if one of its ``numbers`` and the next
    cell read as one number; otherwise None."""
    for cell in numbers:
        joined = ",".join(map(str, row.cells[cell.column - 1 : cell.column + 1]))
        if re.search(r"\d,\d", joined) and split_number(joined):
            text = f"the row has more cells than the header; if {joined} is one number, quote it"
            return FileError(text, cell.line, cell.column, Remedy.STATED)
    return None


def doubt_split_thousands(
    records: list[Record], header: Header, index: int, options: Reading
) -> None:
    """Ask the user about numbers in the column ``index`` whose last three digits seem to have
    landed in the next column, if that is a column of text (see ``Reading.doubt``)."""
    joined = {record.line: f"{record.at(index)},{record.at(index + 1)}" for record in records}
    suspects = {line for line in joined if _THOUSANDS.fullmatch(joined[line])}
    rows = (row for row in header.sheet.rows if row.line in suspects)
    # A quotation mark around either cell shows that the comma between them is a separator.
    unquoted = (row for row in rows if not any(_CELL.findall(row.source)[index : index + 2]))
    lines = options.unconfirmed(row.line for row in unquoted)
    if not lines:
        return
    title = header.names[index + 1]
    cells = {record.at(index + 1) for record in records}
    has_words = any(not split_number(cell) and not is_placeholder(cell) for cell in cells)
    if has_words or NOTES.fullmatch(words(title)):
        cause = f"{joined[lines[0]]} is read as two cells, the second under {quoted(title)}"
        options.doubt_reading(cause, "put each such number in quotation marks", lines)
