"""Writes a table as the rows of a worksheet, in the XML of xlsx files (ECMA-376, part 1, 18.3).

XlsxWriter makes the rest of a workbook. It takes many calls for each cell, to allow for formats and
formulas, and a long run has millions of cells that are plain numbers or text.
"""

import re
from collections.abc import Iterable, Sequence
from decimal import Decimal
from functools import lru_cache
from html import escape
from itertools import chain
from typing import IO, Final

from chainsim.support.text.foreign import sanitise_text

MAX_TEXT_LENGTH: Final = 32_767
"""Characters in a cell; an emoji counts as two. Longer text is cut and ends with three dots."""
MAX_EXACT: Final = 10**15
"""Spreadsheets round numbers from this size on, so these are written as text."""

_NUMBERS: Final = (int, float, Decimal)
_CHARACTER_CODE: Final = re.compile("_x[0-9a-fA-F]{4}_")
"""Text that a spreadsheet would read as the code of one character, such as ``_x0041_`` for A."""


def write_rows(file: IO[bytes], header: Sequence[str], rows: Iterable[Sequence[object]]) -> str:
    """Writes a header and the rows below it, and returns their range of cells, such as "A1:C9"."""
    from xlsxwriter.utility import xl_col_to_name

    columns = [xl_col_to_name(index) for index in range(len(header))]
    line = "1"
    for number, row in enumerate(chain([header], rows), 1):
        line = str(number)  # Formatting the number for each cell would take longer.
        cells = [
            f'<c r="{column}{line}"{_cell_content(value)}</c>'
            for column, value in zip(columns, row, strict=True)
            if value is not None
        ]
        file.write(f'<row r="{line}">{"".join(cells)}</row>'.encode())
    return f"A1:{columns[-1]}{line}" if columns else "A1"


def _cell_content(value: object) -> str:
    """The XML between a cell's address and its end tag. Text never becomes a formula or a link."""
    if isinstance(value, _NUMBERS) and -MAX_EXACT < value < MAX_EXACT:
        return f"><v>{value:.16G}</v>"
    return _text_content(str(value))


@lru_cache(maxsize=1 << 10)  # Accounts, assets and codes repeat.
def _text_content(raw: str) -> str:
    text = _cut_to_fit(sanitise_text(raw))
    text = _CHARACTER_CODE.sub(r"_x005F\g<0>", text)  # The underscore gets its own code.
    keeps_spaces = ' xml:space="preserve"' if text != text.strip() else ""
    return f' t="inlineStr"><is><t{keeps_spaces}>{escape(text, quote=False)}</t></is>'


def _cut_to_fit(text: str) -> str:
    if len(text) <= MAX_TEXT_LENGTH // 2:
        return text
    # A spreadsheet counts the two-byte units of UTF-16.
    units = text.encode("utf-16-le")
    if len(units) <= 2 * MAX_TEXT_LENGTH:
        return text
    return units[: 2 * (MAX_TEXT_LENGTH - 3)].decode("utf-16-le", "ignore") + "..."
