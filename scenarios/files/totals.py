"""Separates totals and averages from the records of a table, and warns of rows that are parts.

A label such as "Total" only makes a row a candidate. A candidate that fills the columns of a record
is a record. Any other must equal the sum of its rows, or the file is refused. A first or last row
that equals the sum of all others is a question, whatever its label; any other row that equals the
sum of its group is a warning.
"""

from __future__ import annotations

import re
from bisect import bisect, bisect_left
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from decimal import Decimal
from functools import partial
from itertools import accumulate, compress, product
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
_GROUPING: Final = ("asset", "isin", "currency", "custodian")
_MAX_PASSES: Final = 5
"""The limit on searches for subtotals; each one rules out the coincidences of the one before."""
_ANSWERS: Final = 'if it is no total, answer "record"; to leave it out'

_Value = Callable[[Record], Decimal | None]


class _Sums:
    """The sums of groups of rows, between ``bounds``: the lines of headings and totals."""

    def __init__(self, rows: list[Record], bounds: list[int], value: _Value) -> None:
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

    def included(self, totals: Iterable[Record]) -> set[int]:
        """The lines that ``totals`` include. A total without an exact group includes the rows above
        it or, at the top, all rows."""
        included = bytearray(len(self._rows))
        for total in totals:
            start, end = self._group(total) or (0, bisect(self._lines, total.line) or len(included))
            included[start:end] = b"\1" * (end - start)
        return set(compress(self._lines, included))

    def subtotals(
        self, verified: set[int], options: Reading, passes: int = _MAX_PASSES
    ) -> list[int]:
        """The lines that may be totals in any language. The ``verified`` lines are records."""
        if "time" in self._rows[0].cells:
            return []
        sizes = self._group_sizes(verified)
        lines = _unlike_records(sizes, self._rows, options)
        if passes > 1 and (coincidences := sizes.keys() - lines):
            return self.subtotals(verified | coincidences, options, passes - 1)
        return lines if any(sizes[it] > 1 for it in lines) else []

    def _group_sizes(self, records: set[int]) -> dict[int, int]:
        """Map each line that equals the sum of the rows above it, back to a bound or to another
        such line, to the number of these rows. Lines in ``records`` are never sums."""
        sums, starts, bounds = [Decimal(0)], list[int](), set(self._bounds)
        sizes, repeats = dict[int, int](), list[tuple[int, int]]()
        for index, (line, value) in enumerate(zip(self._lines, self._values, strict=True)):
            end = len(sums) - 1
            if index in bounds or self._lines[index - 1] in sizes:
                starts.append(end)
            near = bisect_left(starts, sums[end] - value, key=sums.__getitem__)
            for start in () if line in records else starts[max(0, near - 1) : near + 1]:
                if _agrees(value, sums[end] - sums[start], end - start):
                    sizes[line] = end - start
            size = sizes.get(line, 0)
            if size < 2:  # a row that repeats one other row is a record if a later sum includes it
                sums.append(sums[end] + value)
                repeats += [(end, line)] * size
            while size > 1 and repeats and repeats[-1][0] >= end - size:
                del sizes[repeats.pop()[1]]
        return sizes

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

    def difference(self, record: Record) -> tuple[Decimal, Decimal, int]:
        """A non-zero total, and the sum and row count of the group that is closest in ratio."""
        total = self.value(record) or Decimal(0)
        groups = self.nearest(record)
        return total, *min(groups, key=lambda it: abs(it[0] - total) / (abs(it[0]) + abs(total)))


def _rounding(total: Decimal, count: int) -> Decimal:
    """The largest error of ``count`` numbers that are rounded like ``total``."""
    return count * Decimal(1).scaleb(int(total.as_tuple().exponent)) / 2


def _agrees(total: Decimal, expected: Decimal, count: int) -> bool:
    """Whether ``total`` is the sum of ``count`` rows, apart from rounding of at most 0.1 %."""
    error = abs(total - expected)
    return total > 0 and 1000 * error <= total and error <= _rounding(total, count + 1)


def _mismatch(total: Decimal, expected: Decimal) -> str:
    text = f"is {total:,f} where its rows add up to {expected:,f}"
    return f"{text}, a difference of {total - expected:+,f}"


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
    ledgers = _ledgers(rows, others, bounds, value)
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


def _ledgers(
    rows: list[Record], skipped: list[Record], bounds: list[int], value: _Value
) -> list[_Sums]:
    """The sums of ``rows`` without and with the ``skipped`` ones, which a total may include."""
    with_skipped = [sorted((*rows, *skipped), key=lambda it: it.line)] if skipped else []
    return [_Sums(it, bounds, value) for it in (rows, *with_skipped)]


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
        _question_difference(record, label, ledgers[0], options)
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


def _question_difference(record: Record, label: str, sums: _Sums, options: Reading) -> None:
    """Raises ``OptionNeeded`` for a total that differs from its rows. Under schema 1, a difference
    that their rounding may explain is a warning."""
    total, expected, count = sums.difference(record)
    text = f"{quoted(label)} may be a total, but {_mismatch(total, expected)}"
    if options.is_strict or abs(total - expected) > _rounding(total, count):
        lines = sums.subtotals(set(), options) if expected > total else []
        text += f"; subtotals may be on line {listed(lines)}" if lines else ""
        raise _total_or_record(f"{text}; look for missing or wrong rows", record, *lines)
    options.summary.warn(text)


def _total_or_record(cause: str, record: Record, *others: int) -> OptionNeeded:
    answers = {str(it): "total" for it in (*others, record.line)}
    return OptionNeeded(f"{cause}; {_ANSWERS}", record.line, lines=answers)


def question_sum(table: Table, rows: list[Record], options: Reading) -> bool:
    """Report a last or first row that equals the sum of the others; return whether there is one."""
    if "time" in table.headers or len(rows) < 3:
        return False
    values = [_value(table, "amount", it) or Decimal(0) for it in rows]
    for index in (-1, 0) if len(rows) > 3 else (-1,):
        record, total = rows[index], values[index]
        is_sum = _agrees(total, sum(values) - total, len(rows) - 1)
        if is_sum and _unlike_records([record.line], rows, options):
            cause = f"{quoted(' '.join(map(str, record.row)))} equals the sum of the other rows"
            options.doubt(cause, _ANSWERS, record.line, lines={str(record.line): "total"})
            return True
    return False


def doubt_double_counting(
    table: Table,
    totals: list[Record],
    skipped: list[Record],
    read: set[int],
    header: Header,
    options: Reading,
) -> None:
    """Warn of the lines among those ``read`` that may be sums or parts of others, and of the
    ``totals`` that an option names but that differ from their rows."""
    value, rows = partial(_value, table, "amount"), list(table.records)
    parts, totals = set(_indented(header, read)), list(filter(value, totals))
    if totals or "time" not in table.headers:
        firsts = {
            r.cells[k].value: r.line - 1 for r in rows[::-1] for k in _GROUPING if k in r.cells
        }
        bounds = [*(it.line for it in table.remarks), *(it.line for it in totals), *firsts.values()]
        sums, *_ = ledgers = _ledgers(rows, skipped, bounds, value)
        totals = [it for it in totals if _verify(it, ledgers, options)]
        verified = sums.included(totals)
        if lines := [it for it in sums.subtotals(verified, options) if it in read]:
            cause = (
                f"a row that equals the sum of rows above it may be a total (line {listed(lines)})"
            )
            options.warn(cause, _ANSWERS, lines[0], lines={str(it): "total" for it in lines})
        first = min((it.line for it in totals), default=rows[-1].line)
        below = [it for it in read if it > max([first, *lines[-1:]])]
        parts |= {*below, *_subordinate(table, options)} - verified - {*lines}
    lines = sorted(it for it in read & parts if str(it) not in options.lines)
    doubted = abridged(lines)
    if answers := {str(it): "record" for it in doubted if str(it) not in options.lines}:
        cause = (
            "a row below a total, or set off from the one above, may repeat a part of other rows"
        )
        question = f"to keep such rows, set lines = {inline(answers)}; to leave them out"
        options.warn(cause, question, lines[0], skip=doubted)


def _verify(record: Record, ledgers: list[_Sums], options: Reading) -> bool:
    """Whether a total equals its rows. Warn if it doesn't, and only ``lines`` made it a total."""
    if any(it.rows_of(record) or _agrees(*it.difference(record)) for it in ledgers):
        return True
    is_average = any(_STATISTIC.fullmatch(words(it)) for it in record.row)
    if str(record.line) in options.lines and not is_average:
        total, expected, _ = ledgers[0].difference(record)
        cause = f"the total {_mismatch(total, expected)}; look for missing or repeated rows"
        question = "to accept the difference, delete this entry of lines and, in its place"
        options.warn(cause, question, record.line, skip=[record.line])
    return False


def _subordinate(table: Table, options: Reading) -> Iterator[int]:
    """Yield the lines of new holders that have no more than a row above and, unlike that row, have
    a colon, an opening bracket, a first word in lower case, or no id in a first column of ids."""
    ids = [it.at(0) for it in table.records if it.at(0)]
    has_ids = len(set(ids)) == len(ids) > 1 and all(re.search(r"\d$", it) for it in ids)
    parent, usual = None, set[int]()
    for row in (it for it in table.records if "owner" in it.cells):
        name = row.cells["owner"].text
        is_lower = " " in name and name.partition(" ")[0].islower()
        signs = (":" in name, name.startswith("("), is_lower, has_ids and not row.at(0))
        marks = {n for n, it in enumerate(signs) if it}
        if not parent or marks <= usual or _is_declared(name, options):
            parent, usual = row, marks
        elif 0 < (_value(table, "amount", row) or 0) <= (_value(table, "amount", parent) or 0):
            yield row.line


def _indented(header: Header, read: set[int]) -> Iterator[int]:
    """Yield the lines whose party is indented under that of a line that is ``read``."""
    columns = [n for n, (key, _) in header.places.items() if key in _PARTIES]
    parents: list[tuple[int, int]] = []
    for row in header.sheet.rows[header.index + 1 :]:
        depth = sum(it for n, it in enumerate(row.indents) if n in columns)
        parents = [it for it in parents if it[0] < depth]
        yield from (row.line for _, line in parents if line in read)
        parents.append((depth, row.line))


def _unlike_records(lines: Collection[int], rows: Sequence[Record], options: Reading) -> list[int]:
    """Those of ``lines`` with a gap or an unknown text that occurs mainly on these lines, and so
    could be a label. Lines that an option decides are left out."""
    columns = range(next(len(it.row) for it in rows if it.line not in lines) if lines else 0)
    excess = Counter[tuple[int, str]]()
    for row, index in product(rows, columns):
        excess[index, row.at(index)] += 1 if row.line in lines else -1

    def is_label(index: int, text: str) -> bool:
        is_figure = kind_of(text) != "text" or (written(text) and not text[0].isalpha())
        return excess[index, text] > 0 and not (text and (is_figure or _is_declared(text, options)))

    undecided = (it for it in rows if it.line in lines and str(it.line) not in options.lines)
    return [it.line for it in undecided if any(is_label(n, it.at(n)) for n in columns)]


def _is_declared(text: str, options: Reading) -> bool:
    directory = options.directory
    return bool(text in options.names or directory.party(text) or directory.has_account(text))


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
    for cell in (*filled[:1], *(it.value for it in record.cells.values() if it.line)):
        if isinstance(cell, str) and _LABEL.search(cell) and cell not in options.names:
            return None if _is_declared(cell, options) else cell
    return None


def _is_complete(record: Record, label: str, fields: set[str], numeric: set[str]) -> bool:
    """Whether a row fills all ``fields`` of a record, including one that a total leaves empty."""
    own = {key: it.value for key, it in record.cells.items() if it.line and it.value not in NIL}
    is_summary = _TOTAL.fullmatch(words(label)) or _STATISTIC.fullmatch(words(label))
    shared = {*_IN_TOTALS_TOO, *(numeric if is_summary else ())}
    return fields <= own.keys() and any(
        key not in shared and value != label for key, value in own.items()
    )
