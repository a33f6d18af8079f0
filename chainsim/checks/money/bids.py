"""Audits the opening of auctions and the bids in them, as part of the check ``auctions``.

The *audit* replays each transaction on its own independent books, to verify the ledger. Each
function in ``RULES`` handles one transaction type. It yields *objections* (reasons why the ledger
should have refused the transaction), and updates the books if the ledger accepted it.

A competitive bid quotes a price or a rate. A *non-competitive* bid (``ncb``) quotes neither, is
placed by an investor's custodian, and is limited in size. A sealed bid is first committed to as a
hash, and revealed after the closing time. Names ending in ``_e4`` are scaled by 10,000.
"""

from hashlib import sha256
from typing import Final

from msgspec.structs import astuple

from chainsim.checks.money import eligibility, securities, terms
from chainsim.checks.money.audit_step import (
    AUCTIONS,
    CONSENT,
    AuditStep,
    Objection,
    Objections,
    Rule,
)
from chainsim.checks.money.books import Books, Unknown
from chainsim.checks.money.entries import Auction, BookEntry
from consensus.encoding import encode
from nodes.ledger.transactions import AuctionOpen, Bid, BidCommit, BidReveal
from nodes.ledger.values.records import EXCHANGE

SUKUK_CEILING: Final = (2_500, 0, 25_000_000_000)
"""The ceiling on a non-competitive bid for sukuk (Islamic bonds): 0.25 % of the auction's target,
with no floor, and at most 250 million PKR, in minor units."""


def auction_with_status(books: Books, id_: str, status: str) -> Auction:
    """The auction ``id_``; raises ``Unknown`` unless it has that status."""
    auction = books.auctions.get(id_)
    if auction is None or auction.status != status:
        raise Unknown(f"auction {id_} is {auction.status if auction else 'unknown'}, not {status}")
    return auction


def _open(step: AuditStep, body: AuctionOpen) -> Objections:
    books = step.books
    # Unless the transaction says otherwise, an auction settles on the next business day.
    days = body.settlement_days if isinstance(body.settlement_days, int) else 1
    security, due = books.security(body.series), books.day(days)
    series = security.terms
    if body.id in books.auctions:
        yield Objection(AUCTIONS, "auction {} exists", body.id)
    if series.metal or not series.issue_date <= due < series.maturity_date:
        raise Unknown(f"{series.id} can't be auctioned for {due}")
    yield from securities.check_not_private(books, security)
    if series.sealed and body.closes_at_us is None:
        yield Objection(AUCTIONS, "sealed bids have no closing time")
    yield from eligibility.check_whole_units(books, series.id, body.target)
    yield from securities.backed(books, security, books.supply[series.id] + body.target)
    step.results["settlement_date"] = due
    if step.succeeded:
        closes_us = None if body.closes_at_us is None else books.clock_us(body.closes_at_us)
        quote, kind = terms.term(series, "bids"), terms.term(series, "coupon_type")
        # Bids quote a rate if they are yields, or if they set a coupon rate that is still open.
        by_rate = quote == "yield" or (quote, kind, series.coupon_e4) == ("coupon", "fixed", 0)
        # ``skipped`` is the number of upcoming coupons that buyers won't get, and ``cum``
        # identifies the first coupon that they will get.
        skipped, cum = terms.forgone_coupon_count(series, due, books.closed), books.cum(series, due)
        pricer = terms.Pricer(series, due, skipped, books.rules.exact_simple_yields)
        books.auctions[body.id] = Auction(
            security, body.target, books.day(), due, closes_us, by_rate, pricer, series, cum
        )


def _has_closed(books: Books, auction: Auction) -> bool:
    return auction.closes_us is not None and books.has_passed(auction.closes_us)


def _check_bid_timing(books: Books, auction: Auction, *, sealed: bool) -> Objections:
    """Object to a bid that is late, or that is sealed in an open auction or vice versa."""
    if auction.security.terms.sealed != sealed:
        yield Objection(AUCTIONS, "bids must be {}", "open" if sealed else "sealed")
    if books.today != auction.day or _has_closed(books, auction):
        yield Objection(AUCTIONS, "the bid is late")


def _bid(step: AuditStep, body: Bid) -> Objections:
    auction = auction_with_status(step.books, body.auction, "open")
    yield from _check_bid_timing(step.books, auction, sealed=False)
    yield from _enter_bid(step, auction, body)


def _commit(step: AuditStep, body: BidCommit) -> Objections:
    auction = auction_with_status(step.books, body.auction, "open")
    yield from _check_bid_timing(step.books, auction, sealed=True)
    if (step.sender, body.reference) in auction.commitments:
        yield Objection(AUCTIONS, "sealed bid {} exists", body.reference)
    if step.succeeded:
        auction.commitments[step.sender, body.reference] = body.commitment


def _reveal(step: AuditStep, body: BidReveal) -> Objections:
    auction = auction_with_status(step.books, body.auction, "open")
    if not _has_closed(step.books, auction):
        yield Objection(AUCTIONS, "bids are still sealed")
    digest = sha256(encode(("chainsim sealed bid", step.sender, *astuple(body)))).digest()
    if auction.commitments.get((step.sender, body.reference)) != digest:
        yield Objection(AUCTIONS, "the bid is not the one that was sealed")
    yield from _enter_bid(step, auction, body)


def _enter_bid(step: AuditStep, auction: Auction, bid: Bid | BidReveal) -> Objections:
    """Audit an open or revealed bid, and enter it in the auction's book."""
    books, name = step.books, (step.sender, bid.reference)
    accounts = books.account(bid.cash_account), books.account(bid.securities_account)
    investor = accounts[0].owner
    # ``worth`` ranks the bid, higher being better. It is None for a non-competitive bid.
    worth = bid.price_e4 if bid.rate_e4 is None else -bid.rate_e4
    if name in auction.entries:
        yield Objection(AUCTIONS, "bid {} exists", bid.reference)
    yield from eligibility.check_whole_units(books, auction.security.terms.id, bid.amount)
    yield from eligibility.verified(books, *accounts)
    yield from eligibility.check_has_no_contract(books, investor)
    for account in accounts:
        bidder = account.custodian if worth is None else account.owner
        if bidder != step.sender or account.owner != investor:
            yield Objection(CONSENT, "bids with {}, which the sender may not use", account.id)
    if worth is None:
        if books.party(investor).role not in ("investor", EXCHANGE):
            yield Objection(AUCTIONS, "{} may not bid non-competitively", investor)
        if bid.amount > _max_noncompetitive_bid(books, auction):
            yield Objection(AUCTIONS, "the non-competitive bid is above the ceiling")
    elif not _is_valid_quote(auction, bid):
        yield Objection(AUCTIONS, "the bid has no valid {}", "rate" if auction.by_rate else "price")
    number = len(auction.entries) + 1
    step.results["number"] = number
    if step.succeeded:
        auction.entries[name] = BookEntry(number, step.sender, investor, bid, worth)


def _max_noncompetitive_bid(books: Books, auction: Auction) -> int:
    """The largest face value that a non-competitive bid in this auction may have."""
    policies = books.policies
    share_e4, floor, limit = policies.ncb_share_e4, policies.ncb_floor, policies.ncb_limit
    series, currency = auction.security.terms, books.genesis.currency
    if series.instrument == "sukuk":
        (share_e4, floor, limit), currency = SUKUK_CEILING, "PKR"
    if series.currency != currency:  # the floor and the limit are amounts of ``currency``
        floor, limit = 0, auction.target
    return min(limit, max(floor, auction.target * share_e4 // terms.PAR_E4))


def is_bid_by_yield(auction: Auction) -> bool:
    """Whether bids in this auction state a yield instead of a price."""
    return bool(terms.term(auction.security.terms, "bids") == "yield")


def is_valid_yield(auction: Auction, rate_e4: int) -> bool:
    """Whether a bid's yield is at most 100 % and gives a positive price, which for a negative
    yield is at most ten times par."""
    if rate_e4 > terms.PAR_E4:
        return False
    try:
        price = auction.pricer.quoted_price(rate_e4)
    except ZeroDivisionError:  # negative simple interest has used up the principal
        return False
    return price > 0 and (rate_e4 >= 0 or price <= 10 * terms.PAR_E4)


def _is_valid_quote(auction: Auction, bid: Bid | BidReveal) -> bool:
    if is_bid_by_yield(auction):
        return bid.price_e4 is None and is_valid_yield(auction, bid.rate_e4 or 0)
    if auction.by_rate:
        return bid.price_e4 is None and 0 < (bid.rate_e4 or 0) <= terms.PAR_E4
    return bid.rate_e4 is None and auction.pricer.has_yield(bid.price_e4 or 0)


RULES: Final[dict[type, Rule]] = {
    AuctionOpen: _open,
    Bid: _bid,
    BidCommit: _commit,
    BidReveal: _reveal,
}
