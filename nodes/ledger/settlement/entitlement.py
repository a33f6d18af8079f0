"""Computes who is owed how much of a coupon (or of a sukuk's rental, which is treated alike).

A coupon belongs to the holders at the close of its record date (see ``schedule``). The issuer's own
holdings earn nothing. A delivery that was due by the record date but settles later creates a
*market claim*: the buyer receives the coupon as if the delivery had been on time. Each kind of
delivery works as follows:

- A trade is due on acceptance or on its stated settlement date. Its claim is fixed at the close of
  the record date (``create_market_claims``) and passes to the buyer on settlement
  (``pass_claims_to_buyer``). If the trade never settles, the seller keeps the coupon. If it is due
  but not yet funded at the record date, its claim is created only on settlement. So is that of a
  contract's trade, which is due when the debt that it settles is (``pass_late_claims``).
- Newly issued securities are due on their auction's settlement date, up to which the buyer pays
  accrued interest. The issuer owes the buyer the coupons recorded since
  (``credit_missed_coupons``).
- A forced transfer moves recorded coupons only if the order says so (``move_coupons``).

If neither side has been paid the coupon yet, a claim adjusts their entitlements; otherwise it moves
cash between them. The coupon on securities that were frozen at the record date is frozen too.

Holdings are not copied at the record date. Each is saved when it first changes afterwards
(``TxContext.post``); for all others the current balance is the record-date balance.

An income that a series' contract has declared counts as a coupon here, under its
``Declared.coupon_number``.
"""

from collections.abc import Container, Iterator, Sequence
from datetime import date
from fractions import Fraction
from heapq import merge
from itertools import groupby
from typing import Final

from msgspec.structs import replace

from nodes.ledger.compliance.conditions import check_spendable
from nodes.ledger.context import TxContext
from nodes.ledger.conventions.calendar import previous_business_day
from nodes.ledger.instruments.bonds import coupon_amount, coupon_e4
from nodes.ledger.instruments.pricing import PER_100_E4, round_half_up, unrounded_cash_value
from nodes.ledger.instruments.schedule import CouponDate, recorded_by, schedule
from nodes.ledger.settlement import tax
from nodes.ledger.store import kinds
from nodes.ledger.store.indexes import LAST, SEPARATOR
from nodes.ledger.values.codes import E_FUNDS, E_STATE, Refused
from nodes.ledger.values.contract_records import (
    COUPON_NUMBERS,
    LAST_CLOSE,
    serial_key,
)
from nodes.ledger.values.market_records import (
    Auction,
    IncomeNote,
    Instruction,
    Lot,
    MarketClaim,
    MarketClaims,
    Offer,
    Recorded,
)
from nodes.ledger.values.records import Order, Series

NO_NOTE: Final = IncomeNote()


class Income:
    """The accounts' entitlements to one coupon of a series."""

    __slots__ = ("_ctx", "_declared", "_issuer", "_key", "_rate_e4", "series")

    def __init__(self, ctx: TxContext, series: Series, number: int) -> None:
        self._ctx: Final = ctx
        self._key: Final = (series.id, str(number))
        declared = None
        if series.contract and number > COUPON_NUMBERS:
            serial = serial_key(number - COUPON_NUMBERS)
            declared = ctx.existing((kinds.DECLARED, series.id, serial))
        self._declared: Final = declared
        self._rate_e4: Final = (
            Fraction(declared.income) * PER_100_E4 if declared else coupon_e4(series, number)
        )
        self._issuer: Final = _owner(ctx, series.issuer_account)
        self.series: Final = series

    def entitled(self, after: str = "") -> Iterator[tuple[str, int]]:
        """Yield (account, amount) for non-zero entitlements, in id order after ``after``."""
        recorded = self._ctx.group("recorded", *self._key, after=after)
        holders = self._ctx.group("holders", self.series.id, after=after)
        for account, _ in groupby(merge(recorded, holders)):
            amount = self.owed(account)
            if amount:
                yield account, amount

    def owed(self, account: str) -> int:
        """An account's entitlement in minor units, with market claims; 0 for the issuer."""
        if _owner(self._ctx, account) == self._issuer:
            return 0
        return self.earned_by(self._held(account)) + self._income_note(account).claims

    def earned_by(self, quantity: int) -> int:
        """The coupon on ``quantity`` of face value, in minor units."""
        if self._declared:
            return round_half_up(unrounded_cash_value(quantity, self._rate_e4))
        return coupon_amount(self.series, quantity, self._rate_e4)

    def earned_on(self, account: str, quantity: int) -> int:
        """The part of an account's coupon that comes from ``quantity`` of its holding."""
        held = self._held(account)
        return self.earned_by(held) - self.earned_by(max(0, held - quantity))

    def carried_by(self, account: str, quantity: int) -> int:
        """The coupon amount that passes to the buyer when ``account`` delivers ``quantity``."""
        # A seller may deliver more than it held at the record date, if it received the rest late.
        received = max(0, quantity - self._held(account))
        amount = self.earned_on(account, quantity) + self.earned_by(received)
        left = self.transferable(account)
        unit = unrounded_cash_value(self.series.denomination, self._rate_e4)
        # Absorb rounding: if the amount differs from all that the seller has left by less than half
        # the coupon on one denomination, the buyer gets exactly what is left.
        return left if 2 * abs(left - amount) < unit else amount

    def transferable(self, account: str) -> int:
        """The part of an account's coupon that is not promised to buyers in pending trades."""
        if _owner(self._ctx, account) == self._issuer:
            return self._income_note(account).claims
        return self.owed(account) - self.promised(account)

    def frozen(self, account: str) -> tuple[int, tuple[Order, ...]]:
        """The frozen part of an account's entitlement, and the orders that freeze it."""
        orders = self._income_note(account).orders
        if self._recorded_holding(account) is None:
            freeze = self._ctx.get((kinds.FREEZE, account, self.series.id))
            orders = () if freeze is None else freeze.orders
        if not orders:
            return 0, ()
        held = self._held(account)
        share = Fraction(sum(order.amount for order in orders), held)
        frozen = round_half_up(self.earned_by(held) * share)
        return min(frozen, self.owed(account) - self.promised(account)), orders

    def release(self, account: str, order: Order) -> bool:
        """Stop ``order`` from freezing an account's unpaid coupon; return whether it froze any."""
        note = self._income_note(account)
        remaining = tuple(other for other in note.orders if other.key != order.key)
        if remaining == note.orders or self.is_paid(account):
            return False
        note = replace(note, orders=remaining)
        self._ctx.put((kinds.INCOME, *self._key, account), None if note == NO_NOTE else note)
        return True

    def promised(self, seller: str) -> int:
        """The part of a seller's coupon that pending trades claim."""
        claims: list[MarketClaim] = []
        for id_ in self._ctx.group("claiming"):
            trade = self._ctx.existing((kinds.DVP, id_))
            if (trade.series, trade.delivery.source) == (self.series.id, seller):
                claims += self._ctx.existing((kinds.MARKET_CLAIMS, id_)).claims
        return sum(claim.amount for claim in claims if str(claim.number) == self._key[1])

    def forget(self, account: str) -> None:
        """Delete the record-date entries of an account that has been paid."""
        if self._recorded_holding(account) is not None:
            self._ctx.put((kinds.RECORDED, *self._key, account), None)
        if self._ctx.get((kinds.INCOME, *self._key, account)) is not None:
            self._ctx.put((kinds.INCOME, *self._key, account), None)

    def is_paid(self, account: str) -> bool:
        """Whether this coupon's payment, made in account id order, has covered ``account``."""
        if self._declared:
            payable = self._ctx.existing((kinds.PAYABLE, self.series.id))
            if self._declared not in payable.unpaid:
                return True
            return self._declared == payable.unpaid[0] and account <= payable.last
        upcoming = self._ctx.get((kinds.UPCOMING, self.series.id))
        if upcoming is None or int(self._key[1]) < upcoming.number:
            return True
        coupon = self._ctx.get((kinds.COUPON, *self._key))
        return coupon is not None and account <= coupon.last

    def change(self, changes: dict[str, int]) -> None:
        """Add ``changes`` to unpaid accounts' entitlements and update the declared total."""
        ctx = self._ctx
        before = [self.owed(account) for account in changes]
        for account, amount in changes.items():
            if self.series.contract:
                # Only holders and saved holdings are paid. A buyer whose units were redeemed before
                # its trade settled is neither.
                ctx.note_holding(account, self.series.id)
            note = self._income_note(account)
            note = replace(note, claims=note.claims + amount)
            ctx.put((kinds.INCOME, *self._key, account), None if note == NO_NOTE else note)
        coupon = ctx.get((kinds.COUPON, *self._key))
        if coupon is not None:
            after = [self.owed(account) for account in changes]
            total = coupon.total + sum(after) - sum(before)
            holders = coupon.holders + sum(map(bool, after)) - sum(map(bool, before))
            ctx.put((kinds.COUPON, *self._key), replace(coupon, total=total, holders=holders))

    def _recorded_holding(self, account: str) -> Recorded | None:
        """The saved record-date holding; None if the holding hasn't changed since that date."""
        return self._ctx.get((kinds.RECORDED, *self._key, account))

    def _held(self, account: str) -> int:
        """The account's holding at the record date."""
        recorded = self._recorded_holding(account)
        if recorded is None:
            return self._ctx.balance(account, self.series.id).total
        return recorded.quantity

    def _income_note(self, account: str) -> IncomeNote:
        """The account's market claims and freeze orders for this coupon."""
        return self._ctx.get((kinds.INCOME, *self._key, account)) or NO_NOTE


def forget_holdings(ctx: TxContext, series: str, number: int) -> None:
    """Delete all holdings that are saved under a coupon's ``number``, with their notes."""
    for account in list(ctx.group("recorded", series, str(number))):
        key = (series, str(number), account)
        ctx.put((kinds.RECORDED, *key), None)
        if ctx.get((kinds.INCOME, *key)) is not None:
            ctx.put((kinds.INCOME, *key), None)


def copy_last_close(ctx: TxContext, series: str, number: int) -> None:
    """Save the holdings that have changed today, as they were at the last close, for the declared
    income with this coupon ``number``."""
    for account in list(ctx.group("recorded", series, str(LAST_CLOSE))):
        old, new = (series, str(LAST_CLOSE), account), (series, str(number), account)
        ctx.put((kinds.RECORDED, *new), ctx.existing((kinds.RECORDED, *old)))
        if note := ctx.get((kinds.INCOME, *old)):
            ctx.put((kinds.INCOME, *new), note)


def _declared_incomes(ctx: TxContext, series: Series, *, with_paid: bool) -> list[CouponDate]:
    """The declared incomes of a series whose record date has passed: the unpaid ones in the order
    of payment, or else all by number."""
    payable = ctx.get((kinds.PAYABLE, series.id)) if series.contract else None
    if payable is None:
        return []
    payments = payable.unpaid
    if with_paid:
        serials = map(serial_key, range(1, payable.count + 1))
        payments = tuple(ctx.existing((kinds.DECLARED, series.id, each)) for each in serials)
    return [
        CouponDate(each.coupon_number, each.record, each.due, each.record, is_declared=True)
        for each in payments
        if each.record is not None and each.record < ctx.today()
    ]


def is_issuers(ctx: TxContext, series: Series, account: str) -> bool:
    """Whether the account belongs to the issuer of the series."""
    return _owner(ctx, account) == _owner(ctx, series.issuer_account)


def income_account(ctx: TxContext, id_: str) -> str:
    """The account that receives the coupons of the account ``id_``. That is its cash account, but
    a frozen account keeps its coupons, so that they are frozen too."""
    cash = ctx.existing((kinds.ACCOUNT, id_)).cash_account
    return cash if cash and ctx.get((kinds.FROZEN, "account", id_)) is None else id_


def _owner(ctx: TxContext, id_: str) -> str:
    account = ctx.account(id_)
    return "" if account is None else account.owner


def is_cum_coupon(ctx: TxContext, first_coupon: int, due: date, coupon: CouponDate) -> bool:
    """Whether the buyer gets ``coupon`` with a delivery that is due on ``due``."""
    if coupon.is_declared:
        return due <= coupon.record_date
    # From version 3 of the ledger's rules, a deal stores the buyer's ``first_coupon``, so that a
    # holiday that is declared later can't change it. Other deals have 0 here.
    if first_coupon:
        return coupon.number >= first_coupon
    # Otherwise use today's calendar. If a new holiday moved the record date back, move a deal that
    # is due on that holiday back too, so that it keeps the coupon.
    is_added = due in ctx.closed.holidays and due not in ctx.genesis.closed.holidays
    if due < coupon.unadjusted and is_added:
        due = previous_business_day(due, ctx.closed)
    return due <= coupon.record_date


def create_market_claims(ctx: TxContext, day: date) -> None:
    """Create the market claims of pending trades for coupons whose record date is ``day``."""
    for id_ in _traded_assets(ctx):
        upcoming = ctx.get((kinds.UPCOMING, id_))
        if upcoming is None or upcoming.record_date > day:
            continue
        series = ctx.existing((kinds.SERIES, id_))
        for coupon in schedule(series, ctx.closed):
            if coupon.record_date == day:
                _claim_for_pending(ctx, series, coupon)


def create_declared_claims(ctx: TxContext, day: date) -> None:
    """Like ``create_market_claims``, for declared incomes, once the day after ``day`` is open."""
    for id_ in sorted(ctx.genesis.governed):
        series = ctx.existing((kinds.SERIES, id_))
        for income in _declared_incomes(ctx, series, with_paid=False):
            if income.record_date >= day:  # It is later if it has become a holiday.
                _claim_for_pending(ctx, series, income)


def _traded_assets(ctx: TxContext) -> Iterator[str]:
    """The distinct assets that pending trades are to deliver."""
    after = ""
    while member := next(ctx.group("trades", after=after), ""):
        asset = member.partition(SEPARATOR)[0]
        yield asset
        # The index is sorted by asset, so this jumps past the asset's other trades.
        after = asset + SEPARATOR + LAST


def _claim_for_pending(ctx: TxContext, series: Series, coupon: CouponDate) -> None:
    """Give the buyer in each due but unsettled trade a claim to the coupon on what it bought."""
    income = Income(ctx, series, coupon.number)
    # Seller's account -> the holding that remains after the trades seen so far.
    unsold: dict[str, int] = {}
    for id_ in list(ctx.group("live", series.id)):
        instruction = ctx.existing((kinds.DVP, id_))
        due = instruction.settlement_date
        if instruction.status != "ACCEPTED" or (
            due and not is_cum_coupon(ctx, instruction.first_coupon or 0, due, coupon)
        ):
            continue
        lot = instruction.delivery
        if _delivers_proceeds(series, lot):
            continue
        before = unsold.get(lot.source, ctx.balance(lot.source, series.id).total)
        unsold[lot.source] = before - lot.amount
        amount = income.earned_by(before) - income.earned_by(unsold[lot.source])
        if amount:
            earlier = ctx.get((kinds.MARKET_CLAIMS, id_)) or MarketClaims(())
            claims = (*earlier.claims, MarketClaim(coupon.number, amount))
            ctx.put((kinds.MARKET_CLAIMS, id_), MarketClaims(claims))


def _delivers_proceeds(series: Series, delivery: Lot) -> bool:
    """Whether a redemption has turned a trade's units of a governed series into cash. That series
    may go on paying, and the cash is no measure of the units, so it earns no claims."""
    return bool(series.contract) and delivery.asset != series.id


def drop_claims(ctx: TxContext, id_: str) -> MarketClaims | None:
    """Remove and return the market claims of a trade that has ended."""
    claims = ctx.get((kinds.MARKET_CLAIMS, id_))
    if claims is not None:
        ctx.put((kinds.MARKET_CLAIMS, id_), None)
    return claims


def pass_claims_to_buyer(ctx: TxContext, instruction: Instruction) -> None:
    """Pass a settled trade's market claims from the seller to the buyer."""
    pending = (drop_claims(ctx, instruction.id) or MarketClaims(())).claims
    claims_late = ctx.rules.late_market_claims and ctx.get(kinds.DAY) is not None
    due = (instruction.settlement_date or instruction.matched_on) if claims_late else None
    series = ctx.series(instruction.series)
    if series is None:  # one currency against another
        return
    for claim in pending:
        income = Income(ctx, series, claim.number)
        _transfer_coupon(ctx, instruction.legs, income, claim, claim.amount)
    if due:
        passed, first = {claim.number for claim in pending}, instruction.first_coupon or 0
        pass_late_claims(ctx, series, instruction.legs, due, first, passed, instruction.taken or ())


def pass_late_claims(
    ctx: TxContext,
    series: Series,
    legs: tuple[Lot, Lot],
    due: date,
    first_coupon: int = 0,
    passed: Container[int] = (),
    taken: Sequence[tuple[date, int]] = (),
) -> None:
    """Give the buyer the coupons recorded since a trade was ``due``, apart from those that have
    ``passed`` to it already. A trade that was funded only after a record date has no stored claim.
    ``legs`` are the delivery and the payment; ``is_cum_coupon`` explains ``first_coupon``, and
    ``Instruction`` explains ``taken``."""
    seller = legs[0].source
    delivered = 0 if _delivers_proceeds(series, legs[0]) else legs[0].amount
    for coupon in _coupons_recorded_since(ctx, series, first_coupon, due):
        number = coupon.number
        quantity = delivered + sum(units for day, units in taken if day > coupon.record_date)
        if quantity and number not in passed:
            income = Income(ctx, series, number)
            amount, cover = income.earned_by(quantity), 0
            if not income.is_paid(seller):
                amount = income.carried_by(seller, quantity)
                cover = income.transferable(seller) - income.frozen(seller)[0]
            _transfer_coupon(ctx, legs, income, MarketClaim(number, amount), cover)


def _coupons_recorded_since(
    ctx: TxContext, series: Series, first_coupon: int, due: date
) -> Iterator[CouponDate]:
    """Yield the coupons that belong to the buyer of a late delivery, and whose record dates have
    passed."""
    upcoming = ctx.get((kinds.UPCOMING, series.id))
    for coupon in schedule(series, ctx.closed):
        if coupon.record_date < ctx.today() and is_cum_coupon(ctx, first_coupon, due, coupon):
            is_open = upcoming is not None and coupon.number >= upcoming.number
            if is_open or ctx.get((kinds.COUPON, series.id, str(coupon.number))) is not None:
                yield coupon
    if due < ctx.today():  # A delivery that is on time need not read all past declarations.
        for income in _declared_incomes(ctx, series, with_paid=True):
            if is_cum_coupon(ctx, first_coupon, due, income):
                yield income


def _transfer_coupon(
    ctx: TxContext, legs: tuple[Lot, Lot], income: Income, claim: MarketClaim, cover: int
) -> None:
    """Give a buyer the coupon it is owed. Up to the amount ``cover`` is moved from the seller's
    unpaid entitlement, and the seller pays the rest in cash."""
    delivery, payment = legs
    seller, buyer = delivery.source, delivery.target
    moved = 0 if income.is_paid(seller) or income.is_paid(buyer) else min(claim.amount, cover)
    if moved:
        income.change({seller: -moved, buyer: moved})
        ctx.note(f"claim.{claim.number}", moved)
    if gross := claim.amount - moved:
        rest = gross - tax.due_on(ctx, income.series, seller, gross)  # what the seller received
        # Pay from the account that received the coupon, or else from the sale proceeds.
        payer = income_account(ctx, seller)
        if ctx.balance(payer, income.series.currency).free < rest:
            payer = payment.target
        check_spendable(ctx, payer, income.series.currency, rest, E_FUNDS)
        _pay_claim(ctx, income.series, MarketClaim(claim.number, rest), payer, buyer)


def credit_missed_coupons(
    ctx: TxContext, series: Series, deal: Offer | Auction, account: str, quantity: int
) -> None:
    """Credit the buyer of a late-settling issue with the coupons recorded since its due date."""
    if is_issuers(ctx, series, account):
        return
    recorded = recorded_by(series, ctx.closed, 1, ctx.today())
    for coupon in (*recorded, *_declared_incomes(ctx, series, with_paid=True)):
        if not is_cum_coupon(ctx, deal.first_coupon or 0, deal.settlement_date, coupon):
            continue
        income = Income(ctx, series, coupon.number)
        claim = MarketClaim(coupon.number, income.earned_by(quantity))
        if income.is_paid(account):
            issuer = series.issuer_account
            check_spendable(ctx, issuer, series.currency, claim.amount, E_FUNDS)
            if withheld := tax.withhold(ctx, series, account, claim.amount):
                ctx.post(issuer, series.currency, "free", -withheld)
            _pay_claim(ctx, series, replace(claim, amount=claim.amount - withheld), issuer, account)
        else:
            income.change({account: claim.amount})
            ctx.note(f"claim.{claim.number}", claim.amount)


def move_coupons(ctx: TxContext, asset: str, quantity: int, source: str, target: str) -> None:
    """Move the recorded, unpaid coupons on ``quantity`` along with a forced transfer.

    A coupon is paid to its holders in several transactions. If the target has been paid already
    but the source has not, this refuses with E_STATE.
    """
    for number, income in _recorded_coupons(ctx, asset):
        if ctx.rules.seizures_move_claims:
            amount = min(income.transferable(source), income.carried_by(source, quantity))
        else:  # under older rules, coupons that the source got through market claims stay behind
            left = income.owed(source) - income.promised(source)
            amount = min(left, income.earned_on(source, quantity))
        if income.is_paid(source) or amount <= 0:
            continue
        if income.is_paid(target):
            raise Refused(E_STATE, f"coupon {number} is being paid: take the cash")
        income.change({source: -amount, target: amount})
        ctx.note(f"claim.{number}", amount)


def release_unpaid_coupons(ctx: TxContext, account: str, asset: str, order: Order) -> bool:
    """Let the recorded coupons of a holding be paid free of ``order``, which must no longer freeze
    the holding itself. Return whether it froze any of them."""
    # Nor may the order freeze an income that a contract declares later today.
    key = (kinds.INCOME, asset, str(LAST_CLOSE), account)
    if note := ctx.get(key):
        remaining = tuple(other for other in note.orders if other.key != order.key)
        ctx.put(key, IncomeNote(remaining) if remaining else None)
    released = [income.release(account, order) for _, income in _recorded_coupons(ctx, asset)]
    return any(released)


def _recorded_coupons(ctx: TxContext, asset: str) -> list[tuple[int, Income]]:
    """The coupons, by number, whose record date has passed and that aren't paid in full."""
    series, upcoming, day = ctx.series(asset), ctx.get((kinds.UPCOMING, asset)), ctx.get(kinds.DAY)
    if series is None or day is None:
        return []
    coupons = list(recorded_by(series, ctx.closed, upcoming.number, day.date)) if upcoming else []
    coupons += _declared_incomes(ctx, series, with_paid=False)
    return [(coupon.number, Income(ctx, series, coupon.number)) for coupon in coupons]


def _pay_claim(ctx: TxContext, series: Series, claim: MarketClaim, payer: str, payee: str) -> None:
    """Settle a market claim in cash, because the coupon has already been paid out."""
    ctx.move(series.currency, claim.amount, (payer, "free"), (income_account(ctx, payee), "free"))
    ctx.note(f"claim_paid.{claim.number}", claim.amount)
