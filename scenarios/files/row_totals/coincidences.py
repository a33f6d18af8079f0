"""Decides whether a row that equals the sum of the rows above it is a subtotal or a coincidence.

A user's data file may list holdings, and a subtotal among them would be counted twice. But small
investors buy round amounts, so holdings of 1,000, 1,000 and 2,000 often follow each other. Such a
sum is no reason to refuse the file, unless something else marks its row as a total.
"""

import re
from collections import Counter
from collections.abc import Callable, Sequence
from decimal import Decimal
from typing import Final

from scenarios.files.decoding.sheets import words
from scenarios.files.records import Record

Value = Callable[[Record], Decimal | None]
"""Reads the amount of a row; None if it has none."""

_TOTAL_WORD: Final = re.compile(
    r"\b(\w*(total\w*|summ?[ae]?|gesamt\w*|totaal|toplam)|all[e]?|tous|tod[oa]s|tutti|som[am]e?"
    r"|razem|ogółem|łącznie|yhteensä|kokku|i ?alt|celkem|spolu|összesen|ukupno|skupaj|jumlah?"
    r"|tổng|итого|всего|разом|усього|общо|σύνολο|المجموع|الإجمالي|รวม)\b|[合小总總][计計]|[합소총]계"
)
"""Matches a word for "total" or "all". A total may have another label, so the lack of a match
proves nothing."""
_DETAILS: Final = ("id", "role", "city", "country", "custodian")
"""The fields that describe one holder."""
_FEW: Final = 3
"""The sum of up to this many equal holdings may be chance, even if no other row has that amount."""


def are_coincidences(
    groups: Sequence[tuple[Record, Sequence[Record]]], rows: Sequence[Record], value: Value
) -> bool:
    """Whether chance explains all ``groups``, each of which is a row and the rows whose sum it is.

    A row with a word for "total", or with an empty cell that the summed rows fill, is never a
    coincidence. Any other row is one if it has a detail of its own, such as an id, or if the summed
    amounts are round and their sum is a common amount.

    ``rows`` are all rows of the table, and ``value`` reads their amounts.
    """
    if not groups:
        return True
    lines = {row.line for row, _ in groups}
    # If the sums differ and one of them is the table's last row, they are probably subtotals.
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
    """Whether a row has a detail, such as a city, that differs from that of a ``summed`` row. A
    subtotal has no such detail: it repeats at most what its rows share, such as their custodian."""
    for key in _DETAILS:
        if key in row.cells and any(map(str.isalnum, row.cells[key].text)):
            others = (other.cells[key] for other in summed if key in other.cells)
            if any(cell.value != row.cells[key].value for cell in others):
                return True
    return False
