"""The table of ``run --vary``: one row per setting.

Columns that don't fit the terminal go into further tables, which repeat the setting columns.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import accumulate
from statistics import median_low
from typing import Final, get_args

from rich.table import Table
from rich.text import Text

from chainsim.planning.setting_labels import headings, labels
from chainsim.planning.variation import Point, Row, Verdict
from scenarios.metrics import METRICS

VERDICTS: Final = get_args(Verdict)
"""All verdicts, from best to worst."""


MAX_LABEL_SHARE: Final = 2
"""The settings' labels are shortened to take at most one part in so many of the width."""


def _per_block(total: Callable[[Row], int]) -> Callable[[Row], int | None]:
    """Turns a run's total into a per-block figure, in integer tenths."""

    def figure(row: Row) -> int | None:
        blocks = row.metrics["height"]
        return (10 * total(row) + blocks // 2) // blocks if blocks else None

    return figure


def _tenths(count: int) -> str:
    return f"{count // 10}.{count % 10}" if count < 1000 else f"{(count + 5) // 10:,}"


COSTS: Final[dict[str, Callable[[Row], int | None]]] = {
    "MB": lambda row: row.bytes_sent // 100_000,
    "msgs": _per_block(lambda row: row.agreement_messages),
    "kB": _per_block(lambda row: row.agreement_bytes // 1000),
    "signed": _per_block(lambda row: row.signatures),
    "checked": _per_block(lambda row: row.verifications),
}
"""The columns after the figures, in tenths; docs/reference/commands.md describes them."""
NOTE: Final = "msgs, kB, signed and checked are per block"


def tables(
    rows: Sequence[Row], width: int, further: Iterable[Sequence[str]] = ()
) -> Iterator[Table]:
    """Tables that fit ``width``, with each setting's median figures and worst verdict.
    ``further`` are columns to show after the verdict: a heading, then a cell per setting."""
    by_point: dict[Point, list[Row]] = {}
    for row in rows:
        by_point.setdefault(row.point, []).append(row)
    groups = by_point.values()
    settings = list(zip(headings(rows[0].point), *labels(list(by_point)), strict=True))
    figures = [("verdict", *map(_verdict, groups)), *further]
    for name, metric in METRICS.items():
        if metric.column:
            figures.append((metric.column, *(_figure(name, runs) for runs in groups)))
    figures += [(name, *(_cost(cost, runs) for runs in groups)) for name, cost in COSTS.items()]
    widest = max(len(cell) for column in figures for cell in column)
    settings = _shortened(settings, min(width // MAX_LABEL_SHARE, width - widest - 1))
    while figures:
        fitting = _fitting([*settings, *figures], width) - len(settings)
        here, figures = figures[: max(1, fitting)], figures[max(1, fitting) :]
        yield _table([*settings, *here])


def _fitting(columns: Iterable[Sequence[str]], width: int) -> int:
    """The number of leading columns that fit in ``width``, separated by one space."""
    ends = accumulate(max(map(len, column)) + 1 for column in columns)
    return sum(end - 1 <= width for end in ends)


def _table(columns: Sequence[Sequence[str]]) -> Table:
    table = Table(box=None, pad_edge=False, header_style="dim", padding=(0, 1, 0, 0))
    for heading, *_ in columns:
        table.add_column(heading, justify="right", no_wrap=True)
    for line in zip(*(cells for _, *cells in columns), strict=True):
        table.add_row(*map(Text, line))
    return table


def _figure(name: str, runs: Iterable[Row]) -> str:
    known = [figure for run in runs if (figure := run.figure(name))]
    known.sort(key=lambda figure: (figure.value, figure.at_least))
    if not known:
        return "-"
    middle = (len(known) - 1) // 2
    # A lower bound below the median may turn out to lie above it.
    return str(known[middle]._replace(at_least=any(it.at_least for it in known[: middle + 1])))


def _cost(cost: Callable[[Row], int | None], runs: Iterable[Row]) -> str:
    known = [tenths for run in runs if (tenths := cost(run)) is not None]
    return _tenths(median_low(known)) if known else "-"


def _shortened(settings: list[tuple[str, ...]], width: int) -> list[tuple[str, ...]]:
    """The setting columns within ``width``. Labels lose their middle, and are numbered if that
    makes different ones look alike."""
    widths = [max(map(len, column)) for column in settings]
    while sum(widths) + len(widths) - 1 > width and max(widths) > 1:
        widths[widths.index(max(widths))] -= 1
    found = []
    for column, room in zip(settings, widths, strict=True):
        cut = {cell: _cut(cell, room) for cell in column}
        if len(set(cut.values())) < len(cut):
            cut = {it: _cut(f"{n}: {it}" if n else it, room) for n, it in enumerate(cut)}
        found.append(tuple(cut[cell] for cell in column))
    return found


def _cut(text: str, width: int) -> str:
    if len(text) <= width:
        return text
    return f"{text[: width // 2]}~{text[len(text) - (width - 1) // 2 :]}"


def _verdict(runs: Sequence[Row]) -> str:
    worst = max((row.verdict for row in runs), key=VERDICTS.index)
    many = sum(row.verdict == worst for row in runs)
    return worst if many == len(runs) else f"{worst} in {many} of {len(runs)}"
