"""Builds the rows of the table of settlements for a fixed-price offer or buy-back.

A ``Share`` is the part of an offer that one order gets. A subscriber reserves cash with its order,
and a *refund* releases the part that the allotment doesn't use.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable
from datetime import date
from fractions import Fraction

from msgspec.structs import replace

from chainsim.checks.money import offers, terms
from chainsim.checks.money.books import Books
from chainsim.checks.money.entries import Offer, Share
from chainsim.results.tables.settlements.movement import Due, Goods, Leg, Movement
from chainsim.results.values.money.ending import Ending
from chainsim.support.text.amounts import unit_of
from nodes.ledger.values.records import Series


def outstanding_offer_rows(books: Books, offer: Offer, today: date | None) -> list[Movement]:
    """The unsettled allotments and refunds of a fixed-price offer. They are owed from its close, or
    from the settlement date if the offer is still open."""
    if offer.status == "OPEN" and (today is None or today < offer.terms.settlement_date):
        return []
    shares = offers.shares(offer, list(offer.orders))
    if offer.status == "CANCELLED":
        shares = (replace(share, failure="cancelled") for share in shares)
    return allotment_and_refund_rows(books, offer, shares, today)


def buyback_price(books: Books, offer: Offer, today: date | None) -> Fraction:
    """The buy-back price per minor unit of face value, with interest accrued up to the later of
    ``today`` and the settlement date."""
    day = max(today or date.min, offer.terms.settlement_date)
    if day >= offer.security.terms.maturity_date:
        return offers.clean_price(books, offer.terms)
    return offers.unit_price(books, offer.terms, day)


def allotment_and_refund_rows(
    books: Books, offer: Offer, shares: Iterable[Share], today: date | None
) -> list[Movement]:
    """An offer's allotments as obligations, grouped by their failure, followed by the refunds."""
    series, opening = offer.security.terms, offer.terms
    groups: dict[tuple[Ending | None, int], list[Share]] = defaultdict(list)
    orders = Counter[str]()  # several tenders may be paid into one account
    refunds: dict[str, int | None] = {}
    price = buyback_price(books, offer, today) if opening.buyback else None
    for share in shares:
        if price is not None:
            share.cash = terms.round_payment(series, share.face * price)
        if share.face:
            account = share.target if opening.buyback else share.source
            orders[account] += 1
            ending = Ending(share.failure, share.code) if share.failure else None
            # A movement has one row for each account, so an account's second order goes into a
            # second group.
            groups[ending, orders[account]].append(share)
        spent = share.cash if share.face and not share.failure else 0
        if not opening.buyback and spent != share.reserved:
            refunds[share.source] = None if spent is None else share.reserved - spent
    due = Due(opening.settlement_date)
    rows = [
        replace(filled(series, opening.id, group, opening.buyback), due=due, ending=ending)
        for (ending, _), group in groups.items()
    ]
    refund = Movement(
        kind="refund",
        series=series.id,
        reference=opening.id,
        debtor=series.issuer_account,
        amounts=refunds,
        currency=series.currency,
        due=due,
    )
    return [*rows, refund]


def filled(series: Series, offer: str, shares: Iterable[Share], is_buyback: bool) -> Movement:
    """The allotments or buy-backs of shares that have different cash accounts."""
    amounts, faces, legs = {}, {}, {}
    for share in shares:
        account = share.target if is_buyback else share.source
        amounts[account], faces[account] = share.cash, share.face
        if share.source != share.target:
            ends = (share.source, "") if is_buyback else ("", share.target)
            legs[account] = Leg(*ends, series.id, share.face)
    return Movement(
        kind="buy-back" if is_buyback else "allotment",
        series=series.id,
        reference=offer,
        debtor=series.issuer_account if is_buyback else "",
        creditor="" if is_buyback else series.issuer_account,
        amounts=amounts,
        currency=series.currency,
        goods=Goods(faces, unit_of(series), legs),
    )
