"""Fixes, declares and pays the coupons of bonds: RATE_FIX, COUPON_DECLARE, COUPON_PAY.

The rentals of a sukuk (an Islamic bond) are treated as coupons. ``settlement.entitlement`` computes
each account's amount. The central bank declares a coupon on or after its payment date. Payment
debits the issuer by exactly the sum credited, either at once or in *pages*: several transactions
that each pay some accounts, in order of id. The coupon stores the last account paid, so no account
is paid twice.

Each transaction type has a ``Body`` class and a handler. The upper-case class attributes, which
``Body`` documents, tell reports how to classify and word it. ``_e4`` means four implied decimals.
"""

from collections.abc import Callable
from datetime import date
from itertools import islice
from typing import Annotated, Final

import msgspec
from msgspec.structs import replace

from nodes.ledger.compliance.conditions import check_spendable
from nodes.ledger.context import TxContext
from nodes.ledger.conventions.calendar import next_business_day
from nodes.ledger.conventions.closed_days import ClosedDays
from nodes.ledger.conventions.terms import CouponNumber, Fixing, SignedRate
from nodes.ledger.instruments.bonds import rate_e4
from nodes.ledger.instruments.periods import periods
from nodes.ledger.instruments.schedule import schedule
from nodes.ledger.rules import RuleSet
from nodes.ledger.settlement import tax
from nodes.ledger.settlement.contract_calls import end_holds
from nodes.ledger.settlement.entitlement import Income, forget_holdings, income_account
from nodes.ledger.settlement.frozen_amounts import freeze_coupon
from nodes.ledger.store.kinds import COUPON, SERIES, UPCOMING, KeyOf
from nodes.ledger.values.bodies import Body, DealStep, Name
from nodes.ledger.values.codes import E_DATE, E_DUP, E_FUNDS, E_LATE, E_NOT_DUE, E_TERMS, Refused
from nodes.ledger.values.market_records import Coupon, Upcoming
from nodes.ledger.values.records import Order, Series

__all__ = ["CouponDeclare", "CouponPay", "RateFixing"]

MAX_FIXING_LEAD_DAYS: Final = 31
"""A floating coupon is fixed at most this long before its period starts."""


class RateFixing(Body, frozen=True, kw_only=True, tag="RATE_FIX"):
    """Sets a floating coupon's reference rate, in percent. The series' spread is added to it."""

    DEAL = None
    LINE = "set the reference rate of coupon {number} of {series} to {rate_e4} %"
    SINCE = RuleSet.coupon_fixings.since
    TRAITS = ("dated", "operator", "ruling", "neutral")
    NOUN = "floating-rate fixing"
    RESTRAINT = None

    series: Name
    number: CouponNumber
    rate_e4: SignedRate


def fix_rate(ctx: TxContext, body: RateFixing) -> None:
    """RATE_FIX: fix a floating coupon once, at the latest on its record date."""
    series = check_rate_fixing(ctx.series(body.series), body, ctx.closed, ctx.today)
    series = with_rate_fixing(series, body)
    ctx.put((SERIES, series.id), series)
    ctx.note("coupon_e4", rate_e4(series, body.number))


def check_rate_fixing(
    series: Series | None, body: RateFixing, closed: ClosedDays, today: Callable[[], date]
) -> Series:
    """Return the series if it can take the fixing, and otherwise refuse. ``today`` is asked last,
    because it refuses too while no business day is open."""
    if series is None or not series.terms or series.terms.coupon_type != "floating":
        raise Refused(E_TERMS, f"no series {body.series} has a floating coupon")
    coupons, fixings = schedule(series, closed), series.terms.fixings or ()
    if body.number > len(coupons):
        raise Refused(E_TERMS, f"{series.id} has {len(coupons)} coupons")
    if any(fixing.number == body.number for fixing in fixings):
        raise Refused(E_DUP, f"coupon {body.number} of {series.id} is fixed")
    start = periods(series)[body.number - 1].start
    record_date = coupons[body.number - 1].record_date
    if today() > record_date:
        raise Refused(E_LATE, f"its record date was {record_date}")
    if (start - today()).days > MAX_FIXING_LEAD_DAYS:
        raise Refused(E_DATE, f"its period starts on {start}")
    return series


def with_rate_fixing(series: Series, body: RateFixing) -> Series:
    """A floating-rate series, with one more of its coupons fixed."""
    assert series.terms
    fixings = *(series.terms.fixings or ()), Fixing(body.number, body.rate_e4)
    in_order = tuple(sorted(fixings, key=lambda fixing: fixing.number))
    return replace(series, terms=replace(series.terms, fixings=in_order))


class CouponDeclare(Body, frozen=True, kw_only=True, tag="COUPON_DECLARE"):
    """Declares coupon ``number`` (from 1) of a series, and fixes what each account is due."""

    DEAL = None
    LINE = "declare coupon {number} of {series}"
    TRAITS = ("dated", "operator", "neutral")
    NOUN = RESTRAINT = None

    series: Name
    number: Annotated[int, msgspec.Meta(gt=0, lt=1000)]


def declare(ctx: TxContext, body: CouponDeclare) -> None:
    """COUPON_DECLARE: declares the next coupon, on its payment date or later."""
    series, upcoming = _next_coupon(ctx, body.series, body.number)
    if ctx.get(coupon_key(series.id, body.number)) is not None:
        raise Refused(E_DUP, f"coupon {body.number} of {series.id} is declared")
    dates = schedule(series, ctx.closed)[upcoming.number - 1]
    if ctx.today() < dates.payment_date:
        raise Refused(E_NOT_DUE, f"it is paid on {dates.payment_date}")
    owed = [amount for _, amount in Income(ctx, series, body.number).entitled()]
    coupon = Coupon(
        series=series.id,
        number=body.number,
        payment_date=dates.payment_date,
        record_date=dates.record_date,
        total=sum(owed),
        holders=len(owed),
    )
    ctx.put(coupon_key(series.id, body.number), coupon)
    ctx.note("series", series.id)
    ctx.note("coupon", body.number)
    ctx.note("payment_date", coupon.payment_date)
    ctx.note("record_date", coupon.record_date)
    ctx.note("holders", coupon.holders)
    ctx.note("total", coupon.total)


class CouponPay(Body, frozen=True, kw_only=True, tag="COUPON_PAY"):
    """Pays a declared coupon, to all holders or to the next ``limit`` unpaid accounts."""

    DEAL = DealStep("coupon", "settles")
    LINE = "pay coupon {number} of {series}[ to at most {limit:account}]"
    TRAITS = ("meets obligations", "operator", "neutral")
    NOUN = RESTRAINT = None

    series: Name
    number: Annotated[int, msgspec.Meta(gt=0, lt=1000)]
    limit: Annotated[int, msgspec.Meta(gt=0, lt=2**31)] | None = None
    """Maximum number of accounts to pay, in id order; None: all remaining accounts."""


def pay(ctx: TxContext, body: CouponPay) -> None:
    """COUPON_PAY: pay a declared coupon to the next unpaid holders, at most ``limit`` of them."""
    series, _ = _next_coupon(ctx, body.series, body.number)
    coupon = ctx.get(coupon_key(series.id, body.number))
    if coupon is None:
        raise Refused(E_NOT_DUE, f"coupon {body.number} of {series.id} is not declared")
    income = Income(ctx, series, body.number)
    entitled = income.entitled(coupon.last)
    page = list(islice(entitled, body.limit))
    is_last_page = next(entitled, None) is None
    total, _ = pay_holders(ctx, income, page)
    coupon = replace(coupon, paid=coupon.paid + total, last=page[-1][0] if page else coupon.last)
    ctx.note("series", series.id)
    ctx.note("coupon", coupon.number)
    ctx.note("paid", total)
    ctx.note("holders", len(page))
    if is_last_page:
        coupon = _finish_coupon(ctx, income, coupon)
    ctx.put(coupon_key(series.id, coupon.number), coupon)


def pay_holders(ctx: TxContext, income: Income, page: list[tuple[str, int]]) -> tuple[int, int]:
    """Pay each account of a page its amount, or refuse. Return the total, and the tax within it."""
    series, total_tax = income.series, 0
    total = sum(amount for _, amount in page)
    debit_issuer(ctx, series, total)
    for account, amount in page:
        frozen, orders = income.frozen(account)
        withheld = tax.withhold(ctx, series, account, amount)
        total_tax += withheld
        frozen = tax.net_part(frozen, amount, withheld)
        for share in credit(ctx, series, account, amount - withheld, frozen, orders):
            freeze_coupon(ctx, account, series, share)
        income.forget(account)  # delete its record-date data, which has served its purpose
    return total, total_tax


def debit_issuer(ctx: TxContext, series: Series, total: int) -> None:
    """Take what a page of holders gets out of the issuer's account, or refuse."""
    account, currency = series.issuer_account, series.currency
    if ctx.rules.holders_precede_holds:
        # Otherwise the ministry alone could stop repayments, by reserving its cash in a contract.
        end_holds(ctx, account, currency, total - ctx.balance(account, currency).free)
    check_spendable(ctx, account, currency, total, E_FUNDS)
    if total:
        ctx.post(account, currency, "free", -total)


def coupon_key(series: str, number: int) -> KeyOf[Coupon, str, str]:
    return (COUPON, series, str(number))


def _next_coupon(ctx: TxContext, id_: str, number: int) -> tuple[Series, Upcoming]:
    """The series and its first unpaid coupon, which must be ``number``."""
    series = ctx.series(id_)
    if series is None:
        raise Refused(E_NOT_DUE, f"no series {id_}")
    upcoming = ctx.get((UPCOMING, id_))
    last = len(schedule(series, ctx.closed))
    if number <= last and (upcoming is None or number < upcoming.number):
        raise Refused(E_DUP, f"coupon {number} of {id_} has been paid")
    if upcoming is None or number > upcoming.number:
        wanted = "none" if upcoming is None else f"coupon {upcoming.number}"
        raise Refused(E_NOT_DUE, f"of {id_} {wanted} is to be paid next")
    return series, upcoming


def credit(
    ctx: TxContext,
    series: Series,
    account: str,
    amount: int,
    frozen: int,
    orders: tuple[Order, ...],
) -> list[Order]:
    """Credit a coupon or a repayment of ``amount`` to a holder. The part ``frozen`` is owed on
    frozen bonds, so it is frozen too. Return the share of that part which the caller must add to
    each of the bonds' freeze ``orders``.

    Each order covers a share of ``frozen`` in proportion to the bonds that it froze. The oldest
    order also gets the remainder from rounding.
    """
    if amount - frozen:
        ctx.post(income_account(ctx, account), series.currency, "free", amount - frozen)
    if not frozen:
        return []
    ctx.post(account, series.currency, "frozen", frozen)
    total = sum(order.amount for order in orders)
    shares = [frozen * order.amount // total for order in orders]
    shares[0] += frozen - sum(shares)
    pairs = zip(orders, shares, strict=True)
    return [replace(order, amount=share) for order, share in pairs if share]


def _finish_coupon(ctx: TxContext, income: Income, coupon: Coupon) -> Coupon:
    """Mark a fully paid coupon as complete and advance the series to its next coupon."""
    series = income.series
    # For a sukuk, version 1 of the ledger's rules let an auction change the rental after its
    # declaration, so the declared total may be out of date.
    if series.underlying:
        coupon = replace(coupon, total=coupon.paid)
    assert coupon.paid == coupon.total, "holdings at a record date don't change any more"
    forget_holdings(ctx, series.id, coupon.number)
    following = schedule(series, ctx.closed)[coupon.number :]
    later = Upcoming(following[0].number, following[0].record_date) if following else None
    ctx.put((UPCOMING, series.id), later)
    today = ctx.today()
    ctx.note("days_late", days_late(coupon.payment_date, today, ctx.closed))
    return replace(coupon, paid_on=today)


def days_late(due: date, paid: date, closed: ClosedDays) -> int:
    """Business days between the day on which a payment was due and the day on which it was made."""
    count = 0
    while due < paid:
        due = next_business_day(due, closed)
        count += 1
    return count
