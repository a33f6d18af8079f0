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
from chainsim.results.requests import Requests
from consensus.types import Digest
from nodes.ledger.references import REPEAT
from nodes.ledger.transactions import Money, decode, types_with
from scenarios.units import CURRENCIES, NO_DECIMALS, Decimals
from scenarios.workload import Submission

PAYMENTS: Final = types_with("payment")


class Payment(NamedTuple):
    """A requested payment; it is still waiting if it is neither settled nor refused."""

    offered_us: int
    settled_us: int | None = None
    refused: bool = False
    plan: Submission | None = None


def payments(
    requests: Requests, queued: Mapping[Digest, Batch], *, by_execution: bool
) -> Iterator[Payment]:
    """Yield when each payment was requested, and its outcome, even if that came while the run
    settled. ``queued`` has the outcomes of queued payments. With ``by_execution``, a receipt
    counts without a result: a deployed client may have exited first, or have lost its record."""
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
        yield Payment(row.due_us, settled_us, refused, measured.plan)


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
        if outcome in ("late", "unpaid"):
            missed.append(payment)
    missed_close = _missed_close(missed, counts.total(), tokens) if clock.hours else UNSET
    for batch in batches:
        if batch.kind != "payment":  # counted above, from the time of the request
            counts[batch.outcome] += len(batch.amounts)
    return ValueDate(
        on_time=counts["on-time"],
        late=counts["late"],
        refused=counts["failed"],
        unsettled=counts["unpaid"],
        day_us=clock.day_us,
        waiting=counts["waiting"],
        missed_close=missed_close,
    )


def _outcome(payment: Payment, clock: BusinessClock, end_us: int) -> str:
    due_us = clock.cut_off(payment.offered_us)
    if payment.settled_us is None:
        return "failed" if payment.refused else "unpaid" if due_us <= end_us else "waiting"
    is_late = payment.settled_us >= due_us and clock.has_cut_off(payment.offered_us)
    return "late" if is_late else "on-time"


def money_of(plan: Submission) -> Money | None:
    """The amount that a planned transaction names; None if it has none."""
    transaction = decode(plan.operation)
    money = getattr(transaction.body, "amount", None) if transaction else None
    return money if isinstance(money, Money) else None


def _missed_close(missed: Sequence[Payment], requested: int, tokens: Decimals) -> MissedClose:
    """Sum the payments that missed the close, in all and by the party that sent them."""
    plans = [payment.plan for payment in missed if payment.plan]
    amounts: dict[str, Counter[str]] = defaultdict(Counter)
    for plan in plans:
        if (money := money_of(plan)) and (money.asset in CURRENCIES or money.asset in tokens):
            amounts[plan.party][money.asset] += money.amount
    counts = Counter(plan.party for plan in plans).most_common(MAX_WORST)
    return MissedClose(
        count=len(missed),
        requested=requested,
        unsettled=sum(payment.settled_us is None for payment in missed),
        amounts=dict(sum(amounts.values(), Counter[str]())),
        payers=tuple(Payer(party=it, count=n, amounts=dict(amounts[it])) for it, n in counts),
        decimals=dict(tokens),
    )
