"""Renders obligations and other settlements: totals by subject, then the worst single rows."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import groupby
from operator import attrgetter
from typing import Final

from rich.console import RenderableType, group
from rich.text import Text

from chainsim.report.terminal.layout import grid
from chainsim.report.wording import obligations as wording
from chainsim.results.values.money.obligations import BREACHES, Obligations
from chainsim.support.text.moments import Clock
from chainsim.support.text.quantities import plural

WORST_SHOWN: Final = 12
"""The number of worst obligations shown, divided equally among the outcomes that occur."""
STYLES: Final = {"unpaid": "bold red", "failed": "red", "unsold": "red", "late": "yellow"}


@group()
def obligations_view(owed: Obligations, clock: Clock) -> Iterator[RenderableType]:
    """Renders the totals of each subject and outcome, then the worst rows."""
    totals = grid("for", ">count", ">amount", "due", "outcome")
    for total in owed.totals:
        outcome = Text(wording.result(total), STYLES.get(total.outcome, ""))
        due = total.due.replace(" to ", " to\n")
        totals.add_row(
            Text(wording.subject(total)),
            f"{total.count:,}",
            "\n".join(wording.amounts(owed, total)),
            due,
            outcome,
        )
    for column in totals.columns[1:]:
        column.no_wrap = True
    totals.columns[0].overflow = "fold"
    yield totals
    if owed.totals_left_out:
        rest = plural(owed.totals_left_out, "more total")
        yield Text(f"and {rest}; chainsim export --format csv lists all", "dim")
    yield from (Text(words, STYLES["late"]) for words in wording.delays(owed, clock))
    if not owed.listed:
        return
    worst = grid("payer", "payee", "for", ">amount", "outcome")
    groups = [list(rows) for _, rows in groupby(owed.listed, attrgetter("outcome"))]
    shown = [row for rows in groups for row in rows[: WORST_SHOWN // len(groups)]]
    for row in shown:
        lines = [wording.result(row, owed.day_us)]
        # Only a block expires a payment, so on an idle chain no other line shows when it failed.
        if row.outcome == "unpaid" and row.kind == "payment" and row.due_us is not None:
            lines.append(f"due {clock.at(row.due_us)}")
        words = "\n".join(filter(None, (*lines, wording.attribution(row))))
        outcome = Text(words, STYLES.get(row.outcome, STYLES["late"]))
        asset = "" if row.currency else f"of {row.series}"  # a face value would read as cash
        subject = " ".join(filter(None, (row.kind, row.reference, asset)))
        names = map(Text, (row.debtor, row.creditor, subject))
        worst.add_row(*names, "\n".join(wording.amounts(owed, row)), outcome)
    worst.columns[3].no_wrap = True
    worst.columns[4].no_wrap = not any(it.reason or it.baseline for it in shown)  # long texts
    for column in worst.columns[:3]:
        column.overflow = "fold"
    yield Text("")
    yield worst
    if more := owed.count(*BREACHES) + owed.delayed - len(shown):
        yield Text(f"and {more:,} more; chainsim export --format csv lists all", "dim")
    if (scale := wording.time_scale(owed.day_us)) and owed.count("unpaid", "late"):
        yield Text(scale, "dim")
