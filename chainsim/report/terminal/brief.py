"""The body of the short summary: the few rows that say something about this run."""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Sequence
from typing import Final

from rich.table import Table
from rich.text import Text

from chainsim.report.terminal.layout import figure_rows, grid
from chainsim.results.fork.wording import scope, side
from chainsim.results.judging.verdict import concerns, remarks
from chainsim.results.money.summary import credit_wording, wording
from chainsim.results.summary import NodeLine, RunSummary
from chainsim.support.text.names import fit_names
from chainsim.support.text.quantities import plural
from consensus.protocol import known
from nodes.ledger.values.codes import OK
from scenarios.support.short_lists import capped

MAX_LINES: Final = 2
"""Entries shown under one label; the others are counted."""
NAME_CELLS: Final = 24
"""The room for the names of the nodes in one state."""


def overview(summary: RunSummary, dot: str, story: str, omitted: Container[str]) -> Table:
    """A table of labelled rows, whose length doesn't grow with the size of the run. It repeats no
    warning that is in ``story``, the text above it. ``omitted`` has the labels of rows, the topics
    of concerns that the story tells in other words, or "notes"."""
    gap, money = f" {dot} ", summary.money
    # The outcome's concerns qualify the verdict, so they are never cut. The verdict names two.
    others = (it for it in concerns(summary) if it.topic not in ("censored", "untested-order"))
    others = (it for it in others if it.topic not in omitted and it.topic != "unmet")
    warnings = [it.short if it.topic == "outage" else it.long for it in others]
    warnings += (line.note for line in summary.expectations if line.note)
    warnings.append(wording.missed_bids(money))
    if money.extension and money.extension.used_us:
        warnings.append(wording.extension(money))
    if summary.changes:
        warnings.append(wording.changed(summary.changes, with_party=False))
    warnings += capped(verb_warnings(summary), MAX_LINES)
    notes = [it for it in dict.fromkeys(_notes(summary)) if it not in warnings]
    if "notes" in omitted:
        notes.clear()
    auctions = [
        f"{it.series}: {it.compared - it.differing} of {it.compared} figures as published"
        for it in sorted(summary.settlement.auctions, key=lambda it: -it.differing)
        if it.compared
    ]
    rows: dict[str, Iterable[str]] = {
        "blocks": [_blocks(summary)],
        # The row's label is the first word of "finality p50" and "finality p99".
        "finality": [figure_rows(summary, gap).get("finality", "").replace("finality ", "")],
        "settled": _settled(summary, gap),
        "refused": [_refused(summary, gap)],
        "auctions": capped(auctions, MAX_LINES),
        "credit": capped(list(credit_wording.totals(money)), MAX_LINES),
        "validators": [gap.join(_states(summary, summary.nodes))],
        "observers": [gap.join(_states(summary, summary.observers))],
        "set aside": [line.got for line in summary.expectations if line.missed_keys],
        "warnings": _untold(warnings, story) + capped(_untold(notes, story), MAX_LINES),
    }
    table = grid("", "", header=False)
    table.columns[0].style, table.columns[0].no_wrap = "dim", True
    table.columns[1].overflow = "fold"
    for label, lines in rows.items():
        if label not in omitted and (text := "\n".join(filter(None, lines))):
            table.add_row(label, Text(text, "yellow" if label == "warnings" else ""))
    return table


def _untold(phrases: Iterable[str], story: str) -> list[str]:
    return [phrase for phrase in phrases if phrase.lower() not in story.lower()]


def _blocks(summary: RunSummary) -> str:
    work = summary.transactions
    final = plural(work.final, "transaction")
    if (due := max(work.offered, work.submitted)) > work.final:
        final = f"{work.final:,} of {plural(due, 'transaction')} final"
    # A rate means little for business that follows a calendar or a list of steps.
    is_planned = summary.clock.is_real or any(it.subject == "verb" for it in summary.expectations)
    if not is_planned and (rate := summary.measured.get("final_rate")):
        final += f" at {rate}"
    words = f"{summary.height:,}, with {final}"
    changes, attempted = summary.view_changes, summary.view_changes_attempted
    if changes or attempted:
        words += f" and {known(summary.protocol).say(plural(changes, 'view change'))}"
    return words + (f" ({attempted} attempted)" if attempted > changes else "")


def _settled(summary: RunSummary, gap: str) -> Iterator[str]:
    money = summary.money
    if not money.totals:
        return
    words = f"{money.count('on_time'):,} of {money.count('due'):,} on time"
    cash = {line.asset: line.on_time for line in money.totals if line.asset not in money.units}
    if worth := wording.in_assets(money, cash):
        words += f", for {worth}" + (" in cash" if len(cash) < len(money.totals) else "")
    yield f"{words}, measured {scope(summary.fork)}" if summary.fork else words
    yield gap.join(
        f"{money.count(column):,} {wording.heading(column, summary.is_cut_short)} "
        f"({wording.values(money, column, wording.MAX_ASSETS)})"
        for column in ("late", "failed", "open")
        if money.count(column)
    )
    yield wording.SOURCES[money.source]


def _refused(summary: RunSummary, gap: str) -> str:
    """Counts the refused transactions. They are called steps if the scenario expects them all."""
    verbs = (it for it in summary.expectations if it.subject == "verb" and it.applicable)
    expected = sum(it.is_met and it.asked and it.got != OK for it in verbs)
    words = [f"{plural(expected, 'step')}, as expected"] if expected else []
    if summary.transactions.failed > expected:
        count = plural(summary.transactions.failed, "transaction")
        words.append(f"{count} in all" if expected else count)
    return gap.join(words)


def _states(summary: RunSummary, nodes: Sequence[NodeLine]) -> Iterator[str]:
    """Names the nodes that did not end in good order, by their state."""
    top = max((node.height for node in summary.nodes), default=0)
    states: dict[str, list[str]] = {}
    for node in nodes:
        state = "down" if not node.up else "behind" if node.height < top else ""
        if node.up and summary.is_muted(node):
            state = "no longer voting"
        state = "unknown" if node.untraced else node.standing or state
        if state := side(summary, node) or ("removed" if node.removed else state):
            states.setdefault(state, []).append(node.id)
    for state, ids in states.items():
        is_all = len(ids) == len(nodes) > 1
        who = f"all {len(ids)}" if is_all else fit_names(ids, NAME_CELLS, " and {} more")
        yield f"{who} {state}"


def verb_warnings(summary: RunSummary) -> list[str]:
    """The warnings among the verbs' remarks; what moves left behind comes first."""
    left_behind, others = [], []
    for line in summary.expectations:
        for remark in line.warnings:
            if remark.kind == "left-behind":
                left_behind.append(f"{line.name}: {remark.text}")
            elif not line.step:  # or else the row of the unexpected step has the remark
                others.append(f"{line.name}: {remark.text}")
    return left_behind + others


def _notes(summary: RunSummary) -> Iterator[str]:
    yield from remarks(summary)
    for watcher in summary.watchers:
        if watcher.stopped:
            yield f"observer {watcher.id} stopped: {watcher.stopped}"
