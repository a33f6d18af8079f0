"""Separates totals and averages from the records of a table, and warns of rows that are parts.

A label such as "Total" only makes a row a candidate. A candidate that fills the columns of a record
is a record. Any other must equal the sum of its rows, or the file is refused. A first or last row
that equals the sum of all others is a question, whatever its label.
"""

from __future__ import annotations

import re
from bisect import bisect, bisect_left
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from decimal import Decimal
from functools import partial
from itertools import accumulate, starmap
from typing import Final, Literal

from scenarios.errors import quoted
from scenarios.files.formats import written
from scenarios.files.header import Column, Header
from scenarios.files.headerless import kind_of
from scenarios.files.money_words import is_unit, unit_of
from scenarios.files.options import OptionNeeded, Reading
from scenarios.files.records import NIL, SECTION, Record, Table
from scenarios.files.remedies import abridged
from scenarios.files.sheets import FileError, folded, words
from scenarios.files.summary import listed
from scenarios.syntax.toml_writer import inline

_OF: Final = r"( (of|all|bids?|amounts?|balances?|offered|price|yield|rate))*"
_SUM: Final = r"(sub[ -]?|grand )?totals?|sum|summe|gesamt|insgesamt|totale|totaal"
_TOTAL: Final = re.compile(f"({_SUM}){_OF}")
_STATISTIC: Final = re.compile(f"((weighted )?average|mean|cut off){_OF}")
_LABEL: Final = re.compile(rf"(?i)(?<![\w/-])({_SUM}|average|mean|cut.off)(?![\w/]|-\w)")
_IN_TOTALS_TOO: Final = ("amount", "asset", "isin", "currency", "unit")
"""The fields that total rows fill too, and that therefore can't distinguish them from records."""
_PARTIES: Final = ("owner", "account", "dealer", "from")
_ANSWERS: Final = 'if it is no total, answer "record"; to leave it out'


class _Sums:
    """The sums of groups of rows, between ``bounds``: the lines of headings and totals."""

    def __init__(
        self, rows: list[Record], bounds: list[int], value: Callable[[Record], Decimal | None]
    ) -> None:
        self._rows, self._lines = rows, [it.line for it in rows]
        self._ends, self.value = sorted(bounds), value
        values = list(map(value, rows))
        self.is_known: Final = None not in values
        self._values = [it or Decimal(0) for it in values]
        self._sums = list(accumulate(self._values, initial=Decimal(0)))
        self._bounds = sorted({0, len(rows), *(bisect(self._lines, it) for it in bounds)})
        self._by_sum = {self._sums[it]: it for it in self._bounds}
        self._by_cell: dict[str, Decimal] | None = None

    def closes_group(self, record: Record) -> bool:
        """Whether a row is the last before a heading, a total or the end of the table."""
        rows, ends = (
            it[(n := bisect(it, record.line)) : n + 1] for it in (self._lines, self._ends)
        )
        return not rows or bool(ends and ends < rows)

    def _group(self, record: Record) -> list[int]:
        """The start and end of the adjacent rows that add up to a total; empty if none do."""
        here, total = bisect(self._lines, record.line), self.value(record) or 0
        ends = (self._by_sum.get(self._sums[here] + it) for it in (-total, total))
        return next((sorted((here, it)) for it in ends if it is not None), [])

    def outside(self, totals: Iterable[Record]) -> list[int]:
        """The lines below the first of ``totals`` that none of them includes. A total without an
        exact group includes the rows above it or, at the top, all rows."""
        included, first = bytearray(len(self._rows)), len(self._rows)
        for total in totals:
            start, end = self._group(total) or (0, bisect(self._lines, total.line) or len(included))
            included[start:end] = b"\1" * (end - start)
            first = min(first, bisect(self._lines, total.line))
        return [it for n, it in enumerate(self._lines) if n >= first and not included[n]]

    def rows_of(self, record: Record) -> int:
        """The size of a group of rows whose sum equals ``record``'s amount; 0 if there is none."""
        if not (total := self.value(record)):
            return 0
        if group := self._group(record):
            return max(1, group[1] - group[0])
        for expected, count in self.nearest(record):  # a spreadsheet adds floats
            if abs(total - expected) <= min(abs(total).scaleb(-12), Decimal("0.005")):
                return count
        if self._by_cell is None:  # "Total USD" adds the rows with that cell
            self._by_cell = defaultdict(Decimal)
            for row, value in zip(self._rows, self._values, strict=True):
                for cell in {*row.row}:
                    self._by_cell[words(cell)] += value
        named = (
            _LABEL.sub("", words(cell)).strip() for cell in record.row if not written(str(cell))
        )
        return 2 * any(it and self._by_cell.get(it) == total for it in named)

    def nearest(self, record: Record) -> list[tuple[Decimal, int]]:
        """(sum, row count) of the group of rows next to a total row, and of the whole table."""
        here = bisect(self._lines, record.line)
        index = max(1, bisect_left(self._bounds, here))
        spans = (self._bounds[index - 1 : index + 1], (0, len(self._rows)))
        return [(self._sums[last] - self._sums[first], last - first) for first, last in spans]


def without_totals(
    found: Table,
    columns: tuple[Column, ...],
    skipped: list[Record],
    notes: list[int],
    options: Reading,
) -> list[Record]:
    """The records without totals and averages. A total may include the rows that are ``skipped``.
    ``notes`` are the lines of headings and notes. Only the sections that ``where`` selects are
    judged. Raises ``OptionNeeded``."""
    key = next((it.key for it in columns if it.summed), "")
    labels = {r.line: it for r in found.records if (it := _label(r, key, options)) is not None}
    plain = [it for it in found.records if it.line not in labels]
    wanted = options.where.get(SECTION, "")
    sections = {*map(folded, (wanted, *wanted.split("|")))}
    chosen = [it for it in found.records if wanted and folded(it.section) in sections]
    chosen = chosen or list(found.records)
    peers = [it for it in chosen if it.line not in labels] or plain
    if not labels or not plain:
        return list(found.records)
    numeric, value = {it.key for it in columns if it.numeric}, partial(_value, found, key)
    fields = {it for it in plain[0].cells if all(it in r.cells and r.cells[it].line for r in plain)}
    sums = _Sums(plain, [*notes, *labels], value)
    chosen_lines = {it.line for it in chosen}
    for record in [it for it in found.records if it.line in labels]:
        if _is_complete(record, labels[record.line], fields, numeric):
            label = labels.pop(record.line)
            if record.line in chosen_lines:
                _question_complete(record, label, sums, options)
    rows = [it for it in found.records if it.line not in labels]
    others = [it for it in skipped if _label(it, key, options) is None]
    bounds = [*notes, *labels, *{it.line for it in skipped} - {it.line for it in others}]
    with_skipped = [sorted((*rows, *others), key=lambda it: it.line)] if others else []
    ledgers = [_Sums(it, bounds, value) for it in (rows, *with_skipped)]
    usual = [n for n in range(len(peers[0].row)) if all(it.at(n) for it in peers)]
    verdicts = {
        it.line: _judged(it, labels[it.line], usual, ledgers, options)
        for it in chosen
        if it.line in labels
    }
    if unsure := [line for line, it in verdicts.items() if it == "likely total"]:
        text = f"taken for totals or averages: {listed(quoted(labels[it]) for it in unsure)}"
        options.doubt(text, _ANSWERS, unsure[0], lines={str(it): "total" for it in unsure})
    if dropped := [line for line, it in verdicts.items() if it != "record"]:
        options.summary.note(f"skipped as totals: line {listed(dropped)}")
    return [it for it in found.records if verdicts.get(it.line, "record") == "record"]


def _judged(
    record: Record, label: str, usual: list[int], ledgers: list[_Sums], options: Reading
) -> Literal["record", "likely total", "total"]:
    """Decide if an incomplete row is a total or a record; records fill the ``usual`` columns."""
    total, is_plain = ledgers[0].value(record), bool(_TOTAL.fullmatch(words(label)))
    count = max(it.rows_of(record) for it in ledgers)
    has_gap = any(record.at(n) in ("", *NIL) for n in usual)
    if not label:
        return "total" if count and has_gap else "record"
    can_be_checked = total and all(it.is_known for it in ledgers)
    if _STATISTIC.fullmatch(words(label)) or (is_plain and not can_be_checked):
        return "total" if has_gap or (is_plain and "amount" in record.cells) else "likely total"
    if not total or not re.search(f"(?i){_SUM}", label):
        return "record"
    if not count:
        _question_difference(record, label, total, ledgers[0], options)
    elif count == 1 and not (has_gap or ledgers[0].closes_group(record)):  # likely a coincidence
        raise _total_or_record(f"{quoted(label)} may be a total", record)
    return "total" if has_gap or is_plain or not count else "likely total"


def _question_complete(record: Record, label: str, sums: _Sums, options: Reading) -> None:
    """Report a row that looks like a complete record, but equals the sum of other rows."""
    count = sums.rows_of(record)
    if count and _TOTAL.fullmatch(words(label)):
        text = f"{quoted(label)} is the sum of its rows, but also a complete row"
        raise _total_or_record(text, record)
    if count > 1:
        options.summary.warn(f"{quoted(label)} is read as a row, but equals the sum of other rows")


def _question_difference(
    record: Record, label: str, total: Decimal, sums: _Sums, options: Reading
) -> None:
    """Raises ``OptionNeeded`` for a total that differs from its rows. Under schema 1, a difference
    that their rounding may explain is a warning."""
    expected, count = min(sums.nearest(record), key=lambda it: abs(it[0] - total))
    text = f"{quoted(label)} may be a total, but is {total:,f} where its rows add up to "
    text += f"{expected:,f}, a difference of {total - expected:+,f}"
    last_digit = Decimal(1).scaleb(int(total.as_tuple().exponent))
    if options.is_strict or 2 * abs(total - expected) > count * last_digit:
        raise _total_or_record(f"{text}; look for missing or wrong rows", record)
    options.summary.warn(text)


def _total_or_record(cause: str, record: Record) -> OptionNeeded:
    return OptionNeeded(f"{cause}; {_ANSWERS}", record.line, lines={str(record.line): "total"})


def question_sum(found: Table, columns: tuple[Column, ...], options: Reading) -> None:
    """Report a last or first row that equals the sum of the others, apart from their rounding,
    or any that equals the sum of those above, unless it is certainly a record."""
    key, rows = next((it.key for it in columns if it.summed), ""), found.records
    if not key or "time" in found.headers or len(rows) < 3:
        return
    values = [_value(found, key, it) or Decimal(0) for it in rows]
    sums, last = list(accumulate(values)), len(rows) - 1
    for index in (last, 0, *range(2, last)) if len(rows) > 3 else (last,):
        record, total, end = rows[index], values[index], index or last
        rounding = (end + 1) * Decimal(1).scaleb(int(total.as_tuple().exponent)) / 2
        is_sum = total > 0 and abs(sums[end] - 2 * total) <= min(rounding, total / 1000)
        if is_sum and not _is_record(record, rows, options):
            report = options.doubt if end == last else options.warn
            cause = f"{quoted(' '.join(map(str, record.row)))} equals the sum of the "
            cause += "other rows" if end == last else "rows above"
            report(cause, _ANSWERS, record.line, lines={str(record.line): "total"})


def doubt_parts(
    found: Table, left_out: list[Record], header: Header, read: set[int], options: Reading
) -> None:
    """Warn of the lines among those ``read`` that may be parts of others, like "of which"."""
    value, below = partial(_value, found, "amount"), []
    if totals := list(filter(value, left_out)):
        bounds = [it.line for it in found.remarks] + [it.line for it in totals]
        sums = _Sums(list(found.records), bounds, value)
        below = sums.outside(r for r in totals if str(r.line) in options.lines or sums.rows_of(r))
    lines = [n for n in read & {*below, *_indented(header, read)} if str(n) not in options.lines]
    doubted = abridged(sorted(lines))
    if answers := {str(it): "record" for it in doubted if str(it) not in options.lines}:
        cause = "a row below a total, or indented under another, may repeat a part of other rows"
        question = f"to keep such rows, set lines = {inline(answers)}; to leave them out"
        options.warn(cause, question, min(lines), skip=doubted)


def _indented(header: Header, read: set[int]) -> Iterator[int]:
    """Yield the lines whose party is indented under that of a line that is ``read``."""
    columns = [n for n, (key, _) in header.places.items() if key in _PARTIES]
    parents: list[tuple[int, int]] = []
    for row in header.sheet.rows[header.index + 1 :]:
        depth = sum(it for n, it in enumerate(row.indents) if n in columns)
        parents = [it for it in parents if it[0] < depth]
        yield from (row.line for _, line in parents if line in read)
        parents.append((depth, row.line))


def _is_record(record: Record, rows: tuple[Record, ...], options: Reading) -> bool:
    """Whether an option says so, or the row has no gap and no text that could be a label."""
    directory, others = options.directory, [it for it in rows if it is not record]

    def is_usual(index: int, text: str) -> bool:
        if not text:
            return not all(it.at(index) for it in others)
        is_known = text in options.names or directory.party(text) or directory.has_account(text)
        is_figure = kind_of(text) != "text" or (written(text) and not text[0].isalpha())
        return bool(is_known or is_figure) or any(it.at(index) == text for it in others)

    cells = map(record.at, range(len(others[0].row)))
    return str(record.line) in options.lines or all(starmap(is_usual, enumerate(cells)))


def _value(found: Table, key: str, record: Record) -> Decimal | None:
    """A row's amount; None if it is unreadable, which its conversion reports."""
    cell = record.cells.get(key)
    try:
        if cell is None or cell.value in NIL:
            return Decimal(0)
        number, unit = found.number(cell)
        if unit and not is_unit(unit) and len(found.marks(key)) == 1:
            return found.figure(cell)[0]  # a word that all amounts share doesn't affect their sum
        return number * (unit_of(unit).scale or 1)
    except (FileError, ValueError):
        return None


def _label(record: Record, key: str, options: Reading) -> str | None:
    """A row's label, such as "Total", or None; empty if only the column ``key`` is filled."""
    if options.lines.get(str(record.line)) == "record":
        return None
    filled = [cell for cell in record.row if cell != ""]
    if len(filled) == 1 and key in record.cells:
        return ""
    directory = options.directory
    for cell in (*filled[:1], *(it.value for it in record.cells.values() if it.line)):
        if isinstance(cell, str) and _LABEL.search(cell) and cell not in options.names:
            return None if directory.party(cell) or directory.has_account(cell) else cell
    return None


def _is_complete(record: Record, label: str, fields: set[str], numeric: set[str]) -> bool:
    """Whether a row fills all ``fields`` of a record, including one that a total leaves empty."""
    own = {key: it.value for key, it in record.cells.items() if it.line and it.value not in NIL}
    is_summary = _TOTAL.fullmatch(words(label)) or _STATISTIC.fullmatch(words(label))
    shared = {*_IN_TOTALS_TOO, *(numeric if is_summary else ())}
    return fields <= own.keys() and any(
        key not in shared and value != label for key, value in own.items()
    )
