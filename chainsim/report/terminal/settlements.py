"""Renders a run's settlements: what was due in each asset, the worst rows, and liquidity."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from rich.console import Group, RenderableType, group
from rich.table import Table
from rich.text import Text

from chainsim.report.terminal.layout import grid
from chainsim.report.terminal.obligations import STYLES, obligations_view
from chainsim.report.wording import money as wording
from chainsim.results.values.money.totals import COLUMNS, Line, Settlements
from chainsim.results.wording.settlements import rounded
from chainsim.support.text.moments import Clock

MAX_SHOWN: Final = 8
"""The number of parties that each list shows."""


@group()
def settlements_view(
    found: Settlements, clock: Clock, dot: str, is_cut_short: bool
) -> Iterator[RenderableType]:
    """Renders the summary's section on settlements."""
    totals = grid("", ">", ">", header=False)
    for line in found.totals:
        for column in (it for it in COLUMNS if line.part(it)):
            part, label = line.part(column), wording.heading(column, is_cut_short)
            cells = f"{part.count:,}", Text(wording.value(found, part, line.asset))
            totals.add_row(
                label if column == "due" else f"  {label}", *cells, style=STYLES.get(column)
            )
    yield totals
    yield from (Text(f"because of the faults: {it}") for it in wording.impact(found))
    yield from (Text(f"urgent payments: {words}") for words in wording.urgent(found))
    if limit := wording.SOURCES[found.source]:
        yield Text(limit, "dim")
    yield Group("", obligations_view(found.details, clock))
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


def liquidity_table(found: Settlements) -> Table:
    """A table of the largest net debits that parties had within a day."""
    table = grid("party", "day", ">largest net debit", *[">without the faults"] * found.is_compared)
    for it in found.liquidity[:MAX_SHOWN]:
        amounts = (
            wording.money(found, n, it.currency)
            for n in (it.used, it.baseline_used)
            if n is not None
        )
        table.add_row(Text(it.party), str(it.date or "whole run"), *amounts)
    return table


def credit_table(money: Settlements) -> Table:
    """A table of the banks' largest overnight debts and uses of credit."""
    table = grid("bank", "day", ">credit line", ">peak use", ">overnight")
    for credit in money.credit or ():
        for day in credit.banks[:MAX_SHOWN]:
            amounts = (
                "unknown" if minor is None else rounded(money, minor, day.currency)
                for minor in (day.line, day.peak_use, day.overnight)
            )
            table.add_row(Text(day.party), str(day.date or "whole run"), *amounts)
    return table
