"""Look-ups of auctions and bids, and conversions of prices and yields, for the auction handlers.

A *competitive* bid names a price or a rate, its *quote*; a non-competitive bid takes the auction's
resulting price. The *cut-off* is the worst accepted quote. Names that end in ``_e4`` are scaled by
10,000.
"""

from decimal import Decimal
from fractions import Fraction
from typing import Final

from msgspec.structs import replace

from nodes.ledger.context import TxContext
from nodes.ledger.instruments import bonds
from nodes.ledger.instruments.pricing import PER_100_E4
from nodes.ledger.instruments.registry import auction_rules
from nodes.ledger.issuance.allotment import RankedBid
from nodes.ledger.rules import RuleSet
from nodes.ledger.store.kinds import AUCTION, BID, SERIES, KeyOf
from nodes.ledger.values.bodies import Amount, Body, Index, Name, Price, Quote
from nodes.ledger.values.codes import E_STATE, Refused
from nodes.ledger.values.market_records import Auction, BidEntry, PricingBasis
from nodes.ledger.values.records import Series
from nodes.ledger.versions import RULES_V2, RULES_V3


def auction_in_state(ctx: TxContext, id_: str, wanted: str) -> Auction:
    """The auction ``id_``; E_STATE unless it exists and its status is ``wanted``."""
    auction = ctx.get((AUCTION, id_))
    if auction is None or auction.status != wanted:
        status = "unknown" if auction is None else auction.status
        raise Refused(E_STATE, f"auction {id_} is {status}, not {wanted}")
    return auction


def bid_key(auction: Auction, number: int) -> KeyOf[BidEntry, str, str]:
    """The key of bid ``number``; keys sort in order of arrival."""
    return (BID, auction.id, f"{number:06d}")


def bids_of(ctx: TxContext, auction: Auction) -> list[BidEntry]:
    """An auction's bids in order of arrival."""
    return [ctx.existing(bid_key(auction, number)) for number in range(1, auction.bids + 1)]


class BidTerms(Body, frozen=True, kw_only=True):
    """The fields that BID and BID_REVEAL share."""

    auction: Name
    reference: Index
    """The dealer's own bid number; (dealer, reference) identifies the bid."""
    amount: Amount
    """The face value that the bid asks for."""
    cash_account: Name
    """The account that pays for the allotment."""
    securities_account: Name
    """The account that receives the allotment."""
    price_e4: Price | None = None
    """The price without accrued interest, per 100 of face value, 10^-4."""
    rate_e4: Quote | None = None
    """In place of a price: the yield, or the coupon rate of a new sukuk, in percent, 10^-4."""

    def rules_needed(self) -> int:
        return RuleSet.negative_yields.since if (self.rate_e4 or 0) < 0 else self.SINCE


def is_competitive(bid: BidTerms | BidEntry) -> bool:
    """Whether a bid names its price or rate."""
    return bid.price_e4 is not None or bid.rate_e4 is not None


def series_of(ctx: TxContext, auction: Auction) -> Series:
    """The series that an auction sells."""
    return ctx.existing((SERIES, auction.series))


def quote_of(bid: BidEntry) -> int:
    """A competitive bid's price or rate, in 10^-4."""
    quote_e4 = bid.price_e4 if bid.rate_e4 is None else bid.rate_e4
    assert quote_e4 is not None
    return quote_e4


def worth(bid: BidEntry) -> int:
    """A competitive bid's ranking value, highest first: its price, or its negated rate."""
    return quote_of(bid) if bid.rate_e4 is None else -bid.rate_e4


def offers(bids: list[BidEntry]) -> list[RankedBid]:
    """The competitive bids among ``bids``, reduced to the fields that decide allotment."""
    return [RankedBid(b.number, b.reference, b.amount, worth(b)) for b in bids if is_competitive(b)]


def cutoff_score(auction: Auction, cutoff_e4: int) -> int:
    """An auction's cut-off on a scale where higher is better: the price, or the negated rate."""
    return -cutoff_e4 if auction.by_rate else cutoff_e4


def sets_coupon(series: Series, auction: Auction) -> bool:
    """Whether an auction's bids are coupon rates, so that the winners pay par."""
    return auction.by_rate and not auction_rules(series).by_yield


class Quotes:
    """Converts between an auction's prices and yields, using the terms as of its opening."""

    def __init__(self, series: Series, auction: Auction) -> None:
        basis = auction.basis or PricingBasis()
        if series.terms:
            series = replace(series, terms=replace(series.terms, fixings=basis.fixings))
        self._series: Final = series
        self._auction: Final = auction
        self._day: Final = auction.settlement_date
        self._ex_coupons: Final = basis.ex_coupons
        """The number of upcoming coupons that still go to earlier holders, and not to the
        winners."""

    def price_e4(self, quote_e4: int) -> Fraction | int:
        """Convert a quoted price or rate to a clean price per 100 of face, in 10^-4."""
        if not self._auction.by_rate:
            return quote_e4
        if sets_coupon(self._series, self._auction):
            return PER_100_E4
        # Price by the version of the ledger's rules under which the auction opened. That version
        # isn't stored, but only auctions of version 3 or later have a `first_coupon`.
        version = RULES_V3 if self._auction.first_coupon else RULES_V2
        return bonds.price_at_yield_e4(self._series, self._day, quote_e4, self._ex_coupons, version)

    def accrued_e4(self) -> Fraction:
        """The interest per 100 of face, in 10^-4, that the winners pay on top of their price."""
        return bonds.accrued_e4(self._series, self._day, self._ex_coupons)

    def yield_pct(self, quote_e4: int) -> Decimal:
        """Convert a quoted price or rate to a yield in percent; ``ValueError`` if there is none."""
        quote = Decimal(quote_e4).scaleb(-4)
        if self._auction.by_rate:
            return quote
        return bonds.yield_of(self._series, self._day, quote, self._ex_coupons)

    def price_at(self, yield_pct: Decimal) -> Decimal:
        """The clean price per 100 at a yield in percent."""
        return bonds.clean_price(self._series, self._day, yield_pct, self._ex_coupons)


def note(ctx: TxContext, **results: object) -> None:
    """Add named results to the transaction's receipt."""
    for name, value in results.items():
        ctx.note(name, value)
