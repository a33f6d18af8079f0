"""Generates payments, transfers and trades for the ``market`` workload, a fuzzer for the ledger.

``cycle`` is a cursor in the plan that is being generated, whose time is divided into rounds. Its
``add``, ``put`` and ``send`` plan a transaction, given the sender, the body and any co-signers.
``wrong`` and ``wrong_first`` sometimes plan invalid ones, and ``misses()`` decides at random
whether to make a deliberate mistake. ``branch()`` gives a second cursor, for steps that run in
parallel.

A ``Lot`` is an amount of a series in a trader's account. ``sbp`` is the central bank, ``pvara`` the
licensor, and a ``vasp`` an exchange. A *claim* is a trusted party's statement about a trader.
"""

from datetime import timedelta
from hashlib import sha256
from typing import Final

from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.rules import RuleSet
from nodes.ledger.values.records import EXCHANGE, LICENSOR, MAX_AMOUNT, Series
from scenarios.workload.market.cycle import TRADERS, Cycle, Feature
from scenarios.workload.market.participants import Lot, Trader
from scenarios.workload.market.plan import ROUNDS_PER_DAY

MAX_PAYMENT: Final = 5_000_000
"""The largest ordinary payment, in minor units (paisa, for the rupee)."""
TRAVEL_HASH: Final = sha256(b"originator and beneficiary").digest()
"""Stands for the data on payer and payee that the travel rule requires for large payments."""


def funded_account(cycle: Cycle, owner: Trader, paisa: int) -> Trader:
    """Plan a new account holding ``paisa``; return ``owner`` with it as its cash account."""
    plan = cycle.plan
    account = plan.name(f"{owner.id[:40]}/cash")
    cycle.send(owner.custodian or owner.id, tx.AccountOpen(id=account, owner=owner.id))
    cycle.add(plan.participants.sbp, tx.CashMint(account=account, amount=cycle.cash(paisa)))
    cycle.wait()
    return replace(owner, cash=account)


def payments(cycle: Cycle) -> None:
    """Plan cash mints, a transfer and a burn that exactly empty a new account."""
    plan, sbp = cycle.plan, cycle.plan.participants.sbp
    paid, burnt = (plan.stream.between(1, MAX_PAYMENT) for _ in range(2))
    payer = funded_account(cycle, plan.trader(), paid + burnt)
    payee = plan.trader(payer)
    payment = tx.Transfer(
        source=payer.cash, target=payee.cash, amount=cycle.cash(paid), travel_hash=TRAVEL_HASH
    )
    cycle.wrong_first(payer.id, [replace(payment, amount=cycle.cash(paid + burnt + 1))])
    cycle.send(payer.id, payment, affects=(payer, payee))
    burning = tx.CashBurn(account=payer.cash, amount=cycle.cash(burnt))
    cycle.wrong_first(sbp, [replace(burning, amount=cycle.cash(burnt + 1))], payer.id)
    cycle.send(sbp, burning, payer.id, affects=(payer,))
    cycle.send(sbp, tx.CashMint(account=payee.cash, amount=cycle.cash(paid)), affects=(payee,))
    if lot := cycle.lot() if cycle.misses() else None:  # try to mint and burn securities as cash
        account, money = lot.holder.securities, tx.Money(lot.series.id, lot.amount)
        cycle.add(sbp, tx.CashMint(account=account, amount=money))
        cycle.add(sbp, tx.CashBurn(account=account, amount=money), lot.holder.id)
    _plan_travel_rule_payment(cycle)


def _plan_travel_rule_payment(cycle: Cycle) -> None:
    """Plan a payment between two exchanges, at or just below the travel rule's threshold."""
    plan = cycle.plan
    threshold = plan.genesis.policies.travel_rule_threshold
    covered = [trader for trader in plan.participants.traders if trader.exchange]
    if not threshold or not covered or threshold > MAX_AMOUNT:
        return
    payer = plan.trader(among=covered)
    payee = plan.trader(*(t for t in covered if t.exchange == payer.exchange), among=covered)
    currency = plan.pick(plan.genesis.currency, plan.stream.pick(plan.genesis.currencies))
    if currency != plan.genesis.currency:
        # Halve it up to 11 times, to land on either side of the threshold after conversion.
        threshold = max(1, threshold >> plan.stream.below(12))
    if cycle.fund(payer.cash, threshold, currency):
        cycle.wait()
    bare = tx.Transfer(source=payer.cash, target=payee.cash, amount=tx.Money(currency, threshold))
    cycle.wrong(payer.id, [bare, replace(bare, amount=tx.Money(currency, max(1, threshold - 1)))])
    queued = tx.PaymentQueue(source=bare.source, target=bare.target, amount=bare.amount)
    cycle.wrong(payer.id, [queued])
    cycle.send(payer.id, replace(bare, travel_hash=TRAVEL_HASH))


def transfers(cycle: Cycle) -> None:
    """Plan transfers of securities without payment, sometimes testing a transfer limit."""
    limited = [series for series in cycle.plan.genesis.series if series.rules.window_limit]
    if limited and cycle.plan.one_in(3):
        _exhaust_period_limit(cycle, cycle.plan.stream.pick(limited))
    elif lot := cycle.lot():
        transfer(cycle, lot)


def _exhaust_period_limit(cycle: Cycle, series: Series) -> None:
    """Plan a transfer that uses up a holder's limit for a period of days. Then try one more unit
    each day, which should fail until the period is over."""
    plan, rules = cycle.plan, series.rules
    lot = cycle.lot(series)
    if lot is None:
        return
    cycle = Cycle(plan, plan.stream.between(1, max(1, len(plan.rounds) // 2)))
    held = lot.amount + plan.participants.unspent.pop((lot.holder.securities, series.id))
    transfer(cycle.branch(), replace(lot, amount=min(held, rules.window_limit)))
    for _ in range(min(rules.window_days + 1, plan.days)):
        cycle.wait(ROUNDS_PER_DAY)
        transfer(cycle.branch(), replace(lot, amount=series.denomination))


def transfer(cycle: Cycle, lot: Lot) -> None:
    """Plan a transfer of securities to another trader, and attempts that exceed its limits."""
    plan, holder, rules = cycle.plan, lot.holder, lot.series.rules
    receiver = plan.trader(holder)
    plan_required_attestations(cycle, lot, receiver)

    def body_for(amount: int) -> tx.Transfer:
        money = tx.Money(lot.series.id, min(amount, MAX_AMOUNT))
        return tx.Transfer(source=holder.securities, target=receiver.securities, amount=money)

    # Try one unit more than the balance and than each limit, and an uneven amount.
    unspent = plan.participants.unspent.get((holder.securities, lot.series.id), 0)
    limits = (unspent + lot.amount, rules.window_limit, rules.max_balance)
    unit = lot.series.denomination
    wrong = [body_for(limit + unit) for limit in limits if limit]
    cycle.wrong_first(holder.id, [*wrong, body_for(max(1, lot.amount - 1))])
    cycle.send(holder.id, body_for(lot.amount), affects=(holder, receiver))


def plan_required_attestations(cycle: Cycle, lot: Lot, receiver: Trader) -> None:
    """Plan the attestations that a series requires for a transfer; some may be faulty."""
    plan, rules = cycle.plan, lot.series.rules
    claims = [tx.ClaimAdd(subject=receiver.id, topic=topic) for topic in rules.topics]
    if rules.approval:
        approval = tx.ClaimAdd(
            subject=lot.holder.id, topic="approval", scope=lot.series.id, amount=lot.amount
        )
        if cycle.misses():
            approval = plan.pick(
                replace(approval, amount=max(1, lot.amount - 1)),
                replace(approval, buyer=plan.trader(receiver).id),
                replace(approval, expires=plan.date_of(max(0, cycle.day - 1))),
            )
        claims.append(plan.pick(approval, replace(approval, buyer=approval.buyer or receiver.id)))
    for claim in claims:
        if (issuer := trusted_issuer(cycle, claim.topic, claim.subject)) and not (
            cycle.misses() and plan.one_in(2)
        ):
            cycle.put(issuer, claim)
    if claims:
        cycle.wait()


def trusted_issuer(cycle: Cycle, topic: str, subject: str) -> str:
    """A random party that is trusted for claims of a topic; empty if there is none."""
    plan, participants = cycle.plan, cycle.plan.participants
    topics = plan.genesis.policies.claim_topics
    trusted = {name for entry in topics if entry.topic == topic for name in entry.issuers}
    candidates = [
        *participants.of_role(LICENSOR),
        *(t.id for t in participants.trading("dealer", EXCHANGE)),
    ]
    issuers = [id_ for id_ in candidates if trusted & {id_, participants.parties[id_].role}]
    # Newer rules forbid a claim about oneself, so that is planned only as a mistake.
    if RuleSet(plan.genesis.rules_version).independent_claims and not cycle.misses():
        issuers = [id_ for id_ in issuers if id_ != subject]
    return plan.stream.pick(issuers) if issuers else ""


class Trade:
    """Plans the steps of one delivery-versus-payment trade between two traders."""

    def __init__(self, cycle: Cycle, lot: Lot) -> None:
        """Plan the sale of ``lot``, a holding of securities, to a random buyer at a random price.

        Also plan the transactions that fund the buyer and satisfy the series' transfer
        restrictions.
        """
        plan, seller = cycle.plan, lot.holder
        buyer = plan.trader(seller)
        # The price is 90 % to 105 % of the face value.
        price = max(1, lot.amount * plan.stream.between(9_000, 10_500) // 10_000)
        self.sides: Final = (seller, buyer)
        self.proposer, self.counterparty = plan.stream.sample(self.sides, 2)
        self.terms = tx.DvpPropose(
            id=plan.name("trade"),
            counterparty=self.counterparty.id,
            delivery=tx.Leg(
                seller.securities, buyer.securities, tx.Money(lot.series.id, lot.amount)
            ),
            payment=tx.Leg(buyer.cash, seller.cash, cycle.cash(price)),
            deadline_us=plan.context.duration_us,
        )
        self.id: Final = self.terms.id
        cycle.fund(buyer.cash, price)
        plan_required_attestations(cycle, lot, buyer)

    def propose(self, cycle: Cycle) -> None:
        terms, third = self.terms, cycle.plan.trader(*self.sides)
        other = replace(terms, id=cycle.plan.name("trade"))
        odd = replace(terms.delivery.amount, amount=max(1, terms.delivery.amount.amount - 1))
        wrong = [
            replace(other, deadline_us=0),
            replace(other, counterparty=self.proposer.id),
            replace(other, counterparty=third.id),
            replace(other, delivery=replace(terms.delivery, target=third.securities)),
            replace(other, payment=replace(terms.payment, source=third.cash)),
            replace(other, delivery=terms.payment, payment=terms.delivery),
            replace(other, delivery=replace(terms.delivery, amount=odd)),
        ]
        # Also try to accept and settle an invalid proposal. If the ledger wrongly took it, money
        # then moves, and the checks notice.
        if cycle.misses():
            attempt, branch = cycle.plan.stream.pick(wrong), cycle.branch()
            branch.add(self.proposer.id, attempt)
            for step in (tx.DvpAccept(id=other.id), tx.DvpSettle(id=other.id)):
                branch.wait()
                branch.add(attempt.counterparty, step)
        cycle.send(self.proposer.id, terms, affects=self.sides)

    def accept(self, cycle: Cycle) -> None:
        body = tx.DvpAccept(id=self.id)
        cycle.wrong_first(self.proposer.id, [body, tx.DvpSettle(id=self.id)])
        cycle.send(self.counterparty.id, body, affects=self.sides)

    def settle(self, cycle: Cycle) -> None:
        cycle.send(cycle.plan.pick(*self.sides).id, tx.DvpSettle(id=self.id), affects=self.sides)

    def cancel(self, cycle: Cycle) -> None:
        cycle.send(cycle.plan.pick(*self.sides).id, tx.DvpCancel(id=self.id), affects=self.sides)


def trades(cycle: Cycle) -> None:
    """Plan a trade of securities that a trader holds at genesis, if there are any."""
    if lot := cycle.lot():
        trade(cycle, lot)


def trade(cycle: Cycle, lot: Lot) -> None:
    """Plan a sale of ``lot`` that settles now or later, is cancelled, expires or is unfunded."""
    plan, deal = cycle.plan, Trade(cycle, lot)
    ending = plan.pick("settled", "settled", "forward", "cancelled", "expired", "uncovered")
    due = cycle.day + 1
    if ending == "forward":
        day = plan.date_of(due + 1) - timedelta(plan.pick(0, 0, 1))  # perhaps a closed day
        deal.terms = replace(deal.terms, settlement_date=day)
    elif ending == "expired":
        deal.terms = replace(deal.terms, deadline_us=plan.time_us(cycle.round + 4))
    elif ending == "uncovered":
        name = plan.pick("payment", "delivery")
        leg: tx.Leg = getattr(deal.terms, name)
        amount = replace(leg.amount, amount=min(MAX_AMOUNT, leg.amount.amount * 10**5))
        deal.terms = replace(deal.terms, **{name: replace(leg, amount=amount)})
    deal.propose(cycle)
    if ending not in ("cancelled", "expired") or not plan.one_in(3):
        deal.accept(cycle)
    if ending == "forward":
        cycle.wrong_first(deal.proposer.id, [tx.DvpSettle(id=deal.id)])
        cycle.wait_for_day(due + 1)
    elif ending == "expired":
        cycle.wait(4)
    elif ending == "cancelled":
        deal.cancel(cycle)
    deal.settle(cycle)
    cycle.wrong(deal.counterparty.id, [tx.DvpCancel(id=deal.id), tx.DvpAccept(id=deal.id)])


FEATURES: Final = {
    "payments": Feature(payments, "CASH_MINT CASH_BURN", rounds=9, needs=TRADERS, weight=2),
    "transfers": Feature(transfers, "TRANSFER", rounds=4, needs=TRADERS, weight=2),
    "trades": Feature(
        trades, "DVP_PROPOSE DVP_ACCEPT DVP_SETTLE DVP_CANCEL", rounds=10, needs=TRADERS, weight=4
    ),
}
