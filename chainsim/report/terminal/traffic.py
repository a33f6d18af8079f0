"""Builds the section "Traffic" of a run's full terminal summary.

It is one table of labelled rows: messages, transactions, waits, view changes and the busiest
resources.
"""

from collections.abc import Mapping
from typing import Final

from rich.columns import Columns
from rich.table import Table
from rich.text import Text

from chainsim.report.terminal.layout import (
    Marks,
    borderless_table,
)
from chainsim.report.wording.outcome.remarks import RESOURCES
from chainsim.report.wording.summary.figure_texts import figure_rows
from chainsim.report.wording.summary.queues import queue_rows
from chainsim.results.figures.measures import REASONS
from chainsim.results.values.summary import (
    RunSummary,
)
from chainsim.support.text.quantities import format_ppm_percent, plural, seconds
from consensus.declaring.lookup import known

MIN_SHOWN_WAIT_US: Final = 1_000
"""A reason for which requests waited is shown only if its longest wait is at least this long."""


def traffic_table(summary: RunSummary, marks: Marks) -> Table:
    """The counts of messages and transactions, the figures, and the busiest resources."""
    protocol = known(summary.protocol)
    table = borderless_table("", "", header=False)
    gap = f" {marks.dot} "
    sent = summary.messages
    table.add_row(
        "messages",
        f"{sent.sent:,} sent{gap}{sent.delivered:,} delivered{gap}{sent.dropped:,} dropped",
    )
    # The protocol's main message types (its ``course``) come first, in their order.
    table.add_row("by type", _count_columns(sent.by_type, first=protocol.course))
    _add_transactions(table, summary, gap)
    if trades := summary.settlement.dvp:
        table.add_row("DvP trades", _count_columns(trades, first=tuple(trades)))
    if summary.settlement.queues:
        for row in queue_rows(summary.settlement.queues, gap, summary.obligations.decimals):
            table.add_row(*row)
    for label, text in figure_rows(summary, gap).items():
        table.add_row(label, text)
    _add_waits(table, summary)
    if summary.finality_stages_us:
        stages = [f"{name} {seconds(us)}" for name, us in summary.finality_stages_us.items()]
        table.add_row("median steps", Columns(stages, padding=(0, 3)))
    changes, attempted = summary.view_changes, summary.view_changes_attempted
    count = str(changes)
    if attempted > changes:
        count = f"{changes} completed{gap}{attempted} attempted"
    table.add_row(protocol.say("view changes"), count)
    _add_busiest_resources(table, summary, gap)
    if summary.misbehaviour:
        caught = (f"{line.node}: {line.kind}" for line in summary.misbehaviour)
        table.add_row("caught", Text(gap.join(caught), style="yellow"))
    table.columns[0].style = "dim"
    table.columns[0].no_wrap = True
    return table


def _add_transactions(table: Table, summary: RunSummary, gap: str) -> None:
    work = summary.transactions
    counts = f"{work.total}{gap}{work.final:,} final{gap}{work.failed:,} refused"
    counts += f"{gap}{plural(work.repeats, 'repeat')}" if work.repeats else ""
    counts += f"{gap}{work.open:,} open" if work.open else ""
    table.add_row("transactions", counts)
    if work.without_result:
        table.add_row("no result", _count_columns(work.without_result))
    if executed := work.executed_without_result:
        table.add_row("", f"{executed:,} of these executed: the requests table has the codes")
    if work.failed or work.repeats:
        table.add_row("by code", _count_columns(work.by_code, first=("OK",)))


def _add_waits(table: Table, summary: RunSummary) -> None:
    waits = {
        reason: wait
        for reason, wait in summary.load.waits_us.items()
        if wait.max >= MIN_SHOWN_WAIT_US
    }
    # Waiting in the pool to be proposed is normal, so that alone gets no row.
    if waits.keys() - {"pool"}:
        lines = (
            f"{wait.requests:,} waited {REASONS.get(name, name)} (longest: {seconds(wait.max)})"
            for name, wait in waits.items()
        )
        table.add_row("requests", "\n".join(lines))


def _add_busiest_resources(table: Table, summary: RunSummary, gap: str) -> None:
    for resource, label in RESOURCES.items():
        uses = [use for use in summary.resources if use.resource == resource and use.busy_ppm]
        if uses:
            use = max(uses, key=lambda use: use.busy_ppm)
            busy = f"{use.node}{gap}busy {format_ppm_percent(use.busy_ppm)}"
            table.add_row(f"busiest {label}", f"{busy}{gap}queued up to {seconds(use.max_wait_us)}")


def _count_columns(counts: Mapping[str, int], first: tuple[str, ...] = ()) -> Columns:
    """Lays out ``name count`` pairs in columns, starting with the names in ``first``."""
    names = [name for name in first if name in counts]
    names += sorted(name for name in counts if name not in first)
    return Columns([f"{name} {counts[name]:,}" for name in names], padding=(0, 3))
