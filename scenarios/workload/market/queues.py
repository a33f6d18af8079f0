"""Generates queued payments, and trades that are agreed (*matched*) before they are funded.

Both wait on the ledger until the cash arrives. They are random deals of the ``market`` workload, a
fuzzer for the ledger. Its plan is divided into *rounds*, and ``cycle`` is a cursor in them:
``cycle.put`` and ``cycle.send`` plan a valid transaction, ``cycle.wrong`` sometimes plans invalid
ones, and ``cycle.wait`` moves on to a later round. A ``Lot`` is an amount of a series in a trader's
account, and ``sbp`` is the central bank.
"""

from collections.abc import Sequence
from typing import Final

from msgspec import UNSET
from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.values.records import Series
from scenarios.workload.market.cycle import TRADERS, Cycle, Feature
from scenarios.workload.market.near_misses import draw_restriction_pair
from scenarios.workload.market.participants import Lot, Trader
from scenarios.workload.market.payments import (
    MAX_PAYMENT,
    TRAVEL_HASH,
    Trade,
    funded_account,
    trade,
)


def plan_queued_payments(cycle: Cycle) -> None:
    """Plan a ring of queued payments among accounts short of cash; some expire or are cancelled."""
    plan, unit = cycle.plan, cycle.plan.stream.between(1, MAX_PAYMENT // 10)
    owners = plan.stream.sample(plan.participants.traders, plan.stream.between(2, 4))
    ring = [
        funded_account(cycle.branch(), owner, unit * plan.stream.between(1, 3)) for owner in owners
    ]
    cycle.wait(3)
    # Each account pays the next in the ring, and some also pay a random other one.
    pairs = list(zip(ring, ring[1:] + ring[:1], strict=True))
    pairs += [(payer, plan.trader(payer, among=ring)) for payer in ring if plan.one_in(2)]
    # Older ledger rules have no urgent payments. No random numbers are drawn for urgency then, so
    # that the seeds of older scenarios keep producing the same plans.
    has_urgency = plan.genesis.rules.urgent_payments
    if has_urgency:
        # One payer gets a longer queue, in which several payments have the same urgency.
        pairs += [(ring[0], plan.trader(ring[0], among=ring)) for _ in range(2)]
    queued = []
    for payer, payee in pairs:
        payment = tx.PaymentQueue(
            id=plan.name("payment"),
            source=payer.cash,
            target=payee.cash,
            amount=cycle.cash(unit * plan.stream.between(2, 6)),
            deadline_us=plan.pick(None, plan.time_us(cycle.round + plan.stream.between(2, 8))),
            travel_hash=TRAVEL_HASH,
        )
        if has_urgency:
            payment = replace(payment, urgent=plan.pick(True, False, UNSET))
        unnamed = replace(payment, id=None)
        wrong = [replace(unnamed, deadline_us=0), replace(unnamed, target=payer.cash)]
        cycle.wrong(payer.id, [*wrong, replace(unnamed, travel_hash=None), payment])
        cycle.put(payer.id, payment)
        cycle.wait(plan.pick(0, 0, 1))
        queued.append((payer.id, tx.PaymentCancel(id=payment.id or "")))
    cycle.wait()
    # New cash in one account may release payments; then two payers try to cancel theirs.
    _fund(cycle, plan.stream.pick(ring).cash, unit * plan.stream.between(1, 6), ring)
    for sender, cancellation in plan.stream.sample(queued, 2):
        cycle.send(sender, cancellation)
    # The last payment is far above the balance, so it surely waits until it is cancelled.
    unfunded = tx.PaymentQueue(
        id=plan.name("payment"),
        source=ring[0].cash,
        target=ring[1].cash,
        amount=cycle.cash(100 * unit),
    )
    cycle.send(ring[0].id, replace(unfunded, travel_hash=TRAVEL_HASH))
    cycle.send(ring[0].id, tx.PaymentCancel(id=unfunded.id or ""))


def fails(cycle: Cycle) -> None:
    """Plan a *settlement fail*: a trade of securities is agreed, but the buyer lacks the cash."""
    if lot := cycle.lot():
        plan_matched_trade(cycle, lot)


def exchanges(cycle: Cycle) -> None:
    """Plan a trade of a foreign currency or token against the home currency."""
    plan, seller = cycle.plan, cycle.plan.trader()
    currency = plan.pick(
        *(code for code in plan.genesis.currencies if code != plan.genesis.currency)
    )
    amount = plan.stream.between(1, MAX_PAYMENT)
    cycle.fund(seller.cash, amount, currency)
    # The trade generators need a series to deliver, so wrap the currency in a dummy series.
    dummy_series = Series(
        id=currency,
        instrument="bill",
        issue_date=cycle.today,
        maturity_date=cycle.today,
        denomination=1,
        issuer_account="",
    )
    lot = Lot(replace(seller, securities=seller.cash), dummy_series, amount)
    plan.pick(trade, plan_matched_trade)(cycle, lot)


def plan_matched_trade(cycle: Cycle, lot: Lot, day: int = 0) -> None:
    """Plan a trade that the buyer agrees to although it has no cash. The cash arrives on business
    day ``day`` or later. Some of these trades are cancelled or expire before that."""
    plan, deal = cycle.plan, Trade(cycle, lot)
    # The buyer pays from a new account that holds only one minor unit.
    buyer, payment = funded_account(cycle, deal.sides[1], 1), deal.terms.payment
    deal.terms = replace(deal.terms, payment=replace(payment, source=buyer.cash))
    ending = plan.pick("settled", "settled", "forward", "cancelled", "expired")
    if ending == "forward":
        deal.terms = replace(deal.terms, settlement_date=plan.date_of(cycle.day + 2))
    elif ending == "expired":
        deal.terms = replace(deal.terms, deadline_us=plan.time_us(cycle.round + 4))
    deal.propose(cycle)
    match = tx.DvpMatch(id=deal.id)
    cycle.wrong_first(deal.proposer.id, [match])
    cycle.send(deal.counterparty.id, match, affects=deal.sides)
    cycle.wrong(deal.counterparty.id, [match, tx.DvpAccept(id=deal.id), tx.DvpSettle(id=deal.id)])
    cycle.wait_for_day(day)
    cycle.wait(plan.stream.between(0, 4))
    if ending == "cancelled":
        deal.cancel(cycle)
    _fund(cycle, buyer.cash, payment.amount.amount, deal.sides)


def _fund(cycle: Cycle, account: str, amount: int, affected: Sequence[Trader]) -> None:
    """Mint the cash for a queued payment or trade, perhaps while a trader is restricted."""
    plan = cycle.plan
    # A restriction is a pair of transactions: one imposes it, and the other lifts it.
    restriction = (
        draw_restriction_pair(plan, plan.stream.pick(affected)) if cycle.misses() else None
    )
    if restriction:
        plan.add(cycle.round, restriction[0])
        cycle.wait()
    cycle.send(plan.participants.sbp, tx.CashMint(account=account, amount=cycle.cash(amount)))
    if restriction:
        plan.add(cycle.round, restriction[1])
        cycle.wait()


FEATURES: Final = {
    "queues": Feature(
        plan_queued_payments, "PAYMENT_QUEUE PAYMENT_CANCEL", rounds=12, needs=TRADERS, weight=3
    ),
    "fails": Feature(fails, "DVP_MATCH", rounds=12, needs=TRADERS, weight=3),
    "exchanges": Feature(
        exchanges, "DVP_PROPOSE", rounds=12, needs=(*TRADERS, "a second currency"), weight=2
    ),
}
