"""The obligations of a fixed-price offer: its allotments or buy-backs, and its refunds."""

from __future__ import annotations

from collections.abc import Iterable
from datetime import date
from fractions import Fraction

from chainsim.checks.money import offers, terms
from chainsim.checks.money.books import Books
from chainsim.checks.money.entries import Offer, Share
from chainsim.results.obligations.values import Batch, Kind
from chainsim.text.amounts import unit_of


def outstanding(books: Books, offer: Offer, today: date | None) -> list[Batch]:
    """The unsettled allotments and refunds of a fixed-price offer. They are owed from its close, or
    from the settlement date if the offer is still open."""
    if offer.status == "OPEN" and (today is None or today < offer.terms.settlement_date):
        return []
    failure = "cancelled" if offer.status == "CANCELLED" else ""
    return of_shares(books, offer, offers.shares(offer, list(offer.orders), failure), today)


def buyback_price(books: Books, offer: Offer, today: date | None) -> Fraction:
    """The buy-back price per minor unit of face value, with interest accrued up to the later of
    ``today`` and the settlement date."""
    day = max(today or date.min, offer.terms.settlement_date)
    if day >= offer.security.terms.maturity_date:
        return offers.clean_price(books, offer.terms)
    return offers.unit_price(books, offer.terms, day)


def of_shares(
    books: Books, offer: Offer, shares: Iterable[Share], today: date | None
) -> list[Batch]:
    """An offer's allotments as obligations, grouped by failure reason, followed by the refunds."""
    buyback = offer.terms.buyback
    batches: dict[str, Batch] = {}
    refunds = _batch(offer, "refund")
    price = buyback_price(books, offer, today) if buyback else None
    for share in shares:
        if price is not None:
            share.cash = terms.rounded(offer.security.terms, share.face * price)
        if share.face:
            if share.failure not in batches:
                kind: Kind = "buy-back" if buyback else "allotment"
                batches[share.failure] = _batch(offer, kind, share.failure)
            batch, account = batches[share.failure], share.target if buyback else share.source
            before = batch.amounts.get(account) or 0
            batch.amounts[account] = None if share.cash is None else before + share.cash
            batch.quantities[account] = batch.quantities.get(account, 0) + share.face
        spent = share.cash if share.face and not share.failure else 0
        if not buyback and spent != share.reserved:
            refunds.amounts[share.source] = None if spent is None else share.reserved - spent
    return [*batches.values(), refunds]


def _batch(offer: Offer, kind: Kind, reason: str = "") -> Batch:
    series = offer.security.terms
    return Batch(
        kind=kind,
        series=series.id,
        reference=offer.terms.id,
        debtor="" if kind == "allotment" else series.issuer_account,
        creditor=series.issuer_account if kind == "allotment" else "",
        amounts={},
        currency=series.currency,
        unit="" if kind == "refund" else unit_of(series),
        is_reserved=kind != "buy-back",
        due_date=offer.terms.settlement_date,
        reason=reason,
    )
