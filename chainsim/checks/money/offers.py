"""Fixed-price offers allot, charge and refund exactly what their orders and terms demand.

In an *offer*, the issuer sells securities to subscribers, or buys back tendered ones, at a fixed
price. An order must come from the account's owner or custodian. Subscriptions must go through a
licensed exchange or a bank ("dealer"). Oversubscribed orders are scaled to whole
units, and are settled in *pages*, one per transaction. An allotment lapses if and only if its
accounts may not take part, or if the series has matured or reached a limit. A buy-back cancels what
it buys (nodes/ledger/README.md, "Fixed-price offers").

Each function in ``RULES`` audits one transaction type. It yields *objections* (reasons why the
ledger should have refused it), and notes the expected postings (balance changes) in ``step``.
``books`` is the checks' own copy of the ledger's state, and ``books.rules`` has the features of the
chain's version of the ledger rules.
"""

from collections.abc import Iterator
from datetime import date
from fractions import Fraction
from heapq import nlargest
from itertools import chain, filterfalse, islice
from math import floor
from typing import Final

from msgspec.structs import replace

from chainsim.checks.money import (
    coupon_books,
    eligibility,
    halts,
    holder_limits,
    programme_cap,
    securities,
    terms,
)
from chainsim.checks.money.audit_step import (
    CONSENT,
    OFFERS,
    RESTRAINTS,
    AuditStep,
    Delivery,
    MoneyProperty,
    Objection,
    Objections,
    Rule,
)
from chainsim.checks.money.books import Books, Unknown
from chainsim.checks.money.entries import Offer, Placed, Security, Share
from chainsim.checks.money.versions import MAX_PRICE_E4
from nodes.ledger.transactions import OfferClose, OfferOpen, OfferSettle, Subscribe, Tender
from nodes.ledger.values.records import EXCHANGE, MAX_SUPPLY
from scenarios.values.money import Amount


class Offers(MoneyProperty):
    """Checks subscriptions, tenders, their scaling and their refunds."""

    name = OFFERS
    phrase = "a subscription or buy-back did not follow from its orders"

    def empty(self) -> str:
        return "" if self.books.offers else "no fixed-price offer was opened"

    def held(self) -> str:
        offers, counts = self.books.offers.values(), self.books.counts
        over = sum(offer.status == "SETTLED" for offer in offers)
        orders = f"{counts['filled']:,} orders filled, {counts['scaled']:,} scaled or refunded"
        return f"{over:,} of {len(offers):,} offers settled: {orders}"


def _require_offer(books: Books, id_: str) -> Offer:
    if id_ not in books.offers:
        raise Unknown(f"there is no offer {id_}")
    return books.offers[id_]


def clean_price(books: Books, body: OfferOpen) -> Fraction:
    """The price of one minor unit of face value, or of 0.001 ounce, in minor units of cash."""
    series = books.security(body.amount.asset).terms
    if series.metal:
        # The price is per ounce and scaled by 10^4, and an ounce has 10^3 units.
        return Fraction(body.price_e4 * books.minor_per_unit(series.currency), 10**7)
    return Fraction(body.price_e4, terms.PAR_E4)


def unit_price(books: Books, body: OfferOpen, day: date) -> Fraction:
    """The offer's price per minor unit of face value, with interest accrued up to ``day``."""
    series = books.security(body.amount.asset).terms
    accrued = terms.accrued(series, day, terms.forgone_coupon_count(series, day, books.closed))
    return clean_price(books, body) + accrued


def _takes_orders(books: Books, body: OfferOpen) -> bool:
    """Whether today is a day on which an offer may open and take orders."""
    if body.direct:  # A direct sale takes orders on its settlement date and the next business day.
        return books.day(-1) <= body.settlement_date <= books.day()
    return books.day() < body.settlement_date


def _includes_unpayable_coupon(books: Books, security: Security, due: date) -> bool:
    """Whether a sale that settles on ``due`` includes a coupon that will never be paid, because its
    record date passed before the series was on the ledger."""
    series = security.terms
    number = terms.first_coupon(series, due, books.closed)
    if number >= len(terms.periods(series)) or number in security.coupons:
        return False
    return terms.record_day(series, number, books.closed) < books.day()


def _open(step: AuditStep, body: OfferOpen) -> Objections:
    books, size = step.books, body.amount.amount
    security = books.security(body.amount.asset)
    series, treasury = security.terms, books.account(security.terms.issuer_account)
    if body.id in books.offers:
        yield Objection(OFFERS, "offer {} exists", body.id)
    if treasury.owner != step.sender:
        yield Objection(CONSENT, "offers {} without the consent of {}", series.id, treasury.owner)
    yield from eligibility.verified(books, treasury)
    is_unset = terms.term(series, "coupon_type") == "fixed" and not series.coupon_e4
    if is_unset or (not books.rules.metal_offers if series.metal else body.price_e4 > MAX_PRICE_E4):
        yield Objection(OFFERS, "{} has no terms on which to offer it", series.id)
    due = body.settlement_date
    if not _takes_orders(books, body) or due < series.issue_date or due >= series.maturity_date:
        raise Unknown(f"{series.id} can't settle on {due}")
    if body.direct and body.buyback:
        yield Objection(OFFERS, "a buy-back is direct")
    if body.direct and _includes_unpayable_coupon(books, security, due):
        yield Objection(OFFERS, "it charges for a coupon that {} never pays", series.id)
    distributors = {EXCHANGE, "dealer"} if books.rules.banks_subscribe else {EXCHANGE}
    if {books.party(id_).role for id_ in body.exchanges} - distributors:
        yield Objection(OFFERS, "a distributor is neither an exchange nor a bank")
    units = [series.id] if series.metal else [series.id, series.currency]
    for limit in (given for given in (body.minimum, body.increment) if given):
        yield from eligibility.check_whole_units(books, series.id, limit.amount)
        if limit.amount > size or limit.asset not in units:
            yield Objection(OFFERS, "the minimum or increment doesn't fit the offer")
    yield from eligibility.check_whole_units(books, series.id, size)
    if not body.buyback:
        yield from securities.check_issue_backing(books, security, books.supply[series.id] + size)
        if 0 < series.rules.supply_limit < books.supply[series.id] + size:
            yield Objection(OFFERS, "offers more {} than its supply limit", series.id)
    if step.succeeded:
        price, cum = unit_price(books, body, due), books.cum(series, due)
        books.offers[body.id] = Offer(body, security, price, series, cum)
        if body.buyback:
            security.buybacks.append(body.id)


def _order(step: AuditStep, body: Subscribe | Tender) -> Objections:
    books, face, sells = step.books, body.amount.amount, isinstance(body, Tender)
    offer = _require_offer(books, body.offer)
    series = offer.security.terms
    cash, holding = books.account(body.cash_account), books.account(body.securities_account)
    if sells != offer.terms.buyback or body.amount.asset != series.id:
        yield Objection(OFFERS, "the order doesn't fit offer {}", body.offer)
    if offer.status != "OPEN" or not _takes_orders(books, offer.terms):
        yield Objection(OFFERS, "the order is late")
    if face > min(offer.terms.amount.amount, MAX_SUPPLY - offer.demand):
        yield Objection(OFFERS, "the order exceeds the offer")
    limits = offer.terms.minimum, offer.terms.increment
    minimum, increment = (limit.amount if limit else 0 for limit in limits)
    if face not in range(minimum, face + 1, increment or 1):
        yield Objection(OFFERS, "the order is below the minimum, or between two increments")
    yield from eligibility.check_whole_units(books, series.id, face)
    yield from eligibility.verified(books, cash, holding)
    yield from eligibility.check_has_no_contract(books, cash.owner)
    is_keeper = step.sender == cash.custodian == holding.custodian
    if cash.owner != holding.owner or not (is_keeper or step.sender == cash.owner):
        yield Objection(CONSENT, "{} and {} didn't both place the order", cash.owner, holding.owner)
    if books.is_issuers(offer.security, cash.id):
        yield Objection(OFFERS, "the issuer takes part in its own offer")
    distributor = holding.custodian or (holding.owner if books.rules.banks_subscribe else "")
    if distributor not in (offer.terms.exchanges or (distributor,)):
        yield Objection(OFFERS, "{} is not kept by a distributor of the offer", holding.id)
    if sells:
        source, placed = holding.id, Placed(face, series.id, face, cash.id)
        yield from eligibility.may_receive(books, cash)
    else:
        price = terms.round_payment(series, face * offer.price)
        source, placed = cash.id, Placed(face, series.currency, price, holding.id)
        keeper = books.parties.get(
            distributor if books.rules.exchanges_subscribe else holding.custodian
        )
        is_licensed = keeper is not None and (keeper.role, keeper.licence) == (EXCHANGE, "LICENSED")
        banks_may = books.rules.banks_subscribe
        if not is_licensed and not (banks_may and books.party(distributor).role == "dealer"):
            yield Objection(RESTRAINTS, "no licensed exchange or bank keeps {}", holding.id)
        yield from eligibility.may_hold(step, series, holding.owner, face)
    if source in offer.orders:
        yield Objection(OFFERS, "{} has an order already", source)
    yield from eligibility.may_spend(step, OFFERS, source, placed.asset, placed.reserved)
    step.shift(source, placed.asset, placed.reserved, "free", "reserved")
    if step.succeeded:
        offer.orders[source] = placed
        offer.demand += face
        books.offers_of[source].append(body.offer)


def _close(step: AuditStep, body: OfferClose) -> Objections:
    offer = _require_offer(step.books, body.offer)
    if offer.status != "OPEN" and not (body.cancel and offer.status == "CLOSED"):
        yield Objection(OFFERS, "the offer is {}", offer.status)
    step.results["demand"] = Amount(offer.demand, offer.security.terms.id)
    if step.succeeded:
        offer.status = "CANCELLED" if body.cancel else "CLOSED"
        offer.was_closed |= not body.cancel
        if not body.cancel and step.books.rules.largest_remainders:
            offer.raised = _rounded_up(offer)


def _pro_rata_units(offer: Offer, account: str) -> Fraction:
    """An order's pro-rata share of the offer, in denominations, before rounding."""
    size, unit = offer.terms.amount.amount, offer.security.terms.denomination
    return Fraction(offer.orders[account].face * size, max(size, offer.demand) * unit)


def _rounded_up(offer: Offer) -> set[str]:
    """The accounts whose orders are rounded up: those with the largest fractions of a unit."""
    demand = max(offer.terms.amount.amount, offer.demand)
    parts = {account: int(_pro_rata_units(offer, account) % 1 * demand) for account in offer.orders}
    return set(nlargest(sum(parts.values()) // demand, parts, key=parts.__getitem__))


def _allotments(offer: Offer, accounts: list[str]) -> Iterator[tuple[str, int]]:
    """Yield (account, face value allotted) for an offer's orders, scaled if oversubscribed."""
    unit, size = offer.security.terms.denomination, offer.terms.amount.amount
    # From rules version 3 (``cum.binds``), the orders with the largest remainders are rounded up.
    # An offer that is still open has not recorded them yet.
    raised = _rounded_up(offer) if offer.status == "OPEN" and offer.cum.binds else offer.raised
    if raised is not None:
        for account in accounts:
            yield account, (floor(_pro_rata_units(offer, account)) + (account in raised)) * unit
        return
    # Rules before version 3 round the running total of the orders down, in the order of their ids.
    ratio = Fraction(
        size if offer.was_closed or offer.status == "OPEN" else 0, max(size, offer.demand)
    )
    ordered = offer.served // unit
    given = floor(ordered * ratio)
    for account in accounts:
        ordered += offer.orders[account].face // unit
        before, given = given, floor(ordered * ratio)
        yield account, (given - before) * unit


def shares(offer: Offer, accounts: list[str]) -> Iterator[Share]:
    """Yield the allotment and settlement cost of each of these accounts' orders in ``offer``."""
    for source, face in _allotments(offer, accounts):
        order = offer.orders[source]
        cash = terms.round_payment(offer.security.terms, face * offer.price)
        yield Share(source, order.target, face, cash, order.reserved)


def _has_matured(books: Books, offer: Offer) -> bool:
    """Whether the series has reached its maturity date, or an earlier day on which it is repaid."""
    series = offer.security.terms
    end = series.maturity_date
    if series.terms:
        end = terms.payment_day(series, end, books.closed)
    return books.day() >= min(end, series.maturity_date)


def _must_lapse(step: AuditStep, offer: Offer, source: str, face: int, issued: int) -> bool:
    """Whether the allotment of ``face`` to the order of account ``source`` must lapse. ``issued``
    is the face value that this page has already settled."""
    books, target = step.books, offer.orders[source].target
    if _has_matured(books, offer) or books.is_frozen(source):
        return True
    if any(eligibility.verified(books, books.account(source), books.account(target))):
        return True
    firm = books.keeper_of(books.account(target))
    is_policy = books.policies.suspended_settlement == "settle"
    may_settle = is_policy and books.rules.suspended_orders_settle
    is_exempt = may_settle and firm is not None and firm.licence == "SUSPENDED"
    if not is_exempt and any(eligibility.may_receive(books, books.account(target))):
        return True
    return not offer.terms.buyback and any(
        securities.may_increase_supply(step, offer.security, target, face, issued)
    )


def _limit_base(books: Books, offer: Offer) -> int | None:
    """The amount that counts as 100 % for the limits on holders; None if no limit applies.

    It is the supply plus all that the offer has yet to allot. It is computed once, at the first
    page to which a limit applies, so that the size of the pages doesn't matter.
    """
    if offer.whole is not None or offer.terms.buyback or offer.security.census is None:
        return offer.whole
    allotted = sum(face for _, face in _allotments(offer, list(offer.orders)))
    return books.supply[offer.security.terms.id] + allotted


def _next_page(offer: Offer, limits: holder_limits.Issue, size: int | None) -> list[str]:
    """The accounts of the next ``size`` orders to settle: by id, but in a sale under a limit on
    holdings abroad, those at home first."""
    if offer.terms.buyback:
        return list(islice(offer.orders, size))
    early = filterfalse(limits.settles_last, offer.orders)
    late = filter(limits.settles_last, offer.orders)
    return list(islice(chain(early, late), size))


def _settle(step: AuditStep, body: OfferSettle) -> Objections:
    """Audit one page of an offer's settlement: release each order's reservation, and exchange the
    allotted securities for cash, unless the allotment lapses."""
    books = step.books
    offer = _require_offer(books, body.offer)
    security, series, due = offer.security, offer.security.terms, offer.terms.settlement_date
    if offer.status != "CANCELLED" and (offer.status != "CLOSED" or books.day() < due):
        yield Objection(OFFERS, "the offer is {}, and settles on {}", offer.status, due)
    # A cancelled or matured offer only refunds, so a halt of the series doesn't stop it.
    if offer.status != "CANCELLED" and not _has_matured(books, offer):
        yield from halts.check_not_halted(books, series.id)
    treasury = series.issuer_account
    settled = paid = 0
    price: Fraction | None = None
    clean = clean_price(books, offer.terms)
    ended = offer.ended if step.succeeded else []
    is_cancelled = offer.status == "CANCELLED"
    limit_base = _limit_base(books, offer)
    limits = holder_limits.Issue(
        books, security, limit_base or 0, is_closed_abroad=offer.is_closed_abroad
    )
    page = _next_page(offer, limits, body.limit)
    vetoed = set() if offer.terms.buyback else holder_limits.vetoed_allotments(step, series)
    for share in shares(offer, page):
        source, placed = share.source, offer.orders[share.source]
        step.shift(source, placed.asset, placed.reserved, "reserved", "free")
        face = 0
        ended.append(share)
        if not is_cancelled:
            step.allotted.append((placed.face, share.face))
        if share.face:
            is_barred = is_cancelled or source in vetoed
            if is_barred or _must_lapse(step, offer, source, share.face, settled):
                share.failure = "cancelled" if is_cancelled else "lapsed"
            elif not offer.terms.buyback and not limits.try_to_deliver(placed.target, share.face):
                share.failure = "lapsed"
            else:
                face = share.face
        books.counts["filled" if face == placed.face else "scaled"] += step.succeeded
        if not face:
            continue
        price = price or (
            unit_price(books, offer.terms, books.day()) if offer.terms.buyback else offer.price
        )
        cash = share.cash = terms.round_payment(series, face * price)
        if offer.terms.buyback:
            yield from eligibility.may_spend(step, OFFERS, treasury, series.currency, cash)
            step.pay(treasury, placed.target, series.currency, cash)
            step.post(source, series.id, -face)
            cum = books.cum(series, books.day())
            step.deliveries.append(
                Delivery(series, source, "", face, books.day(), cum, cash, clean)
            )
        else:
            step.pay(source, treasury, series.currency, cash)
            step.post(placed.target, series.id, face)
            issue = Delivery(offer.opened, "", placed.target, face, due, offer.cum, cash, clean)
            yield from coupon_books.deliver_issue(step, security, issue)
        settled, paid = settled + face, paid + cash
    if settled and not offer.terms.buyback:
        step.unit_cents = securities.cap_cents_per_unit(books, security)
        yield from programme_cap.check_within_cap(step, settled, len(page))
    if step.succeeded:
        offer.whole, offer.is_closed_abroad = limit_base, limits.is_closed_abroad
        offer.served += sum(offer.orders.pop(source).face for source in page)
        offer.status = offer.status if offer.orders else "SETTLED"
    step.results.update(orders=len(page), status=offer.status)
    step.results.update(settled=Amount(settled, series.id), paid=Amount(paid, series.currency))


def cancel_orders_to_free(step: AuditStep, account: str, asset: str, wanted: int) -> None:
    """Cancel an account's orders in offers until ``wanted`` is free to be frozen or seized."""
    for id_ in sorted(set(step.books.offers_of.get(account, ()))):
        offer = step.books.offers[id_]
        placed = offer.orders.get(account)
        if placed and placed.asset == asset and step.balance(account, asset) < wanted:
            step.shift(account, asset, placed.reserved, "reserved", "free")
            if step.succeeded:
                if offer.was_closed:
                    offer.ended += [
                        replace(share, failure="overruled", code=step.receipt.type)
                        for share in shares(offer, list(offer.orders))
                        if share.source == account
                    ]
                del offer.orders[account]
                offer.demand -= placed.face if offer.status == "OPEN" else 0


RULES: Final[dict[type, Rule]] = {
    OfferOpen: _open,
    Subscribe: _order,
    Tender: _order,
    OfferClose: _close,
    OfferSettle: _settle,
}
