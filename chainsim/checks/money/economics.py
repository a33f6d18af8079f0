"""Whoever pays for a coupon gets it, and a larger order is never allotted less than a smaller one.

This check compares outcomes, so it can find flaws in the ledger's own rules. Each account must
receive the coupon on its holding at the record date, plus coupons that it bought, less those that
it sold. In an auction or a fixed-price offer, the accrued interest in the price shows which coupons
the buyer paid for. A trade states only its cash, so the day for which it was priced decides: the
day in the scenario's plan, or else its settlement date. The dates on the chain can't decide,
because a fault delays the proposal and the acceptance, but not the price.

A delivery is compared once the coupon of its period is paid. Trades without a known day are left
out, and so are accounts whose coupons were seized. Versions 1 and 2 of the ledger's rules allow
unfair outcomes, so under them a finding is only a note.
"""

from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from datetime import date
from fractions import Fraction
from functools import partial
from itertools import pairwise
from typing import Final

import msgspec

from chainsim.checks.base import CheckResult, Words
from chainsim.checks.context import CheckContext
from chainsim.checks.money import coupon_books, terms
from chainsim.checks.money.audit_step import AuditStep, Delivery, MoneyProperty
from chainsim.checks.money.entries import DueCoupon, Security
from chainsim.support.text.quantities import plural
from nodes.ledger.transactions import CouponPay, ForcedTransfer, OfferSettle
from nodes.ledger.versions import RULES_V3

MAX_FORGONE: Final = 3
"""The maximum number of coupons that a buyer can miss because of their early record dates."""


class _Accounts(msgspec.Struct):
    """The purchases, sales and payments that concern one coupon, by account."""

    bought: Counter[str] = msgspec.field(default_factory=Counter)
    """The face value on which each account is owed this coupon, minus its holding at the record
    date. For example, buying with the coupon after that date adds to it, and selling subtracts."""
    deals: Counter[str] = msgspec.field(default_factory=Counter)
    """The number of deals that make up ``bought``; each may add a rounding error."""
    received: Counter[str] = msgspec.field(default_factory=Counter)
    """The gross coupon cash that each account received, minus what it passed on."""
    sides: Counter[tuple[str, str]] = msgspec.field(default_factory=Counter)
    """(seller, buyer) -> the number of their deals that were priced in this coupon's period."""
    seized: set[str] = msgspec.field(default_factory=set)
    """The accounts between which an authority forced a transfer that included this coupon."""
    is_paid: bool = False
    has_old_deals: bool = False
    """Whether any of the deals was made under versions 1 or 2 of the ledger's rules."""


class Economics(MoneyProperty):
    """Checks that buyers get the coupons they paid for, and that larger orders never get less.

    The texts of ``empty`` and ``held`` say why nothing was checked, or what passed.
    """

    name = "economics"
    phrase = "a buyer paid for interest that it did not get, or an allotment was unfair"

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self._coupons: Final = defaultdict[tuple[str, int], _Accounts](_Accounts)
        """(series, coupon number) -> the deals and payments that concern the coupon."""
        self._allotted: Final = defaultdict[str, set[tuple[int, int]]](set)
        """For each offer that is still settling, the distinct pairs (ordered, allotted)."""
        self._note = ""
        """The first finding that earlier rules versions allowed; it is reported only as a note."""
        self._deals = 0
        self._offers = 0
        """The number of settled offers that had orders of different sizes."""

    def on_postings(self, step: AuditStep) -> Iterator[Words]:
        touched = defaultdict[tuple[str, int], set[str]](set)
        for delivery in step.deliveries:
            for key in self._deliver(delivery):
                touched[key] |= {delivery.seller, delivery.buyer}
        for income in (income for income in step.income if income.number):  # 0 is a redemption
            received = self._coupons[income.series, income.number].received
            received[income.payee] += income.gross
            received[income.payer] -= income.gross
        match step.body:
            case CouponPay(series=series, number=number):
                touched[series, number] |= self._close(series, number)
            case ForcedTransfer(with_coupons=True) as body:
                if security := self.books.securities.get(body.amount.asset):
                    for number in security.coupons:
                        coupon = self._coupons[body.amount.asset, number]
                        coupon.seized |= {body.source, body.target}
            case OfferSettle(offer=id_):
                yield from self._allotment_problems(step, id_)
        for key, accounts in touched.items():
            yield from self._report(self._mispaid(key, accounts), self._coupons[key].has_old_deals)

    def _deliver(self, deal: Delivery) -> Iterator[tuple[str, int]]:
        """Record a deal, and yield (series, number) for each coupon that it *redirects*: the side
        that is owed the coupon is not the side that holds the bonds on the record date."""
        security = self.books.securities[deal.terms.id]
        first = _first_coupon_paid_for(deal)
        self._deals += 1
        if deal.is_price_day_known:
            period = bisect_right(terms.periods(deal.terms), deal.due)
            self._coupons[deal.terms.id, period].sides[deal.seller, deal.buyer] += 1
        for number in {*security.coupons, *range(max(1, first - MAX_FORGONE), first)}:
            is_recorded = number in security.coupons
            # Either the record date has passed, but the buyer paid for the coupon. Or the record
            # date is still to come, but the buyer didn't pay for the coupon.
            if is_recorded == (number >= first):
                accounts = self._coupons[deal.terms.id, number]
                if is_recorded:
                    face = deal.face_at(security.coupons[number].recorded)
                else:
                    face = -deal.face_at(date.max)
                accounts.bought.update({deal.buyer: face, deal.seller: -face})
                accounts.deals.update((deal.buyer, deal.seller))
                accounts.has_old_deals |= not deal.cum.binds  # true under rules versions 1 and 2
                yield deal.terms.id, number

    def _close(self, series: str, number: int) -> set[str]:
        """Once a coupon is fully paid, deduct from ``received`` what each holding earned, so that
        only redirected cash remains. Return the accounts to check."""
        security, accounts = self.books.securities[series], self._coupons[series, number]
        coupon = security.coupons.get(number)
        # Of an inherited coupon, the deals and payments on the earlier chain are unknown.
        if coupon is None or not coupon.is_over or coupon.is_inherited:
            return set()
        for account, face in coupon.held.items():
            accounts.received[account] -= coupon_books.earned(security, coupon, face)
        accounts.received = Counter({id_: cash for id_, cash in accounts.received.items() if cash})
        accounts.is_paid = True
        return {*accounts.received, *accounts.bought}

    def _mispaid(self, key: tuple[str, int], names: set[str]) -> Iterator[str]:
        """Describe each account in ``names`` that got too much or too little of a paid coupon."""
        books, accounts = self.books, self._coupons[key]
        security = books.securities[key[0]]
        if not accounts.is_paid:
            return
        for name in sorted(names - accounts.seized - {""}):  # "" is the issuer's side of a deal
            coupon, face = security.coupons[key[1]], accounts.bought[name]
            expected = coupon_books.earned(security, coupon, abs(face)) * (1 if face > 0 else -1)
            error = accounts.received[name] - expected
            tolerance = _rounding_tolerance(security, coupon, accounts.deals[name])
            if abs(error) > tolerance and not books.is_issuers(security, name):
                amount = books.shown(abs(error), security.terms.currency)
                how = "more than" if error > 0 else "less than"
                yield f"{name} gets {amount} {how} it paid for of coupon {key[1]} of {key[0]}"

    def _allotment_problems(self, step: AuditStep, id_: str) -> Iterator[str]:
        offer = self.books.offers[id_]
        self._allotted[id_].update(step.allotted)
        pairs = sorted(self._allotted.pop(id_)) if offer.status == "SETTLED" else []
        if len({ordered for ordered, _ in pairs}) > 1:
            self._offers += 1
        show = partial(self.books.shown, asset=offer.security.terms.id)
        wrong = (
            f"in offer {id_}, an order of {show(large)} gets {show(less)}, "
            f"but one of {show(small)} gets {show(more)}"
            for (small, more), (large, less) in pairwise(pairs)
            if less < more
        )
        return self._report(wrong, is_old=offer.raised is None)

    def _report(self, findings: Iterable[str], is_old: bool) -> Iterator[str]:
        """Yield findings as violations, or only note them if an older rules version allows them."""
        for what in findings:
            if not is_old and self.books.rules.strict_outcomes:
                yield what
            elif not self._note:
                self._note = f"{what}, as ledger rules before version {RULES_V3} allow"

    def _count_compared(self) -> int:
        """The number of deliveries whose coupon was compared with their price."""
        count = 0
        for accounts in self._coupons.values():
            for sides, deliveries in accounts.sides.items():
                if accounts.is_paid and accounts.seized.isdisjoint(sides):
                    count += deliveries
        return count

    def empty(self) -> str:
        if not self._deals:
            return "no security was sold"
        if self._count_compared() or self._offers or self._note:
            return ""
        return "no coupon was paid on a deal with a known date"

    def held(self) -> str:
        if self._note:
            return self._note
        claims = []
        if compared := self._count_compared():
            share = f"{compared:,} of {plural(self._deals, 'sale')} compared"
            claims.append(f"{share}: the coupons went to the side that paid for them")
        if self._offers:
            claims.append(f"{plural(self._offers, 'offer')} gave no larger order less")
        return "; ".join(claims)

    def result(self) -> CheckResult:
        return msgspec.structs.replace(super().result(), notes=(self._note,) if self._note else ())


def _first_coupon_paid_for(deal: Delivery) -> int:
    """The number of the first coupon that the buyer paid for.

    If the clean price is known, pick the coupon whose accrued interest best explains the cash.
    Otherwise trust ``deal.cum.first``, the first coupon according to the deal's terms.
    """
    if deal.clean is None:
        return deal.cum.first
    series, dates = deal.terms, terms.periods(deal.terms)
    following = sum(day <= deal.due for day in dates)

    def error(number: int) -> tuple[Fraction, bool]:
        price = (deal.clean or 0) + terms.accrued(series, deal.due, number - following)
        difference = abs(terms.round_payment(series, deal.face * price) - Fraction(deal.cash))
        return difference, number != deal.cum.first  # a tie goes to the deal's own first coupon

    return min(range(following, min(following + MAX_FORGONE, len(dates)) + 1), key=error)


def _rounding_tolerance(security: Security, coupon: DueCoupon, deals: int) -> int:
    """The allowed rounding error, in minor units, of an account's coupon after ``deals`` deals."""
    unit = coupon_books.earned(security, coupon, security.terms.denomination)
    return 2 * deals + unit // 2 if deals else 0
