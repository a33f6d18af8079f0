"""Computes who is entitled to each coupon, for the *audit* that independently checks the ledger.

A coupon goes to the accounts that hold the bond on its *record date*. If a sale was due by then but
settles later, the buyer has a *market claim*: the seller must pass the coupon on. ``Cum`` ("cum
coupon") is the first coupon that a trade's buyer gets. The rules are in nodes/ledger/README.md,
"Coupons". A coupon is paid out over several transactions, in the order of account ids, so it may
already have reached one side of a trade (``has_paid``) and not the other. An income that a contract
has declared (``declared.py``) is treated as a coupon, with a rate of its own.

Functions that take an ``AuditStep`` note in it the balance changes that the transaction's receipt
must have, and yield *objections*: reasons why the ledger should have refused the transaction.
"""

from collections.abc import Iterator
from datetime import date, timedelta
from fractions import Fraction
from typing import Final

from sortedcontainers import SortedDict

from chainsim.checks.money import eligibility, taxes, terms
from chainsim.checks.money.audit_step import (
    ENTITLEMENTS,
    AuditStep,
    Delivery,
    Objection,
    Objections,
)
from chainsim.checks.money.books import Books
from chainsim.checks.money.entries import Cum, DueCoupon, Earned, Income, Orders, Security, Trade
from nodes.ledger.transactions import ForcedTransfer
from nodes.ledger.values.records import Series

RECORD_HORIZON: Final = timedelta(days=400)
"""Coupons further in the past are not examined, for speed."""


def earned(security: Security, coupon: DueCoupon, quantity: int) -> int:
    """The coupon on ``quantity`` of face value."""
    series, quantity = security.terms, max(quantity, 0)
    if coupon.rate is not None:
        return terms.half_up(quantity * coupon.rate)
    rate = terms.coupon_rate(series, coupon.number)
    if terms.term(series, "round_per_unit"):
        return (
            terms.round_payment(series, series.denomination * rate)
            * quantity
            // series.denomination
        )
    return terms.round_payment(series, quantity * rate)


def owed(books: Books, security: Security, coupon: DueCoupon, account: str) -> int:
    """The coupon due to an account, adjusted for unsettled trades; 0 for the issuer's accounts."""
    if books.is_issuers(security, account):
        return 0
    claims: int = coupon.claims.get(account, 0)
    return earned(security, coupon, coupon.held.get(account, 0)) + claims


def unpaid(books: Books, security: Security, coupon: DueCoupon) -> Iterator[tuple[str, int]]:
    """Yield (account, entitlement) for the accounts still to be paid, in order of their ids."""
    for account in coupon.claims.irange(coupon.last, inclusive=(False, True)):
        if amount := owed(books, security, coupon, account):
            yield account, amount


def unpromised_coupon(
    books: Books, security: Security, coupon: DueCoupon, seller: str, ended: tuple[str, ...] = ()
) -> int:
    """The coupon due to ``seller``, less what its unsettled trades owe to buyers. Trades whose ids
    are in ``ended`` don't count."""
    return owed(books, security, coupon, seller) - sum(
        trade.claims.get(coupon.number, 0)
        for trade in books.claiming.values()
        if (trade.series, trade.delivery.source) == (security.terms.id, seller)
        and trade.id not in ended
    )


def buyer_gets_coupon(
    books: Books, security: Security, coupon: DueCoupon, due: date | None, cum: Cum | None
) -> bool:
    """Whether the buyer of securities that are due for delivery on ``due`` gets ``coupon``.

    ``cum`` decides if it ``binds``, which it does except under old ledger rules. Otherwise the
    buyer gets the coupon if ``due`` is None or no later than the record date.
    """
    if coupon.rate is not None:  # No deal knew of a declared income when it fixed ``cum``.
        return due is None or due <= coupon.recorded
    if cum is not None and cum.binds:
        return coupon.number >= cum.first
    if due is None or due <= coupon.recorded:
        return True
    # A holiday that was declared later can move the record date to just before ``due``. The buyer
    # keeps the coupon then, provided that ``due`` lies within the coupon's period.
    reopens = terms.business_day(coupon.recorded, 1, books.closed)
    is_added = due in books.closed.holidays and due not in books.genesis.holidays
    return is_added and due < min(reopens, terms.periods(security.terms)[coupon.number])


def record_due(books: Books, security: Security, today: date, first_payment: date) -> date | None:
    """Snapshot the holders for each coupon whose record date is before ``today``.

    Coupons payable before ``first_payment`` are skipped. Returns the next record date, if any.
    """
    series = security.terms
    for number, due in enumerate(terms.periods(series)[1:], 1):
        if number in security.coupons or today - due > RECORD_HORIZON:
            continue
        day = terms.record_day(series, number, books.closed)
        if day >= today:
            return day
        if terms.payment_day(series, due, books.closed) >= first_payment:
            with_claims = day >= terms.business_day(today, -1, books.closed)
            record(books, security, number, day, with_claims)
    return None


def record(books: Books, security: Security, number: int, day: date, with_claims: bool) -> None:
    """Snapshot the holdings and freezes for a coupon on its record ``day``. ``with_claims`` also
    notes the market claims of the trades that are pending."""
    coupon = security.coupons[number] = snapshot(books, security, number, day)
    if with_claims:
        claim_for_pending_trades(books, security, coupon)


def snapshot(books: Books, security: Security, number: int, day: date) -> DueCoupon:
    """The present holdings and their freezes, as those of coupon ``number`` on ``day``."""
    id_ = security.terms.id
    held = {account: books.held(account, id_) for account in security.holders}
    orders = {
        account: dict(books.orders[account, id_])
        for account in held
        if books.orders.get((account, id_))
    }
    return DueCoupon(number, day, held, orders, SortedDict.fromkeys(held, 0))


def claim_for_pending_trades(books: Books, security: Security, coupon: DueCoupon) -> None:
    """Note the market claims of the trades that are due but unsettled on a coupon's record date."""
    left = dict(coupon.held)
    for _, trade in sorted(security.trades.items()):
        if trade.accepted and buyer_gets_coupon(books, security, coupon, trade.due, trade.cum):
            seller = trade.delivery.source
            before = left.get(seller, 0)
            after = left[seller] = before - _units_sold(security, trade, coupon)
            if claim := earned(security, coupon, before) - earned(security, coupon, after):
                trade.claims[coupon.number] = claim
                books.claiming[trade.id] = trade


def _units_sold(security: Security, trade: Trade, coupon: DueCoupon) -> int:
    """The units of a trade that earn ``coupon``: those that were unredeemed on its record date."""
    delivered = trade.delivery.amount
    if not trade.taken:
        return delivered.amount
    left = delivered.amount if delivered.asset == security.terms.id else 0
    return left + sum(units for day, units in trade.taken if day > coupon.recorded)


def credit_frozen(
    step: AuditStep, account: str, currency: str, amount: int, orders: Orders
) -> Orders:
    """Expect a credit of frozen cash, and split it pro rata among the freeze ``orders``. Return
    their shares, if the transaction succeeded."""
    step.post(account, currency, amount, "frozen")
    shares: Orders = {}
    if step.succeeded and orders:
        total = sum(orders.values())
        shares = {order: amount * part // total for order, part in orders.items()}
        shares[next(iter(shares))] += amount - sum(shares.values())  # the oldest gets the remainder
        for order, share in shares.items():
            step.books.freeze(account, currency, order, share)
    return shares


def note_earned(books: Books, series: Series, account: str, shares: Orders) -> None:
    """Remember that these ``shares`` of the orders' frozen cash are coupons of ``series``."""
    if not books.rules.lifting_frees_all:
        return
    for order, share in shares.items():
        coupons = books.earned_under(account, series.currency, order)
        if earlier := next((earned for earned in coupons if earned.asset == series.id), None):
            earlier.amount += share
        else:
            books.earned[account, series.currency].append(Earned(order, share, series.id))


def pay_holder(
    step: AuditStep, security: Security, coupon: DueCoupon, account: str, amount: int
) -> None:
    """Expect the postings that pay an account its entitlement ``amount``, taxed and part frozen."""
    books, series = step.books, security.terms
    frozen = frozen_part(books, security, coupon, account)
    frozen = taxes.pay_income(step, series, account, amount, coupon.number, frozen)
    if orders := coupon.orders.get(account):
        shares = credit_frozen(step, account, series.currency, frozen, orders)
        note_earned(books, series, account, shares)


def _adjust_entitlement(step: AuditStep, coupon: DueCoupon, account: str, amount: int) -> None:
    """Add ``amount`` to an account's entitlement to ``coupon``, if the transaction succeeded."""
    if step.succeeded:
        coupon.claims[account] = coupon.claims.get(account, 0) + amount


def frozen_part(books: Books, security: Security, coupon: DueCoupon, account: str) -> int:
    """The part of an account's coupon that is frozen, since it is earned by frozen bonds."""
    orders = coupon.orders.get(account)
    if not orders:
        return 0
    held = coupon.held[account]
    frozen = terms.half_up(earned(security, coupon, held) * Fraction(sum(orders.values()), held))
    return min(frozen, unpromised_coupon(books, security, coupon, account))


def _attached(
    step: AuditStep, security: Security, coupon: DueCoupon, account: str, quantity: int
) -> tuple[int, int]:
    """Return the coupon that goes with ``quantity`` of an account's bonds, and the entitlement that
    the account has available to pass on."""
    held = coupon.held.get(account, 0)
    rate = terms.coupon_rate(security.terms, coupon.number) if coupon.rate is None else coupon.rate
    amount = earned(security, coupon, held) - earned(security, coupon, held - quantity)
    books = step.books
    available = unpromised_coupon(books, security, coupon, account, step.released)
    if books.rules.seizures_move_claims:
        # Bonds that arrived after the record date carry a coupon too, through a market claim.
        amount += earned(security, coupon, quantity - held)
        if books.is_issuers(security, account):
            available = coupon.claims.get(account, 0)
        if abs(available - amount) < security.terms.denomination * rate / 2:
            amount = available  # they differ only by rounding
    return amount, available


def coupons_owed_to_buyer(books: Books, trade: Trade) -> list[DueCoupon]:
    """The coupons past their record date that a trade's seller owes to its buyer."""
    if trade.series in books.genesis.currencies:
        return []
    security = books.security(trade.series)
    _, matched_on = books.matched.get(trade.id, (0, None))
    due = trade.due or matched_on
    is_dated = due is not None and books.rules.late_market_claims
    return [
        coupon
        for coupon in security.recorded()
        if coupon.number in trade.claims
        or (
            is_dated
            and buyer_gets_coupon(books, security, coupon, due, trade.cum)
            and _units_sold(security, trade, coupon)
        )
    ]


def _delivery(books: Books, security: Security, trade: Trade) -> Delivery:
    """Describe a trade's delivery, with the coupons due as of the day for which it was priced."""
    price_day = trade.priced_on or trade.due
    due = price_day or trade.accepted_on or books.genesis.first_business_day
    cum = books.cum(security.terms, due)
    if trade.cum and due == trade.due:  # A holiday that was added since the proposal doesn't count.
        cum = trade.cum
    seller, buyer = trade.delivery.source, trade.delivery.target
    deal = Delivery(security.terms, seller, buyer, trade.face, due, cum, taken=trade.taken)
    return deal._replace(is_price_day_known=bool(price_day))


def pass_coupons_to_buyer(step: AuditStep, trade: Trade) -> Objections:
    """Expect a settling trade's coupons to pass from the seller to the buyer.

    Normally the entitlement moves. The seller pays cash instead if either side has already been
    paid the coupon, and for any part that its unfrozen entitlement can't cover.
    """
    books = step.books
    seller, buyer = trade.delivery.source, trade.delivery.target
    if trade.series in books.genesis.currencies:
        return
    security = books.security(trade.series)
    step.deliveries.append(_delivery(books, security, trade))
    for coupon in coupons_owed_to_buyer(books, trade):
        books.counts["claims"] += int(step.succeeded)
        quantity = _units_sold(security, trade, coupon)
        if coupon.number in trade.claims:
            amount = available = trade.claims[coupon.number]
        elif coupon.has_paid(seller):
            amount, available = earned(security, coupon, quantity), 0
        else:
            amount, available = _attached(step, security, coupon, seller, quantity)
            available -= frozen_part(books, security, coupon, seller)
        if not coupon.has_paid(seller) and not coupon.has_paid(buyer):
            _adjust_entitlement(step, coupon, seller, -min(amount, available))
            _adjust_entitlement(step, coupon, buyer, min(amount, available))
            amount -= min(amount, available)
        if amount:
            currency = security.terms.currency
            tax = taxes.owed(books, security.terms, seller, amount)
            payer, payee = books.paid_into(seller), books.paid_into(buyer)
            if step.balance(payer, currency) < amount - tax:
                payer = trade.payment.target  # the seller pays out of the trade's proceeds
            paid = Income(
                step.whole_receipt,
                trade.series,
                coupon.number,
                seller,
                buyer,
                amount,
                tax,
                is_claim=True,
                debited=payer,
                credited=payee,
            )
            step.income.append(paid)
            amount -= tax
            yield from eligibility.may_spend(step, ENTITLEMENTS, payer, currency, amount)
            step.pay(payer, payee, currency, amount)


def deliver_issue(step: AuditStep, security: Security, issue: Delivery) -> Objections:
    """Record newly issued securities, and credit the buyer with any past coupons they carry."""
    series, buyer = security.terms, issue.buyer
    issuer, currency = series.issuer_account, series.currency
    step.deliveries.append(issue)
    taxes.issued(step, series, buyer, issue.face, issue.cash)
    for coupon in security.recorded():
        if buyer_gets_coupon(step.books, security, coupon, issue.due, issue.cum):
            amount = earned(security, coupon, issue.face)
            step.books.counts["claims"] += int(step.succeeded)
            if coupon.has_paid(buyer):
                yield from eligibility.may_spend(step, ENTITLEMENTS, issuer, currency, amount)
                step.post(issuer, currency, -amount)
                taxes.pay_income(step, series, buyer, amount, coupon.number)
            else:
                _adjust_entitlement(step, coupon, buyer, amount)


def move_seized_coupons(step: AuditStep, security: Security, body: ForcedTransfer) -> Objections:
    """Move the unpaid coupons of seized securities to the account that receives them."""
    for coupon in security.recorded():
        if coupon.has_paid(body.source):
            continue
        amount = min(_attached(step, security, coupon, body.source, body.amount.amount))
        if amount > 0:
            if coupon.has_paid(body.target):
                yield Objection(ENTITLEMENTS, "coupon {} has passed {}", coupon.number, body.target)
            _adjust_entitlement(step, coupon, body.source, -amount)
            _adjust_entitlement(step, coupon, body.target, amount)
