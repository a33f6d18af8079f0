"""The full summary's tables of nodes, faults, traffic and light observers."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from rich.columns import Columns
from rich.table import Table
from rich.text import Text

from chainsim.report.terminal.layout import (
    Marks,
    figure_rows,
    grid,
)
from chainsim.report.terminal.queues import queue_rows
from chainsim.report.wording.fork import side
from chainsim.report.wording.verdict import RESOURCES
from chainsim.results.figures.measures import REASONS
from chainsim.results.values.summary import (
    FaultLine,
    NodeLine,
    RunSummary,
    WatcherLine,
)
from chainsim.support.text.moments import Clock
from chainsim.support.text.names import shown_node
from chainsim.support.text.quantities import plural, ppm_percent, seconds
from consensus.protocol import known

MIN_SHOWN_WAIT_US: Final = 1_000
"""Shorter request delays are not shown."""


def node_table(
    summary: RunSummary, nodes: Sequence[NodeLine], marks: Marks, *, wide: bool
) -> Table:
    """The height, view and state in which each of these nodes ended."""
    top, waits = max((node.height for node in summary.nodes), default=0), summary.waits()
    say = known(summary.protocol).say
    places = ("role", "city") if summary.shows_places else ()
    table = grid("node", *places, ">height", say(">view"), "state")
    for node in nodes:
        if branch := side(summary, node):
            state = Text(f"{marks.bad} {branch}", style="yellow")
        elif node.untraced:
            state = Text(f"{marks.open} unknown: no trace", style="dim")
        elif node.standing:
            state = Text(f"{marks.open} {node.standing}", style="dim")
        elif not node.up:
            state = Text(f"{marks.bad} down", style="red")
        elif node.id in summary.culprits:
            state = Text(f"{marks.bad} proven to have cheated", style="red")
        elif node.height < top:
            state = Text(f"{marks.bad} {top - node.height} behind", style="yellow")
        elif summary.ends_stalled:
            is_growing = summary.service.periods[-1].reason.kind == "empty-blocks"
            words = "decides only empty blocks" if is_growing else "stalled"
            state = Text(f"{marks.bad} {words}", style="yellow")
        elif summary.is_muted(node):
            state = Text(f"{marks.bad} only follows the chain", style="yellow")
        else:
            state = Text(f"{marks.good} caught up", style="green")
        if summary.is_muted(node):
            state.append("; stopped voting for good, so it counts as a failed validator")
        if node.up and not node.active and node in summary.nodes:
            state.append(say(", changing view"), style="yellow")
        if node.came_and_went:
            state.append(f", {node.came_and_went}")
        if node.id in waits:
            state.append(f"; waits for {waits[node.id]}")
        table.add_row(
            Text(node.id, style="bold"),
            *(getattr(node, name) for name in places),
            str(node.height) if node.up or node.standing else "",
            str(node.view) if node.up or node.standing else "",
            state,
        )
    if wide:
        table.padding = (0, 3, 0, 0)
    return table


def fault_table(faults: Iterable[FaultLine], clock: Clock) -> Table:
    """A row for each period of a fault, with what it did or why it did nothing."""
    table = grid("fault", "nodes", ">from", ">until")
    for fault in faults:
        nodes = Text(fault.who + fault.at_standbys)
        if fault.no_effect:
            nodes.append("\n" if nodes else "").append(f"did nothing: {fault.no_effect}", "yellow")
        if fault.places:
            nodes.append(f": {', '.join(map(shown_node, fault.nodes))}", "dim")
        for line in fault.what_each_did(clock):
            nodes.append(f"\n{line}")
        if fault.censorship:
            nodes.append(f"\n{fault.censorship}")
        if fault.note:
            nodes.append(f"\n{fault.note}", "yellow")
        kind = f"{fault.kind}: {fault.behaviour}" if fault.behaviour else fault.kind
        table.add_row(kind, nodes, *fault.period(clock))
    for column in table.columns[2:]:
        column.no_wrap = True
    return table


def traffic_table(summary: RunSummary, marks: Marks) -> Table:
    """The counts of messages and transactions, the figures, and the busiest resources."""
    protocol = known(summary.protocol)
    table = grid("", "", header=False)
    gap = f" {marks.dot} "
    sent = summary.messages
    table.add_row(
        "messages",
        f"{sent.sent:,} sent{gap}{sent.delivered:,} delivered{gap}{sent.dropped:,} dropped",
    )
    table.add_row("by type", _counts(sent.by_type, first=protocol.course))
    work = summary.transactions
    counts = f"{work.total}{gap}{work.final:,} final{gap}{work.failed:,} refused"
    counts += f"{gap}{plural(work.repeats, 'repeat')}" if work.repeats else ""
    counts += f"{gap}{work.open:,} open" if work.open else ""
    table.add_row("transactions", counts)
    if work.without_result:
        table.add_row("no result", _counts(work.without_result))
    if executed := work.executed_without_result:
        table.add_row("", f"{executed:,} of these executed: the requests table has the codes")
    if work.failed or work.repeats:
        table.add_row("by code", _counts(work.by_code, first=("OK",)))
    if trades := summary.settlement.dvp:
        table.add_row("DvP trades", _counts(trades, first=tuple(trades)))
    if summary.settlement.queues:
        for row in queue_rows(summary.settlement.queues, gap, summary.obligations.decimals):
            table.add_row(*row)
    for row in figure_rows(summary, gap).items():
        table.add_row(*row)
    waits = {
        it: wait for it, wait in summary.load.waits_us.items() if wait.max >= MIN_SHOWN_WAIT_US
    }
    if waits.keys() - {"pool"}:
        lines = (
            f"{wait.requests:,} waited {REASONS.get(name, name)} (longest: {seconds(wait.max)})"
            for name, wait in waits.items()
        )
        table.add_row("requests", "\n".join(lines))
    if summary.finality_stages_us:
        stages = [f"{name} {seconds(us)}" for name, us in summary.finality_stages_us.items()]
        table.add_row("median steps", Columns(stages, padding=(0, 3)))
    changes, attempted = summary.view_changes, summary.view_changes_attempted
    count = f"{changes} completed{gap}{attempted} attempted" if attempted > changes else changes
    table.add_row(protocol.say("view changes"), str(count))
    for resource, label in RESOURCES.items():
        uses = [use for use in summary.resources if use.resource == resource and use.busy_ppm]
        if uses:
            use = max(uses, key=lambda use: use.busy_ppm)
            busy = f"{use.node}{gap}busy {ppm_percent(use.busy_ppm)}"
            table.add_row(f"busiest {label}", f"{busy}{gap}queued up to {seconds(use.max_wait_us)}")
    if summary.misbehaviour:
        caught = (f"{line.node}: {line.kind}" for line in summary.misbehaviour)
        table.add_row("caught", Text(gap.join(caught), style="yellow"))
    table.columns[0].style = "dim"
    table.columns[0].no_wrap = True
    return table


def watcher_table(watchers: Iterable[WatcherLine], marks: Marks) -> Table:
    """A table of the proofs that each light observer verified."""
    table = grid("", "", header=False)
    for watcher in watchers:
        words = (
            f"{plural(watcher.receipts, 'receipt')} and {plural(watcher.balances, 'balance')} "
            f"proven up to height {watcher.height}"
        )
        if watcher.committee_changes:
            words += f" through {plural(watcher.committee_changes, 'committee change')}"
        text = Text(words)
        if watcher.skipped:
            text.append(f" {marks.dot} {plural(watcher.skipped, 'block')} skipped", style="yellow")
        if watcher.liars:
            text.append(
                f" {marks.dot} invalid answers from: {', '.join(watcher.liars)}", style="yellow"
            )
        if watcher.stopped:
            text.append(f" {marks.dot} {marks.bad} stopped: {watcher.stopped}", style="red")
        table.add_row(Text(watcher.id, style="bold"), text)
    return table


def _counts(counts: Mapping[str, int], first: tuple[str, ...] = ()) -> Columns:
    """Lays out ``name count`` pairs in columns, starting with the names in ``first``."""
    names = [name for name in first if name in counts]
    names += sorted(name for name in counts if name not in first)
    return Columns([f"{name} {counts[name]:,}" for name in names], padding=(0, 3))
