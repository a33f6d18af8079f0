"""Adds up groups of a table's rows, to find the rows that equal a sum and so may be totals.

``totals.py`` and ``double_counting.py`` use it, so that a total in a data file isn't read as one
more payment or balance. For example, of rows with 10, 20 and 30, the third may be a subtotal. That
may also be a coincidence, so the row must look different from the others too, as by an empty cell.

A ``Record`` is any parsed row, and is identified by its line number. A *data row* is a genuine
entry, as opposed to a total.
"""

import re
from bisect import bisect, bisect_left
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Sequence
from decimal import Decimal
from itertools import accumulate, compress
from typing import Final

from scenarios.files.decoding.sheets import FileError, words
from scenarios.files.formats import split_number
from scenarios.files.headerless import classify_cell
from scenarios.files.options import Reading
from scenarios.files.quantities.money_words import is_unit, unit_of
from scenarios.files.records import NIL, Record, Table
from scenarios.files.row_totals.coincidences import are_coincidences

SUM: Final = r"(sub[ -]?|grand )?totals?|sum|summe|gesamt|insgesamt|totale|totaal"
LABEL: Final = re.compile(rf"(?i)(?<![\w/-])({SUM}|average|mean|cut.off)(?![\w/]|-\w)")
"""Matches a word that marks a summary row."""
_MAX_PASSES: Final = 5
"""The maximum number of searches for subtotals. Each treats the false matches of the previous
search as data rows."""
_Value = Callable[[Record], Decimal | None]


class Sums:
    """The sums of groups of consecutive ``rows``. ``bounds`` are the line numbers of headings and
    known totals, which separate the groups. ``value`` reads a row's amount."""

    def __init__(self, rows: list[Record], bounds: list[int], value: _Value) -> None:
        self._rows, self._lines = rows, [row.line for row in rows]
        self._ends, self.value = sorted(bounds), value
        values = list(map(value, rows))
        self.is_known: Final = None not in values
        """Whether all amounts are readable."""
        self._values = [amount or Decimal(0) for amount in values]
        self._sums = list(accumulate(self._values, initial=Decimal(0)))
        """Entry n is the sum of the first n rows."""
        self._bounds = sorted({0, len(rows), *(bisect(self._lines, line) for line in bounds)})
        """The indexes in ``rows`` at which a group begins or ends."""
        self._by_sum = {self._sums[index]: index for index in self._bounds}
        self._by_cell: dict[str, Decimal] | None = None
        """Text of a cell -> the sum of the rows that have such a cell; computed on first use."""

    def closes_group(self, record: Record) -> bool:
        """Whether a row is the last before a heading, a total or the end of the table."""
        next_row = bisect(self._lines, record.line)
        next_end = bisect(self._ends, record.line)
        rows = self._lines[next_row : next_row + 1]
        ends = self._ends[next_end : next_end + 1]
        return not rows or bool(ends and ends < rows)

    def _group(self, record: Record) -> list[int]:
        """Returns the [start, end] indexes of the rows, directly above or below ``record``, that
        add up to its amount; an empty list if there are none."""
        here, total = bisect(self._lines, record.line), self.value(record) or 0
        ends = (self._by_sum.get(self._sums[here] + change) for change in (-total, total))
        return next((sorted((here, end)) for end in ends if end is not None), [])

    def included(self, totals: Iterable[Record]) -> set[int]:
        """Returns the lines of the rows that ``totals`` sum up. A total that matches no group
        exactly is taken to cover all rows above it, or the whole table if it stands at the top."""
        included = bytearray(len(self._rows))
        for total in totals:
            start, end = self._group(total) or (0, bisect(self._lines, total.line) or len(included))
            included[start:end] = b"\1" * (end - start)
        return set(compress(self._lines, included))

    def subtotals(
        self, verified: set[int], options: Reading, passes: int = _MAX_PASSES
    ) -> list[int]:
        """Returns the lines that may be subtotals, judging by amounts and not by words such as
        "total". The ``verified`` lines are known to be data rows."""
        if "time" in self._rows[0].cells:
            return []
        sizes = self._group_sizes(verified)
        lines = unlike_records(sizes, self._rows, options)
        if passes > 1 and (coincidences := sizes.keys() - lines):
            return self.subtotals(verified | coincidences, options, passes - 1)
        groups = self._summed_rows({line: sizes[line] for line in lines if sizes[line] > 1})
        return [] if are_coincidences(groups, self._rows, self.value) else lines

    def _summed_rows(self, sizes: dict[int, int]) -> list[tuple[Record, list[Record]]]:
        """Pair each possible subtotal with its rows. ``sizes`` maps its line to their number."""
        groups, above = [], list[Record]()
        for row in self._rows:
            if row.line in sizes:
                groups.append((row, above[-sizes[row.line] :]))
            else:
                above.append(row)
        return groups

    def _group_sizes(self, data_lines: set[int]) -> dict[int, int]:
        """Finds the rows whose amount is the sum of the rows directly above, back to a bound or to
        the previous such row. Returns line -> the number of rows summed. Skips ``data_lines``."""
        # ``sums`` are running totals without the subtotals, and ``starts`` the indexes in it at
        # which a group may begin. ``repeats`` has the (index, line) of rows that "sum" only one
        # row.
        sums, starts, bounds = [Decimal(0)], list[int](), set(self._bounds)
        sizes, repeats = dict[int, int](), list[tuple[int, int]]()
        for index, (line, value) in enumerate(zip(self._lines, self._values, strict=True)):
            end = len(sums) - 1
            if index in bounds or self._lines[index - 1] in sizes:
                starts.append(end)
            near = bisect_left(starts, sums[end] - value, key=sums.__getitem__)
            for start in () if line in data_lines else starts[max(0, near - 1) : near + 1]:
                if agrees(value, sums[end] - sums[start], end - start):
                    sizes[line] = end - start
            size = sizes.get(line, 0)
            # A row that merely repeats one other row may be data, so it stays in the running total.
            if size < 2:
                sums.append(sums[end] + value)
                repeats += [(end, line)] * size
            # A real subtotal that includes such rows proves that they were data.
            while size > 1 and repeats and repeats[-1][0] >= end - size:
                del sizes[repeats.pop()[1]]
        return sizes

    def rows_of(self, record: Record) -> int:
        """Returns the number of rows in a group that adds up to ``record``'s amount, or else 0.

        The group may also be all rows with a certain cell, as for "Total USD". Those aren't
        counted: the result is 2, meaning several.
        """
        if not (total := self.value(record)):
            return 0
        if group := self._group(record):
            return max(1, group[1] - group[0])
        # Allow for a tiny error, because a spreadsheet adds floating-point numbers.
        for expected, count in self.nearest(record):
            if abs(total - expected) <= min(abs(total).scaleb(-12), Decimal("0.005")):
                return count
        if self._by_cell is None:  # "Total USD" adds the rows with that cell
            self._by_cell = defaultdict(Decimal)
            for row, value in zip(self._rows, self._values, strict=True):
                for cell in {*row.row}:
                    self._by_cell[words(cell)] += value
        named = (
            LABEL.sub("", words(cell)).strip() for cell in record.row if not split_number(str(cell))
        )
        return 2 if any(label and self._by_cell.get(label) == total for label in named) else 0

    def nearest(self, record: Record) -> list[tuple[Decimal, int]]:
        """(sum, row count) of the group of rows next to a total row, and of the whole table."""
        here = bisect(self._lines, record.line)
        index = max(1, bisect_left(self._bounds, here))
        spans = (self._bounds[index - 1 : index + 1], (0, len(self._rows)))
        return [(self._sums[last] - self._sums[first], last - first) for first, last in spans]

    def difference(self, record: Record) -> tuple[Decimal, Decimal, int]:
        """Returns (``record``'s amount, sum, row count) for the group in ``nearest`` whose sum is
        relatively closest to that amount, which must not be zero."""
        total = self.value(record) or Decimal(0)
        groups = self.nearest(record)
        return total, *min(
            groups, key=lambda group: abs(group[0] - total) / (abs(group[0]) + abs(total))
        )


def rounding_error(total: Decimal, count: int) -> Decimal:
    """The largest error of ``count`` numbers that are rounded like ``total``."""
    return count * Decimal(1).scaleb(int(total.as_tuple().exponent)) / 2


def agrees(total: Decimal, expected: Decimal, count: int) -> bool:
    """Whether ``total`` is the sum of ``count`` rows, apart from rounding of at most 0.1 %."""
    error = abs(total - expected)
    return total > 0 and 1000 * error <= total and error <= rounding_error(total, count + 1)


def mismatch(total: Decimal, expected: Decimal) -> str:
    """Words the difference between a total and its rows, as the predicate of a sentence."""
    text = f"is {total:,f} where its rows add up to {expected:,f}"
    return f"{text}, a difference of {total - expected:+,f}"


def possible_sums(
    rows: list[Record], skipped: list[Record], bounds: list[int], value: _Value
) -> list[Sums]:
    """Returns the ``Sums`` of ``rows`` and, if some rows were ``skipped``, a second one with those.
    A total in the file may or may not include the rows that the reader skips."""
    with_skipped = [sorted((*rows, *skipped), key=lambda row: row.line)] if skipped else []
    return [Sums(selection, bounds, value) for selection in (rows, *with_skipped)]


def unlike_records(lines: Collection[int], rows: Sequence[Record], options: Reading) -> list[int]:
    """Returns those of the candidate ``lines`` that look different from the other rows.

    Such a row has an empty cell in a column where mainly candidates do, or an unknown text (perhaps
    a label) that mainly candidates have. Lines that the user's options already decide are left out.
    """
    if not lines:
        return []
    width = next(len(row.row) for row in rows if row.line not in lines)

    def filled(row: Record) -> set[tuple[int, str]]:
        return {(index, text) for index, text in enumerate(map(str, row.row[:width])) if text}

    # ``excess`` counts each (column, text) as +1 in a candidate and -1 in any other row, and
    # ``gap_excess`` does that for each column's empty cells. It starts as if all cells were empty
    # and subtracts the filled ones, so that one very long row doesn't make all rows expensive.
    excess = Counter[tuple[int, str]]()
    gap_excess = [sum(1 if row.line in lines else -1 for row in rows)] * width
    for row in rows:
        weight = 1 if row.line in lines else -1
        for index, text in filled(row):
            excess[index, text] += weight
            gap_excess[index] -= weight
    gap_columns = {index for index, count in enumerate(gap_excess) if count > 0}
    labels = {cell for cell, count in excess.items() if count > 0 and _is_unknown(cell[1], options)}

    def is_unlike(row: Record) -> bool:
        return any(not row.at(index) for index in gap_columns) or not labels.isdisjoint(filled(row))

    undecided = (row for row in rows if row.line in lines and str(row.line) not in options.lines)
    return [row.line for row in undecided if is_unlike(row)]


def _is_unknown(text: str, options: Reading) -> bool:
    """Whether a text is neither a figure nor a declared name."""
    is_figure = classify_cell(text) != "text" or (split_number(text) and not text[0].isalpha())
    return not (is_figure or is_declared(text, options))


def is_declared(text: str, options: Reading) -> bool:
    """Whether the scenario knows a text as the name of a party or an account."""
    directory = options.directory
    return bool(text in options.names or directory.knows(text) or directory.has_account(text))


def amount_of(table: Table, key: str, record: Record) -> Decimal | None:
    """A row's amount; None if it is unreadable, which its conversion reports."""
    cell = record.cells.get(key)
    try:
        if cell is None or cell.value in NIL:
            return Decimal(0)
        number, unit = table.number(cell)
        if unit and not is_unit(unit) and len(table.marks(key)) == 1:
            return table.figure(cell)[0]  # a word that all amounts share doesn't affect their sum
        return number * (unit_of(unit, table.codes).scale or 1)
    except FileError, ValueError:
        return None
