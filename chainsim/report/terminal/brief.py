"""The body of the short summary: a few rows on money, outages and warnings, below the story."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import Final

from rich.table import Table
from rich.text import Text

from chainsim.report.terminal.baseline import change_lines
from chainsim.report.terminal.layout import figure_rows, grid
from chainsim.report.terminal.log_delays import delay_lines
from chainsim.report.terminal.obligations import STYLES
from chainsim.results.fork.wording import scope, side
from chainsim.results.judging.verdict import (
    concerns,
    expected_wait,
    laggards,
    losses,
    saturation,
    without_effect,
)
from chainsim.results.money.summary import credit_wording
from chainsim.results.money.summary import row_wording as wording
from chainsim.results.money.summary import wording as settlements
from chainsim.results.money.summary.market_values import Auction
from chainsim.results.money.summary.obligations import BREACHES, Obligations, Total
from chainsim.results.money.summary.values import Settlements
from chainsim.results.service.periods import Service
from chainsim.results.summary import OF_WORKLOAD, NodeLine, RunSummary
from chainsim.support.text.moments import Clock
from chainsim.support.text.names import fit_names
from chainsim.support.text.quantities import plural
from consensus.protocol import known
from nodes.ledger.values.codes import OK
from scenarios.short_lists import capped

MAX_LINES: Final = 3
"""Entries shown under one label; the others are counted."""
LABEL_WIDTH: Final = 16
"""Cells left of the entries, margins included."""
_SIMILAR: Final = {
    "longest_wait": "finality_max",
    "submit_to_final_p99": "finality_p99",
    "sent_rate": "offered_rate",
}
"""Figures that are left out if they read the same as another one."""


def overview(summary: RunSummary, dot: str, width: int) -> Table:
    """A table of labelled rows, whose length doesn't grow with the size of the run."""
    gap, room = f" {dot} ", max(24, width - LABEL_WIDTH)
    settlement, money = summary.settlement, summary.money
    figures = figure_rows(summary, gap, without=_repeated_figures(summary))
    rows: dict[str, Sequence[str | Text]] = {
        "steps": [*_verbs(summary, gap), *expected_wait(summary)],
        "money": list(_money(summary, gap)) if summary.has_assets else [],
        **_overdue(money.details),
        "log delays": delay_lines(settlement.log, MAX_LINES - 1) if settlement.log else [],
        "auctions": _capped(_auctions(settlement.auctions)),
        "liquidity": list(_liquidity(money)),
        "credit": _capped(list(credit_wording.totals(money))),
        "changed": _changes(summary),
        "outages": list(_outages(summary.service, summary.clock)),
        "transactions": list(_transactions(summary, gap)),
        **{row: [words] for row, words in figures.items()},
        "validators": [_validators(summary, gap, room)],
        "observers": [gap.join(_states(summary, summary.observers, room))]
        if summary.observers
        else [],
        "set aside": [
            f"expectations of the unchanged scenario: {line.wanted}"
            for line in summary.expectations
            if line.subject == "set_aside"
        ],
        "warnings": [
            Text(it, "yellow") for it in _capped(list(dict.fromkeys(_warnings(summary))), 5)
        ],
    }
    table = grid("", "", header=False)
    table.columns[0].style, table.columns[0].no_wrap = "dim", True
    table.columns[1].overflow = "fold"
    needless = set(_needless_rows(summary))
    for label, lines in rows.items():
        for number, line in enumerate(() if label in needless else lines):
            table.add_row("" if number else label, Text(line) if isinstance(line, str) else line)
    return table


def _verbs(summary: RunSummary, gap: str) -> Iterator[str]:
    """Counts the scenario's verbs by what became of them."""
    counts = Counter[str]()
    for line in summary.expectations:
        if line.subject != "verb" or not line.applicable:
            continue
        if line.got == OK:
            counts["done"] += 1
        else:
            counts["refused as expected" if line.ok and line.asked else "not done"] += 1
    if counts:
        yield gap.join(f"{count:,} {state}" for state, count in sorted(counts.items()))
    yield from _capped(
        [
            f"{it.name}: {it.covered}"
            for it in summary.expectations
            if it.subject == "verb" and it.covered
        ]
    )


def _needless_rows(summary: RunSummary) -> Iterator[str]:
    """The labels of the rows that say nothing in this run, or only what its story says."""
    states = {period.state for period in summary.service.periods}
    if states == {"serving"}:
        yield from ("service", "opening hours")
    # Rates mean little for business that follows a calendar or a list of steps.
    has_verbs = any(line.subject == "verb" for line in summary.expectations)
    if (summary.clock.is_real or has_verbs) and "saturated" not in states:
        yield from ("load", "main load")
    if summary.money.is_only_unsold:
        yield "unsold"


def _repeated_figures(summary: RunSummary) -> set[str]:
    """The names of the figures that the story or another figure already gives."""
    shown = {name: str(figure) for name, figure in summary.measured.items()}
    repeated = {name for name, other in _SIMILAR.items() if shown.get(name) == shown.get(other)}
    repeated.add("longest_recovery")
    if len(summary.service.outages()) == 1:
        repeated.add("time_down")
    # The main load differs from the whole one only by its period, unless it wasn't served.
    if shown.get("main_offered_rate") == shown.get("main_final_rate"):
        repeated.update(("main_offered_rate", "main_final_rate"))
    return repeated


def _capped(lines: list[str], limit: int = MAX_LINES) -> list[str]:
    return lines if len(lines) <= limit else capped(lines, limit - 1)


def _states(summary: RunSummary, nodes: Sequence[NodeLine], room: int) -> list[str]:
    top = max((node.height for node in summary.nodes), default=0)
    states: dict[str, list[str]] = {"caught up": [], "down": [], "behind": [], "removed": []}
    states["unknown"] = []
    for node in nodes:
        state = "down" if not node.up else "behind" if node.height < top else "caught up"
        if node.up and summary.is_muted(node):
            state = "no longer voting"
        state = "unknown" if node.untraced else node.standing or state
        states.setdefault(side(summary, node) or ("removed" if node.removed else state), []).append(
            node.id
        )
    words = [f"{len(states.pop('caught up'))} at height {top}"]
    if summary.fork or summary.has_unrecorded_fork:
        words, room = [], 3 * room  # the sides matter more than the length of the row
    named = {state: fit_names(ids, room // 3, " and {} more") for state, ids in states.items()}
    return words + [f"{names} {state}" for state, names in named.items() if names]


def _validators(summary: RunSummary, gap: str, room: int) -> str:
    words = _states(summary, summary.nodes, room)
    changes, attempted = summary.view_changes, summary.view_changes_attempted
    if changes or attempted:
        count = known(summary.protocol).say(plural(changes, "view change"))
        words.append(count + (f" ({attempted} attempted)" if attempted > changes else ""))
    return gap.join(words)


def _transactions(summary: RunSummary, gap: str) -> Iterator[str]:
    work = summary.transactions
    others = {"refused": work.failed, "repeated": work.repeats, "open": work.open}
    others["without a result"] = sum(work.without_result.values())
    counts = (f"{count:,} {name}" for name, count in others.items() if count)
    yield gap.join((work.total, f"{work.final:,} final", *counts))


def _changes(summary: RunSummary) -> list[str]:
    if not (changes := summary.changes):
        return []
    counts, *parties = change_lines(changes, MAX_LINES)
    return parties or [counts] * bool(changes.balance_count or changes.receipt_count)


def _outages(service: Service, clock: Clock) -> Iterator[str]:
    outages = service.outages()
    longest = sorted(outages, key=lambda outage: -outage.length_us)[: MAX_LINES - 1]
    for outage in sorted(longest, key=lambda outage: outage.from_us):
        until_us = outage.until_us if outage.is_over else None
        yield f"{clock.span(outage.from_us, until_us)}, {outage.explanation}"
    if shorter := len(outages) - len(longest):
        yield f"and {plural(shorter, 'shorter one')}"


def _auctions(auctions: Sequence[Auction]) -> list[str]:
    """A line for each auction. If they don't fit, the routine ones share the first line."""
    routine = [it for it in auctions if it.is_routine]
    if len(auctions) <= MAX_LINES or not routine:
        return list(map(_auction, auctions))
    bids = plural(sum(len(it.rows) for it in routine), "bid")
    others = (_auction(it) for it in auctions if not it.is_routine)
    return [f"{len(routine)} of {len(auctions)} settled in full, {bids}", *others]


def _auction(auction: Auction) -> str:
    words = f"{auction.series} {auction.standing}, {plural(len(auction.rows), 'bid')}"
    if auction.differing:
        return f"{words}; {auction.differing} of {auction.compared} published figures DIFFER"
    return words + (f"; {auction.compared} figures as published" if auction.compared else "")


def _money(summary: RunSummary, gap: str) -> Iterator[str]:
    checks = [check for check in summary.checks if check.kind == "money" and check.judged]
    failed = sum(not check.ok for check in checks)
    if summary.fork:
        yield f"measured {scope(summary.fork)}"
    if failed or not checks:
        yield f"{failed} of {len(checks)} checks FAIL" if failed else "not judged"
    money = summary.money
    is_told = money.count("on_time") == money.count("due") and len(money.totals) == 1
    yield from _capped(
        [
            gap.join(
                it
                for _, it in settlements.outcomes(
                    money, line, is_exact=False, is_cut_short=summary.is_cut_short
                )
            )
            for line in money.totals
            if not is_told
        ]
    )
    if money.totals and (limit := settlements.SOURCES[money.source]):
        yield limit


def _liquidity(money: Settlements) -> Iterator[str]:
    """The largest net debit, unless the story gives a rise."""
    for it in money.liquidity[:1]:
        if not it.extra:
            yield f"largest net debit: {settlements.liquidity(money, it)}"


def _overdue(owed: Obligations) -> dict[str, list[Text]]:
    """Summary rows with the largest totals of unpaid, failed, late and still due money."""
    rows = {}
    for outcome in BREACHES:
        if count := owed.count(outcome):
            totals = [total for total in owed.totals if total.outcome == outcome][: MAX_LINES - 1]
            lines = [_total(owed, total) for total in totals]
            if rest := count - sum(total.count for total in totals):
                lines.append(plural(rest, "more settlement" if totals else "settlement"))
            rows[wording.LABELS[outcome]] = [Text(line, STYLES[outcome]) for line in lines]
    rows["still due"] = [
        Text(it) for it in _capped([_total(owed, it) for it in wording.payable(owed)])
    ]
    return rows


def _total(owed: Obligations, total: Total) -> str:
    words = [f"{wording.subject(total)}: {', '.join(wording.amounts(owed, total, is_exact=False))}"]
    words += [f"due {total.due}"] if total.due_date else []
    words += [wording.result(total)] if total.late_minutes else []
    return ", ".join(words)


def _warnings(summary: RunSummary) -> Iterator[str]:
    yield from (it.long for it in concerns(summary) if it.topic == "liveness-not-judged")
    yield from summary.notes
    yield from losses(summary)
    yield from (fault.note for fault in summary.faults if fault.note)
    yield from laggards(summary)
    yield from saturation(summary.resources)
    for watcher in summary.watchers:
        if watcher.stopped:
            yield f"observer {watcher.id} stopped: {watcher.stopped}"
    for line in summary.expectations:
        if line.applicable and not line.asked and line.subject in OF_WORKLOAD:
            yield f"refused: {line.name}: {line.got}"
    yield from (it.long for it in without_effect(summary.faults))
