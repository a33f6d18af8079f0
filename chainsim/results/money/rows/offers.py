"""The obligations of a fixed-price offer: its allotments or buy-backs, and its refunds."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping
from datetime import date
from fractions import Fraction

from chainsim.checks.money import offers, terms
from chainsim.checks.money.books import Books
from chainsim.checks.money.entries import Offer, Share
from chainsim.results.money.movement import Leg, Movement
from chainsim.results.money.summary.obligations import Kind
from chainsim.text.amounts import unit_of


def outstanding(books: Books, offer: Offer, today: date | None) -> list[Movement]:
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
) -> list[Movement]:
    """An offer's allotments as obligations, grouped by failure reason, followed by the refunds."""
    buyback = offer.terms.buyback
    groups: dict[tuple[str, int], dict[str, Share]] = defaultdict(dict)
    orders = Counter[str]()  # several tenders may be paid into one account
    refunds = _batch(offer, "refund")
    price = buyback_price(books, offer, today) if buyback else None
    for share in shares:
        if price is not None:
            share.cash = terms.rounded(offer.security.terms, share.face * price)
        if share.face:
            account = share.target if buyback else share.source
            orders[account] += 1
            groups[share.failure, orders[account]][account] = share
        spent = share.cash if share.face and not share.failure else 0
        if not buyback and spent != share.reserved:
            refunds.amounts[share.source] = None if spent is None else share.reserved - spent
    return [*(_filled(offer, it, failure) for (failure, _), it in groups.items()), refunds]


def _filled(offer: Offer, shares: Mapping[str, Share], failure: str) -> Movement:
    """The allotments or buy-backs of ``shares``, which are keyed by their cash accounts."""
    buyback = offer.terms.buyback
    batch = _batch(offer, "buy-back" if buyback else "allotment", failure)
    batch.is_void = failure == "cancelled"  # by the issuer, and not by an authority's order
    batch.amounts = {account: it.cash for account, it in shares.items()}
    batch.quantities = {account: it.face for account, it in shares.items()}
    batch.deliveries = {
        account: Leg(
            it.source if buyback else "", "" if buyback else it.target, batch.series, it.face
        )
        for account, it in shares.items()
        if it.source != it.target
    }
    return batch


def _batch(offer: Offer, kind: Kind, reason: str = "") -> Movement:
    series = offer.security.terms
    return Movement(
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
