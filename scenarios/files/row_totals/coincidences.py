"""Tells a subtotal from a holding that equals the sum of the rows above it by chance.

Small investors buy round amounts, so holdings of 1,000, 1,000 and 2,000 often follow each other.
Such a sum is no reason to refuse a register, unless something else marks its row as a total.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Sequence
from decimal import Decimal
from typing import Final

from scenarios.files.decoding.sheets import words
from scenarios.files.records import Record

Value = Callable[[Record], Decimal | None]

_TOTAL_WORD: Final = re.compile(
    r"\b(\w*(total\w*|summ?[ae]?|gesamt\w*|totaal|toplam)|all[e]?|tous|tod[oa]s|tutti|som[am]e?"
    r"|razem|ogółem|łącznie|yhteensä|kokku|i ?alt|celkem|spolu|összesen|ukupno|skupaj|jumlah?"
    r"|tổng|итого|всего|разом|усього|общо|σύνολο|المجموع|الإجمالي|รวม)\b|[合小总總][计計]|[합소총]계"
)
"""Matches a word for "total" or "all". Other names may be labels too, so it is only evidence."""
_DETAILS: Final = ("id", "role", "city", "country", "custodian")
"""The fields that describe one holder."""
_FEW: Final = 3
"""The maximum number of equal holdings whose sum is taken for chance, if no other row has it."""


def are_coincidences(
    groups: Sequence[tuple[Record, Sequence[Record]]], rows: Sequence[Record], value: Value
) -> bool:
    """Whether chance explains all ``groups``: pairs of a row, and the rows whose sum it equals.
    ``rows`` are all rows of the table, and ``value`` reads their amounts."""
    if not groups:
        return True
    lines = {row.line for row, _ in groups}
    # Several different sums, of which one ends the table, are the layout of subtotals.
    if rows[-1].line in lines and len({value(row) for row, _ in groups}) > 1:
        return False
    held = Counter(value(row) for row in rows if row.line not in lines)
    for row, summed in groups:
        if _has_gap(row, summed) or _TOTAL_WORD.search(words(" ".join(map(str, row.row)))):
            return False
        amounts = {value(other) for other in summed}
        is_common = held[value(row)] or (len(amounts) == 1 and len(summed) <= _FEW)
        if not (is_common and all(map(_is_round, amounts))) and not _has_own_detail(row, summed):
            return False
    return True


def _is_round(amount: Decimal | None) -> bool:
    """Whether an amount has at most two significant digits, like 2,500."""
    return amount is not None and len(amount.normalize().as_tuple().digits) <= 2


def _has_gap(row: Record, summed: Sequence[Record]) -> bool:
    """Whether a row lacks a cell that all the ``summed`` rows have."""
    empty = (index for index in range(len(summed[0].row)) if not row.at(index))
    return any(all(other.at(index) for other in summed) for index in empty)


def _has_own_detail(row: Record, summed: Sequence[Record]) -> bool:
    """Whether a row describes its holder otherwise than the ``summed`` rows do. A subtotal has
    at most the value that its rows share, such as their custodian."""
    for key in _DETAILS:
        if key in row.cells and any(map(str.isalnum, row.cells[key].text)):
            others = (other.cells[key] for other in summed if key in other.cells)
            if any(cell.value != row.cells[key].value for cell in others):
                return True
    return False
