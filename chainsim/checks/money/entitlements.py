"""Each coupon payment gives each account exactly the amount to which it is entitled.

An account earns the coupon on its holding at the record date. If a purchase was due by that date
but settles later, the buyer earns the coupon (a *market claim*). A frozen holding earns a frozen
coupon. The issuer's own accounts earn nothing (nodes/ledger/README.md, "Coupons"). A coupon that is
never paid doesn't violate this property.

Each function in ``RULES`` audits one transaction type. It yields *objections* (reasons why the
ledger should have refused it), and notes the expected postings (balance changes) in ``step``.
"""

from datetime import timedelta
from itertools import islice
from typing import Final

from msgspec.structs import replace

from chainsim.checks.money import coupon_books, holds, terms
from chainsim.checks.money.audit_step import (
    COUPONS,
    ENTITLEMENTS,
    AuditStep,
    MoneyProperty,
    Objection,
    Objections,
    Rule,
)
from chainsim.checks.money.books import Books, Unknown
from chainsim.checks.money.entries import DueCoupon, Security
from nodes.ledger.conventions.terms import Fixing
from nodes.ledger.transactions import CouponDeclare, CouponPay, RateFixing
from scenarios.values.money import Amount

EARLY: Final = "early"
AMOUNT: Final = "amount"
FROZEN: Final = "frozen"
"""Categories of findings: paid before its day; too much or too little; the wrong part frozen."""

PAID_IN_FULL: Final = "days_late"
"""The receipt field whose presence means that every holder has been paid."""


class Entitlements(MoneyProperty):
    """Checks each account's coupon payments against independently computed entitlements."""

    name = ENTITLEMENTS
    phrase = "interest did not go to those entitled to it"

    def _coupons(self) -> list[DueCoupon]:
        books = self.books
        return [
            coupon
            for security in books.securities.values()
            for coupon in security.recorded()
            if coupon.rate is not None or _is_due(books, security, coupon.number)
        ]

    def empty(self) -> str:
        """The reason why this run had nothing to check; "" if it had."""
        coupons = self._coupons()
        if any(coupon.last or coupon.is_over for coupon in coupons):
            return ""
        return "no coupon was paid" if coupons else "no coupon fell due"

    def held(self) -> str:
        """The summary's text for a passed check."""
        claims = self.books.counts["claims"]
        return f"no payment differs from its entitlement, {claims:,} market claims"


def _is_due(books: Books, security: Security, number: int) -> bool:
    due = terms.periods(security.terms)[number]
    return books.day() >= terms.payment_day(security.terms, due, books.closed)


def _check_coupon_is_next(books: Books, security: Security, number: int) -> Objections:
    """Yield objections unless coupon ``number`` is due, unpaid, and the oldest such coupon."""
    name = f"coupon {number} of {security.terms.id}"
    if number not in security.coupons or not _is_due(books, security, number):
        for check in (COUPONS, ENTITLEMENTS):
            what = "the payment day of {} has not been opened"
            yield Objection(check, what, name, category=EARLY)
    elif security.coupons[number].is_over:
        yield Objection(COUPONS, "{} has been paid", name)
    elif any(other.number < number and not other.is_over for other in security.coupons.values()):
        yield Objection(COUPONS, "{} overtakes an unpaid coupon", name)


def _declare(step: AuditStep, body: CouponDeclare) -> Objections:
    security = step.books.security(body.series)
    yield from _check_coupon_is_next(step.books, security, body.number)
    if coupon := security.coupons.get(body.number):
        if coupon.declared:
            yield Objection(COUPONS, "the coupon is declared already")
        amounts = [amount for _, amount in coupon_books.unpaid(step.books, security, coupon)]
        total = Amount(sum(amounts), security.terms.currency)
        step.results.update(total=total, holders=len(amounts), record_date=coupon.recorded)
        coupon.declared |= step.succeeded


def _pay(step: AuditStep, body: CouponPay) -> Objections:
    books = step.books
    security = books.security(body.series)
    yield from _check_coupon_is_next(books, security, body.number)
    coupon = security.coupons.get(body.number)
    if coupon is None:
        return
    if not coupon.declared:
        yield Objection(COUPONS, "the coupon is not declared")
    unpaid = coupon_books.unpaid(books, security, coupon)
    # One transaction pays a page of at most ``limit`` holders, in the order of their ids.
    page = list(islice(unpaid, body.limit))
    total = sum(amount for _, amount in page)
    yield from holds.debit_issuer(step, ENTITLEMENTS, security.terms, total)
    for account, amount in page:
        coupon_books.pay_holder(step, security, coupon, account, amount)
    step.results["paid"] = Amount(total, security.terms.currency)
    if step.succeeded:
        coupon.is_over = next(unpaid, None) is None
        coupon.last = page[-1][0] if page else coupon.last
        if coupon.is_over:
            due = terms.periods(security.terms)[coupon.number]
            step.results[PAID_IN_FULL] = books.days_late(security.terms, due)
        if coupon.is_over != (PAID_IN_FULL in dict(step.receipt.data)):
            what = "misreports whether all holders are paid"
            yield Objection(ENTITLEMENTS, what, category=AMOUNT)


def _fix_rate(step: AuditStep, body: RateFixing) -> Objections:
    books = step.books
    security = books.security(body.series)
    series, dates = security.terms, terms.periods(security.terms)
    if not series.terms or series.terms.coupon_type != "floating" or body.number >= len(dates):
        raise Unknown(f"{series.id} has no floating coupon {body.number}")
    rates = {fixing.number: fixing.rate_e4 for fixing in series.terms.fixings or ()}
    if body.number in rates:
        yield Objection(ENTITLEMENTS, "coupon {} is fixed already", body.number)
    # A rate may be fixed from 31 days before its period begins until its record date.
    earliest = dates[body.number - 1] - timedelta(days=31)
    if not earliest <= books.day() <= terms.record_day(series, body.number, books.closed):
        yield Objection(ENTITLEMENTS, "coupon {} can't be fixed on {}", body.number, books.day())
    if step.succeeded:
        fixings = tuple(
            Fixing(*pair) for pair in sorted({**rates, body.number: body.rate_e4}.items())
        )
        security.terms = replace(series, terms=replace(series.terms, fixings=fixings))


RULES: Final[dict[type, Rule]] = {CouponDeclare: _declare, CouponPay: _pay, RateFixing: _fix_rate}
