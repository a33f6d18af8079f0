"""Both legs of a delivery versus payment move at one height, or neither; nothing stays reserved.

The *legs* are the delivery and the payment that a trade's DVP_PROPOSE names. Accepting reserves
exactly both legs, once. Settling moves exactly both, between the settlement date and the deadline.
Cancelling or expiring returns exactly what was reserved. If sold securities are redeemed before
delivery, the redemption cash replaces them in the trade (ledger invariant 5).

Each function in ``RULES`` audits one transaction type. It yields *objections* (reasons why the
ledger should have refused it), and notes the expected postings (balance changes) in ``step``.
``books`` is the checks' own copy of the ledger's state, and an ``AuditStep`` is the audit of one
transaction.
"""

from collections import Counter
from typing import Final

from chainsim.checks.base import Text
from chainsim.checks.context import RunEnd
from chainsim.checks.money import coupon_books, eligibility
from chainsim.checks.money.audit_step import (
    CONSENT,
    DVP,
    ENTITLEMENTS,
    RESTRAINTS,
    AuditStep,
    MoneyProperty,
    Objection,
    Objections,
    Rule,
)
from chainsim.checks.money.books import Books, Unknown
from chainsim.checks.money.entries import Trade
from nodes.ledger.transactions import DvpAccept, DvpCancel, DvpPropose, DvpSettle, Leg
from nodes.ledger.values.receipts import Posting
from nodes.ledger.values.records import MINISTRY, Account

HALF: Final = "half"
"""The category of a finding whose postings are not exactly both legs."""
STRANDED: Final = "stranded"
"""The category of a finding about a reservation without an open trade."""


class DeliveryVersusPayment(MoneyProperty):
    """Checks that trades settle both legs or neither, and leave nothing reserved."""

    name = DVP
    phrase = "a party delivered or paid and did not get the other side"

    def at_end(self, end: RunEnd) -> None:
        """Check that validators end with exactly the reservations of the open trades and orders."""
        if self.context.genesis is None:
            return
        expected = Counter[tuple[str, str]]()
        for trade in self.books.trades.values():
            if trade.accepted:
                for leg in trade.legs:
                    expected[leg.source, leg.amount.asset] += leg.amount.amount
        for offer in self.books.offers.values():
            for account, placed in offer.orders.items():
                expected[account, placed.asset] += placed.reserved
        for holding, holds in self.books.holds.items():
            expected[holding] += sum(held.amount for held in holds.values())
        for node, ledger in sorted(end.ledgers.items()):
            if node not in self.context.honest or ledger.height != self.books.counts["blocks"]:
                continue
            held = {
                key[:2]: amount for key, amount in ledger.balances.items() if key[2] == "reserved"
            }
            for key in sorted({*held, *expected}):
                if held.get(key, 0) != expected[key]:
                    stored, due = (
                        self.shown(side.get(key, 0), key[1]) for side in (held, expected)
                    )
                    what = Text("ends with {} reserved in {}, but ", stored, key[0])
                    what += f"live instructions hold {due}: stranded"
                    self.fail(end.at_us, node, ledger.height, what, STRANDED)

    def empty(self) -> str:
        """The reason why the check had nothing to judge; empty if it had something."""
        has_trades = self.books.trade_ids or self.books.counts["settled"]  # also of contracts
        return "" if has_trades else "no trade was proposed"

    def held(self) -> str:
        """The summary to show if the check passed."""
        counts = self.books.counts
        reserved = sum(trade.accepted for trade in self.books.trades.values())
        return (
            f"{counts['settled']:,} settled, {counts['released']:,} released, {reserved:,} reserved"
        )


def release(step: AuditStep, trade: Trade) -> None:
    """End a trade without settlement, and expect its reservations to be freed."""
    if trade.accepted:
        for leg in trade.legs:
            step.shift(leg.source, leg.amount.asset, leg.amount.amount, "reserved", "free")
    step.released += (trade.id,)
    if step.succeeded:
        step.books.end_trade(trade)
        step.books.counts["released"] += trade.accepted


def _require_open_trade(books: Books, id_: str) -> Trade:
    """The open trade with this id. Raises ``Unknown`` if there is none."""
    if id_ not in books.trades:
        raise Unknown(f"succeeded without a live instruction {id_}")
    return books.trades[id_]


def _accounts_of(books: Books, delivery: Leg, payment: Leg) -> list[Account]:
    """The source and target of the delivery, then those of the payment."""
    return [books.account(id_) for leg in (delivery, payment) for id_ in (leg.source, leg.target)]


def check_sides(books: Books, delivery: Leg, payment: Leg) -> Objections:
    """Yield an objection unless the legs go in opposite directions between two parties."""
    seller, receiver, buyer, payee = (each.owner for each in _accounts_of(books, delivery, payment))
    if seller == buyer or (receiver, payee) != (buyer, seller):
        yield Objection(DVP, "a leg doesn't go from one party of the trade to the other")


def check_exchanges(books: Books, delivery: Leg, payment: Leg) -> Objections:
    """Yield an objection for each account of a trade that may not settle it now."""
    may_settle = {"LICENSED"}
    if books.policies.suspended_settlement == "settle":
        may_settle.add("SUSPENDED")
    for account in _accounts_of(books, delivery, payment):
        yield from eligibility.verified(books, account)
        firm = books.keeper_of(account)
        if firm is not None and firm.licence not in may_settle:
            yield Objection(RESTRAINTS, "settles at {}, which is {}", firm.id, firm.licence)


def _check_sender_is_trader(step: AuditStep, trade: Trade) -> Objections:
    if step.sender not in (trade.proposer, trade.counterparty):
        yield Objection(CONSENT, "the sender is not a side of {}", trade.id)


def may_agree(step: AuditStep, trade: Trade) -> Objections:
    """Yield an objection if the finance ministry is trading its own debt securities."""
    security = step.books.securities.get(trade.series)
    if step.books.party(step.sender).role == MINISTRY and security and not security.terms.metal:
        yield Objection(CONSENT, "the ministry trades its own debt")
    for side in (trade.proposer, trade.counterparty):
        if step.books.is_own_private_debt(side, trade.series):
            yield Objection(CONSENT, "{} trades its own debt", side)


def _propose(step: AuditStep, body: DvpPropose) -> Objections:
    books, sold = step.books, body.delivery.amount
    trade = Trade(
        id=body.id,
        series=sold.asset,
        proposer=step.sender,
        counterparty=body.counterparty,
        delivery=body.delivery,
        payment=body.payment,
        deadline_us=books.clock_us(body.deadline_us),
        due=body.settlement_date or None,
        face=sold.amount,
        priced_on=books.price_days.get(body),
    )
    if trade.due and sold.asset in books.securities:
        # The settlement date decides which coupon is the first that the buyer gets.
        trade.cum = books.cum(books.securities[sold.asset].terms, trade.due)
    if body.id in books.trade_ids:
        yield Objection(DVP, "instruction {} exists", body.id)
    if step.succeeded:
        books.open_trade(trade)
    if body.deadline_us < books.now_us:
        yield Objection(DVP, "the deadline has passed")
    is_cash = body.payment.amount.asset in books.genesis.currencies
    is_exchange = sold.asset in set(books.genesis.currencies) - {body.payment.amount.asset}
    may_sell = sold.asset in books.securities or (is_exchange and books.rules.currency_exchange)
    if not may_sell or not is_cash:
        yield Objection(DVP, "the trade is not of securities or another currency against cash")
    yield from may_agree(step, trade)
    yield from eligibility.check_whole_units(books, sold.asset, sold.amount)
    seller_bonds, buyer_bonds, buyer_cash, seller_cash = accounts = _accounts_of(books, *trade.legs)
    seller, buyer = seller_bonds.owner, buyer_cash.owner
    if {seller, buyer} != {step.sender, body.counterparty}:
        yield Objection(CONSENT, "the sender and the counterparty don't own the debited accounts")
    yield from check_sides(books, *trade.legs)
    yield from eligibility.verified(books, *accounts)
    yield from eligibility.may_receive(books, buyer_bonds)
    yield from eligibility.may_receive(books, seller_cash)


def _accept(step: AuditStep, body: DvpAccept) -> Objections:
    books = step.books
    trade = _require_open_trade(books, body.id)
    if trade.accepted or trade.id in books.matched:
        yield Objection(DVP, "{} is accepted already", trade.id)
    yield from may_agree(step, trade)
    if step.succeeded:
        trade.accepted, trade.accepted_on = True, books.today
    for leg in trade.legs:
        source, asset, amount = books.account(leg.source), leg.amount.asset, leg.amount.amount
        if step.sender != trade.counterparty and source.owner != trade.proposer:
            what = "reserves {} in {} without the consent of {}"
            yield Objection(CONSENT, what, books.shown(amount, asset), source.id, source.owner)
    yield from reserve(step, trade)


def reserve(step: AuditStep, trade: Trade) -> Objections:
    """Expect postings that reserve a trade's bonds and cash; yield any rule that forbids it."""
    books = step.books
    for leg in trade.legs:
        source, target = books.account(leg.source), books.account(leg.target)
        asset, amount = leg.amount.asset, leg.amount.amount
        yield from eligibility.verified(books, source, target)
        yield from eligibility.may_receive(books, target)
        owners = source.owner, target.owner
        yield from eligibility.may_transfer(step, asset, amount, *owners, final=False)
        yield from eligibility.may_spend(step, DVP, source.id, asset, amount)
        step.shift(source.id, asset, amount, "free", "reserved")


def _settle(step: AuditStep, body: DvpSettle) -> Objections:
    books = step.books
    trade = _require_open_trade(books, body.id)
    if not trade.accepted:
        yield Objection(CONSENT, "{} has not accepted {}", trade.counterparty, trade.id)
        raise Unknown(f"succeeded without a live instruction {trade.id} that is accepted")
    if step.succeeded:
        books.end_trade(trade)
        books.counts["settled"] += 1
    yield from _check_sender_is_trader(step, trade)
    yield from deliver(step, trade)


def deliver(step: AuditStep, trade: Trade) -> Objections:
    """Expect postings that exchange a trade's bonds and cash; yield any rule that forbids it."""
    books = step.books
    if trade.due and books.day() < trade.due:
        yield Objection(DVP, "{} is not due before {}", trade.id, trade.due)
    yield from check_exchanges(books, *trade.legs)
    for leg in trade.legs:
        asset, amount = leg.amount.asset, leg.amount.amount
        if books.is_frozen(leg.source):
            source = f"{leg.source}, which is {books.describe_freeze(leg.source)}"
            yield Objection(RESTRAINTS, "settles {} out of {}", books.shown(amount, asset), source)
        owners = books.account(leg.source).owner, books.account(leg.target).owner
        yield from eligibility.may_transfer(step, asset, amount, *owners)
        step.post(leg.source, asset, -amount, "reserved")
        step.post(leg.target, asset, amount)
    legs = {Posting(*key, delta) for key, delta in step.expected.items()}
    # A settlement may also pass coupons from the seller to the buyer. If both legs were posted
    # correctly, any wrong posting concerns those coupons, so the entitlements check reports it.
    if coupon_books.coupons_owed_to_buyer(books, trade) and legs.issubset(step.receipt.postings):
        step.judged_by = ENTITLEMENTS
    yield from coupon_books.pass_coupons_to_buyer(step, trade)


def _cancel(step: AuditStep, body: DvpCancel) -> Objections:
    trade = _require_open_trade(step.books, body.id)
    yield from _check_sender_is_trader(step, trade)
    release(step, trade)


RULES: Final[dict[type, Rule]] = {
    DvpPropose: _propose,
    DvpAccept: _accept,
    DvpSettle: _settle,
    DvpCancel: _cancel,
}
