"""Counts the payments and obligations that settled by their value date.

A payment's value date is the business day on which it was requested; an obligation's is its due
date. An answer from the ledger is not settlement: a refused payment never settles, and a queued one
settles when it leaves the queue.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from typing import Final, NamedTuple

from chainsim.results.obligations.clock import BusinessClock
from chainsim.results.obligations.values import Batch, ValueDate
from chainsim.results.requests import Requests
from consensus.types import Digest
from nodes.ledger.references import REPEAT
from nodes.ledger.transactions import types_with

PAYMENTS: Final = types_with("payment")


class Payment(NamedTuple):
    """A requested payment; it is still waiting if it is neither settled nor refused."""

    offered_us: int
    settled_us: int | None = None
    refused: bool = False


def payments(
    requests: Requests, queued: Mapping[Digest, Batch], *, by_execution: bool
) -> Iterator[Payment]:
    """Yield when each payment was requested, and its outcome, even if that came while the run
    settled. ``queued`` has the outcomes of queued payments. With ``by_execution``, a receipt
    counts without a result: a deployed client may have exited first, or have lost its record."""
    for measured in requests.rows:
        row = requests.later.get((measured.client, measured.ticket), measured)
        if (row.type or measured.type) not in PAYMENTS or row.code == REPEAT:
            continue
        known_us = row.executed_us if by_execution and row.final_us is None else row.final_us
        if batch := queued.get(row.digest):
            yield Payment(row.due_us, None if batch.reason else batch.ended_us, bool(batch.reason))
        elif row.succeeded:
            yield Payment(row.due_us, known_us)
        else:
            yield Payment(row.due_us, refused=not row.open or known_us is not None)


def value_date(
    paid: Iterable[Payment], batches: Iterable[Batch], clock: BusinessClock, end_us: int
) -> ValueDate:
    """Count payments and obligations as on time, late, refused or unsettled on their due day."""
    counts = Counter[str]()
    for payment in paid:
        due_us = clock.end_of_day_at(payment.offered_us)
        if payment.settled_us is None:
            counts[
                "failed" if payment.refused else "unpaid" if due_us <= end_us else "waiting"
            ] += 1
        else:
            is_late = payment.settled_us >= due_us and clock.has_day_at(payment.offered_us)
            counts["late" if is_late else "on-time"] += 1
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
    )
