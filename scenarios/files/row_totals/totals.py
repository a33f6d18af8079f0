"""Separates totals and averages from the *records*, the genuine rows of a data file's table.

A total that is read as a record would count the money twice. But a label such as "Total" is not
proof, because a firm may have that name. So a labelled row is judged by its other cells:

- If it fills all the columns that records fill, it is a record.
- Otherwise it must equal the sum of a group of rows, and is then dropped as a total.
- In doubt, loading fails with a *question* (``OptionNeeded``), which the option ``lines`` answers.
  The same goes for an unlabelled first or last row that equals the sum of all others.

The option ``where`` selects rows later, and only those may raise a question. So questions are
collected in ``Doubts`` first. Under version 1 of the scenario format, some of them only warn.
"""

import re
from collections.abc import Collection
from decimal import Decimal
from functools import partial
from typing import Final, Literal

from scenarios.errors import quoted
from scenarios.files.decoding.sheets import filter_key, words
from scenarios.files.header import Column
from scenarios.files.options import OptionNeeded, Reading
from scenarios.files.records import NIL, SECTION, Record, Table
from scenarios.files.row_totals.coincidences import are_coincidences
from scenarios.files.row_totals.sums import (
    LABEL,
    SUM,
    Sums,
    agrees,
    amount_of,
    is_declared,
    mismatch,
    possible_sums,
    rounding_error,
    unlike_records,
)
from scenarios.support.short_lists import join_capped
from scenarios.tables.meanings import Meanings

_OF: Final = r"( (of|all|bids?|amounts?|balances?|offered|price|yield|rate))*"
_TOTAL: Final = re.compile(f"({SUM}){_OF}")
STATISTIC: Final = re.compile(f"((weighted )?average|mean|cut off){_OF}")
_IN_TOTALS_TOO: Final = ("amount", "asset", "isin", "currency", "unit")
"""The fields that total rows fill too, and that therefore can't distinguish them from records."""
_FIGURES_OF_LOGS: Final = ("quantity", "paid", "received")
ANSWERS: Final = 'if it is no total, answer "record"; to leave it out'


class _TotalOrRecordError(OptionNeeded):
    """The question whether a row is a total. ``others`` are the lines of possible subtotals."""

    def __init__(self, cause: str, record: Record, *others: int) -> None:
        answers = {str(line): "total" for line in (*others, record.line)}
        super().__init__(f"{cause}; {ANSWERS}", record.line, lines=answers)
        self.cause: Final = cause


class Doubts:
    """The rows that may be totals or records. They are kept as records until ``ask`` is called."""

    def __init__(self) -> None:
        self.questions: Final[dict[int, _TotalOrRecordError]] = {}
        self.likely_totals: Final[dict[int, str]] = {}
        """Line -> label of each row that is probably a total or an average."""

    @property
    def lines(self) -> set[int]:
        return self.questions.keys() | self.likely_totals.keys()

    def ask(self, selected: Collection[int], options: Reading) -> None:
        """Raises ``OptionNeeded`` if there is a doubt about one of the ``selected`` lines."""
        for line, question in self.questions.items():
            if line in selected:
                raise question
        labels = {line: label for line, label in self.likely_totals.items() if line in selected}
        _report_likely_totals(labels, options)

    def check_total_of_groups(
        self, record: Record, group_columns: list[int], options: Reading
    ) -> None:
        """Doubt a possible total that ``where`` left out, unless its ``group_columns`` name
        another group. It may be a grand total, whose mismatch would show that selected rows are
        missing."""
        groups = map(record.at, group_columns)
        if all(not group or LABEL.search(group) for group in groups):
            cause = self.questions[record.line].cause
            options.doubt(cause, "to ignore this row", record.line, skip=[record.line])


def without_totals(
    table: Table,
    columns: tuple[Column, ...],
    skipped: list[Record],
    notes: list[int],
    options: Reading,
) -> tuple[list[Record], Doubts]:
    """Return the records without totals and averages, and the doubtful rows.

    ``skipped`` are rows that the user left out, but that a total may include. ``notes`` are the
    line numbers of headings and notes. Only the sections that ``where`` selects are judged.
    """
    doubts = Doubts()
    key = next((column.key for column in columns if column.summed), "")
    labels = {
        row.line: text for row in table.records if (text := _label(row, key, options)) is not None
    }
    plain = [row for row in table.records if row.line not in labels]
    wanted = options.where.get(SECTION, "")
    sections = {*map(filter_key, (wanted, *wanted.split("|")))}
    chosen = [row for row in table.records if wanted and filter_key(row.section) in sections]
    chosen = chosen or list(table.records)
    peers = [row for row in chosen if row.line not in labels] or plain
    if not labels or not plain:
        return list(table.records), doubts
    numeric = {column.key for column in columns if column.numeric}
    value = partial(amount_of, table, key)
    # The fields that every unlabelled row fills. A labelled row that fills them too is a record.
    fields = {
        field
        for field in plain[0].cells
        if all(field in row.cells and row.cells[field].line for row in plain)
    }
    sums = Sums(plain, [*notes, *labels], value)
    chosen_lines = {row.line for row in chosen}
    for record in [row for row in table.records if row.line in labels]:
        if _is_complete(record, labels[record.line], fields, numeric):
            label = labels.pop(record.line)
            try:
                if record.line in chosen_lines:
                    _report_record_like_sum(record, label, sums, options)
            except _TotalOrRecordError as question:
                doubts.questions[record.line] = question
    # Compare the remaining labelled rows with the sums of the records.
    rows = [row for row in table.records if row.line not in labels]
    others = [row for row in skipped if _label(row, key, options) is None]
    bounds = [*notes, *labels, *{row.line for row in skipped} - {row.line for row in others}]
    all_sums = possible_sums(rows, others, bounds, value)
    usual = [n for n in range(len(peers[0].row)) if all(row.at(n) for row in peers)]
    verdicts = {}
    for record in (row for row in chosen if row.line in labels):
        try:
            verdicts[record.line] = _classify(record, labels[record.line], usual, all_sums, options)
        except _TotalOrRecordError as question:
            doubts.questions[record.line] = question
    likely = {line: labels[line] for line, verdict in verdicts.items() if verdict == "likely total"}
    if options.is_strict:
        doubts.likely_totals.update(likely)
    else:  # Version 1 of the scenario format drops them with a warning.
        _report_likely_totals(likely, options)
    dropped = {line for line, verdict in verdicts.items() if verdict != "record"} - doubts.lines
    if dropped:
        options.summary.note(f"skipped as totals: line {join_capped(sorted(dropped))}")
    return [row for row in table.records if row.line not in dropped], doubts


def _report_likely_totals(labels: dict[int, str], options: Reading) -> None:
    if labels:
        text = f"taken for totals or averages: {join_capped(map(quoted, labels.values()))}"
        options.doubt(
            text,
            ANSWERS,
            min(labels),
            since=Meanings.strict_files,
            lines={str(line): "total" for line in labels},
        )


def _classify(
    record: Record, label: str, usual: list[int], all_sums: list[Sums], options: Reading
) -> Literal["record", "likely total", "total"]:
    """Decide whether a labelled row that lacks some fields is a total or a record.

    ``usual`` are the columns that all records fill. ``all_sums`` has each way to add the rows up.
    """
    total, is_plain = all_sums[0].value(record), bool(_TOTAL.fullmatch(words(label)))
    count = max(sums.rows_of(record) for sums in all_sums)  # the rows that add up to it; 0 if none
    has_gap = any(record.at(n) in ("", *NIL) for n in usual)
    if not label:
        return "total" if count and has_gap else "record"
    can_be_checked = total and all(sums.is_known for sums in all_sums)
    if STATISTIC.fullmatch(words(label)) or (is_plain and not can_be_checked):
        return "total" if has_gap or (is_plain and "amount" in record.cells) else "likely total"
    if not total or not re.search(f"(?i){SUM}", label):
        return "record"
    if not count:
        _report_total_mismatch(record, label, all_sums[0], options)
    elif count == 1 and not (has_gap or all_sums[0].closes_group(record)):  # likely a coincidence
        raise _TotalOrRecordError(f"{quoted(label)} may be a total", record)
    return "total" if has_gap or is_plain or not count else "likely total"


def _report_record_like_sum(record: Record, label: str, sums: Sums, options: Reading) -> None:
    """Report a row that looks like a complete record, but equals the sum of other rows."""
    count = sums.rows_of(record)
    if count and _TOTAL.fullmatch(words(label)):
        text = f"{quoted(label)} is the sum of its rows, but also a complete row"
        raise _TotalOrRecordError(text, record)
    if count > 1:
        cause = f"{quoted(label)} is a complete row, but equals the sum of other rows"
        options.doubt(cause, ANSWERS, record.line, lines={str(record.line): "total"})


def _report_total_mismatch(record: Record, label: str, sums: Sums, options: Reading) -> None:
    """Raises ``OptionNeeded`` for a total that differs from the sum of its rows. Unless reading is
    strict, a difference that rounding can explain only gives a warning."""
    total, expected, count = sums.difference(record)
    text = f"{quoted(label)} may be a total, but {mismatch(total, expected)}"
    if options.is_strict or abs(total - expected) > rounding_error(total, count):
        lines = sums.subtotals(set(), options) if expected > total else []
        text += f"; subtotals may be on line {join_capped(lines)}" if lines else ""
        raise _TotalOrRecordError(f"{text}; look for missing or wrong rows", record, *lines)
    options.summary.warn(text)


def report_sum_row(table: Table, rows: list[Record], options: Reading) -> bool:
    """Report a last or first row that equals the sum of the others; return whether there is one."""
    if "time" in table.headers or len(rows) < 3:
        return False
    value = partial(amount_of, table, "amount")
    values = [value(row) or Decimal(0) for row in rows]
    for index in (-1, 0) if len(rows) > 3 else (-1,):
        record, total = rows[index], values[index]
        is_sum = agrees(total, sum(values) - total, len(rows) - 1)
        others = [row for row in rows if row is not record]
        is_unlike = is_sum and unlike_records([record.line], rows, options)
        if is_unlike and not are_coincidences([(record, others)], rows, value):
            cause = f"{quoted(' '.join(map(str, record.row)))} equals the sum of the other rows"
            options.doubt(
                cause,
                ANSWERS,
                record.line,
                since=Meanings.strict_files,
                lines={str(record.line): "total"},
            )
            return True
    return False


def refuse_rows_without_time(log: Table, options: Reading) -> None:
    """Raises ``OptionNeeded`` for rows of a payment log that have only a label and amounts, but no
    time. They are probably totals, with a label in a language that ``LABEL`` doesn't cover."""
    if options.unreadable:
        return
    labels = {}
    for record in log.records:
        time = record.cells.get("time")
        if (time and any(map(str.isdecimal, time.text))) or str(record.line) in options.lines:
            continue
        columns = {key: cell.column for key, cell in record.cells.items() if cell.line}
        figures = {columns[key] for key in (*_IN_TOTALS_TOO, *_FIGURES_OF_LOGS) if key in columns}
        texts = [
            str(cell) for n, cell in enumerate(record.row, 1) if cell != "" and n not in figures
        ]
        if figures and len(texts) == 1 and not is_declared(texts[0], options):
            labels[record.line] = texts[0]
    if labels:
        text = (
            f"{join_capped(map(quoted, dict.fromkeys(labels.values())))} has an amount but no time"
        )
        text += "; complete the row or, if it is a total"
        raise OptionNeeded(text, min(labels), lines={str(line): "total" for line in labels})


def _label(record: Record, key: str, options: Reading) -> str | None:
    """A row's label, such as "Total", or None if it has none. A row with nothing but a number in
    the summed column ``key`` may be a total too, and gets the label ""."""
    if options.lines.get(str(record.line)) == "record":
        return None
    filled = [cell for cell in record.row if cell != ""]
    if len(filled) == 1 and key in record.cells:
        return ""
    for cell in (*filled[:1], *(entry.value for entry in record.cells.values() if entry.line)):
        if isinstance(cell, str) and LABEL.search(cell) and cell not in options.names:
            return None if is_declared(cell, options) else cell
    return None


def _is_complete(record: Record, label: str, fields: set[str], numeric: set[str]) -> bool:
    """Whether a row fills all ``fields`` of a record, including one that a total leaves empty."""
    filled = {
        key: cell.value for key, cell in record.cells.items() if cell.line and cell.value not in NIL
    }
    is_summary = _TOTAL.fullmatch(words(label)) or STATISTIC.fullmatch(words(label))
    shared = {*_IN_TOTALS_TOO, *(numeric if is_summary else ())}
    return fields <= filled.keys() and any(
        key not in shared and value != label for key, value in filled.items()
    )
