"""Counts the rows of the table of settlements that settled by their value date.

A payment's value date is the business day on which it was requested; an obligation's is its due
date. With opening hours that day ends at the close, and a later request belongs to the next day.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence

from msgspec import UNSET

from chainsim.results.money.clock import BusinessClock
from chainsim.results.money.movement import Movement
from chainsim.results.money.rows.planned import came_too_late
from chainsim.results.money.summary.obligations import MissedClose, Payer, ValueDate
from chainsim.results.money.summary.subjects import MAX_WORST
from chainsim.results.money.summary.values import COLUMN_OF
from scenarios.units import NO_DECIMALS, Decimals


def value_date(
    batches: Iterable[Movement], clock: BusinessClock, end_us: int, tokens: Decimals = NO_DECIMALS
) -> ValueDate:
    """Count rows as on time, late, refused or unsettled on their due day. An open row is waiting if
    it was meant to settle by ``end_us``; others don't count yet."""
    counts, payments = Counter[str](), []
    for batch in batches:
        if batch.outcome != "open" or _is_awaited(batch, clock, end_us):
            counts[batch.outcome] += len(batch.amounts)
        if clock.hours and batch.due.requested_us is not None and batch.outcome in COLUMN_OF:
            payments.append(batch)
    return ValueDate(
        on_time=counts["on-time"],
        late=counts["late"],
        refused=counts["failed"] + counts["unsold"],
        unsettled=counts["unpaid"],
        day_us=clock.day_us,
        waiting=counts["open"],
        missed_close=_missed_close(payments, tokens) if clock.hours else UNSET,
    )


def _is_awaited(batch: Movement, clock: BusinessClock, end_us: int) -> bool:
    if batch.due.requested_us is not None:
        return True
    has_day = batch.due.date is None or clock.start_of(batch.due.date) is not None
    return has_day and batch.plan.at_us is not None and batch.plan.at_us <= end_us


def cut_off_outcome(batch: Movement) -> str | None:
    """A payment's ``cut_off_outcome`` in the table of requests; None for other rows."""
    if batch.due.requested_us is None:
        return None
    if batch.outcome == "failed" and came_too_late(batch):
        return "expired"
    return "waiting" if batch.outcome == "open" else batch.outcome


def _missed_close(payments: Sequence[Movement], tokens: Decimals) -> MissedClose:
    """Sum the payments that missed the day's close, overall and by sending party."""
    missed = [it for it in payments if cut_off_outcome(it) in ("late", "unpaid", "expired")]
    by_sender: dict[str, list[Movement]] = defaultdict(list)
    for batch in missed:
        if batch.plan.origin and batch.plan.origin.plan:
            by_sender[batch.plan.origin.plan.party].append(batch)
    payers = (Payer(party=it, count=len(own), amounts=_cash(own)) for it, own in by_sender.items())
    unsettled = [it for it in missed if it.settled_us is None]
    return MissedClose(
        count=len(missed),
        requested=len(payments),
        unsettled=len(unsettled),
        amounts=_cash(missed),
        unsettled_amounts=_cash(unsettled),
        payers=tuple(sorted(payers, key=lambda it: -it.count)[:MAX_WORST]),
        decimals=dict(tokens),
    )


def _cash(payments: Iterable[Movement]) -> dict[str, int]:
    sums = Counter[str]()
    for batch in payments:
        sums[batch.currency] += sum(filter(None, batch.amounts.values()))
    return dict(+sums)
