"""Finds runs of rows that a table repeats more often than chance explains.

Two overlapping exports that were pasted together give such runs. The readers of logs and balances
warn of them, because each copy would count again.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Any, Final

from scenarios.files.headerless import counts_rows
from scenarios.files.records import Table

Row = dict[str, Any]

_LONG_RUN: Final = 5
"""The fewest different rows in a run that is reported; three suffice if they are all the rows."""
_MAX_CHANCE: Final = 0.001
"""The accepted probability that a table has such a run by coincidence."""


def copied_runs(rows: Sequence[Row], table: Table, owner: str) -> Iterator[tuple[Row, int, int]]:
    """Yield (row, its line, the line of its original) for each copy.

    The copies may be in a block, or sorted among the originals. ``rows`` are the converted records
    of ``table``, and ``owner`` names a field in which equal rows must agree too.
    """
    records = table.records
    # A column of row numbers is disregarded. Any other unread column, such as a date, may tell
    # standing orders apart.
    serial = next(
        (n for n in table.unread if counts_rows([record.at(n) for record in records])), None
    )
    equals: dict[object, list[int]] = {}
    for index, record in enumerate(records):
        cells = record.row if serial is None else record.row[:serial] + record.row[serial + 1 :]
        equals.setdefault((cells, rows[index][owner]), []).append(index)
    sizes = Counter(len(group) for group in equals.values() if len(group) > 1)
    if not sizes:
        return
    # The usual size of a group of equal rows is taken as the number of times that a run occurs.
    [(times, _)] = sizes.most_common(1)
    stretches = groupby(equals.values(), key=lambda group: len(group) % times == 0)
    runs = [list(run) for is_copied, run in stretches if is_copied]
    runs = [run for run in runs if len(run) >= _LONG_RUN or len(run) == len(equals) >= 3]
    # The rest of the table shows how often its rows are equal by coincidence.
    in_runs = sum(map(len, runs))
    chance = (sizes.total() - in_runs) / max(1, len(equals) - in_runs)
    for run in runs:
        if len(equals) * chance ** len(run) < _MAX_CHANCE:
            for group in run:
                for index in group[len(group) // times :]:
                    yield rows[index], records[index].line, records[group[0]].line
