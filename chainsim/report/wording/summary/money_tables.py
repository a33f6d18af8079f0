"""Builds the tables on money for the long forms of a run's summary, in the terminal and in HTML.

They show business events, settlements, liquidity, credit, and what the faults changed. ``names``
gives the parties' display names, and ``limit`` is the maximum number of rows. A heading that begins
with ">" marks a column of numbers or times, and ``page_only`` columns appear only in HTML.
"""

from collections.abc import Iterator, Sequence
from itertools import groupby
from operator import attrgetter
from textwrap import fill
from typing import Final

from chainsim.report.wording.names import Names
from chainsim.report.wording.outcome.recovery import Recovery
from chainsim.report.wording.settlements import changes as changes_wording
from chainsim.report.wording.settlements import money as wording
from chainsim.report.wording.settlements import obligations as row_wording
from chainsim.report.wording.summary.events import event_rows
from chainsim.report.wording.summary.table import Cell, Style, Table, left_out
from chainsim.results.values.changes import Changes
from chainsim.results.values.money.market import auction_overview
from chainsim.results.values.money.obligations import BREACHES, Obligation
from chainsim.results.values.summary import RunSummary
from chainsim.results.wording.branches import scope
from chainsim.results.wording.settlements import format_rounded_amount
from chainsim.support.text.moments import Clock

STYLES: Final[dict[str, Style]] = {
    **dict.fromkeys(("unpaid", "failed", "unsold"), "bad"),
    "late": "warning",
}
HEADING_CELLS: Final = 9
"""The width at which the headings of an auction's numbers wrap."""
EXPORT: Final = "chainsim export --format csv lists all"
"""The hint below a table that leaves rows out."""
_ANSWERS: Final = {True: Cell("✓ yes", "good"), False: Cell("✗ no", "bad"), None: Cell("○ unknown")}


def title_with_branch(title: str, summary: RunSummary) -> str:
    """Returns a table's title; after a fork, it names the one branch that the table covers."""
    return f"{title} {scope(summary.fork)}" if summary.fork else title


def objective_table(summary: RunSummary, recovery: Recovery) -> Table:
    """Shows whether the run met the two recovery objectives for market infrastructures: to resume
    within two hours, and to settle by the end of the day. Empty if it met both with ease."""
    objectives = recovery.objectives if summary.has_assets and not recovery.is_routine else ()
    rows = [(goal.name, _ANSWERS[goal.is_met], goal.remark) for goal in objectives]
    note = (
        "From Principle 17 of the Principles for Financial Market Infrastructures (PFMI). "
        "A test does not establish compliance."
    )
    if recovery.resumed_in_time is False:
        note += " A fault of over two hours misses the first by its assumed length alone."
    return Table("Recovery objectives", ("", "", ""), rows, note)


def event_table(summary: RunSummary, names: Names) -> Table:
    """Lists events such as licence changes, freezes and refusals, earliest first."""
    title = title_with_branch("Business events", summary)
    return Table(title, (">when", "event", "details"), event_rows(summary, names))


def contract_table(summary: RunSummary) -> Table:
    """Lists the contracts' figures with their values at the end."""
    rows = [(name, str(figure)) for name, figure in (summary.contract_figures or {}).items()]
    return Table("At the end", ("figure", ">value"), rows)


def auction_table(summary: RunSummary) -> Table:
    """Lists the auctions, one per row. Empty if they are so few that the summary shows their
    bids."""
    headings, *rows = auction_overview(summary.settlement.auctions) or [[]]
    # A column of numbers never wraps, so long headings would squeeze the other columns.
    numbers = [">" + fill(name, HEADING_CELLS, break_on_hyphens=False) for name in headings[3:]]
    return Table("Auctions", (*headings[:3], *numbers), rows)


def subject_table(summary: RunSummary) -> Table:
    """Totals the settlements by subject (such as one coupon) and outcome. A trade counts once, with
    the value of its cash leg."""
    details, rows = summary.money.details, []
    for total in details.totals:
        amounts = "\n".join(row_wording.amounts(details, total))
        outcome = Cell(row_wording.result(total), STYLES.get(total.outcome, ""))
        due = " to\n".join(total.due_dates)
        rows.append((row_wording.subject(total), f"{total.count:,}", amounts, due, outcome))
    notes = [left_out(details.totals_left_out, EXPORT), *row_wording.delays(details, summary.clock)]
    columns = ("for", ">count", ">amount", ">due", "outcome")
    return Table("Settlements by subject", columns, rows, "\n".join(filter(None, notes)))


def setback_table(summary: RunSummary, names: Names, limit: int) -> Table:
    """Lists the largest failed, late or delayed settlements. Each of these outcomes gets an equal
    share of the ``limit`` rows."""
    details, clock = summary.money.details, summary.clock
    by_outcome = [list(group) for _, group in groupby(details.listed, attrgetter("outcome"))]
    shown = [row for group in by_outcome for row in group[: limit // len(by_outcome)]]
    previous_cause = ""
    rows: list[Sequence[Cell | str]] = []
    for row in shown:
        lines = [row_wording.result(row, details.day_us)]
        # Show the deadline, because the time of the failure can be much later: a payment expires
        # only with the next block, and an idle chain makes none.
        if row.outcome == "unpaid" and row.kind == "payment" and row.due_us is not None:
            lines.append(f"due {clock.at(row.due_us)}")
        cause = row_wording.fault_attribution(row)
        lines.append("(as above)" if cause and cause == previous_cause else cause)
        previous_cause = cause
        outcome = Cell("\n".join(filter(None, lines)), STYLES.get(row.outcome, "warning"))
        # Name the series of a security, or its amount would be mistaken for cash.
        asset = "" if row.currency else f"of {row.series}"
        reference = f"in {row.reference}" if row.kind == "debt" else row.reference
        subject = " ".join(filter(None, (row.kind, reference, asset)))
        parties = names.account(row.debtor), names.account(row.creditor)
        amounts = "\n".join(row_wording.amounts(details, row))
        rows.append((*parties, subject, row.series, amounts, *_time_cells(row, clock), outcome))
    notes = [left_out(details.count(*BREACHES) + details.delayed - len(rows), EXPORT)]
    if details.count("unpaid", "late"):
        notes.append(row_wording.compressed_days_note(details.day_us))
    times = (">due by", ">planned", ">settled or failed")
    columns = ("payer", "payee", "for", "series", ">amount", *times, "outcome")
    note = "\n".join(filter(None, notes))
    title = "Failed, late and delayed settlements"
    return Table(title, columns, rows, note, page_only=("series", *times))


def _time_cells(row: Obligation, clock: Clock) -> Iterator[str]:
    """Yields three cells: a settlement's deadline, its planned time, and the time at which it
    settled or failed. Each cell has the date on its first line, and the time on its second."""
    day, time = row.due_date, ""
    if row.due_us is not None:
        # A deadline at midnight belongs to the day that it ends.
        day = day or clock.date(max(row.due_us - 1, 0))
        is_midnight = day and (clock.date(row.due_us) or day) > day
        time = "end of day" if is_midnight else clock.time(row.due_us)
    yield f"{day or ''}\n{time}".strip()
    for at_us in (row.planned_us, row.ended_us):
        yield "" if at_us is None else f"{clock.date(at_us) or ''}\n{clock.time(at_us)}".strip()


def liquidity_table(summary: RunSummary, names: Names, limit: int) -> Table:
    """The largest net debits that parties had within a day."""
    money, rows = summary.money, []
    for need in money.liquidity[:limit]:
        amounts = (need.used, need.baseline_used, need.extra) if money.is_compared else (need.used,)
        cells = [
            wording.money(money, minor, need.currency) if minor else "none" for minor in amounts
        ]
        rows.append((names.party(need.party), str(need.date or "whole run"), *cells))
    compared = (">without the faults", ">extra need") if money.is_compared else ()
    columns = ("party", ">day", ">largest net debit", *compared)
    return Table("Largest needs of liquidity", columns, rows, page_only=[">extra need"])


def credit_table(summary: RunSummary, names: Names, limit: int) -> Table:
    """The banks' largest overnight debts and uses of credit."""
    money, rows = summary.money, []
    for credit in money.credit or ():
        for day in credit.banks[:limit]:
            row = [names.party(day.party), str(day.date or "whole run")]
            for minor in (day.line, day.peak_use, day.overnight):
                row.append(
                    "unknown"
                    if minor is None
                    else format_rounded_amount(money, minor, day.currency)
                )
            rows.append(row)
    columns = ("bank", ">day", ">credit line", ">peak use", ">overnight")
    return Table("Largest uses of intraday credit", columns, rows)


def gains_table(summary: RunSummary, names: Names, limit: int) -> Table:
    """The parties' net gains and losses against the run without faults."""
    changes = summary.changes or Changes()
    # The largest sums are kept, so that many small gains can't crowd out a large loss.
    gains = sorted(changes.gains or (), key=lambda gain: -abs(gain.amount))
    rows = [
        (names.party(gain.party), changes_wording.gained(changes, gain)) for gain in gains[:limit]
    ]
    title = title_with_branch("Net gains and losses from the faults, at current prices", summary)
    caveat = changes_wording.gains_caveat(changes, names.party)
    if caveat and not rows:
        text = caveat if changes.has_unknown_gains else f"none, since {caveat}"
        return Table(title, ("",), [(text,)])
    note = "; ".join(filter(None, (left_out(len(gains) - len(rows)), caveat)))
    return Table(title, ("", ""), rows, note)


def change_tables(summary: RunSummary, names: Names, limit: int) -> Iterator[Table]:
    """Yields the tables that compare the run with the same scenario without faults: a headline, the
    gains and other effects on parties, and the balances and receipts that differ."""
    if not (changes := summary.changes):
        return
    headline = [[changes_wording.changes_headline(changes)]]
    yield Table(title_with_branch("What the faults changed", summary), [""], headline)

    yield gains_table(summary, names, limit)

    costs = changes.costs[:limit]
    effects = [(names.party(cost.party), changes_wording.cost(changes, cost)) for cost in costs]
    yield Table("Effects on parties", ("", ""), effects, left_out(changes.cost_count - len(costs)))

    rows = []
    for balance in changes.balances[:limit]:
        account = names.account(balance.account)
        if balance.partition != "free":
            account += f" ({balance.partition})"
        amounts = (balance.disturbed, balance.undisturbed)
        cells = [changes_wording.money(changes, minor, balance.asset) for minor in amounts]
        causes = "; ".join(names.causes(balance.causes))
        rows.append([names.party(balance.party), account, *cells, causes])
    columns = ("party", "balance", ">this run", ">no faults", "cause")
    note = left_out(changes.balance_count - len(rows))
    yield Table("Balances that differ", columns, rows, note, page_only=["party"])

    yield _receipt_table(summary, changes, names, limit)


def _receipt_table(summary: RunSummary, changes: Changes, names: Names, limit: int) -> Table:
    """The receipts that differ from those of the run without faults."""
    rows: list[list[Cell | str]] = []
    for receipt in changes.receipts[:limit]:
        when = summary.clock.at(receipt.planned_us)
        what = f"{receipt.type} of {names.party(receipt.party)}"
        block = Cell(f"{receipt.height:,}", block=receipt.height) if receipt.height else ""
        results = changes_wording.results(changes, receipt)
        rows.append([when, what, block, *results, names.cause(receipt.cause)])
    columns = ("planned", "receipt", ">block", "this run", "no faults", "cause")
    note = left_out(changes.receipt_count - len(rows))
    return Table("Receipts that differ", columns, rows, note, page_only=[">block"])
