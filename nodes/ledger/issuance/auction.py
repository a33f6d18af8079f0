"""The first steps of a bond auction: AUCTION_OPEN, BID and AUCTION_CLOSE.

    OPEN --close--> CLOSED --allot--> ALLOTTED --settle--> SETTLED

The close carries the central bank's decision: the *cut-off* (the worst accepted price) and the
amount. The allotment follows from it, and every validator recomputes it. Settlement is atomic per
bid: the *series* (the security) is minted against cash with accrued interest. If the cash is
missing, that allotment lapses. These last two steps are in ``auction_outcome``.

Bids are prices or yields, scaled by 10,000 (``_e4``). Each winner pays its own price or, in a
uniform-price auction, the cut-off. If the auction sets the coupon, bids are rates: the cut-off rate
becomes the coupon, and all pay par. Receipts contain what ``auction_report`` needs, so a report can
be made from blocks alone; ``note`` adds such data to the receipt. ``Body`` documents the upper-case
attributes of the transaction classes.
"""

from datetime import date
from typing import Annotated, Final

import msgspec
from msgspec.structs import replace

from nodes.ledger.compliance.conditions import (
    check_denomination,
    check_has_no_contract,
    check_not_private,
    verified_account,
)
from nodes.ledger.compliance.halts import check_not_halted
from nodes.ledger.context import TxContext
from nodes.ledger.conventions.calendar import next_business_day
from nodes.ledger.conventions.closed_days import ClosedDays
from nodes.ledger.conventions.currencies import PKR
from nodes.ledger.instruments.bonds import MAX_COUPON_E4
from nodes.ledger.instruments.presets import conventions
from nodes.ledger.instruments.registry import auction_rules, instrument_of
from nodes.ledger.instruments.schedule import buyers_first_coupon, ex_coupons
from nodes.ledger.issuance.allotment import non_competitive_ceiling
from nodes.ledger.issuance.auction_book import (
    BidTerms,
    Quotes,
    auction_in_state,
    bid_key,
    bids_of,
    cutoff_score,
    is_competitive,
    note,
    offers,
    series_of,
)
from nodes.ledger.issuance.series import check_backing
from nodes.ledger.rules import RuleSet
from nodes.ledger.store.kinds import AUCTION, BID_REFERENCE, NON_COMPETITIVE
from nodes.ledger.values import details
from nodes.ledger.values.bodies import Amount, Body, DealStep, Name, NewName, Quote, TimeUs
from nodes.ledger.values.codes import (
    E_CAP,
    E_DUP,
    E_LATE,
    E_NCB_CAP,
    E_PRICE,
    E_ROLE,
    E_STATE,
    E_TERMS,
    Refused,
)
from nodes.ledger.values.market_records import Auction, BidEntry, PricingBasis
from nodes.ledger.values.records import EXCHANGE, MAX_AMOUNT

__all__ = ["AuctionClose", "AuctionOpen", "Bid"]

BIDDERS_BY_PROXY: Final = ("investor", EXCHANGE)
"""The roles for which a dealer may bid non-competitively: investors and exchanges, but no banks."""
MAX_PREMIUM_PRICE_E4: Final = 10_000_000
"""The highest price that a negative yield may give: ten times par."""


class AuctionOpen(Body, frozen=True, kw_only=True, tag="AUCTION_OPEN"):
    """Opens an auction that takes bids today and settles some business days later."""

    DEAL = DealStep("auction", "opens", "id")
    LINE = "open auction {id} for {target}"
    TRAITS = ("dated", "operator", "neutral")
    NOUN = RESTRAINT = None

    id: NewName
    series: Name
    target: Amount
    """Face value, minor units."""
    closes_at_us: TimeUs | None = None
    """Block time after which bids are late; None: bids are accepted until AUCTION_CLOSE."""
    settlement_days: Annotated[int, msgspec.Meta(ge=0, le=30)] | msgspec.UnsetType = msgspec.UNSET
    """The business days from the auction to its settlement (2 means T+2); by default 1."""

    def rules_needed(self) -> int:
        return (
            self.SINCE if self.settlement_days is msgspec.UNSET else RuleSet.settlement_days.since
        )


def settlement_date(body: AuctionOpen, day: date, closed: ClosedDays) -> date:
    """The date on which an auction settles if it opens on ``day``."""
    for _ in range(1 if body.settlement_days is msgspec.UNSET else body.settlement_days):
        day = next_business_day(day, closed)
    return day


def open_auction(ctx: TxContext, body: AuctionOpen) -> None:
    """AUCTION_OPEN: opens an auction today that settles ``settlement_days`` later."""
    if ctx.get((AUCTION, body.id)) is not None:
        raise Refused(E_DUP, f"auction {body.id} exists")
    series = ctx.series(body.series)
    if series is None or instrument_of(series).AUCTION is None:
        raise Refused(E_TERMS, f"no security {body.series} is auctioned")
    check_not_private(ctx, series)
    check_not_halted(ctx, series.id)
    today = ctx.today()
    settlement = settlement_date(body, today, ctx.closed)
    if not series.issue_date <= settlement < series.maturity_date:
        raise Refused(E_TERMS, f"{series.id} can't settle on {settlement}")
    check_denomination(ctx, series.id, body.target)
    check_backing(ctx, series, body.target)
    if series.sealed and body.closes_at_us is None:
        raise Refused(E_TERMS, "sealed bids need a time at which the window closes")
    rules = auction_rules(series)
    basis = PricingBasis(ex_coupons(series, ctx.closed, settlement), conventions(series).fixings)
    auction = Auction(
        id=body.id,
        series=series.id,
        target=body.target,
        date=today,
        settlement_date=settlement,
        closes_at_us=body.closes_at_us,
        by_rate=rules.by_yield or (rules.sets_coupon and not series.coupon_e4),
        basis=msgspec.UNSET if basis == PricingBasis() else basis,
        stopped_us=ctx.stopped_us or msgspec.UNSET,
    )
    if ctx.rules.coupons_fixed_at_deal:
        auction = replace(auction, first_coupon=buyers_first_coupon(series, ctx.closed, settlement))
        note(ctx, first_coupon=auction.first_coupon)
    ctx.put((AUCTION, body.id), auction)
    note(ctx, auction=body.id, series=series.id, target=body.target, settlement_date=settlement)
    note(ctx, instrument=series.instrument, coupon_e4=series.coupon_e4)
    note(ctx, issue_date=series.issue_date, maturity_date=series.maturity_date)
    if series.currency != PKR:
        note(ctx, currency=series.currency)
    if series.terms:
        note(ctx, terms=msgspec.json.encode(series.terms).decode(), ex_coupons=basis.ex_coupons)


class Bid(BidTerms, frozen=True, kw_only=True, tag="BID"):
    """Bids in an auction. A bid without price or rate is non-competitive, made for an investor."""

    DEAL = DealStep("bid", "opens", "auction")
    LINE = "bid for {amount} in auction {auction}[ at a price of {price_e4}][ at {rate_e4} %]"
    TRAITS = ("neutral",)
    NOUN = "bid"
    RESTRAINT = None


def take_bid(ctx: TxContext, body: Bid) -> None:
    """BID: enter a dealer's competitive bid or, without price or rate, a bid for its client."""
    auction = for_bids(ctx, body.auction, sealed=False)
    check_bidding_open(ctx, auction)
    enter_bid(ctx, auction, body)


def for_bids(ctx: TxContext, id_: str, *, sealed: bool) -> Auction:
    """Return the auction ``id_``. Refuse unless it takes sealed or open bids as ``sealed`` says."""
    auction = ctx.get((AUCTION, id_))
    if auction is None:
        raise Refused(E_STATE, f"no auction {id_}")
    if series_of(ctx, auction).sealed != sealed:
        raise Refused(E_STATE, f"bids for {auction.series} are {'open' if sealed else 'sealed'}")
    check_not_halted(ctx, auction.series)
    return auction


def check_bidding_open(ctx: TxContext, auction: Auction) -> None:
    """Raise E_LATE if the auction no longer takes bids."""
    closes = auction.closes_at_us
    if (
        auction.status != "OPEN"
        or ctx.today() != auction.date
        or (closes is not None and ctx.has_passed(closes, auction.stopped_us))
    ):
        raise Refused(E_LATE, "bids are no longer taken")


def enter_bid(ctx: TxContext, auction: Auction, body: BidTerms) -> None:
    """Check a bid and put it into the book."""
    reference_key = (BID_REFERENCE, auction.id, ctx.sender.id, str(body.reference))
    if ctx.get(reference_key) is not None:
        raise Refused(E_DUP, f"bid {body.reference} of {ctx.sender.id} exists")
    check_denomination(ctx, auction.series, body.amount)
    investor = _bidder(ctx, body)
    if is_competitive(body):
        _check_price(ctx, auction, body)
    else:
        _check_non_competitive(ctx, auction, investor, body.amount)
    bid = BidEntry(
        number=auction.bids + 1,
        dealer=ctx.sender.id,
        reference=body.reference,
        amount=body.amount,
        price_e4=body.price_e4,
        rate_e4=body.rate_e4,
        cash_account=body.cash_account,
        securities_account=body.securities_account,
        investor=investor,
    )
    ctx.put(reference_key, str(bid.number))
    ctx.put(bid_key(auction, bid.number), bid)
    ctx.put((AUCTION, auction.id), replace(auction, bids=bid.number))
    note(ctx, auction=auction.id, number=bid.number, reference=bid.reference)
    note(ctx, amount=bid.amount, price_e4="" if bid.price_e4 is None else bid.price_e4)
    if bid.rate_e4 is not None:
        note(ctx, rate_e4=bid.rate_e4)


def _bidder(ctx: TxContext, body: BidTerms) -> str:
    """The bidder: the owner of both accounts, which is the dealer or its client."""
    cash = verified_account(ctx, body.cash_account)
    securities = verified_account(ctx, body.securities_account)
    owner = cash.owner
    if owner != securities.owner:
        raise Refused(E_ROLE, "both accounts must have one owner")
    if is_competitive(body):
        if owner != ctx.sender.id:
            raise Refused(E_ROLE, "a competitive bid is for the dealer's own account")
    elif {cash.custodian, securities.custodian} != {ctx.sender.id}:
        raise Refused(E_ROLE, "a non-competitive bid is for a client of the dealer")
    check_has_no_contract(ctx, cash)
    return owner


def _check_non_competitive(ctx: TxContext, auction: Auction, investor: str, amount: int) -> None:
    party = ctx.party(investor)
    if party is None or party.role not in BIDDERS_BY_PROXY:
        raise Refused(E_ROLE, "banks may not bid non-competitively")
    ceiling = non_competitive_ceiling(ctx.genesis, series_of(ctx, auction)).of(auction.target)
    if amount > ceiling:
        raise Refused(E_NCB_CAP, details.BID_CEILING.text(ceiling))
    # Count the investor's bids. A second one is accepted here, but the allotment then voids all.
    key = (NON_COMPETITIVE, auction.id, investor)
    ctx.put(key, str(int(ctx.get(key) or "0") + 1))


def _check_price(ctx: TxContext, auction: Auction, body: BidTerms) -> None:
    """Refuse a bid unless it has the auction's kind of quote (price or rate), in a valid range."""
    series = series_of(ctx, auction)
    by_yield, quotes = auction_rules(series).by_yield, Quotes(series, auction)
    if (body.rate_e4 is not None) != auction.by_rate or (body.price_e4 is None) != auction.by_rate:
        rates = "yields" if by_yield else "rental rates" if series.underlying else "coupon rates"
        raise Refused(E_PRICE, f"bids are {rates if auction.by_rate else 'prices'}")
    if body.rate_e4 is not None and by_yield:
        _check_yield(quotes, body.rate_e4)
    elif body.rate_e4 is not None and not 0 < body.rate_e4 <= MAX_COUPON_E4:
        raise Refused(E_PRICE, details.RATE_RANGE.text())
    if body.price_e4 is None:
        return
    if not body.price_e4:
        raise Refused(E_PRICE, "a price is above zero")
    try:
        quotes.yield_pct(body.price_e4)
    except ValueError as error:
        raise Refused(E_PRICE, "no yield has this price") from error


def _check_yield(quotes: Quotes, yield_e4: int) -> None:
    if yield_e4 < 0:
        _check_negative_yield(quotes, yield_e4)
    elif yield_e4 > MAX_COUPON_E4 or quotes.price_e4(yield_e4) <= 0:
        raise Refused(E_PRICE, "a yield is at most 100 % and gives a price above zero")


def _check_negative_yield(quotes: Quotes, yield_e4: int) -> None:
    """Limit the price, which grows without bound as the yield falls."""
    try:
        has_price = 0 < quotes.price_e4(yield_e4) <= MAX_PREMIUM_PRICE_E4
    except ZeroDivisionError:  # the simple interest to maturity is exactly -100 %
        has_price = False
    if not has_price:
        raise Refused(E_PRICE, "a negative yield must give a price above zero and at most 1,000")


class AuctionClose(Body, frozen=True, kw_only=True, tag="AUCTION_CLOSE"):
    """Closes an auction with the central bank's decision: the cut-off and the accepted amount."""

    DEAL = DealStep("auction", "advances", "auction")
    LINE = "close auction {auction}, accepting {amount} at a cut-off of {cutoff_e4}"
    TRAITS = ("operator", "neutral")
    NOUN = RESTRAINT = None

    auction: Name
    cutoff_e4: Quote
    """The cut-off price, or the cut-off rate if bids are rates; in 10^-4."""
    amount: Annotated[int, msgspec.Meta(ge=0, le=MAX_AMOUNT)]
    """Face value accepted from competitive bids, minor units; 0 rejects all bids."""

    def rules_needed(self) -> int:
        return RuleSet.negative_yields.since if self.cutoff_e4 < 0 else self.SINCE


def close(ctx: TxContext, body: AuctionClose) -> None:
    """AUCTION_CLOSE: record the central bank's cut-off and the accepted competitive amount."""
    auction = auction_in_state(ctx, body.auction, "OPEN")
    check_denomination(ctx, auction.series, body.amount)
    if body.amount > auction.target:
        raise Refused(E_CAP, details.AUCTION_TARGET.text(auction.target))
    bids = offers(bids_of(ctx, auction))
    # On this scale higher is always better for the issuer, whether bids are prices or rates.
    cutoff = cutoff_score(auction, body.cutoff_e4)
    above_cutoff = sum(bid.amount for bid in bids if bid.price_e4 > cutoff)
    if 0 < body.amount < above_cutoff:
        raise Refused(E_PRICE, "bids above the cut-off exceed the amount")
    series = series_of(ctx, auction)
    rules = auction_rules(series)
    if 0 < body.amount == above_cutoff and rules.uniform_price and ctx.rules.cutoff_is_accepted_bid:
        raise Refused(E_PRICE, "all pay the cut-off, so it must be that of the last accepted bid")
    if body.amount > sum(bid.amount for bid in bids if bid.price_e4 >= cutoff):
        raise Refused(E_PRICE, "bids down to the cut-off don't reach the amount")
    if body.cutoff_e4 < 0 and not rules.by_yield:
        raise Refused(E_PRICE, "the cut-off may be negative only if bids are yields")
    if body.amount and rules.by_yield:
        _check_yield(Quotes(series, auction), body.cutoff_e4)
    ctx.put(
        (AUCTION, auction.id),
        replace(auction, status="CLOSED", cutoff_e4=body.cutoff_e4, amount=body.amount),
    )
    note(ctx, auction=auction.id, cutoff_e4=body.cutoff_e4, amount=body.amount)
