"""Finds runs of rows that a table repeats more often than chance explains.

If a user pastes two overlapping exports together, a *run* of consecutive rows appears twice, as in
A B C D E A B C D E. The readers of registers, logs and bid books doubt such a file, because each
copy would count. A few equal rows are no sign of it, since a holder can really have two equal lots,
and a bank can make two equal payments.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Final

from scenarios.files.headerless import are_row_numbers
from scenarios.files.options import Reading
from scenarios.files.records import Table
from scenarios.support.short_lists import join_capped

_LONG_RUN: Final = 5
"""The minimum number of distinct rows in a reported run; three suffice if they are the whole
table."""
_MAX_CHANCE: Final = 0.001
"""The accepted probability that a table has such a run by coincidence."""


def doubt_copied_rows(
    keys: Sequence[object], table: Table, options: Reading, *, effect: str
) -> None:
    """Doubt the runs of copied rows. ``keys`` has, for each record, what its cells may not show,
    such as the account that a heading gives it. ``effect`` says what the copies would do."""
    copies = dict(copied_runs(keys, table))
    pairs = join_capped((f"line {line} repeats line {first}" for line, first in copies.items()), 3)
    options.doubt_rows(f"a run of rows repeats earlier rows, and {effect} ({pairs})", copies)


def copied_runs(keys: Sequence[object], table: Table) -> Iterator[tuple[int, int]]:
    """Yield (its line, the line of its original) for each copy.

    The copies may follow in a block, or be sorted among the originals. Two rows are equal if their
    cells and their ``keys`` are.
    """
    records = table.records
    # Ignore a column of row numbers, which differs even in copies. Other unread columns do count: a
    # date, for example, may be all that distinguishes two lots.
    serial = next(
        (n for n in table.unread if are_row_numbers([record.at(n) for record in records])), None
    )
    # The indexes of each group of equal rows, in order of first appearance.
    equals: dict[object, list[int]] = {}
    for index, record in enumerate(records):
        cells = record.row if serial is None else record.row[:serial] + record.row[serial + 1 :]
        equals.setdefault((cells, keys[index]), []).append(index)
    sizes = Counter(len(group) for group in equals.values() if len(group) > 1)
    if not sizes:
        return
    # The commonest group size is taken as the number of times that the data was pasted. A run is
    # then a sequence of groups whose sizes are multiples of it.
    [(times, _)] = sizes.most_common(1)
    stretches = groupby(equals.values(), key=lambda group: len(group) % times == 0)
    runs = [list(run) for is_copied, run in stretches if is_copied]
    runs = [run for run in runs if len(run) >= _LONG_RUN or len(run) == len(equals) >= 3]
    # Estimate from the rows outside the runs how likely a row is to be repeated by coincidence.
    in_runs = sum(map(len, runs))
    chance = (sizes.total() - in_runs) / max(1, len(equals) - in_runs)
    for run in runs:
        if len(equals) * chance ** len(run) < _MAX_CHANCE:
            for group in run:
                for index in group[len(group) // times :]:
                    yield records[index].line, records[group[0]].line
