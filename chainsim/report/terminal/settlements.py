"""Renders a run's settlements: what was due in each asset, and which payers fell short."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from rich.console import Group, RenderableType, group
from rich.table import Table
from rich.text import Text

from chainsim.report.terminal.layout import grid
from chainsim.report.wording.settlements import money as wording
from chainsim.results.values.money.totals import COLUMNS, Line, Settlements

STYLES: Final = {"failed": "red", "late": "yellow"}
MAX_SHOWN: Final = 8
"""The number of parties that the list of payers shows."""


@group()
def settlements_view(found: Settlements, dot: str, is_cut_short: bool) -> Iterator[RenderableType]:
    """Renders the summary's section on settlements."""
    totals = grid("", ">", ">", header=False)
    for line in found.totals:
        for column in (it for it in COLUMNS if line.part(it)):
            part, label = line.part(column), wording.heading(found, column, is_cut_short)
            cells = f"{part.count:,}", Text(wording.value(found, part, line.asset))
            totals.add_row(
                label if column == "due" else f"  {label}", *cells, style=STYLES.get(column)
            )
    yield totals
    net = ", net" if found.has_offsets("failed") or found.has_offsets("late") else ""
    yield from (Text(f"because of the faults{net}: {it}") for it in wording.impact(found))
    yield from (Text(f"urgent payments: {words}") for words in wording.urgent(found))
    if limit := wording.SOURCES[found.source]:
        yield Text(limit, "dim")
    if payers := [it for it in found.payers if it.late or it.failed]:
        yield Group("", _payers(found, payers, dot, is_cut_short))


def _payers(found: Settlements, lines: Sequence[Line], dot: str, is_cut_short: bool) -> Table:
    table = grid("payer", "late or failed")
    for line in lines[:MAX_SHOWN]:
        words = (
            it
            for column, it in wording.outcomes(found, line, is_cut_short=is_cut_short)
            if column in STYLES
        )
        table.add_row(Text(line.party or "others"), Text(f" {dot} ".join(words)))
    if lines[MAX_SHOWN:]:
        table.add_row("", "and others; chainsim export --format csv lists all", style="dim")
    return table
