"""The part of a summary that compares a run with the same run without faults."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from rich.console import Group, RenderableType
from rich.table import Table
from rich.text import Text

from chainsim.report.terminal.layout import grid
from chainsim.report.wording import changes as wording
from chainsim.results.values.changes import Changes
from chainsim.results.values.summary import Baseline
from chainsim.results.wording.changes import cause as cause_clause
from chainsim.support.text.moments import Clock
from chainsim.support.text.quantities import per_second, percent
from consensus.declaration import Declaration

MAX_SHOWN: Final = 20
"""The rows of each list of changes that a terminal shows."""


def baseline_table(baseline: Baseline, throughput_ratio: str, protocol: Declaration) -> Table:
    """A table of the run's figures, the fault-free baseline's, and their ratios."""
    table = grid("", ">this run", ">no faults", ">")
    table.columns[0].style = "dim"
    one, other = baseline.disturbed, baseline.undisturbed
    rates = one.throughput_per_hour, other.throughput_per_hour
    table.add_row("throughput", *map(per_second, rates), throughput_ratio)
    for name in ("p50", "p99"):
        ratio = percent(getattr(one.finality_us, name), getattr(other.finality_us, name))
        table.add_row(f"finality {name}", one.finality(name), other.finality(name), ratio)
    final = (f"{pace.final:,} of {pace.offered or pace.submitted:,}" for pace in (one, other))
    table.add_row("final", *final, "")
    table.add_row(protocol.say("view changes"), str(one.view_changes), str(other.view_changes), "")
    return table


def change_lists(changes: Changes, clock: Clock) -> Iterator[RenderableType]:
    """The effects on each party, and the balances and receipts that differ, with their causes."""
    yield Text(wording.headline(changes))
    by_party: dict[str, list[str]] = {}
    for cost in changes.costs:
        by_party.setdefault(cost.party, []).append(wording.cost(changes, cost))
    is_cut = len(by_party) > MAX_SHOWN or changes.cost_count > len(changes.costs)
    for party, costs in list(by_party.items())[: MAX_SHOWN - is_cut]:
        yield Text(f"{party} {'; '.join(costs)}")
    if is_cut:
        yield Text("and other parties")
    if changes.balances:
        table = grid("balance", ">this run", ">no faults", "cause")
        for it in changes.balances[:MAX_SHOWN]:
            name = it.account + ("" if it.partition == "free" else f" ({it.partition})")
            amounts = (wording.money(changes, n, it.asset) for n in (it.disturbed, it.undisturbed))
            table.add_row(
                Text(name), *amounts, Text("; ".join(dict.fromkeys(map(cause_clause, it.causes))))
            )
        yield Group("", table, *_rest(changes.balance_count - MAX_SHOWN))
    if changes.receipts:
        table = grid("planned", "receipt", "this run", "no faults", "cause")
        for receipt in changes.receipts[:MAX_SHOWN]:
            step, cause = f"{receipt.type} of {receipt.party}", cause_clause(receipt.cause)
            results = wording.results(receipt)
            table.add_row(clock.at(receipt.planned_us), Text(step), *results, Text(cause))
        yield Group("", table, *_rest(changes.receipt_count - MAX_SHOWN))


def _rest(count: int) -> Iterator[str]:
    if count > 0:
        yield f"and {count:,} more"
