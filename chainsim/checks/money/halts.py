"""The audit's rules for trading halts; they belong to the check ``restraints``.

An authority can halt a *series* (one bond or token) and resume it. While it is halted, it is not
issued, bought back or passed to another owner, except by a seizure. The halt of a commodity may
also stop its redemptions. The functions here yield *objections*, reasons why the ledger should have
refused a transaction.

This module covers SERIES_HALT, SERIES_RESUME, and the requests that open or advance a deal.
``eligibility.may_transfer`` covers the movements between owners.
"""

from typing import Final

from chainsim.checks.money.audit_step import RESTRAINTS, AuditStep, Objection, Objections, Rule
from chainsim.checks.money.books import Books
from nodes.ledger import transactions as tx


def check_not_halted(books: Books, asset: str) -> Objections:
    """Yield an objection if ``asset`` is a halted series."""
    if asset in books.securities and books.securities[asset].halted:
        yield Objection(RESTRAINTS, "deals in {}, which is halted", asset)


def may_deal(step: AuditStep) -> Objections:
    """Yield an objection to a request that opens or advances a deal in a halted series."""
    books, body = step.books, step.body
    match body:
        case tx.CommodityMint(series=series) | tx.AuctionOpen(series=series):
            yield from check_not_halted(books, series)
        case tx.CommodityRedeem(series=series) if series in books.securities:
            if books.securities[series].redemptions_stopped:
                yield Objection(RESTRAINTS, "redeems {}, whose redemptions are stopped", series)
        case tx.OfferOpen() | tx.Subscribe() | tx.Tender():
            yield from check_not_halted(books, body.amount.asset)
        case tx.DvpPropose():
            yield from check_not_halted(books, body.delivery.amount.asset)
        case tx.DvpMatch() if body.id in books.trades:
            yield from check_not_halted(books, books.trades[body.id].series)
        case tx.Bid() | tx.BidCommit() | tx.BidReveal() | tx.AuctionAllot() | tx.AuctionSettle():
            if auction := books.auctions.get(body.auction):
                yield from check_not_halted(books, auction.security.terms.id)


def _halt(step: AuditStep, body: tx.SeriesHalt) -> Objections:
    security, stops = step.books.security(body.series), body.redemptions == "stop"
    if stops and not security.terms.metal:
        yield Objection(RESTRAINTS, "stops the repayment of {}", body.series)
    # A second halt is valid only if it states the opposite of the first about redemptions.
    opposite = "allow" if security.redemptions_stopped else "stop"
    if security.halted and body.redemptions != opposite:
        yield Objection(RESTRAINTS, "{} is halted", body.series)
    if step.succeeded:
        security.halted, security.redemptions_stopped = True, stops


def _resume(step: AuditStep, body: tx.SeriesResume) -> Objections:
    security = step.books.security(body.series)
    if not security.halted:
        yield Objection(RESTRAINTS, "{} is not halted", body.series)
    if step.succeeded:
        security.halted = security.redemptions_stopped = False


RULES: Final[dict[type, Rule]] = {tx.SeriesHalt: _halt, tx.SeriesResume: _resume}
