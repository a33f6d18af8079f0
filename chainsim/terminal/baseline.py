"""The part of a summary that compares a run with the same run without faults."""

from __future__ import annotations

from rich.table import Table

from chainsim.results.summary import Baseline
from chainsim.terminal.layout import grid
from chainsim.text.quantities import per_second, percent
from consensus.declaration import Declaration


def baseline_table(baseline: Baseline, protocol: Declaration) -> Table:
    """A table of the run's figures, the fault-free baseline's, and their ratios."""
    table = grid("", ">this run", ">undisturbed", ">")
    table.columns[0].style = "dim"
    one, other = baseline.disturbed, baseline.undisturbed
    rates = one.throughput_per_hour, other.throughput_per_hour
    table.add_row("throughput", *map(per_second, rates), percent(*rates))
    for name in ("p50", "p99"):
        ratio = percent(getattr(one.finality_us, name), getattr(other.finality_us, name))
        table.add_row(f"finality {name}", one.finality(name), other.finality(name), ratio)
    final = (f"{pace.final:,} of {pace.offered or pace.submitted:,}" for pace in (one, other))
    table.add_row("final", *final, "")
    table.add_row(protocol.say("view changes"), str(one.view_changes), str(other.view_changes), "")
    return table
