"""Doubts the duplicate rows in an imported payment log, as when two exports overlap.

Two genuine payments can have the same time, parties and amount. So a single row counts as a
duplicate only if it has a reference (the payment's id), and that is repeated too. A whole run of
repeated rows is doubted even without references.
"""

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from scenarios.files.options import Reading
from scenarios.files.records import Table, is_placeholder
from scenarios.files.row_totals.copied_rows import doubt_copied_rows
from scenarios.support.short_lists import join_capped
from scenarios.syntax.raw import Raw
from scenarios.values.money import parse_amount

_NO_REFERENCE: Final = re.compile(r"(?i)non?.?ref|not.?provided")
"""Matches what SWIFT and ISO 20022 write in place of a missing reference."""
_ID: Final = re.compile(r"\S*\d\S*")


def check_repeats(rows: Sequence[Raw], table: Table, options: Reading) -> None:
    """Doubt the rows that repeat an earlier one. ``rows`` are ``table``'s converted records."""
    repeats = list(_repeats(rows, table))
    lines = set(options.unconfirmed(line for _, line, _ in repeats))
    totals, pairs = Counter[str](), []
    for row, line, first in repeats:
        if line in lines:
            value = parse_amount(row.get("amount") or row["quantity"], options.decimals)
            totals[value.asset] += value.minor
            pairs.append(f"line {line} repeats line {first}")
    cause = "rows that equal an earlier row, reference included, are sent again: "
    cause += f"{len(pairs):,}, worth {options.summary.amounts(totals)} ({join_capped(pairs, 3)})"
    options.doubt_rows(cause, lines)
    if not lines:
        # A heading or a sheet's name may give the date, and the cells only the time.
        dates = [row.get("date") for row in rows]
        doubt_copied_rows(dates, table, options, effect="is sent again")


def _repeats(rows: Sequence[Raw], table: Table) -> Iterator[tuple[Raw, int, int]]:
    """Yield each repeated row with its line, and the line of the first such row."""
    references = _references(table)
    uses = Counter(references)
    first_lines: dict[object, int] = {}
    for row, record, reference in zip(rows, table.records, references, strict=True):
        if not reference or uses[reference] == 1:
            continue
        if is_placeholder(reference) or _NO_REFERENCE.fullmatch(reference):
            continue
        content = tuple((row | {"reference": reference}).items())
        first = first_lines.setdefault(content, record.line)
        if first != record.line:
            yield row, record.line, first


def _references(table: Table) -> list[str]:
    """Return each record's reference, or "". If the table has no column of references, use instead
    any unused column that has a different id for each distinct row."""
    records = table.records
    if "reference" in table.headers:
        return [
            record.cells["reference"].text if "reference" in record.cells else ""
            for record in records
        ]
    distinct_rows = len({record.row for record in records}) if table.unread else 0
    for index in table.unread:
        cells = [record.at(index) for record in records]
        if 1 < len(set(cells)) == distinct_rows and all(map(_ID.fullmatch, cells)):
            return cells
    return [""] * len(records)
