"""Offers, in which an issuer sells or buys back a security (*series*) at a fixed price.

    OPEN --OFFER_CLOSE--> CLOSED --last OFFER_SETTLE--> SETTLED

An open or closed offer may be CANCELLED; settling it then only refunds. An order (SUBSCRIBE to buy,
TENDER to sell back) reserves all the cash or securities that it would give if it were filled
completely. The state calls such an order a *placement*. ``offer_settlement`` settles them.

An ordinary offer takes orders before its settlement date. A *direct* offer takes them on that date,
so it can settle at once, and on the next business day, so that a sale survives midnight. It can't
stay open longer, because buyers pay accrued interest only up to the settlement date.

Each transaction is a ``Body`` with a handler below it. The upper-case class attributes tell reports
how to word and classify it (see ``Body``). ``ctx.rules`` has the switches of the ledger's rules
version. Investors order through an exchange or a bank ("dealer").
"""

from datetime import date
from fractions import Fraction
from typing import Annotated, Final

import msgspec
from msgspec.structs import replace

from nodes.ledger.compliance.conditions import (
    check_denomination,
    check_has_no_contract,
    check_holder,
    check_inflow,
    check_spendable,
    check_supply,
    exchange_of,
    verified_account,
)
from nodes.ledger.compliance.halts import check_not_halted
from nodes.ledger.context import TxContext
from nodes.ledger.conventions.calendar import next_business_day
from nodes.ledger.conventions.closed_days import Closed
from nodes.ledger.instruments.bonds import accrued_e4, cash_value
from nodes.ledger.instruments.metals import UNITS_PER_OUNCE
from nodes.ledger.instruments.pricing import UNIT_E4, round_half_up
from nodes.ledger.instruments.registry import auction_rules
from nodes.ledger.instruments.schedule import buyers_first_coupon, ex_coupons, schedule
from nodes.ledger.issuance.series import check_backing
from nodes.ledger.rules import RuleSet
from nodes.ledger.settlement.entitlement import is_issuers
from nodes.ledger.store.kinds import COUPON, LIVE_OFFER, OFFER, PARTY, PLACEMENT, SERIES, UPCOMING
from nodes.ledger.values import details
from nodes.ledger.values.bodies import Body, DealStep, Money, Name, NewName
from nodes.ledger.values.codes import (
    E_CUSTODY,
    E_DENOM,
    E_DUP,
    E_FREE_BAL,
    E_FUNDS,
    E_LATE,
    E_LICENCE,
    E_ROLE,
    E_STATE,
    E_TERMS,
    Refused,
)
from nodes.ledger.values.market_records import Offer, Placement
from nodes.ledger.values.records import EXCHANGE, MAX_SUPPLY, Account, Series

__all__ = ["OfferClose", "OfferOpen", "Subscribe", "Tender"]

MAX_DEBT_PRICE_E4: Final = 10**9
"""The highest price of a bond or bill: 100,000 per 100 of face value, in 10^-4."""


class OfferOpen(Body, frozen=True, kw_only=True, tag="OFFER_OPEN"):
    """Offers to sell a series at a fixed price, or to buy it back."""

    DEAL = DealStep("offer", "opens", "id")
    LINE = (
        "open [buy-back {buyback}][direct {direct}]offer {id} for {amount} at a price of {price_e4}"
    )
    SINCE = RuleSet.offers.since
    TRAITS = ("dated", "operator", "neutral")
    NOUN = RESTRAINT = None

    id: NewName
    amount: Money
    """The series, and the largest face value that the issuer sells or buys."""
    price_e4: Annotated[int, msgspec.Meta(gt=0, le=10**14)]
    """The price without accrued interest, per 100 of face value, 10^-4. For a commodity: per
    unit, in the series' currency."""
    settlement_date: date
    """The first day on which orders can settle. Orders must arrive before this day, unless the
    offer is direct."""
    buyback: bool = False
    """Whether the issuer buys the series back. Orders are then sent with TENDER instead of
    SUBSCRIBE."""
    exchanges: Annotated[tuple[Name, ...], msgspec.Meta(max_length=64)] = ()
    """The exchanges or banks through which orders may come; empty: no restriction."""
    minimum: Money | msgspec.UnsetType = msgspec.UNSET
    """The smallest order, as an amount of the series or, for debt, of its currency."""
    increment: Money | msgspec.UnsetType = msgspec.UNSET
    """An order is ``minimum`` plus a multiple of this amount; by default the denomination."""
    direct: bool | msgspec.UnsetType = msgspec.UNSET
    """Whether this is a sale that can settle at once. It opens and takes orders only on
    ``settlement_date`` and on the next business day. Needs rules version 9."""

    def rules_needed(self) -> int:
        if self.direct is not msgspec.UNSET:
            return RuleSet.direct_offers.since
        if self.minimum or self.increment:
            return RuleSet.order_sizes.since
        return RuleSet.metal_offers.since if self.price_e4 > MAX_DEBT_PRICE_E4 else self.SINCE


def open_offer(ctx: TxContext, body: OfferOpen) -> None:
    """OFFER_OPEN: the issuer offers to sell, or to buy back, up to an amount of its series."""
    if ctx.get((OFFER, body.id)) is not None:
        raise Refused(E_DUP, f"offer {body.id} exists")
    series, size, due = ctx.series(body.amount.asset), body.amount.amount, body.settlement_date
    if series is None or (series.metal and not ctx.rules.metal_offers):
        raise Refused(E_TERMS, details.NO_DEBT.text(asset=body.amount.asset))
    if verified_account(ctx, series.issuer_account).owner != ctx.sender.id:
        raise Refused(E_ROLE, f"{ctx.sender.id} is not the issuer of {series.id}")
    check_not_halted(ctx, series.id)
    is_too_soon = due <= ctx.today() and not body.direct
    if is_too_soon or not series.issue_date <= due < series.maturity_date:
        raise Refused(E_TERMS, f"{series.id} can't settle on {due}")
    if body.direct:
        _check_direct_offer(ctx, body, series)
    if not series.metal and body.price_e4 > MAX_DEBT_PRICE_E4:
        raise Refused(E_TERMS, "a price per 100 of face is at most 100,000")
    if not series.metal and auction_rules(series).sets_coupon and not series.coupon_e4:
        raise Refused(E_TERMS, f"an auction must first set the rental rate of {series.id}")
    check_denomination(ctx, series.id, size)
    distributors = (EXCHANGE, "dealer") if ctx.rules.banks_subscribe else (EXCHANGE,)
    for id_ in body.exchanges:
        exchange = ctx.party(id_)
        if exchange is None or exchange.role not in distributors:
            raise Refused(E_TERMS, details.NO_EXCHANGE.text(name=id_))
    if not body.buyback:
        check_supply(ctx, series, size)
        check_backing(ctx, series, size)
    is_fixed = ctx.rules.coupons_fixed_at_deal
    offer = Offer(
        id=body.id,
        series=series.id,
        size=size,
        price_e4=body.price_e4,
        settlement_date=due,
        buyback=body.buyback,
        exchanges=body.exchanges,
        accrued_e4=accrued_interest_e4(ctx, series, due).as_integer_ratio(),
        first_coupon=buyers_first_coupon(series, ctx.closed, due) if is_fixed else msgspec.UNSET,
        minimum=_checked_order_size(ctx, series, body.minimum, size),
        increment=_checked_order_size(ctx, series, body.increment, size),
        direct=body.direct or msgspec.UNSET,
    )
    ctx.put((OFFER, offer.id), offer)
    ctx.put((LIVE_OFFER, offer.id), series.id)


def _check_direct_offer(ctx: TxContext, body: OfferOpen, series: Series) -> None:
    """E_TERMS unless a direct offer may open today."""
    due = body.settlement_date
    if body.buyback:
        raise Refused(E_TERMS, "a buy-back can't be direct")
    if not due <= ctx.today() <= next_business_day(due, ctx.closed):
        raise Refused(E_TERMS, f"a direct offer of {due} opens only then or a business day later")
    # A series never pays a coupon that was due before the series was put on the ledger. So an offer
    # that is dated yesterday must not charge accrued interest for such a coupon.
    number, upcoming = buyers_first_coupon(series, ctx.closed, due), ctx.get((UPCOMING, series.id))
    next_payable = upcoming.number if upcoming else len(schedule(series, ctx.closed)) + 1
    if number < next_payable and ctx.get((COUPON, series.id, str(number))) is None:
        raise Refused(E_TERMS, f"coupon {number} was due before {series.id} was on the ledger")


def closing_day(offer: Offer, closed: Closed) -> date:
    """The first day on which an offer takes no more orders, even if it is still open."""
    if not offer.direct:
        return offer.settlement_date
    last_day = next_business_day(offer.settlement_date, closed)
    return next_business_day(last_day, closed)


def _checked_order_size(
    ctx: TxContext, series: Series, stated: Money | msgspec.UnsetType, size: int
) -> int | msgspec.UnsetType:
    """Check an offer's minimum order or increment, and return it in minor units."""
    if not stated:
        return msgspec.UNSET
    if stated.asset != series.id and (series.metal or stated.asset != series.currency):
        raise Refused(E_TERMS, f"orders are amounts of {series.id}, not of {stated.asset}")
    if stated.amount > size:
        raise Refused(E_TERMS, details.STEP_TOO_LARGE.text(size))
    check_denomination(ctx, series.id, stated.amount)
    return stated.amount


class _Order(Body, frozen=True, kw_only=True):
    """An order in an offer. The owner of both accounts sends it, or their custodian."""

    SINCE = RuleSet.offers.since

    offer: Name
    amount: Money
    """The series and the face value."""
    cash_account: Name
    """The account that pays or, in a buy-back, is paid."""
    securities_account: Name
    """The account that receives the securities or, in a buy-back, delivers them."""


class Subscribe(_Order, frozen=True, kw_only=True, tag="SUBSCRIBE"):
    """Orders securities through a licensed exchange or a bank, and reserves their cost."""

    DEAL = DealStep("order", "opens", "offer")
    LINE = "order {amount} in offer {offer}[ for {securities_account:foreign}]"
    TRAITS = ("neutral",)
    NOUN = RESTRAINT = None


def subscribe(ctx: TxContext, body: Subscribe) -> None:
    """SUBSCRIBE: reserve the cost of an order, with interest accrued to the settlement date."""
    offer, series, cash, securities = _check_order(ctx, body, buyback=False)
    account_keeper = ctx.existing((PARTY, securities.custodian or securities.owner))
    # Unless a bank keeps the account, a licensed exchange must keep it.
    if account_keeper.role != "dealer" or not ctx.rules.banks_subscribe:
        firm = exchange_of(ctx, securities)
        # An account that an exchange opens for itself has no custodian.
        expected = account_keeper.id if ctx.rules.exchanges_subscribe else securities.custodian
        if firm is None or firm.id != expected:
            raise Refused(E_CUSTODY, details.NO_CLIENT.text(name=securities.id))
        if firm.licence != "LICENSED":
            raise Refused(E_LICENCE, details.NO_LICENCE.text(name=firm.id, state=firm.licence))
    face = body.amount.amount
    check_holder(ctx, series, securities, face)
    reserved = cost(ctx, offer, series, face)
    check_spendable(ctx, cash.id, series.currency, reserved, E_FUNDS)
    _place_order(ctx, offer, cash.id, Placement(face, series.currency, reserved, securities.id))


class Tender(_Order, frozen=True, kw_only=True, tag="TENDER"):
    """Offers securities to the issuer in a buy-back, and reserves them."""

    DEAL = DealStep("order", "opens", "offer")
    LINE = "tender {amount} in offer {offer}[ from {securities_account:foreign}]"
    TRAITS = ("neutral",)
    NOUN = RESTRAINT = None


def tender(ctx: TxContext, body: Tender) -> None:
    """TENDER: reserve securities for a buy-back."""
    offer, series, cash, securities = _check_order(ctx, body, buyback=True)
    face = body.amount.amount
    check_inflow(ctx, cash)
    check_spendable(ctx, securities.id, series.id, face, E_FREE_BAL)
    _place_order(ctx, offer, securities.id, Placement(face, series.id, face, cash.id))


def _check_order(
    ctx: TxContext, body: Subscribe | Tender, *, buyback: bool
) -> tuple[Offer, Series, Account, Account]:
    """Validate a subscription or tender; return its offer, series, cash and securities account."""
    offer, series = find(ctx, body.offer)
    if offer.buyback != buyback:
        raise Refused(E_STATE, f"{offer.id} takes {'TENDER' if offer.buyback else 'SUBSCRIBE'}")
    if offer.status != "OPEN" or ctx.today() >= closing_day(offer, ctx.closed):
        raise Refused(E_LATE, "orders are no longer taken")
    check_not_halted(ctx, series.id)
    if body.amount.asset != series.id:
        raise Refused(E_TERMS, f"{offer.id} is an offer of {series.id}")
    if body.amount.amount > offer.size or offer.demand + body.amount.amount > MAX_SUPPLY:
        raise Refused(E_TERMS, details.ORDER_TOO_LARGE.text(offer.size))
    check_denomination(ctx, series.id, body.amount.amount)
    excess = body.amount.amount - (offer.minimum or 0)
    if excess < 0 or excess % (offer.increment or 1):
        step = offer.increment or series.denomination
        raise Refused(E_DENOM, details.ORDER_SIZES.text(offer.minimum or 0, step))
    cash = securities = verified_account(ctx, body.cash_account)
    if body.securities_account != cash.id:
        securities = verified_account(ctx, body.securities_account)
    if cash.owner != securities.owner or is_issuers(ctx, series, cash.id):
        raise Refused(E_ROLE, "both accounts must have one owner, which is not the issuer")
    if ctx.sender.id != cash.owner and {cash.custodian, securities.custodian} != {ctx.sender.id}:
        raise Refused(E_ROLE, f"{ctx.sender.id} neither owns nor keeps both accounts")
    check_has_no_contract(ctx, cash)
    keeper = securities.custodian or (securities.owner if ctx.rules.banks_subscribe else "")
    if offer.exchanges and keeper not in offer.exchanges:
        raise Refused(E_CUSTODY, f"orders come through {', '.join(offer.exchanges)}")
    return offer, series, cash, securities


def _place_order(ctx: TxContext, offer: Offer, account: str, placement: Placement) -> None:
    """Record an order, and reserve its cash or securities in ``account``."""
    key = (PLACEMENT, offer.id, account)
    if ctx.get(key) is not None:
        raise Refused(E_DUP, f"{account} has an order in {offer.id}")
    ctx.move(placement.asset, placement.reserved, (account, "free"), (account, "reserved"))
    ctx.put(key, placement)
    ctx.put((OFFER, offer.id), replace(offer, demand=offer.demand + placement.amount))


class OfferClose(Body, frozen=True, kw_only=True, tag="OFFER_CLOSE"):
    """Closes an offer to new orders. If it is oversubscribed, all orders will be scaled down."""

    DEAL = DealStep("offer", "advances", "offer")
    LINE = "close offer {offer}[, cancelling it{cancel}]"
    SINCE = RuleSet.offers.since
    TRAITS = ("operator", "neutral")
    NOUN = RESTRAINT = None

    offer: Name
    cancel: bool = False
    """Whether to cancel the offer, even if it is already closed. Unsettled orders get nothing."""


def close(ctx: TxContext, body: OfferClose) -> None:
    """OFFER_CLOSE: stop taking orders, or cancel what hasn't been settled."""
    offer, series = find(ctx, body.offer)
    if offer.status not in (("OPEN", "CLOSED") if body.cancel else ("OPEN",)):
        raise Refused(E_DUP, f"{offer.id} is {offer.status}")
    if ctx.rules.largest_remainders and offer.demand > offer.size and not body.cancel:
        offer = replace(offer, last_raised=_last_rounded_up_rank(ctx, offer, series.denomination))
    ctx.put((OFFER, offer.id), replace(offer, status="CANCELLED" if body.cancel else "CLOSED"))
    ctx.note("offer", offer.id)
    ctx.note("demand", offer.demand)
    ctx.note("size", offer.size)


def _last_rounded_up_rank(ctx: TxContext, offer: Offer, unit: int) -> tuple[int, str]:
    """Apply the largest-remainder method to an oversubscribed offer.

    All shares are rounded down to whole units, and the spare units go to the first orders by
    ``Offer.rank``. Return the rank of the last order that gets one, so that each order can later be
    settled by itself.
    """
    spare_units, ranks = offer.size // unit, []
    for account in ctx.group("placements", offer.id):
        ordered = ctx.existing((PLACEMENT, offer.id, account)).amount
        spare_units -= offer.share(ordered, unit)[0]
        ranks.append(offer.rank(account, ordered, unit))
    # If no unit is spare, return a key that sorts before every order's.
    return sorted(ranks)[spare_units - 1] if spare_units else (-offer.demand, "")


def find(ctx: TxContext, id_: str) -> tuple[Offer, Series]:
    """An offer and its series; E_STATE if there is none."""
    offer = ctx.get((OFFER, id_))
    if offer is None:
        raise Refused(E_STATE, f"no offer {id_}")
    return offer, ctx.existing((SERIES, offer.series))


def accrued_interest_e4(ctx: TxContext, series: Series, day: date) -> Fraction:
    """The accrued interest per 100 of face, in 10^-4, for a delivery that is due on ``day``."""
    return accrued_e4(series, day, ex_coupons(series, ctx.closed, day))


def cost(
    ctx: TxContext, offer: Offer, series: Series, face: int, interest_e4: Fraction | None = None
) -> int:
    """The cash due for ``face`` at the offer's price plus accrued interest, rounded once."""
    if series.metal:
        minor = ctx.genesis.minor_per_unit(series.currency)
        return round_half_up(Fraction(face * offer.price_e4 * minor, UNITS_PER_OUNCE * UNIT_E4))
    numerator, denominator = (
        offer.accrued_e4 if interest_e4 is None else interest_e4.as_integer_ratio()
    )
    return cash_value(series, face, Fraction(offer.price_e4 * denominator + numerator, denominator))
