"""Renders the section on settlements of a run's full terminal summary.

It shows what was due in each asset and how much of it was on time, late or failed, what the faults
caused, and which payers fell short.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from rich.console import Group, RenderableType, group
from rich.table import Table
from rich.text import Text

from chainsim.report.terminal.layout import borderless_table
from chainsim.report.wording.settlements import money as wording
from chainsim.results.values.money.totals import COLUMNS, Line, Settlements

STYLES: Final = {"failed": "red", "late": "yellow"}
MAX_SHOWN: Final = 8
"""The number of parties that the list of payers shows."""


@group()
def settlements_view(money: Settlements, dot: str, is_cut_short: bool) -> Iterator[RenderableType]:
    """Renders the section. ``dot`` is the separator between facts on one line, and ``is_cut_short``
    says that the run stopped before its planned end."""
    totals = borderless_table("", ">", ">", header=False)
    for line in money.totals:
        for column in (column for column in COLUMNS if line.part(column)):
            part, label = line.shown(column), wording.column_heading(money, column, is_cut_short)
            cells = f"{part.count:,}", Text(wording.value(money, part, line.asset))
            totals.add_row(
                label if column == "due" else f"  {label}", *cells, style=STYLES.get(column)
            )
    yield totals
    # If the faults also hit settlements that are no net loss, their cost is stated as net.
    net = ", net" if money.has_offsets("failed") or money.has_offsets("late") else ""
    yield from (Text(f"because of the faults{net}: {cost}") for cost in wording.impact(money))
    yield from (Text(f"urgent payments: {words}") for words in wording.urgent(money))
    if limit := wording.SOURCES[money.source]:
        yield Text(limit, "dim")
    if payers := [line for line in money.payers if line.late or line.failed]:
        yield Group("", _payer_table(money, payers, dot, is_cut_short))


def _payer_table(money: Settlements, lines: Sequence[Line], dot: str, is_cut_short: bool) -> Table:
    table = borderless_table("payer", "late or failed")
    for line in lines[:MAX_SHOWN]:
        words = (
            text
            for column, text in wording.outcomes(money, line, is_cut_short=is_cut_short)
            if column in STYLES
        )
        table.add_row(Text(line.party or "others"), Text(f" {dot} ".join(words)))
    if len(lines) > MAX_SHOWN:
        table.add_row("", "and others; chainsim export --format csv lists all", style="dim")
    return table
