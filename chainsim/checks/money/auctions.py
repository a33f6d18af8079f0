"""Auction results follow from the bids and terms: quantities, priority and amounts paid.

The check recomputes the allotment from the bids and the cut-off, and each winner's price with
accrued interest. An auction settles once, best bid first, and not before its date. An allotment
lapses in exactly three cases: the buyer can't pay, the buyer may not hold the security, or the
issue would exceed a limit or the backing of the series (nodes/ledger/README.md, "Auctions").
Under a limit on holdings abroad, the bids at home settle before the foreign ones.
``bids.py`` checks that bids are valid and in time, and that a revealed bid matches the sealed one.

Each function in ``RULES`` audits one transaction type: it yields the reasons why the ledger should
have refused it, notes the expected balance changes in ``step``, and updates the audit's own model
of the market (``books``). A bid's ``worth`` ranks it: its price, or minus its rate, or None for a
non-competitive bid. Names ending in ``_e4`` are scaled by 10,000.
"""

from collections import Counter
from decimal import Decimal
from fractions import Fraction
from math import ceil
from typing import Final

from msgspec.structs import replace

from chainsim.checks.money import (
    coupon_books,
    eligibility,
    holder_limits,
    programme_cap,
    securities,
    terms,
)
from chainsim.checks.money.audit_step import (
    AUCTIONS,
    AuditStep,
    Delivery,
    MoneyProperty,
    Objection,
    Objections,
    Rule,
)
from chainsim.checks.money.bids import auction_with_status, is_bid_by_yield, is_valid_yield
from chainsim.checks.money.books import Books
from chainsim.checks.money.entries import Auction, BookEntry
from chainsim.checks.money.rates import receipt_rates
from chainsim.checks.money.versions import AuditRules
from nodes.ledger.transactions import AuctionAllot, AuctionClose, AuctionSettle
from scenarios.values.money import Amount

PRICE_TOLERANCE_E4: Final = 0.501
"""Half a unit for the ledger's rounding of a price, and a margin for floating point."""


class Auctions(MoneyProperty):
    """Checks bids, allotments and their settlement."""

    name = AUCTIONS
    phrase = "an auction's result did not follow from the bids"

    def empty(self) -> str:
        """The reason why there was nothing to check; "" if there was something."""
        return "" if self.books.auctions else "no auction was opened"

    def held(self) -> str:
        """The summary to print if the check passed."""
        auctions = self.books.auctions.values()
        settled = sum(auction.status == "settled" for auction in auctions)
        bids = sum(len(auction.entries) for auction in auctions)
        return f"{settled:,} of {len(auctions):,} auctions settled as their {bids:,} bids demand"


def _ranked_bids(auction: Auction) -> list[BookEntry]:
    """Competitive bids by price, reference and arrival; then the others by arrival."""
    entries = auction.entries.values()
    priced = [entry for entry in entries if entry.worth is not None]
    priced.sort(key=lambda entry: (-(entry.worth or 0), entry.bid.reference))
    return priced + [entry for entry in entries if entry.worth is None]


def _split_at_cutoff(auction: Auction, cutoff_e4: int) -> tuple[list[BookEntry], list[BookEntry]]:
    """The bids that are better than the cut-off, and those at it, in order of rank."""
    cutoff, ranked = -cutoff_e4 if auction.by_rate else cutoff_e4, _ranked_bids(auction)
    better = [entry for entry in ranked if entry.worth is not None and entry.worth > cutoff]
    return better, [entry for entry in ranked if entry.worth == cutoff]


def _demand(entries: list[BookEntry]) -> int:
    return sum(entry.bid.amount for entry in entries)


def _close(step: AuditStep, body: AuctionClose) -> Objections:
    auction = auction_with_status(step.books, body.auction, "open")
    better, marginal = _split_at_cutoff(auction, body.cutoff_e4)
    yield from eligibility.check_whole_units(step.books, auction.security.terms.id, body.amount)
    if body.amount > auction.target:
        target = step.books.shown(auction.target, auction.security.terms.id)
        yield Objection(AUCTIONS, "accepts more than the target of {}", target)
    if body.amount and not _demand(better) <= body.amount <= _demand(better + marginal):
        yield Objection(AUCTIONS, "the amount doesn't fit the bids at this cut-off")
    if body.amount and is_bid_by_yield(auction) and not is_valid_yield(auction, body.cutoff_e4):
        yield Objection(AUCTIONS, "the cut-off yield gives no price")
    if body.cutoff_e4 < 0 and not is_bid_by_yield(auction):
        yield Objection(AUCTIONS, "the cut-off is negative, but is not a yield")
    sets_price = terms.term(auction.security.terms, "pricing") == "uniform" and body.amount > 0
    if sets_price and _demand(better) >= body.amount and step.books.rules.cutoff_is_accepted_bid:
        yield Objection(AUCTIONS, "the uniform price or rate is not that of an accepted bid")
    if step.succeeded:
        auction.status, auction.cutoff_e4, auction.amount = "closed", body.cutoff_e4, body.amount


def _competitive_shares(auction: Auction, unit: int, rules: AuditRules) -> Counter[int]:
    """The face value allotted to each competitive bid, by bid number. Bids at the cut-off share pro
    rata, in multiples of ``unit``."""
    better, marginal = _split_at_cutoff(auction, auction.cutoff_e4)
    left_at_cutoff = auction.amount - _demand(better)
    oversubscribed = _demand(marginal) > left_at_cutoff
    large = [entry for entry in marginal if oversubscribed and entry.bid.amount > unit]
    shares, left = Counter[int](), auction.amount
    # Bids at the cut-off of at most one unit are served before the larger ones are scaled down.
    unscaled = [entry for entry in marginal if not oversubscribed or entry.bid.amount <= unit]
    for entry in better + unscaled:
        shares[entry.number] = min(entry.bid.amount, left)
        left -= shares[entry.number]
    if rules.fine_pro_rata and left < unit * len(large):
        unit = auction.security.terms.denomination
    units_per_face = Fraction(left, unit * _demand(large) or 1)
    for entry in large:
        units = min(terms.half_up(entry.bid.amount * units_per_face), left // unit)
        shares[entry.number] = min(units * unit, entry.bid.amount)
        left -= shares[entry.number]
    return +shares  # the unary plus drops bids that got nothing


def _average_price(auction: Auction, shares: Counter[int]) -> float:
    """The price at the average yield of the winning competitive bids, weighted by allotment."""
    pricer = auction.pricer
    winners = [entry for entry in auction.entries.values() if entry.number in shares]
    weighted = 0.0
    for entry in winners:
        worth = entry.worth or 0
        rate = -worth / terms.PAR_E4 if auction.by_rate else pricer.yield_at(worth)
        weighted += rate * shares[entry.number]
    return pricer.price(weighted / shares.total())


def _allot(step: AuditStep, body: AuctionAllot) -> Objections:
    auction = auction_with_status(step.books, body.auction, "closed")
    security, entries = auction.security, auction.entries
    unit = security.terms.denomination
    if security.terms.currency == step.books.genesis.currency:
        unit *= ceil(Fraction(step.books.policies.pro_rata_step, unit))
    competitive = _competitive_shares(auction, unit, step.books.rules)
    # Non-competitive bids are filled in full, but only if some competitive bid won, and only for
    # investors that made a single one.
    unpriced = [entry for entry in entries.values() if entry.worth is None and competitive]
    bids_of = Counter(entry.investor for entry in unpriced)
    others = {entry.number: entry.bid.amount for entry in unpriced if bids_of[entry.investor] == 1}
    shares = {**competitive, **others}
    expected = [
        (*name, shares[entry.number]) for name, entry in entries.items() if entry.number in shares
    ]
    stated = [(share.dealer, share.reference, share.amount) for share in body.allotments]
    if sorted(expected) != sorted(stated):
        yield Objection(AUCTIONS, "the allotment doesn't follow from the bids and the cut-off")
    # In such an auction, the cut-off becomes the rental: the coupon rate of a sukuk (Islamic bond).
    sets_rental = auction.by_rate and not is_bid_by_yield(auction) and bool(competitive)
    if sets_rental and security.terms.coupon_e4:
        yield Objection(AUCTIONS, "changes the rental rate of {}", security.terms.id)
    if sets_rental and step.books.rules.recorded_rental_stays:
        is_due = any(not coupon.is_over for coupon in security.coupons.values())
        if is_due and step.books.ever_issued[security.terms.id]:
            yield Objection(AUCTIONS, "changes a rental whose record date has passed")
    if not step.succeeded:
        return
    auction.status = "allotted"
    for entry in entries.values():
        entry.allotted = shares.get(entry.number, 0)
    for number, share in shares.items():
        step.results[f"bid.{number}"] = Amount(share, security.terms.id)
    step.results["unsold"] = Amount(auction.amount - competitive.total(), security.terms.id)
    if sets_rental:
        security.terms = replace(security.terms, coupon_e4=auction.cutoff_e4)
    if others and terms.term(security.terms, "pricing") == "multiple":
        auction.average_e4 = int(dict(step.receipt.data).get("ncb_price_e4", 0))
        price = _average_price(auction, competitive)
        if abs(auction.average_e4 - price) > PRICE_TOLERANCE_E4:
            given, exact = (Decimal(e4).scaleb(-4) for e4 in (auction.average_e4, round(price)))
            what = "non-competitive bids pay {} per 100, and {} is right"
            yield Objection(AUCTIONS, what, given, exact)


def _price_e4(auction: Auction, entry: BookEntry) -> Fraction | int:
    """The clean price that a winning bid pays per 100 of face value, times 10,000."""
    if terms.term(auction.security.terms, "pricing") == "uniform":
        quote = auction.cutoff_e4
    elif entry.worth is None:
        return auction.average_e4
    else:
        quote = -entry.worth if auction.by_rate else entry.worth
    if is_bid_by_yield(auction):
        return auction.pricer.quoted_price(quote)
    return terms.PAR_E4 if auction.by_rate else quote


def _delivery(books: Books, auction: Auction, entry: BookEntry) -> Delivery:
    """The securities allotted to a bid, with their price including accrued interest."""
    # `skipped` counts the coming coupons that the buyer doesn't get. Normally the settlement date
    # decides that. If `cum` binds, the buyer's first coupon was fixed when the auction opened.
    series, due, cum = auction.security.terms, auction.due, auction.cum
    skipped = terms.forgone_coupon_count(series, due, books.closed)
    if cum.binds:
        series = replace(auction.opened, coupon_e4=series.coupon_e4)
        skipped = cum.first - sum(day <= due for day in terms.periods(series))
    clean = Fraction(_price_e4(auction, entry), terms.PAR_E4)
    cash = terms.round_payment(
        series, entry.allotted * (clean + terms.accrued(series, due, skipped))
    )
    return Delivery(series, "", entry.bid.securities_account, entry.allotted, due, cum, cash, clean)


def cost_of(books: Books, auction: Auction, entry: BookEntry) -> int:
    """The price of a bid's allotment, with accrued interest."""
    return _delivery(books, auction, entry).cash


def _settle(step: AuditStep, body: AuctionSettle) -> Objections:
    books = step.books
    auction = auction_with_status(books, body.auction, "allotted")
    security, series = auction.security, auction.security.terms
    if step.succeeded:
        auction.status = "settled"
    if books.day() < auction.due:
        yield Objection(AUCTIONS, "settles before {}", auction.due)
    if security.redeemed:
        yield Objection(AUCTIONS, "{} is redeemed", series.id)
    step.unit_cents = securities.cap_cents_per_unit(books, books.security(series.id))
    issued = paid = 0
    allotted = sum(entry.allotted for entry in auction.entries.values())
    limits = holder_limits.Issue(books, security, books.supply[series.id] + allotted)
    vetoed = holder_limits.vetoed_allotments(step, series)
    winners = [entry for entry in _ranked_bids(auction) if entry.allotted]
    winners.sort(key=lambda entry: limits.settles_last(entry.bid.securities_account))
    for entry in winners:
        face, payer, buyer = entry.allotted, entry.bid.cash_account, entry.bid.securities_account
        issue = _delivery(books, auction, entry)
        cost = issue.cash
        cannot_pay = any(eligibility.may_spend(step, AUCTIONS, payer, series.currency, cost))
        if cannot_pay or any(securities.may_issue(step, security, buyer, face, issued)):
            continue
        if str(entry.number) in vetoed or not limits.try_to_deliver(buyer, face):
            continue
        step.pay(payer, series.issuer_account, series.currency, cost)
        step.post(buyer, series.id, face)
        step.results[f"bid.{entry.number}"] = Amount(cost, series.currency)
        yield from coupon_books.deliver_issue(step, security, issue)
        issued, paid = issued + face, paid + cost
    step.results.update(settled=Amount(issued, series.id), paid=Amount(paid, series.currency))
    if books.policies.has_cap:
        step.results.update(receipt_rates(books.fixing(books.rate_name(series.currency))))
    yield from programme_cap.check_within_cap(step, issued, len(auction.entries))


RULES: Final[dict[type, Rule]] = {
    AuctionClose: _close,
    AuctionAllot: _allot,
    AuctionSettle: _settle,
}
