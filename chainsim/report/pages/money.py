"""Arranges ``summary.money`` for the report's tables. Nothing is added up here."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from functools import partial
from itertools import groupby
from operator import attrgetter
from typing import Final, NamedTuple

from chainsim.report.wording.names import Names
from chainsim.report.wording.settlements import money as wording
from chainsim.report.wording.settlements.obligations import time_scale
from chainsim.report.wording.settlements.parties import shared_scale
from chainsim.results.figures.money.worst_rows import interleaved
from chainsim.results.values.money.totals import COLUMNS, Column, Line, Settlements, Sum
from chainsim.results.values.summary import RunSummary
from chainsim.support.text.prose import sentences
from chainsim.support.text.quantities import long_duration

ANYWAY: Final = "also without the faults"


class Cell(NamedTuple):
    """The number and the value of some settlements, with a remark on a part of them."""

    number: int
    value: str
    remark: str = ""


class DueRow(NamedTuple):
    """What was due in one asset, for one party or for all, and what became of it."""

    name: str
    cells: dict[Column, Cell]


class MoneyTable(NamedTuple):
    """The totals of each asset, followed by the same columns for payers and for payees."""

    headings: dict[Column, str]
    rounded: list[DueRow]
    """The totals for the first screen; the name of each row states its scale."""
    totals: list[DueRow]
    payers: list[DueRow]
    payees: list[DueRow]
    note: str


def money_table(summary: RunSummary, names: Names) -> MoneyTable:
    """The table of settlements. It has the column ``open`` only if something is open."""
    found = summary.money
    columns = [it for it in COLUMNS if it != "open" or found.count(it)]

    def cells(line: Line) -> dict[Column, Cell]:
        exact = partial(wording.value, found, asset=line.asset)
        return {column: _cell(found, line, column, exact) for column in columns}

    def rounded(line: Line) -> DueRow:
        scale = shared_scale(found, line)
        number = partial(wording.scaled, unit=scale)
        return DueRow(f"in {scale.label}", {it: _cell(found, line, it, number) for it in columns})

    def parties(lines: Iterable[Line]) -> list[DueRow]:
        return [
            DueRow("unsold" if it.is_unsold else names.party(it.party) or "all others", cells(it))
            for it in _worst_first(found, lines)
        ]

    return MoneyTable(
        headings={
            it: wording.heading(found, it, summary.is_cut_short).capitalize() for it in columns
        },
        rounded=list(map(rounded, found.totals)),
        totals=[DueRow(f"Total in {it.asset}", cells(it)) for it in found.totals],
        payers=parties(found.payers),
        payees=parties(found.payees),
        note=sentences(_notes(summary)),
    )


def _worst_first(found: Settlements, lines: Iterable[Line]) -> list[Line]:
    """Merges the rankings of all assets. Their values can't be compared, so they take turns."""
    rankings = [list(own) for _, own in groupby(lines, attrgetter("asset"))]
    return sorted(
        interleaved(rankings),
        key=lambda it: (not _is_hit(it), not (_is_hit(it) or it.delayed), it.asset in found.units),
    )


def _is_hit(line: Line) -> bool:
    return bool(line.failed or line.late)


def _cell(found: Settlements, line: Line, column: Column, value: Callable[[Sum], str]) -> Cell:
    whole, up_to = line.part(column), "up to " if line.delayed.count > 1 else ""
    delay = f"delayed by {up_to}{long_duration(line.longest_delay_us)}"
    if line.delayed_anyway == line.delayed:
        delay += f", {ANYWAY}"
    elif line.delayed_anyway:
        delay += f", {value(line.delayed_anyway)} of it {ANYWAY}"
    part, words = {
        "on_time": (line.delayed, delay),
        "late": (line.late_anyway, ANYWAY),
        "failed": (line.failed_anyway, ANYWAY),
    }.get(column, (Sum(), ""))
    if column in ("late", "failed") and found.has_offsets(column):
        words = "no net loss from the faults"
    if part != whole:
        words = f"of which {value(part)} ({part.count:,}) {words}"
    return Cell(whole.count, value(whole), words if part else "")


def _notes(summary: RunSummary) -> Iterator[str]:
    """Defines the words that the table needs, and says what it leaves out."""
    found = summary.money
    if found.source == "obligations" and not found.details.day_us:
        yield "the version that recorded this run did not count what was due"
        return
    yield wording.SOURCES[found.source]
    if not found.totals:
        yield f"no {'obligation' if found.source == 'obligations' else 'settlement'} was due"
    if found.exchanges:
        yield "an exchange of two currencies counts in both"
    if any(it.kind == "refund" for it in found.details.totals):
        yield "the totals have only the refunds that were late or failed, as payments of the issuer"
    if found.count("delayed"):
        yield "“Delayed” is later than planned, but not after any deadline"
    if found.count("late"):
        yield "“Late” is after the end or close of the due day, or after an earlier deadline"
        if scale := time_scale(found.details.day_us):
            yield f"in this run {scale}"
    if found.details.count("unsold"):
        yield "“Failed” includes unsold securities, at their face value"
    if found.count("open"):
        yield "“Open” had not reached its deadline when the run ended"
