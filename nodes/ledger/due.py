"""The routine steps that a ledger waits for, such as opening the day and paying coupons.

A *step* is a transaction that an operator has to send. ``steps_due`` lists the steps for a ledger's
state, and changes nothing. Queued payments and matched trades need no step, because the ledger
settles them by itself. This list says when each step is due, and what its sender must supply.

- ``DAY_OPEN``: On each business day. It needs that year's holidays, and a ``RATE_FIX`` for each
  floating coupon with an earlier record date.
- ``HOLIDAYS_ADD``: From the first business day of December, if the calendar lacks the next year. It
  needs the holidays.
- ``FX_FIX``, ``PRICE_FIX``: On each business day, for the currencies and metals of outstanding
  securities, if the market has a debt cap. It needs the rate or price, and is never overdue.
- ``RATE_FIX``: From the start of a floating coupon's period to its record date, but not for a first
  coupon whose rate was set at issue. It needs the rate.
- ``AUCTION_CLOSE``, ``AUCTION_ALLOT``: On the day of the auction. The first needs the cut-off price
  and the amount, and the second the allotments.
- ``AUCTION_SETTLE``: On the settlement date. It needs ``AUCTION_ALLOT``.
- ``OFFER_CLOSE``, ``OFFER_SETTLE``: On the settlement date, or two business days later for a direct
  offer that is still open. The refund of a cancelled offer is due at once.
- ``DVP_SETTLE``: On an accepted trade's settlement date, or at once if it has none. Either side may
  send it.
- ``COUPON_DECLARE``, ``COUPON_PAY``, ``REDEEM``: On the payment day. One transaction pays all
  remaining holders.
- ``PAY_DUE``: On the due date of a payment that a contract has declared, before any ``REDEEM``.
"""

from collections.abc import Iterator
from datetime import date
from itertools import takewhile
from typing import Final

import msgspec
from msgspec.structs import replace

from nodes.ledger import transactions as tx
from nodes.ledger.conventions.calendar import business_days, next_business_day
from nodes.ledger.conventions.closed_days import ClosedDays
from nodes.ledger.conventions.currencies import USD
from nodes.ledger.execution import Ledger
from nodes.ledger.instruments.periods import periods
from nodes.ledger.instruments.registry import LATEST_YEAR
from nodes.ledger.instruments.schedule import payment_day, redemption_day, schedule
from nodes.ledger.issuance.offers import closing_day
from nodes.ledger.servicing.days import has_calendar
from nodes.ledger.servicing.redemption import face_owed
from nodes.ledger.settlement.entitlement import Income
from nodes.ledger.store import kinds
from nodes.ledger.store.state import latest_fx_key
from nodes.ledger.values.records import CENTRAL_BANK, Series

Servicing = tx.CouponDeclare | tx.CouponPay | tx.Redeem
DAY_OPEN: Final = tx.TYPES[tx.DayOpen]


class Cost(msgspec.Struct, frozen=True):
    """The cash that a step takes from the issuer's account, in minor units."""

    account: str
    currency: str
    amount: int
    shortfall: int
    """The part that the account's free balance doesn't cover after the earlier steps."""


class DueStep(msgspec.Struct, frozen=True):
    """A transaction that is due on a business day, and overdue after it."""

    due: date
    type: str
    fields: tuple[tuple[str, str | int], ...]
    """The fields of the transaction's body that the ledger determines."""
    needs: str = ""
    """A value that a person must supply, or a step that must come first; empty if it is ready."""
    senders: tuple[str, ...] = ()
    """The parties of which one must send it."""
    cost: Cost | None = None
    """Set by ``routine.with_amounts_owed`` for a coupon or redemption."""


def servicing(series: Series, closed: ClosedDays) -> Iterator[tuple[date, Servicing]]:
    """Yield the transactions that pay a series' coupons and redeem it, in order, with dates."""
    for coupon in schedule(series, closed):
        yield coupon.payment_date, tx.CouponDeclare(series=series.id, number=coupon.number)
        yield coupon.payment_date, tx.CouponPay(series=series.id, number=coupon.number)
    yield redemption_day(series, closed), tx.Redeem(series=series.id)


def steps_due(ledger: Ledger, until: date) -> list[DueStep]:
    """The steps that are due by ``until``, or by the open day if that is later, in sending order.

    If several days have to be opened, each DAY_OPEN is followed by that day's steps. A DAY_OPEN is
    marked as not ready (see ``DueStep.needs``) while the holidays of its year are unknown, or while
    a floating coupon whose record date it would pass has no rate.
    """
    opened, closed = ledger.get(*kinds.DAY), ledger.closed
    first = next_business_day(opened.date, closed) if opened else ledger.genesis.first_business_day
    days = list(takewhile(lambda day: day <= until, business_days(first, closed)))
    if not days and not opened:
        return []
    today = opened.date if opened else first
    last = days[-1] if days else today
    unredeemed = [
        series
        for series in ledger.values(kinds.SERIES)
        if not ledger.get(kinds.REDEEMED, series.id)
    ]
    redeemed = [each for each in ledger.genesis.series if ledger.get(kinds.REDEEMED, each.id)]
    rates = [rate for series in unredeemed for rate in _rates(series, closed, today)]
    rates.sort(key=lambda rate: rate[0])
    steps = [
        *(_day_open_step(ledger, day, rates) for day in days),
        *_holiday_steps(ledger, today, last),
        # Exchange rates and prices are never fixed for a past day.
        *(_fixing_steps(ledger, unredeemed, last) if last >= until else ()),
        *(step for _, step in rates),
        *_auction_steps(ledger),
        *_offer_steps(ledger, today),
        *_trade_steps(ledger, today),
        *(step for series in unredeemed for step in _payment_steps(ledger, series)),
        *(step for series in redeemed for step in _declared_steps(ledger, series)),
    ]
    # The central bank sends each step that names no other sender.
    bank = tuple(party.id for party in ledger.values(kinds.PARTY) if party.role == CENTRAL_BANK)
    dated = (
        replace(step, due=payment_day(step.due, closed), senders=step.senders or bank)
        for step in steps
    )
    # All overdue steps sort as today's, and so keep the order of the list above.
    due = (step for step in dated if step.due <= last)
    return sorted(due, key=lambda step: max(step.due, today))


def amount_owed(ledger: Ledger, series: Series, number: int | None) -> int:
    """The cash that the issuer still owes on coupon ``number``, or on the redemption if that is
    None. Before the record date, this is an estimate from the current holdings and the latest
    rate."""
    ctx = ledger.reader()
    if number is None:
        return sum(face_owed(ctx, series, holder) for holder in ctx.group("holders", series.id))
    if declared := ledger.get(kinds.COUPON, series.id, str(number)):
        return declared.total - declared.paid
    return sum(amount for _, amount in Income(ctx, series, number).entitled())


def _due_step(due: date, body: type[tx.Body], needs: str = "", **fields: str | int) -> DueStep:
    return DueStep(due, tx.TYPES[body], tuple(fields.items()), needs)


def _holiday_steps(ledger: Ledger, today: date, last: date) -> Iterator[DueStep]:
    """Yield a HOLIDAYS_ADD for each year that the calendar lacks, due a month before that year."""
    for year in range(today.year, min(last.year + 1, LATEST_YEAR) + 1):
        if not has_calendar(ledger.reader(), date(year, 1, 1)):
            yield _due_step(date(year - 1, 12, 1), tx.HolidaysAdd, f"the holidays of {year}")


def _day_open_step(ledger: Ledger, day: date, rates: list[tuple[date, DueStep]]) -> DueStep:
    """The DAY_OPEN of ``day``. ``rates`` has the missing rate fixings with their record dates."""
    if not has_calendar(ledger.reader(), day):
        return _due_step(day, tx.DayOpen, "HOLIDAYS_ADD first", date=str(day))
    missed = (dict(step.fields)["series"] for record_date, step in rates if record_date < day)
    needs = next((f"the RATE_FIX of {series} first" for series in missed), "")
    return _due_step(day, tx.DayOpen, needs, date=str(day))


def _fixing_steps(ledger: Ledger, live: list[Series], day: date) -> Iterator[DueStep]:
    """Yield the missing exchange rates and metal prices of ``day``. The ledger needs them to value
    new issues of the ``live`` (unredeemed) series against the debt cap."""
    genesis = ledger.genesis
    if not genesis.policies.has_cap:
        return
    live = [series for series in live if series.id not in genesis.outside_programme]
    currencies = {genesis.currency if series.metal else series.currency for series in live}
    for currency in sorted(currencies - {USD}):
        fix = ledger.get(*latest_fx_key(genesis, currency))
        if fix is None or fix.date < day:
            named = {} if currency == genesis.currency else {"currency": currency}
            yield _due_step(
                day, tx.FxFixing, f"the rate of {currency} per {USD}", date=str(day), **named
            )
    for metal in sorted({series.metal for series in live if series.metal}):
        if ledger.get(kinds.PRICE, metal, str(day)) is None:
            yield _due_step(day, tx.PriceFixing, "the price", date=str(day), metal=metal)


def _rates(series: Series, closed: ClosedDays, today: date) -> Iterator[tuple[date, DueStep]]:
    """Yield (record date, RATE_FIX step) for each floating coupon that can still be fixed. The step
    is due when the coupon's period starts. ``coupon_e4``, if set, is the first period's rate."""
    if not series.terms or series.terms.coupon_type != "floating":
        return
    fixed = {fixing.number for fixing in series.terms.fixings or ()}
    if series.coupon_e4:
        fixed.add(1)
    for coupon, period in zip(schedule(series, closed), periods(series), strict=True):
        if coupon.number not in fixed and today <= coupon.record_date:
            due, needs = min(period.start, coupon.record_date), f"the rate by {coupon.record_date}"
            step = _due_step(due, tx.RateFixing, needs, series=series.id, number=coupon.number)
            yield coupon.record_date, step


def _auction_steps(ledger: Ledger) -> Iterator[DueStep]:
    for auction in ledger.values(kinds.AUCTION):
        if auction.status == "SETTLED" or ledger.get(kinds.REDEEMED, auction.series) is not None:
            continue
        if auction.status == "OPEN":
            yield _due_step(
                auction.date, tx.AuctionClose, "the cut-off and the amount", auction=auction.id
            )
        if auction.status != "ALLOTTED":
            yield _due_step(auction.date, tx.AuctionAllot, "the allotments", auction=auction.id)
        needs = "" if auction.status == "ALLOTTED" else "AUCTION_ALLOT first"
        yield _due_step(auction.settlement_date, tx.AuctionSettle, needs, auction=auction.id)


def _offer_steps(ledger: Ledger, today: date) -> Iterator[DueStep]:
    for offer in ledger.values(kinds.OFFER):
        due = (
            min(offer.settlement_date, today)
            if offer.status == "CANCELLED"
            else offer.settlement_date
        )
        if offer.status == "OPEN":
            # A direct offer still takes orders on its settlement date, so it closes later.
            due = closing_day(offer, ledger.closed)
            yield _due_step(due, tx.OfferClose, offer=offer.id)
        if offer.status != "SETTLED":
            yield _due_step(due, tx.OfferSettle, offer=offer.id)


def _trade_steps(ledger: Ledger, today: date) -> Iterator[DueStep]:
    for trade in ledger.values(kinds.DVP):
        if trade.status == "ACCEPTED":
            step = _due_step(trade.settlement_date or today, tx.DvpSettle, id=trade.id)
            yield replace(step, senders=trade.parties)


def _declared_steps(ledger: Ledger, series: Series) -> Iterator[DueStep]:
    """Yield a PAY_DUE for each day on which declared payments of a series are due."""
    if payable := ledger.get(kinds.PAYABLE, series.id):
        for day in dict.fromkeys(declared.due for declared in payable.unpaid):
            yield _due_step(day, tx.PayDue, series=series.id)


def _payment_steps(ledger: Ledger, series: Series) -> Iterator[DueStep]:
    """Yield the remaining coupon and redemption steps of a series. Each payment covers all holders
    who are still unpaid."""
    unpaid = ledger.get(kinds.UPCOMING, series.id)
    for day, body in servicing(series, ledger.closed):
        if isinstance(body, tx.Redeem):
            yield from _declared_steps(ledger, series)
            yield _due_step(day, tx.Redeem, series=series.id)
        elif unpaid and body.number >= unpaid.number:
            is_declared = ledger.get(kinds.COUPON, series.id, str(body.number))
            if isinstance(body, tx.CouponPay) or not is_declared:
                yield _due_step(day, type(body), series=series.id, number=body.number)
