"""Warns of duplicate rows in an imported payment log, as when two exports overlap.

Two genuine payments can have the same time, parties and amount. So a single row counts as a
duplicate only if its reference (the payment's id) is repeated too. Rows without references count
only if so many in succession are repeated that it can't be chance.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

from scenarios.files.options import Reading
from scenarios.files.records import Table
from scenarios.files.remedies import MAX_SKIPPED, collapse_to_ranges
from scenarios.files.row_totals.copied_rows import Row, copied_runs
from scenarios.files.summary import Proposal
from scenarios.support.short_lists import join_capped
from scenarios.values.money import parse_amount


def warn_of_repeats(rows: Sequence[Row], table: Table, options: Reading) -> None:
    """Add a warning about duplicates to the file's summary, with an option that skips them.
    ``rows`` are the converted records of ``table``."""
    summary = options.summary
    repeats = list(_repeats(rows, table))
    cause = "rows that equal an earlier row, reference included, are sent again: "
    referenced = {line for _, line, _ in repeats}
    # Each repeat is (row, its line, the line of the original).
    if copies := [copy for copy in copied_runs(rows, table, "from") if copy[1] not in referenced]:
        repeats = sorted(repeats + copies, key=lambda repeat: repeat[1])
        cause = "a run of rows repeats earlier rows, as if exports overlap, and is sent again: "
    # The user can confirm a row as genuine, with the option ``lines = { N = "record" }``.
    repeats = [repeat for repeat in repeats if options.lines.get(str(repeat[1])) != "record"]
    if not repeats:
        return
    totals = Counter[str]()
    for row, _, _ in repeats:
        value = parse_amount(row.get("amount") or row["quantity"], options.decimals)
        totals[value.asset] += value.minor
    pairs = join_capped((f"line {line} repeats line {first}" for _, line, first in repeats), 3)
    cause += f"{len(repeats):,}, worth {summary.amounts(totals)} ({pairs})"
    lines = collapse_to_ranges(sorted({line for _, line, _ in repeats}))
    if len(lines) > MAX_SKIPPED:
        summary.warn(f"{cause}; delete the copies, or give each row its own reference")
    elif len(repeats) > MAX_SKIPPED:  # too many for the option lines, which takes no range
        condition = "give each row its own reference or, to leave them out"
        summary.propose(Proposal(cause, condition, {"skip": lines}))
    else:
        keeping = "to keep them", {"lines": {str(line): "record" for _, line, _ in repeats}}
        summary.propose(Proposal(cause, "to leave them out", {"skip": lines}, alternative=keeping))


def _repeats(rows: Sequence[Row], table: Table) -> Iterator[tuple[Row, int, int]]:
    """Yield each repeated row with its line, and the line of the first such row."""
    references = _references(table)
    uses = Counter(references)
    first_lines: dict[object, int] = {}
    for row, record, reference in zip(rows, table.records, references, strict=True):
        if not reference or uses[reference] == 1:
            continue
        content = tuple((row | {"reference": reference}).items())
        first = first_lines.setdefault(content, record.line)
        if first != record.line:
            yield row, record.line, first


def _references(table: Table) -> list[str]:
    """Return each record's reference, or "". If the table has no column of references, use instead
    any unused column that has a different value for each distinct row."""
    records = table.records
    if "reference" in table.headers:
        return [
            record.cells["reference"].text if "reference" in record.cells else ""
            for record in records
        ]
    distinct_rows = len({record.row for record in records}) if table.unread else 0
    for index in table.unread:
        cells = [record.at(index) for record in records]
        if 1 < len(set(cells)) == distinct_rows:
            return cells
    return [""] * len(records)
