"""Converts trades, payments and auction results to rows of a run's table of settlements.

Each row is a ``Movement``: who is to pay whom how much, in return for which goods, and by when. Its
outcome is filled in later. A row is an *obligation* (``is_owed``) if the debtor is bound to settle
it. ``Books`` is the copy of the ledger's state that the checks keep.
"""

from collections.abc import Iterable, Iterator
from sys import intern
from typing import Final

from msgspec.structs import replace

from chainsim.checks.money import auctions
from chainsim.checks.money.books import Books
from chainsim.checks.money.entries import Income, Trade
from chainsim.results.tables.settlements.movement import Due, Goods, Leg, Movement
from chainsim.results.values.money.obligations import Kind
from chainsim.support.text.amounts import unit_of
from nodes.ledger import transactions as tx
from nodes.ledger.values.records import Series

_NO_GOODS: Final = Goods()


def trade(books: Books, deal: Trade, agreed_us: int | None) -> Movement:
    """Return the obligation that arises from a trade once both sides have agreed to it.

    Its deadline is measured by ``Books.clock_us``, which stands still while the ledger is paused.
    ``agreed_us`` is None if the trade was agreed on an earlier chain that this one continues.
    """
    security, cash = books.securities.get(deal.series), deal.payment
    _, agreed_on = books.matched.get(deal.id, (0, deal.accepted_on))
    unit = unit_of(security.terms) if security else deal.series
    # If the scenario computed the trade's price (``priced_on``), the trade's date only determines
    # who gets the coupons, and is no deadline. Without a deadline, it is due on the day of
    # agreement.
    stated = None if deal.priced_on else deal.due
    day = stated or (agreed_on if books.today else None)
    return Movement(
        kind="trade",
        series=deal.series,
        reference=deal.id,
        debtor=cash.source,
        amounts={cash.target: cash.amount.amount},
        currency=cash.amount.asset,
        goods=Goods({cash.target: deal.face}, unit, {cash.target: leg_of(deal.delivery)}),
        due=Due(day, deal.deadline_us, agreed_us=None if stated else agreed_us),
    )


def proposal(books: Books, body: tx.DvpPropose, due_us: int, proposed_us: int) -> Movement:
    """Return the row of a proposed trade. It is no obligation until the other side agrees."""
    sold = body.delivery.amount
    day = None if body in books.price_days else body.settlement_date or None
    deal = Trade(
        body.id, sold.asset, "", "", body.delivery, body.payment, due_us, day, face=sold.amount
    )
    row = trade(books, deal, proposed_us)
    return replace(row, is_owed=False, due=replace(row.due, date=day))


def leg_of(leg: tx.Leg) -> Leg:
    """Convert one leg of a trade (its cash or its delivery) to the table's own type."""
    return Leg(leg.source, leg.target, leg.amount.asset, leg.amount.amount)


def claims(books: Books, reference: str, income: Iterable[Income]) -> Iterator[Movement]:
    """Yield the *market claims* of a trade: the coupons, net of tax, that its seller received and
    must pass on to the buyer."""
    for claim in income:
        currency, amount = books.security(claim.series).terms.currency, claim.gross - claim.tax
        yield Movement(
            kind="claim",
            series=claim.series,
            reference=reference,
            debtor=claim.debited,
            amounts={claim.credited: amount},
            currency=currency,
        )


def payment(id_: str, order: tx.PaymentQueue, due_us: int | None, requested_us: int) -> Movement:
    """The obligation of a queued payment."""
    return Movement(
        kind="payment",
        reference=id_,
        debtor=order.source,
        amounts={order.target: order.amount.amount},
        currency=order.amount.asset,
        is_urgent=bool(order.urgent),
        due=Due(at_us=due_us, requested_us=requested_us),
    )


def immediate(books: Books, kind: Kind, leg: Leg, requested_us: int | None = None) -> Movement:
    """Return the row of a direct movement of cash, securities or metal, such as a transfer. It
    settles at once, so it is never an obligation."""
    target, asset = intern(leg.target), intern(leg.asset)
    security = books.securities.get(asset)
    return Movement(
        kind=kind,
        series=asset if security else "",
        debtor=intern(leg.source),
        amounts={target: 0 if security else leg.amount},
        currency="" if security else asset,
        goods=Goods({target: leg.amount}, unit_of(security.terms)) if security else _NO_GOODS,
        is_owed=False,
        due=Due(requested_us=requested_us),
    )


def allotment(series: Series, bid: tx.Bid | tx.BidReveal, face: int, cash: int | None) -> Movement:
    """Return the row of a winning auction bid, which buys the face value ``face`` for ``cash``."""
    issuer, delivery = series.issuer_account, Leg("", bid.securities_account, series.id, face)
    return Movement(
        kind="allotment",
        series=series.id,
        reference=bid.auction,
        is_bid=True,
        debtor=bid.cash_account,
        amounts={issuer: cash},
        currency=series.currency,
        goods=Goods({issuer: face}, series.currency, {issuer: delivery}),
    )


def allotments(books: Books, id_: str) -> Iterator[tuple[int, Movement]]:
    """Yields (bid number, obligation) for each winning bid of an auction."""
    auction = books.auctions.get(id_)
    if auction is None:
        return
    for entry in auction.entries.values():
        if entry.allotted:
            cash = auctions.cost_of(books, auction, entry)
            row = allotment(auction.security.terms, entry.bid, entry.allotted, cash)
            yield entry.number, replace(row, due=Due(auction.due))
