"""Builds the HTML report's table of settlements from ``summary.money``, which has all the sums.

A row is an asset, a payer or a payee, and comes from one ``Line`` of sums. The columns say what was
due, and how much of that was on time, late, failed or still open. A cell may add a remark, such as
"of which 5.00 EUR (2) also without the faults". Fields that end in ``_anyway`` hold that part: the
harm that also occurs in the same run without faults.
"""

from collections.abc import Callable, Iterable, Iterator
from functools import partial
from itertools import groupby
from operator import attrgetter
from typing import Final, NamedTuple

from chainsim.report.wording.names import Names
from chainsim.report.wording.settlements import money as wording
from chainsim.report.wording.settlements.obligations import compressed_days_note
from chainsim.report.wording.settlements.parties import shared_scale
from chainsim.results.figures.money.worst_rows import interleaved
from chainsim.results.values.money.totals import COLUMNS, Column, Line, Settlements, Sum
from chainsim.results.values.summary import RunSummary
from chainsim.support.text.prose import sentences
from chainsim.support.text.quantities import long_duration

ANYWAY: Final = "also without the faults"


class TotalCell(NamedTuple):
    """The number and the value of some settlements, with a remark on a part of them."""

    number: int
    value: str
    remark: str = ""


class DueRow(NamedTuple):
    """What was due in one asset, for one party or for all, and what became of it."""

    name: str
    cells: dict[Column, TotalCell]


class MoneyTable(NamedTuple):
    """The totals of each asset, followed by the same columns for payers and for payees."""

    headings: dict[Column, str]
    rounded: list[DueRow]
    """The totals for the top of the page, rounded. Each row's name gives its scale, such as
    millions."""
    totals: list[DueRow]
    payers: list[DueRow]
    payees: list[DueRow]
    note: str


def money_table(summary: RunSummary, names: Names) -> MoneyTable:
    """The table of settlements. It has the column ``open`` only if something is open."""
    money = summary.money
    columns = [column for column in COLUMNS if column != "open" or money.count(column)]

    def cells(line: Line) -> dict[Column, TotalCell]:
        exact = partial(wording.value, money, asset=line.asset)
        return {column: _cell(money, line, column, exact) for column in columns}

    def rounded(line: Line) -> DueRow:
        scale = shared_scale(money, line)
        number = partial(wording.scaled, unit=scale)
        return DueRow(
            f"in {scale.label}", {key: _cell(money, line, key, number) for key in columns}
        )

    def parties(lines: Iterable[Line]) -> list[DueRow]:
        return [DueRow(party_name(line), cells(line)) for line in _worst_first(money, lines)]

    def party_name(line: Line) -> str:
        # Unsold securities have a line among the payers, although no party was to pay for them.
        return "unsold" if line.is_unsold else names.party(line.party) or "all others"

    return MoneyTable(
        headings={
            key: wording.column_heading(money, key, summary.is_cut_short).capitalize()
            for key in columns
        },
        rounded=list(map(rounded, money.totals)),
        totals=[DueRow(f"Total in {line.asset}", cells(line)) for line in money.totals],
        payers=parties(money.payers),
        payees=parties(money.payees),
        note=sentences(_notes(summary)),
    )


def _worst_first(money: Settlements, lines: Iterable[Line]) -> list[Line]:
    """Sorts the parties' lines: late or failed, then delayed, then the rest; cash before
    securities. Values in different assets can't be compared, so within each class the worst line of
    every asset comes first, then the second worst of every asset, and so on."""

    def rank(line: Line) -> tuple[bool, bool, bool]:
        is_hit = bool(line.failed or line.late)
        return not is_hit, not (is_hit or line.delayed), line.asset in money.units

    rankings = [list(of_asset) for _, of_asset in groupby(lines, attrgetter("asset"))]
    return sorted(interleaved(rankings), key=rank)


def _cell(money: Settlements, line: Line, column: Column, value: Callable[[Sum], str]) -> TotalCell:
    """Builds a cell, with a remark on its delayed part or on the part that faults didn't cause."""
    total, up_to = line.shown(column), "up to " if line.delayed.count > 1 else ""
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
    # A net figure: what the faults harmed was made up for by other settlements.
    if column in ("late", "failed") and money.has_offsets(column):
        words = "no net loss from the faults"
    if part != total:
        words = f"of which {value(part)} ({part.count:,}) {words}"
    return TotalCell(total.count, value(total), words if part else "")


def _notes(summary: RunSummary) -> Iterator[str]:
    """Yields the notes below the table, which define its words and say what it leaves out."""
    money = summary.money
    if money.source == "obligations" and not money.details.day_us:
        yield "the version that recorded this run did not count what was due"
        return
    yield wording.SOURCES[money.source]
    if not money.totals:
        yield f"no {'obligation' if money.source == 'obligations' else 'settlement'} was due"
    if money.exchanges:
        yield "an exchange of two currencies counts in both"
    if any(total.kind == "refund" for total in money.details.totals):
        yield "the totals have only the refunds that were late or failed, as payments of the issuer"
    if money.count("cash_supply"):
        yield "cash that was issued or withdrawn on time is counted, but adds no value"
    if money.count("delayed"):
        yield "“Delayed” is later than planned, but not after any deadline"
    if money.count("late"):
        yield "“Late” is after the end or close of the due day, or after an earlier deadline"
        if scale := compressed_days_note(money.details.day_us):
            yield f"in this run {scale}"
    if money.details.count("unsold"):
        yield "“Failed” includes unsold securities, at their face value"
    if money.count("open"):
        yield "“Open” had not reached its deadline when the run ended"
