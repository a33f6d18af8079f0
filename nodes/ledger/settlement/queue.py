"""The queue in which payments wait for funds: PAYMENT_QUEUE and PAYMENT_CANCEL.

    QUEUED --> SETTLED, CANCELLED or EXPIRED

A queued payment reserves nothing. ``queue_cycle`` settles and expires payments at the end of a
block. The queue's size is limited, so ``enter`` and ``leave_queue`` count what waits in it, for
each party and in total. Trades that wait for funds (see ``matching``) count too.

Each transaction type has a struct and a function that executes it. The struct's upper-case
attributes tell other code how to describe and classify the type; see ``Body``.
"""

from typing import Literal

import msgspec
from msgspec.structs import replace

from nodes.ledger import queue_shares
from nodes.ledger.compliance.conditions import (
    check_inflow,
    check_licensed,
    check_not_frozen,
    check_travel_rule,
    verified_account,
)
from nodes.ledger.context import TxContext
from nodes.ledger.queues.queue_rules import QueueRules
from nodes.ledger.rules import RuleSet
from nodes.ledger.store.kinds import PAYMENT, QUEUE, QUEUE_SHARE
from nodes.ledger.values.bodies import Body, DealStep, Digest, NewName, OneLeg, Text, TimeUs
from nodes.ledger.values.codes import E_AMOUNT, E_DEADLINE, E_DUP, E_FUNDS, E_ROLE, E_STATE, Refused
from nodes.ledger.values.market_records import Arrival, Lot, Payment, QueueCount
from nodes.ledger.values.records import Account

__all__ = ["PaymentCancel", "PaymentQueue"]


class PaymentQueue(OneLeg, frozen=True, kw_only=True, tag="PAYMENT_QUEUE"):
    """Queues a payment of cash, which settles once the balance or incoming payments cover it."""

    DEAL = DealStep("payment", "opens", "id")
    LINE = "queue a[n urgent{urgent}] payment of {amount}[ from {source:foreign}] to {target:owner}"
    TRAITS = ("payment", "queues")
    NOUN = "payment"
    RESTRAINT = None
    SINCE = RuleSet.queues.since

    id: NewName | None = None
    """By default ``SENDER#N``, for the Nth payment or trade that the sender queues or matches."""
    deadline_us: TimeUs | None = None
    """Last block time at which the payment can settle; None: it waits until it is cancelled."""
    travel_hash: Digest | None = None
    """The salted SHA-256 hash of the payer's and payee's details, as in TRANSFER."""
    urgent: bool | msgspec.UnsetType = msgspec.UNSET
    """Whether the payment goes before the ordinary ones that wait to be paid from ``source``."""

    def rules_needed(self) -> int:
        return self.SINCE if self.urgent is msgspec.UNSET else RuleSet.urgent_payments.since


def enqueue(ctx: TxContext, body: PaymentQueue) -> None:
    """PAYMENT_QUEUE: queue a payment that passes every check, except perhaps for its funds."""
    lot = Lot(body.source, body.target, body.amount.asset, body.amount.amount)
    if lot.asset not in ctx.genesis.currencies:
        raise Refused(E_FUNDS, f"{lot.asset} is not a currency of this chain")
    source, target = check_payable(ctx, lot)
    if source.owner != ctx.sender.id:
        raise Refused(E_ROLE, f"{ctx.sender.id} doesn't own {source.id}")
    if source.id == target.id:
        raise Refused(E_AMOUNT, "source and target are one account")
    check_travel_rule(
        ctx, source, target, lot.asset, lot.amount, has_travel_data=body.travel_hash is not None
    )
    QueueRules.check_deadline(body.deadline_us, ctx.block.time_us)
    arrival = enter(ctx)
    id_ = body.id or f"{ctx.sender.id}#{ctx.existing((QUEUE, ctx.sender.id)).entered}"
    if ctx.get((PAYMENT, id_)) is not None:
        raise Refused(E_DUP, f"payment {id_} exists")
    payment = Payment(
        id=id_,
        payer=ctx.sender.id,
        lot=lot,
        arrival=arrival,
        deadline_us=body.deadline_us,
        stopped_us=ctx.stopped_us or msgspec.UNSET,
        urgent=body.urgent or msgspec.UNSET,
    )
    ctx.put((PAYMENT, id_), payment)
    _note_payment(ctx, payment)
    if body.deadline_us is not None:
        ctx.note("deadline_us", body.deadline_us)


class PaymentCancel(Body, frozen=True, kw_only=True, tag="PAYMENT_CANCEL"):
    """Takes a payment of the sender out of the queue."""

    DEAL = DealStep("payment", "cancels", "id")
    LINE = "cancel queued payment {id}"
    SINCE = RuleSet.queues.since
    TRAITS = ("ruling",)
    NOUN = RESTRAINT = None
    EVENT = "cancelled payment"

    id: Text


def cancel(ctx: TxContext, body: PaymentCancel) -> None:
    """PAYMENT_CANCEL: withdraw a queued payment; only its payer may."""
    payment = ctx.get((PAYMENT, body.id))
    if payment is None:
        raise Refused(E_STATE, f"no payment {body.id}")
    if payment.payer != ctx.sender.id:
        raise Refused(E_ROLE, f"{payment.payer} cancels")
    if payment.status in ("SETTLED", "CANCELLED"):
        raise Refused(E_STATE, f"{body.id} is {payment.status}")
    if is_overdue(ctx, payment):
        raise Refused(E_DEADLINE, f"{body.id} expired")
    finish_payment(ctx, payment, "CANCELLED")


def check_payable(ctx: TxContext, lot: Lot) -> tuple[Account, Account]:
    """A payment's source and target accounts; refuses if compliance rules forbid the payment
    now."""
    source, target = verified_account(ctx, lot.source), verified_account(ctx, lot.target)
    check_licensed(ctx, source.owner)
    check_inflow(ctx, target)
    check_not_frozen(ctx, source)
    return source, target


def is_overdue(ctx: TxContext, payment: Payment) -> bool:
    """Whether the payment has a deadline that has passed."""
    # Deadlines don't count the time for which a pause of the ledger has stopped them.
    return QueueRules.is_overdue(payment, ctx.block.time_us - ctx.stopped_us)


def finish_payment(
    ctx: TxContext, payment: Payment, status: Literal["SETTLED", "CANCELLED", "EXPIRED"]
) -> None:
    """Take a payment out of the queue, and describe it in the receipt."""
    ctx.put((PAYMENT, payment.id), replace(payment, status=status))
    _note_payment(ctx, payment)
    leave_queue(ctx, payment.payer, payment.arrival)


def enter(ctx: TxContext) -> Arrival:
    """Increment the sender's count of queued payments and trades; E_CAP if the queue is full."""
    of_sender = ctx.get((QUEUE, ctx.sender.id)) or QueueCount()
    total = ctx.get((QUEUE,)) or QueueCount()
    QueueRules.check_room(ctx.sender.id, of_sender.waiting, total.waiting)
    # The investors of one custodian together may fill only a share of the queue.
    if (firm := ctx.sender.custodian) and ctx.rules.queue_shares:
        QueueRules.check_share(firm, ctx.get((QUEUE_SHARE, firm)) or 0, total.waiting)
        queue_shares.count(ctx, ctx.sender.id, 1)
    ctx.put((QUEUE, ctx.sender.id), QueueCount(of_sender.entered + 1, of_sender.waiting + 1))
    ctx.put((QUEUE,), QueueCount(total.entered + 1, total.waiting + 1))
    return Arrival(total.entered + 1, ctx.block.time_us)


def leave_queue(ctx: TxContext, party: str, arrival: Arrival) -> None:
    """Decrement the party's count of queued payments and trades; note the wait in the receipt."""
    for key in ((QUEUE, party), (QUEUE,)):
        count = ctx.existing(key)
        ctx.put(key, QueueCount(count.entered, count.waiting - 1))
    queue_shares.count(ctx, party, -1)
    ctx.note("queued_us", ctx.block.time_us - arrival.time_us)


def _note_payment(ctx: TxContext, payment: Payment) -> None:
    ctx.note("payment", payment.id)
    for name in ("source", "target", "asset", "amount"):
        ctx.note(name, getattr(payment.lot, name))
    if payment.urgent:
        ctx.note("urgent", "true")
