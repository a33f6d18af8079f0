"""Coupons and rentals: COUPON_DECLARE, COUPON_PAY.

``settlement.entitlement`` computes each account's amount. The State Bank declares a coupon on or
after its payment date. Payment debits the issuer by exactly the sum credited, at once or in pages
ordered by account id. The coupon stores the last account paid, so no account is paid twice.
"""

from __future__ import annotations

from datetime import date
from itertools import islice

from msgspec.structs import replace

from nodes.ledger.calendar import next_business_day
from nodes.ledger.codes import E_DUP, E_FUNDS, E_NOT_DUE, Refused
from nodes.ledger.compliance.conditions import check_covered
from nodes.ledger.compliance.restraint import order_more
from nodes.ledger.context import Act
from nodes.ledger.instruments.schedule import schedule
from nodes.ledger.market_records import Coupon, Upcoming
from nodes.ledger.records import Order, Series
from nodes.ledger.servicing.entitlement import Income
from nodes.ledger.transactions import CouponDeclare, CouponPay


def declare(act: Act, body: CouponDeclare) -> None:
    """COUPON_DECLARE: declares the next coupon, on its payment date or later."""
    series, upcoming = _next_coupon(act, body.series, body.number)
    if act.get(coupon_key(series.id, body.number)) is not None:
        raise Refused(E_DUP, f"coupon {body.number} of {series.id} is declared")
    dates = schedule(series, act.genesis.closed)[upcoming.number - 1]
    if act.today() < dates.payment_date:
        raise Refused(E_NOT_DUE, f"it is paid on {dates.payment_date}")
    owed = [amount for _, amount in Income(act, series, body.number).entitled()]
    coupon = Coupon(
        series=series.id,
        number=body.number,
        payment_date=dates.payment_date,
        record_date=dates.record_date,
        total=sum(owed),
        holders=len(owed),
    )
    act.put(coupon_key(series.id, body.number), coupon)
    act.note("series", series.id)
    act.note("coupon", body.number)
    act.note("payment_date", coupon.payment_date)
    act.note("record_date", coupon.record_date)
    act.note("holders", coupon.holders)
    act.note("total", coupon.total)


def pay(act: Act, body: CouponPay) -> None:
    """COUPON_PAY: pays the accounts after the last one that was paid."""
    series, _ = _next_coupon(act, body.series, body.number)
    coupon: Coupon | None = act.get(coupon_key(series.id, body.number))
    if coupon is None:
        raise Refused(E_NOT_DUE, f"coupon {body.number} of {series.id} is not declared")
    income = Income(act, series, body.number)
    entitled = income.entitled(coupon.last)
    page = list(islice(entitled, body.limit))
    is_over = next(entitled, None) is None
    total = sum(amount for _, amount in page)
    check_covered(act, series.issuer_account, series.currency, total, E_FUNDS)
    if total:
        act.post(series.issuer_account, series.currency, "free", -total)
    for account, amount in page:
        credit(act, series, account, amount, *income.frozen(account))
        income.forget(account)
    coupon = replace(coupon, paid=coupon.paid + total, last=page[-1][0] if page else coupon.last)
    act.note("series", series.id)
    act.note("coupon", coupon.number)
    act.note("paid", total)
    act.note("holders", len(page))
    if is_over:
        coupon = _finish(act, income, coupon)
    act.put(coupon_key(series.id, coupon.number), coupon)


def coupon_key(series: str, number: int) -> tuple[str, ...]:
    """The state key of a declared coupon."""
    return ("coupon", series, str(number))


def _next_coupon(act: Act, id_: str, number: int) -> tuple[Series, Upcoming]:
    """The series and its first unpaid coupon, which must be ``number``."""
    series = act.series(id_)
    if series is None:
        raise Refused(E_NOT_DUE, f"no series {id_}")
    upcoming: Upcoming | None = act.get(("upcoming", id_))
    last = len(schedule(series, act.genesis.closed))
    if number <= last and (upcoming is None or number < upcoming.number):
        raise Refused(E_DUP, f"coupon {number} of {id_} has been paid")
    if upcoming is None or number > upcoming.number:
        wanted = "none" if upcoming is None else f"coupon {upcoming.number}"
        raise Refused(E_NOT_DUE, f"of {id_} {wanted} is to be paid next")
    return series, upcoming


def credit(
    act: Act, series: Series, account: str, amount: int, frozen: int, orders: tuple[Order, ...]
) -> None:
    """Pay ``amount`` into an account, ``frozen`` of it under the orders on the series. The orders
    share it in proportion to what each keeps (or kept) frozen; the oldest takes the remainder of
    the rounding."""
    if amount - frozen:
        act.post(account, series.currency, "free", amount - frozen)
    if not frozen:
        return
    act.post(account, series.currency, "frozen", frozen)
    total = sum(order.amount for order in orders)
    shares = [frozen * order.amount // total for order in orders]
    shares[0] += frozen - sum(shares)
    for order, share in zip(orders, shares, strict=True):
        if share:
            order_more(act, account, series.currency, Order(order.by, order.order, share))


def _finish(act: Act, income: Income, coupon: Coupon) -> Coupon:
    """Mark a fully paid coupon as complete and advance the series to its next coupon."""
    series = income.series
    assert coupon.paid == coupon.total, "holdings at a record date don't change any more"
    for account in list(act.group("recorded", series.id, str(coupon.number))):
        income.forget(account)
    following = schedule(series, act.genesis.closed)[coupon.number :]
    later = Upcoming(following[0].number, following[0].record_date) if following else None
    act.put(("upcoming", series.id), later)
    today = act.today()
    act.note("days_late", days_late(coupon.payment_date, today, act.genesis.closed))
    return replace(coupon, paid_on=today)


def days_late(due: date, paid: date, closed: frozenset[date]) -> int:
    """Business days between the day on which a payment was due and the day on which it was made."""
    count = 0
    while due < paid:
        due = next_business_day(due, closed)
        count += 1
    return count
