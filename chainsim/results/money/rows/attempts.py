"""Finds when the scenario planned to meet each obligation, and how much later it was met."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from chainsim.results.money.clock import BusinessClock
from chainsim.results.money.movement import Movement
from chainsim.results.request_log import RequestRow
from consensus.types import Digest
from nodes.ledger import transactions as tx
from nodes.ledger.codes import E_FUNDS

PAYING: Final = tx.types_with("meets obligations")
QUEUEING: Final = tx.types_with("queues")

Subject = tuple[str, ...]


def add_plan(
    batches: Iterable[Movement], planned: Iterable[RequestRow], clock: BusinessClock, late_us: int
) -> None:
    """Sets each obligation's planned time (``planned_us``), and each row's delay (``delay_us``).

    The planned time is that of the paying transaction in ``planned`` (sorted by time), or of an
    earlier failed attempt. A delay of more than ``late_us`` marks the obligation as delayed.
    """
    paid: dict[Digest, RequestRow] = {}
    attempted: dict[Subject, RequestRow] = {}
    refusals: dict[Subject, tuple[str, str]] = {}
    for row in planned:
        if row.plan is None or not (row.type in PAYING or row.type in QUEUEING):
            continue
        if row.succeeded:
            paid[row.digest] = attempted.pop(_paid_by(row), row) if attempted else row
        elif row.type in PAYING:
            refusals.setdefault(subject := _paid_by(row), (row.code, row.detail))
            if row.code in ("", E_FUNDS):
                attempted.setdefault(subject, row)
    for batch in batches:
        if batch.outcome == "unpaid":
            batch.refusal, batch.refusal_detail = refusals.get(_subject(batch), ("", ""))
        if batch.is_owed and (paying := paid.get(batch.request) or attempted.get(_subject(batch))):
            batch.planned_us, batch.step = paying.due_us, paying.step
        if batch.planned_us is None:
            continue
        if batch.kind == "trade" and batch.due_date:  # it may have been matched days before
            batch.planned_us = max(batch.planned_us, clock.start_of(batch.due_date) or 0)
        if batch.ended_us is not None and not batch.reason:
            batch.delay_us = max(0, batch.ended_us - batch.planned_us)
            batch.is_delayed = batch.outcome == "on-time" and batch.delay_us > late_us


def _paid_by(row: RequestRow) -> Subject:
    """Identifies the obligations that a planned transaction pays."""
    transaction = tx.decode(row.plan.operation) if row.plan else None
    match transaction.body if transaction else None:
        case tx.CouponPay(series=series, number=number):
            return "coupon", series, str(number)
        case tx.Redeem(series=series):
            return "redemption", series, ""
        case tx.DvpSettle(id=id_):
            return "trade", id_
        case tx.AuctionSettle(auction=id_) | tx.OfferSettle(offer=id_):
            return "sale", id_
    return ()


def _subject(batch: Movement) -> Subject:
    if batch.kind in ("coupon", "redemption"):
        return batch.kind, batch.series, batch.reference
    return batch.kind if batch.kind in ("trade", "payment") else "sale", batch.reference
