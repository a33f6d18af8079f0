"""Counts the payments and obligations that settled by their value date.

A payment's value date is the business day on which it was requested; an obligation's is its due
date. With opening hours that day ends at the close, and a later request belongs to the next day.
An answer from the ledger is not settlement: a refused payment never settles, and a queued one
settles when it leaves the queue.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from msgspec import UNSET

from chainsim.results.obligations.clock import BusinessClock
from chainsim.results.obligations.totals import MAX_WORST
from chainsim.results.obligations.values import Batch, MissedClose, Payer, ValueDate
from chainsim.results.request_log import RequestRow, Ticket
from chainsim.results.requests import Requests
from consensus.types import Digest
from nodes.ledger.references import REPEAT
from nodes.ledger.transactions import Money, types_with
from scenarios.plan.order import body_of
from scenarios.plan.remedies import TOO_LATE
from scenarios.units import CURRENCIES, NO_DECIMALS, Decimals
from scenarios.workload import Submission

PAYMENTS: Final = types_with("payment")

CutOffs = Mapping[Ticket, tuple[int, str, int | None]]
"""For each payment's request: the close by which it was due, its outcome, and when it settled."""


class Payment(NamedTuple):
    """A requested payment; it is still waiting if it is neither settled nor refused."""

    offered_us: int
    settled_us: int | None = None
    refused: bool = False
    plan: Submission | None = None
    is_expired: bool = False
    """Whether the payment was refused because its deadline passed, before or in the queue."""
    ticket: Ticket = ("", 0)


def payments(
    requests: Requests, queued: Mapping[Digest, Batch], *, by_execution: bool
) -> Iterator[Payment]:
    """Yield each payment's request time and outcome, including outcomes after the measured run.

    ``queued`` has the outcomes of queued payments. With ``by_execution``, execution counts as
    settlement even if the client never saw the result, as when a deployed client exits first.
    """
    for measured in requests.rows:
        row = requests.later.get((measured.client, measured.ticket), measured)
        if (row.type or measured.type) not in PAYMENTS or row.code == REPEAT or row.is_superseded:
            continue
        known_us = row.executed_us if by_execution and row.final_us is None else row.final_us
        if batch := queued.get(row.digest):
            settled_us, refused = None if batch.reason else batch.ended_us, bool(batch.reason)
        elif row.succeeded:
            settled_us, refused = known_us, False
        else:
            settled_us, refused = None, not row.open or known_us is not None
        is_expired = batch.reason == "expired" if batch else _came_too_late(row, measured.plan)
        ticket = measured.client, measured.ticket
        yield Payment(row.due_us, settled_us, refused, measured.plan, is_expired, ticket)


def _came_too_late(row: RequestRow, plan: Submission | None) -> bool:
    """Whether a request was refused for a deadline that had not passed when it was due."""
    if row.code not in TOO_LATE:
        return False
    return (getattr(plan and body_of(plan), "deadline_us", None) or row.due_us) >= row.due_us


def value_date(
    paid: Iterable[Payment],
    batches: Iterable[Batch],
    clock: BusinessClock,
    end_us: int,
    tokens: Decimals = NO_DECIMALS,
) -> ValueDate:
    """Count payments and obligations as on time, late, refused or unsettled on their due day."""
    counts = Counter[str]()
    missed = []
    for payment in paid:
        counts[outcome := _outcome(payment, clock, end_us)] += 1
        if outcome in ("late", "unpaid", "expired"):
            missed.append(payment)
    missed_close = _missed_close(missed, counts.total(), tokens) if clock.hours else UNSET
    for batch in batches:
        if batch.kind != "payment":  # counted above, from the time of the request
            counts[batch.outcome] += len(batch.amounts)
    return ValueDate(
        on_time=counts["on-time"],
        late=counts["late"],
        refused=counts["failed"] + counts["expired"],
        unsettled=counts["unpaid"],
        day_us=clock.day_us,
        waiting=counts["waiting"],
        missed_close=missed_close,
    )


def cut_offs(paid: Iterable[Payment], clock: BusinessClock, end_us: int) -> CutOffs:
    """Map each payment to its cut-off time, its outcome against that, and its settlement time."""
    return {
        it.ticket: (clock.cut_off(it.offered_us), _outcome(it, clock, end_us), it.settled_us)
        for it in paid
    }


def _outcome(payment: Payment, clock: BusinessClock, end_us: int) -> str:
    due_us = clock.cut_off(payment.offered_us)
    if payment.refused:
        return "expired" if payment.is_expired else "failed"
    if payment.settled_us is None:
        return "unpaid" if due_us <= end_us else "waiting"
    is_late = payment.settled_us >= due_us and clock.has_cut_off(payment.offered_us)
    return "late" if is_late else "on-time"


def money_of(plan: Submission) -> Money | None:
    """The amount that a planned transaction names; None if it has none."""
    money = getattr(body_of(plan), "amount", None)
    return money if isinstance(money, Money) else None


def _missed_close(missed: Sequence[Payment], requested: int, tokens: Decimals) -> MissedClose:
    """Sum the payments that missed the day's close, overall and by sending party."""
    amounts: dict[str, Counter[str]] = defaultdict(Counter)
    unsettled_amounts = Counter[str]()
    for payment in missed:
        money = money_of(payment.plan) if payment.plan else None
        if payment.plan and money and (money.asset in CURRENCIES or money.asset in tokens):
            amounts[payment.plan.party][money.asset] += money.amount
            unsettled_amounts[money.asset] += money.amount if payment.settled_us is None else 0
    counts = Counter(it.plan.party for it in missed if it.plan).most_common(MAX_WORST)
    return MissedClose(
        count=len(missed),
        requested=requested,
        unsettled=sum(payment.settled_us is None for payment in missed),
        amounts=dict(sum(amounts.values(), Counter[str]())),
        unsettled_amounts=dict(+unsettled_amounts),
        payers=tuple(Payer(party=it, count=n, amounts=dict(amounts[it])) for it, n in counts),
        decimals=dict(tokens),
    )
