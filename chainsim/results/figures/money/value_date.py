"""Counts the rows of the table of settlements that settled by their value date.

A payment's value date is the business day on which it was requested; an obligation's is its due
date. With opening hours that day ends at the close, and a later request belongs to the next day.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence

from msgspec import UNSET

from chainsim.results.figures.money.worst_rows import MAX_WORST
from chainsim.results.tables.settlements.movement import Movement
from chainsim.results.tables.settlements.rows.planned import came_too_late
from chainsim.results.values.money.clock import BusinessClock
from chainsim.results.values.money.obligations import MissedClose, Payer, ValueDate
from chainsim.results.values.money.totals import COLUMN_OF
from scenarios.values.money import NO_DECIMALS, Decimals


def value_date(
    rows: Iterable[Movement], clock: BusinessClock, end_us: int, tokens: Decimals = NO_DECIMALS
) -> ValueDate:
    """Counts the settlements that were on time, late, refused or unsettled on their value date. An
    open settlement counts as waiting if it was planned by ``end_us``, and else not at all.
    ``tokens`` gives the decimal places of tokens, for showing amounts."""
    counts, payments = Counter[str](), []
    for row in rows:
        # A refund only frees the buyer's own cash, so a timely one is no success of settlement.
        if row.kind == "refund" and row.outcome == "on-time":
            continue
        if row.outcome != "open" or is_awaited(row, clock, end_us):
            counts[row.outcome] += len(row.amounts)
        if clock.hours and row.due.requested_us is not None and row.outcome in COLUMN_OF:
            payments.append(row)
    return ValueDate(
        on_time=counts["on-time"],
        late=counts["late"],
        refused=counts["failed"] + counts["unsold"],
        unsettled=counts["unpaid"],
        day_us=clock.day_us,
        waiting=counts["open"],
        missed_close=_missed_close(payments, tokens) if clock.hours else UNSET,
    )


def is_awaited(row: Movement, clock: BusinessClock, end_us: int) -> bool:
    """Whether an open row was requested, or planned for a time and day that the run reached."""
    if row.due.requested_us is not None:
        return True
    has_day = row.due.date is None or clock.start_of(row.due.date) is not None
    return has_day and row.plan.at_us is not None and row.plan.at_us <= end_us


def cut_off_outcome(row: Movement) -> str | None:
    """Returns a payment's outcome relative to the day's close (the cut-off), as the table of
    requests shows it. Returns None for a row that is not a requested payment."""
    if row.due.requested_us is None:
        return None
    if row.outcome == "failed" and came_too_late(row):
        return "expired"
    return "waiting" if row.outcome == "open" else row.outcome


def _missed_close(payments: Sequence[Movement], tokens: Decimals) -> MissedClose:
    """Sum the payments that missed the day's close, overall and by sending party. Refused payments
    don't count, nor does any other business."""
    missed = [row for row in payments if cut_off_outcome(row) in ("late", "unpaid", "expired")]
    sent: dict[str, list[Movement]] = defaultdict(list)
    for row in missed:
        if row.plan.origin and row.plan.origin.plan:
            sent[row.plan.origin.plan.party].append(row)
    payers = (Payer(party=id_, count=len(rows), amounts=_cash(rows)) for id_, rows in sent.items())
    unsettled = [row for row in missed if row.settled_us is None]
    return MissedClose(
        count=len(missed),
        requested=len(payments),
        unsettled=len(unsettled),
        amounts=_cash(missed),
        unsettled_amounts=_cash(unsettled),
        payers=tuple(sorted(payers, key=lambda payer: -payer.count)[:MAX_WORST]),
        decimals=dict(tokens),
    )


def _cash(payments: Iterable[Movement]) -> dict[str, int]:
    sums = Counter[str]()
    for row in payments:
        sums[row.currency] += sum(filter(None, row.amounts.values()))
    return dict(+sums)  # ``+`` drops the currencies whose sum is zero
