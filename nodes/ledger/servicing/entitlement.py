"""Who is entitled to an income: the one place that decides it, for coupons and rentals alike.

Three dates count of whatever changes hands: the one on which it was due to settle, the record
date, and the one on which it settled. Entitled is who held at the close of the record date, the
business day before the payment; the issuer owes itself nothing. What was due by then and settles
later is a market claim: the buyer gets the coupon as if it had settled in time.

- A trade is due when it is accepted, or on the settlement date that its terms name. What a
  seller's coupon falls by without the quantity is fixed at the close of the record date
  (``close``) and passed on when the trade settles (``pass_on``); a trade that ends otherwise
  leaves it with the seller.
- An issue is due on its auction's settlement date, up to which the buyer pays accrued interest.
  The issuer owes it the coupons recorded since (``owe_since``).
- What an order takes leaves its coupon where it was, unless the order says otherwise
  (``take_along``).

While neither side has been paid, a claim changes what the issuer owes to each; afterwards cash
moves between them. What was frozen at the record date earns frozen cash, under the orders of then.

Nothing is copied at a record date but the claims of trades that are pending: an account's holding
is noted when it first changes after it (``Act.post``), and an account that hasn't changed holds
now what it held then.
"""

from __future__ import annotations

from collections.abc import Iterator
from datetime import date
from fractions import Fraction
from heapq import merge
from itertools import groupby
from typing import Final

from msgspec.structs import replace

from nodes.ledger.codes import E_FUNDS, E_STATE, Refused
from nodes.ledger.compliance.conditions import check_covered
from nodes.ledger.context import Act
from nodes.ledger.instruments.pricing import round_half_up, share_of_face
from nodes.ledger.instruments.registry import instrument_of
from nodes.ledger.instruments.schedule import CouponDate, recorded_by, schedule
from nodes.ledger.market_records import (
    Coupon,
    IncomeNote,
    Instruction,
    MarketClaim,
    MarketClaims,
    Recorded,
    Upcoming,
)
from nodes.ledger.records import Freeze, Order, Series
from nodes.ledger.state import DAY

NO_NOTE: Final = IncomeNote()


class Income:
    """One coupon of a series, and what the issuer owes to whom of it."""

    __slots__ = ("_act", "_issuer", "_key", "_rate_e4", "series")

    def __init__(self, act: Act, series: Series, number: int) -> None:
        self._act: Final = act
        self._key: Final = (series.id, str(number))
        self._rate_e4: Final = instrument_of(series).coupon_e4(series, number)
        self._issuer: Final = _owner(act, series.issuer_account)
        self.series: Final = series

    def entitled(self, after: str = "") -> Iterator[tuple[str, int]]:
        """(account, what it is owed) after account ``after``, in order; nobody owed nothing."""
        recorded = self._act.group("recorded", *self._key, after=after)
        holders = self._act.group("holders", self.series.id, after=after)
        for account, _ in groupby(merge(recorded, holders)):
            amount = self.owed(account)
            if amount:
                yield account, amount

    def owed(self, account: str) -> int:
        """In minor units, market claims included. The issuer owes itself nothing."""
        if _owner(self._act, account) == self._issuer:
            return 0
        return self.earned_by(self._held(account)) + self._note(account).claims

    def earned_by(self, quantity: int) -> int:
        """What a holding earns: rounded once, half up, to minor units."""
        return round_half_up(share_of_face(quantity, self._rate_e4))

    def earned_on(self, account: str, quantity: int) -> int:
        """What an account earns on so much of its holding, at most all."""
        held = self._held(account)
        return self.earned_by(held) - self.earned_by(max(0, held - quantity))

    def frozen(self, account: str) -> tuple[int, tuple[Order, ...]]:
        """How much of what is owed is frozen, and the orders that held part of the holding."""
        orders = self._note(account).orders
        if self._recorded(account) is None:
            freeze: Freeze | None = self._act.get(("freeze", account, self.series.id))
            orders = () if freeze is None else freeze.orders
        if not orders:
            return 0, ()
        held = self._held(account)
        share = Fraction(sum(order.amount for order in orders), held)
        frozen = round_half_up(self.earned_by(held) * share)
        return min(frozen, self.owed(account) - self.promised(account)), orders

    def promised(self, seller: str) -> int:
        """What pending trades will take from an account's coupon."""
        claims: list[MarketClaim] = []
        for id_ in self._act.group("live", self.series.id):
            if self._act.get(("dvp", id_)).delivery.source == seller:
                claims += (self._act.get(("market-claims", id_)) or MarketClaims(())).claims
        return sum(claim.amount for claim in claims if str(claim.number) == self._key[1])

    def forget(self, account: str) -> None:
        """An account has been paid: what was noted for it has served."""
        for kind in ("recorded", "income"):
            self._act.put((kind, *self._key, account), None)

    def is_paid(self, account: str) -> bool:
        """Whether an account's turn is over, or everybody's."""
        upcoming: Upcoming | None = self._act.get(("upcoming", self.series.id))
        if upcoming is None or int(self._key[1]) < upcoming.number:
            return True
        coupon: Coupon | None = self._act.get(("coupon", *self._key))
        return coupon is not None and account <= coupon.last

    def change(self, changes: dict[str, int]) -> None:
        """Change what accounts that haven't been paid are owed, and the declared total with it."""
        act = self._act
        before = [self.owed(account) for account in changes]
        for account, amount in changes.items():
            note = self._note(account)
            note = replace(note, claims=note.claims + amount)
            act.put(("income", *self._key, account), None if note == NO_NOTE else note)
        coupon: Coupon | None = act.get(("coupon", *self._key))
        if coupon is not None:
            after = [self.owed(account) for account in changes]
            total = coupon.total + sum(after) - sum(before)
            holders = coupon.holders + sum(map(bool, after)) - sum(map(bool, before))
            act.put(("coupon", *self._key), replace(coupon, total=total, holders=holders))

    def _recorded(self, account: str) -> Recorded | None:
        recorded: Recorded | None = self._act.get(("recorded", *self._key, account))
        return recorded

    def _held(self, account: str) -> int:
        """The quantity at the record date: as noted, or else unchanged since."""
        recorded = self._recorded(account)
        if recorded is None:
            return self._act.balance(account, self.series.id).total
        return recorded.quantity

    def _note(self, account: str) -> IncomeNote:
        return self._act.get(("income", *self._key, account)) or NO_NOTE


def is_issuers(act: Act, series: Series, account: str) -> bool:
    """Whether the issuer of a series owns an account: it owes itself nothing."""
    return _owner(act, account) == _owner(act, series.issuer_account)


def _owner(act: Act, id_: str) -> str:
    account = act.account(id_)
    return "" if account is None else account.owner


def close(act: Act, day: date) -> None:
    """A business day is over. Of coupons recorded on it, pending trades get their claims."""
    for id_ in list(act.group("paying")):
        series = act.series(id_)
        assert series is not None, "only a series has coupons"
        for coupon in schedule(series, act.genesis.closed):
            if coupon.record_date == day:
                _claim_for_pending(act, series, coupon)


def _claim_for_pending(act: Act, series: Series, coupon: CouponDate) -> None:
    """Each trade that is due claims what its seller's coupon falls by, in order of their ids."""
    income = Income(act, series, coupon.number)
    left: dict[str, int] = {}
    for id_ in list(act.group("live", series.id)):
        instruction: Instruction = act.get(("dvp", id_))
        due = instruction.settlement_date
        if instruction.status != "ACCEPTED" or (due and due > coupon.record_date):
            continue
        lot = instruction.delivery
        before = left.get(lot.source, act.balance(lot.source, series.id).total)
        left[lot.source] = before - lot.amount
        amount = income.earned_by(before) - income.earned_by(left[lot.source])
        if amount:
            earlier: MarketClaims = act.get(("market-claims", id_)) or MarketClaims(())
            claims = (*earlier.claims, MarketClaim(coupon.number, amount))
            act.put(("market-claims", id_), MarketClaims(claims))


def drop_claims(act: Act, id_: str) -> MarketClaims | None:
    """A trade has ended; returns what its buyer would get."""
    claims: MarketClaims | None = act.get(("market-claims", id_))
    if claims is not None:
        act.put(("market-claims", id_), None)
    return claims


def pass_on(act: Act, instruction: Instruction) -> None:
    """A trade has settled: coupons recorded since it was accepted are its buyer's."""
    pending = drop_claims(act, instruction.id)
    if pending is None:
        return
    seller, buyer = instruction.delivery.source, instruction.delivery.target
    series = act.series(instruction.series)
    assert series is not None, "securities were delivered"
    for claim in pending.claims:
        income = Income(act, series, claim.number)
        if income.is_paid(seller) or income.is_paid(buyer):
            # The seller has the coupon where it was paid, or else the price, as of now.
            has_it = act.balance(seller, series.currency).free >= claim.amount
            _pay(act, series, claim, seller if has_it else instruction.payment.target, buyer)
        else:
            income.change({seller: -claim.amount, buyer: claim.amount})
            act.note(f"claim.{claim.number}", claim.amount)


def owe_since(act: Act, series: Series, due: date, account: str, quantity: int) -> None:
    """Securities were issued today that were due before: the coupons recorded since are owed."""
    if is_issuers(act, series, account):
        return
    for coupon in schedule(series, act.genesis.closed):
        if not due <= coupon.record_date < act.today():
            continue
        income = Income(act, series, coupon.number)
        claim = MarketClaim(coupon.number, income.earned_by(quantity))
        if income.is_paid(account):
            _pay(act, series, claim, series.issuer_account, account)
        else:
            income.change({account: claim.amount})
            act.note(f"claim.{claim.number}", claim.amount)


def take_along(act: Act, asset: str, quantity: int, source: str, target: str) -> None:
    """Securities were taken by an order that also means the coupons recorded on as much.

    Of what is paid already there is cash to take. Refuses with E_STATE while a coupon is being
    paid, page by page, and the target's turn is over.
    """
    series, upcoming, day = act.series(asset), act.get(("upcoming", asset)), act.get(DAY)
    if series is None or upcoming is None or day is None:
        return
    closed = act.genesis.closed
    for coupon in list(recorded_by(series, closed, upcoming.number, day.date)):
        income = Income(act, series, coupon.number)
        left = income.owed(source) - income.promised(source)
        amount = min(left, income.earned_on(source, quantity))
        if income.is_paid(source) or amount <= 0:
            continue
        if income.is_paid(target):
            raise Refused(E_STATE, f"coupon {coupon.number} is being paid: take the cash")
        income.change({source: -amount, target: amount})
        act.note(f"claim.{coupon.number}", amount)


def _pay(act: Act, series: Series, claim: MarketClaim, payer: str, payee: str) -> None:
    """Cash for a coupon that has been paid to somebody else."""
    check_covered(act, payer, series.currency, claim.amount, E_FUNDS)
    act.move(series.currency, claim.amount, (payer, "free"), (payee, "free"))
    act.note(f"claim_paid.{claim.number}", claim.amount)
