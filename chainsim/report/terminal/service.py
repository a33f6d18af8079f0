"""Renders a run's availability: totals, the longest disruptions, and clients' downtime."""

from __future__ import annotations

from typing import Final

from rich.table import Table
from rich.text import Text

from chainsim.report.terminal.layout import grid
from chainsim.results.values.service.periods import LABELS, Service
from chainsim.results.values.summary import MAX_CLIENTS
from chainsim.support.text.moments import Clock
from chainsim.support.text.quantities import plural, seconds

PERIODS_SHOWN: Final = 6


def service_table(service: Service, clock: Clock, dot: str) -> Table:
    """A table of the network's time in each availability state, and its longest disruptions."""
    table, gap = grid("", "", header=False), f" {dot} "
    totals = (f"{LABELS[state]} {seconds(us)}" for state, us in service.totals_us().items())
    whole = seconds(service.counted_us(0, service.length_us))
    table.add_row(f"of {whole} open" if service.hours else f"of {whole}", gap.join(totals))
    shown, more = service.longest_impaired(PERIODS_SHOWN)
    for period in shown:
        words = Text(f"{seconds(period.length_us)} ", "bold").append(str(period), "not bold")
        table.add_row(f"from {clock.at(period.from_us)}", words)
    if more:
        table.add_row("", f"and {plural(more, 'shorter period')}")
    if service.clients:
        label = "clients" if len(service.clients) < MAX_CLIENTS else f"worst {MAX_CLIENTS} clients"
        table.add_row(label, Text("\n".join(map(str, service.clients))))
    table.columns[0].style = "dim"
    table.columns[0].no_wrap = True
    return table
