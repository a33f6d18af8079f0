"""Prints a ranked ``run --vary``: the worst runs, their commands, and each target's worst run.

In a stress test, each run takes one *target*, such as a city or a bank, down at some time. A
``Grid`` is one table, with columns of labels and of figures; each column begins with its heading.
"""

from collections.abc import Callable, Iterator
from typing import Final

from rich.console import RenderableType
from rich.text import Text

from chainsim.cli.write_and_run.column_widths import (
    Column,
    fitting,
    shortened,
    table_of,
    two_lines,
    width_of,
)
from chainsim.studies.planning.variation import RunRow
from chainsim.studies.stress.findings.labels import DATED
from chainsim.studies.stress.findings.notes import notes
from chainsim.studies.stress.findings.tables import Grid, StressTables
from chainsim.studies.stress.ranking import MAX_ASSETS, Ranking

STYLES: Final = {"good": "dim", "warning": "yellow", "bad": "red"}


def ranking_view(
    ranking: Ranking, command: Callable[[RunRow], str], width: int
) -> Iterator[RenderableType]:
    """Yield the sections of the output; ``command`` gives the command line that repeats a run."""
    for asset in ranking.assets[:MAX_ASSETS]:
        if asset != ranking.assets[0]:
            yield Text()
        tables = StressTables(ranking, asset)
        worst = tables.worst()
        for grid in filter(None, (tables.alternatives(), worst, tables.targets())):
            yield from _render_section(grid, width, is_numbered=grid is worst)
        yield Text("To repeat a row", "bold")
        for rank, row in enumerate(worst.rows, 1):
            yield Text(f"{rank:2} {command(row)}", no_wrap=True, overflow="ignore")
    remarks = list(notes(ranking))
    # Sentences on the harm that occurs even without an outage.
    baseline_harm = StressTables(ranking, ranking.assets[0]).anyway() if ranking.is_money else []
    if remarks or baseline_harm:
        yield Text()
    if baseline_harm:
        yield Text(" ".join(baseline_harm), STYLES["warning"])
    for note in remarks:
        yield Text(note.text, STYLES[note.tone])
        if note.example:
            yield Text(f"   {command(note.example)}", no_wrap=True, overflow="ignore")


def _render_section(grid: Grid, width: int, *, is_numbered: bool) -> Iterator[RenderableType]:
    """Yield a table, fitted into ``width``, with its title and notes."""
    ranks = [("", *map(str, range(1, len(grid.rows) + 1)))] if is_numbered else []
    labels, omitted = grid.labels, list[Column]()

    def figures() -> list[Column]:
        return [
            (two_lines(column[0]), *column[1:]) for column in grid.figures if column not in omitted
        ]

    def room() -> int:
        return width - sum(width_of(column) + 1 for column in (*ranks, *figures()))

    # To make room for the labels, first drop the year, then optional figures, and only then cut.
    if fitting(labels, room()) < len(labels):
        labels = list(map(_without_year, labels))
    for column in grid.optional:
        if fitting(labels, room()) < len(labels):
            omitted.append(column)
    columns = [*ranks, *shortened(labels, max(room(), width // 4)), *figures()]
    yield Text(grid.title, "bold")
    yield table_of(columns, left=range(len(ranks), len(ranks) + len(labels)))
    if omitted:
        yield Text(
            f"A wider terminal also shows: {', '.join(column[0] for column in omitted)}", "dim"
        )
    yield from map(Text, (*grid.notes, ""))


def _without_year(column: Column) -> Column:
    """A column of dates without the year that they share; any other column unchanged."""
    heading, *cells = column
    if all(map(DATED.match, cells)) and len({cell.partition("-")[0] for cell in cells}) == 1:
        return (heading, *(cell.partition("-")[2] for cell in cells))
    return column
