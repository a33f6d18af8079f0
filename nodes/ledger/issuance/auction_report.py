"""Builds the report of a bond auction, with one row per bid, from the chain's receipts alone.

The columns up to ``cum_realised_final_pkr_m`` are those of the bid log that the State Bank of
Pakistan publishes, at its precision. Despite the suffix ``_pkr_m``, amounts are in millions of the
series' own currency, with 3 decimals. Prices and yields have 4 (a price that follows from a yield
may have 6). Running totals (``cum_``) sum exact amounts and are rounded for display only. The
remaining columns say what the ledger did. Integers with the suffix ``_e4`` are scaled by 10,000.

The *realised* amount is a bid's cost without accrued interest, and the *final* one includes it.
After the allotment, both cover only the allotted part, and are zero if it *lapsed* (could not
settle).
"""

from collections.abc import Iterable, Mapping
from datetime import date
from decimal import ROUND_HALF_UP, Decimal, localcontext
from fractions import Fraction
from functools import partial
from typing import Final, cast

import msgspec

from nodes.ledger.conventions.currencies import CURRENCIES, PKR
from nodes.ledger.conventions.terms import Terms
from nodes.ledger.instruments import bonds
from nodes.ledger.instruments.pricing import (
    CONTEXT,
    PER_100_E4,
    decimal_of,
    round_half_up,
    unrounded_cash_value,
)
from nodes.ledger.instruments.registry import auction_rules
from nodes.ledger.rules import RuleSet
from nodes.ledger.values.codes import OK
from nodes.ledger.values.receipts import Receipt
from nodes.ledger.values.records import InstrumentName, Series
from nodes.ledger.versions import RULES_V2, RULES_V3

AMOUNT_STEP: Final = Decimal("0.001")
RATE_STEP: Final = Decimal("0.0001")


class BidRow(msgspec.Struct, frozen=True, kw_only=True):
    """One competitive bid in an auction report, with cumulative totals up to that bid."""

    bid_no: int
    """The dealer's reference."""
    bid_amount_pkr_m: Decimal
    bid_price_per_100: Decimal
    running_total_pkr_m: Decimal
    realised_pkr_m: Decimal
    cum_realised_pkr_m: Decimal
    bid_yield_pct: Decimal
    wtd_avg_yield_pct: Decimal
    accrued_pkr_m: Decimal
    cum_accrued_pkr_m: Decimal
    realised_final_pkr_m: Decimal
    cum_realised_final_pkr_m: Decimal
    dealer: str
    allotted: int
    """Face value, minor units."""
    paid: int
    """Cash paid by the bidder, in minor units; 0 if nothing settled."""
    outcome: str
    """BID, REJECTED, ALLOTTED, SETTLED or LAPSED."""
    reason: str = ""
    """The result code of a lapsed bid, such as E_FUNDS."""
    in_full: bool = True
    """Whether the realised and accrued amounts cover the whole bid, not only a part."""


class NonCompetitive(msgspec.Struct, frozen=True, kw_only=True):
    """A bid without a price, on behalf of a client; amounts of face value in minor units."""

    bid_no: int
    dealer: str
    amount: int
    allotted: int
    outcome: str
    reason: str


class AuctionReport(msgspec.Struct, frozen=True, kw_only=True):
    """The results of one auction; face values and cash are in minor units."""

    id: str
    series: str
    settlement_date: date
    status: str
    """OPEN, CLOSED, ALLOTTED or SETTLED."""
    target: int
    accepted: int
    """Face value accepted from competitive bids by AUCTION_CLOSE."""
    unsold: int
    """Accepted face value that pro-rata rounding left unallotted."""
    cutoff_e4: int
    settled: int
    paid: int
    non_competitive: int
    """The number of non-competitive bids."""
    rows: tuple[BidRow, ...]
    without_price: tuple[NonCompetitive, ...] = ()
    """The non-competitive bids, in arrival order."""
    currency: str = PKR
    places: int = 2
    """The decimal places of the currency."""
    by_yield: bool = False
    """Whether bids and ``cutoff_e4`` are yields."""
    by_rate: bool = False
    """Whether bids are rates of any kind: yields, or the coupon that the auction sets."""
    uniform_price: bool = False
    """Whether all winners pay the cut-off price."""

    @property
    def average_yield_pct(self) -> Decimal | None:
        """The yield of the competitive allotments, weighted by their face value; None if there
        are none. Where all pay one price, it is the yield of that price."""
        winners = [row for row in self.rows if row.allotted]
        if not winners:
            return None
        if self.uniform_price:
            return winners[-1].bid_yield_pct
        with localcontext(CONTEXT):
            weighted = sum((row.bid_yield_pct * row.allotted for row in winners), Decimal(0))
            return _round_rate(weighted / sum(row.allotted for row in winners))


class _Bid(msgspec.Struct):
    """The state of one bid so far. ``number`` is the ledger's number for it, and ``reference`` the
    dealer's. A non-competitive bid has neither a price nor a rate."""

    number: int
    reference: int
    dealer: str
    amount: int
    price_e4: int | None
    rate_e4: int | None = None
    allotted: int = 0
    paid: int = 0
    outcome: str = "BID"
    reason: str = ""

    @property
    def sold(self) -> int:
        """The face value that the bid buys; before the allotment, the full amount of the bid."""
        return {"BID": self.amount, "LAPSED": 0}.get(self.outcome, self.allotted)


class _Auction:
    """Accumulates one auction's receipts into a report."""

    def __init__(self, facts: dict[str, str], places: int) -> None:
        self.facts = facts
        """The data of the auction's receipts so far, other than those of bids, merged by key."""
        self.places = places
        self.status = "OPEN"
        self.bids: dict[int, _Bid] = {}

    def add(self, receipt: Receipt) -> None:
        """Record a new bid, or the results of the auction's close, allotment or settlement."""
        data = dict(receipt.data)
        if receipt.type in _BIDS:
            price = data["price_e4"]
            rate = data.get("rate_e4")
            number = int(data["number"])
            self.bids[number] = _Bid(
                number=number,
                reference=int(data["reference"]),
                dealer=receipt.client,
                amount=int(data["amount"]),
                price_e4=int(price) if price else None,
                rate_e4=int(rate) if rate else None,
            )
            return
        self.status = _STATUS[receipt.type]
        self.facts.update(data)
        for number, bid in self.bids.items():
            result = bid_result(data, number)
            if receipt.type == "AUCTION_ALLOT":
                bid.outcome = "REJECTED" if result is None else "ALLOTTED"
                bid.allotted = int(result or 0)
            elif receipt.type == "AUCTION_SETTLE" and result is not None:
                if isinstance(result, int):
                    bid.outcome, bid.paid = "SETTLED", result
                else:
                    bid.outcome, bid.reason = "LAPSED", result

    def report(self) -> AuctionReport:
        facts = self.facts
        series, settlement = _series_of(facts), date.fromisoformat(facts["settlement_date"])
        without_price = tuple(
            NonCompetitive(
                bid_no=bid.reference,
                dealer=bid.dealer,
                amount=bid.amount,
                allotted=bid.allotted,
                outcome=bid.outcome,
                reason=bid.reason,
            )
            for bid in self.bids.values()
            if bid.price_e4 is None and bid.rate_e4 is None
        )
        return AuctionReport(
            id=facts["auction"],
            series=series.id,
            settlement_date=settlement,
            status=self.status,
            target=int(facts["target"]),
            accepted=int(facts.get("amount", 0)),
            unsold=int(facts.get("unsold", 0)),
            cutoff_e4=int(facts.get("cutoff_e4", 0)),
            settled=int(facts.get("settled", 0)),
            paid=int(facts.get("paid", 0)),
            non_competitive=len(without_price),
            rows=tuple(_rows(self.bids.values(), series, settlement, facts, self.places)),
            places=self.places,
            currency=series.currency,
            by_yield=auction_rules(series).by_yield,
            by_rate=any(bid.rate_e4 is not None for bid in self.bids.values()),
            uniform_price=auction_rules(series).uniform_price,
            without_price=without_price,
        )


_BIDS: Final = ("BID", "BID_REVEAL")
"""The transaction types that place a bid: an open one, or the disclosure of a sealed one."""
_STATUS: Final = {
    "AUCTION_CLOSE": "CLOSED",
    "AUCTION_ALLOT": "ALLOTTED",
    "AUCTION_SETTLE": "SETTLED",
}
AUCTION_RECEIPT_TYPES: Final = frozenset(("AUCTION_OPEN", *_BIDS, *_STATUS))


def bid_result(data: Mapping[str, str], number: int) -> int | str | None:
    """A bid's result in a receipt's data: the amount allotted or paid, or the code with which it
    lapsed. None for a bid that was rejected."""
    result = data.get(f"bid.{number}")
    return int(result) if result and result.isdigit() else result


def auction_reports(
    receipts: Iterable[Receipt], decimals: Mapping[str, int] | None = None
) -> list[AuctionReport]:
    """Build a report for each auction in a chain's ordered receipts. ``decimals`` maps each of the
    chain's own currencies to its number of decimal places."""
    auctions: dict[str, _Auction] = {}
    for receipt in receipts:
        if receipt.code != OK:
            continue
        if receipt.type == "AUCTION_OPEN":
            facts = dict(receipt.data)
            currency = facts.get("currency", PKR)
            places = CURRENCIES.get(currency, (decimals or {}).get(currency, 0))
            auctions[facts["auction"]] = _Auction(facts, places)
        elif receipt.type in _BIDS or receipt.type in _STATUS:
            auctions[dict(receipt.data)["auction"]].add(receipt)
    return [auction.report() for auction in auctions.values()]


def _series_of(facts: dict[str, str]) -> Series:
    """Rebuild from receipt data the series terms that pricing needs."""
    return Series(
        id=facts["series"],
        instrument=cast(InstrumentName, facts["instrument"]),
        issue_date=date.fromisoformat(facts["issue_date"]),
        maturity_date=date.fromisoformat(facts["maturity_date"]),
        denomination=1,
        issuer_account="",
        coupon_e4=int(facts["coupon_e4"]),
        currency=facts.get("currency", PKR),
        terms=msgspec.json.decode(facts["terms"], type=Terms)
        if "terms" in facts
        else msgspec.UNSET,
    )


def _rows(
    bids: Iterable[_Bid], series: Series, settlement: date, facts: dict[str, str], places: int
) -> Iterable[BidRow]:
    """Yield a row for each competitive bid, best first. ``facts`` are the receipts' data."""
    # ``ex_coupons`` counts the coupons after the settlement date that the buyers don't get.
    rules, ex_coupons = auction_rules(series), int(facts.get("ex_coupons", 0))
    # Under version 3 of the ledger's rules and later, an auction fixes the buyers' first coupon
    # when it opens. Its receipt then names that coupon, and ``ex_coupons`` follows from it.
    version = RULES_V3 if "first_coupon" in facts else RULES_V2
    if RuleSet(version).coupons_fixed_at_deal:
        past = sum(day <= settlement for day in bonds.coupon_dates(series))
        ex_coupons = int(facts["first_coupon"]) - 1 - past
    accrued_e4 = bonds.accrued_e4(series, settlement, ex_coupons)

    def price_of(quote_e4: int, *, is_rate: bool) -> Fraction:
        """The price for a bid's quote. If the bids set the coupon rate, the price is par."""
        if is_rate and rules.by_yield:
            return bonds.price_at_yield_e4(series, settlement, quote_e4, ex_coupons, version)
        return Fraction(PER_100_E4 if is_rate else quote_e4)

    millions = partial(_in_millions, places=places)
    running = 0
    cum_realised = cum_accrued = Fraction(0)
    weighted = Decimal(0)
    for bid, quote_e4 in _ranked_bids(bids):
        price_e4 = price_of(quote_e4, is_rate=bid.rate_e4 is not None)
        price = Decimal(round_half_up(price_e4 * 100)).scaleb(-6)
        if not rules.by_yield:
            price = price.quantize(RATE_STEP)
        if bid.rate_e4 is None:
            yield_pct = bonds.yield_of(series, settlement, price, ex_coupons)
        else:
            yield_pct = Decimal(bid.rate_e4).scaleb(-4)
        if rules.uniform_price and bid.allotted:
            price_e4 = price_of(int(facts["cutoff_e4"]), is_rate=bid.rate_e4 is not None)
        realised = unrounded_cash_value(bid.sold, price_e4)
        accrued = unrounded_cash_value(bid.sold, accrued_e4)
        # Before rules version 3, the ledger computed accrued interest only at settlement, so that
        # it can differ from the figure above. Show what was really paid.
        if bid.outcome == "SETTLED" and abs(bid.paid - realised - accrued) >= 1:
            accrued = bid.paid - realised
        running += bid.amount
        cum_realised += realised
        cum_accrued += accrued
        weighted = CONTEXT.add(weighted, CONTEXT.multiply(yield_pct, Decimal(bid.amount)))
        yield BidRow(
            bid_no=bid.reference,
            bid_amount_pkr_m=millions(Fraction(bid.amount)),
            bid_price_per_100=price,
            running_total_pkr_m=millions(Fraction(running)),
            realised_pkr_m=millions(realised),
            cum_realised_pkr_m=millions(cum_realised),
            bid_yield_pct=_round_rate(yield_pct),
            wtd_avg_yield_pct=_round_rate(CONTEXT.divide(weighted, Decimal(running))),
            accrued_pkr_m=millions(accrued),
            cum_accrued_pkr_m=millions(cum_accrued),
            realised_final_pkr_m=millions(realised + accrued),
            cum_realised_final_pkr_m=millions(cum_realised + cum_accrued),
            dealer=bid.dealer,
            allotted=bid.allotted,
            paid=bid.paid,
            outcome=bid.outcome,
            reason=bid.reason,
            in_full=bid.sold == bid.amount,
        )


def _ranked_bids(bids: Iterable[_Bid]) -> list[tuple[_Bid, int]]:
    """Return the competitive bids with their quotes: lowest rate, or highest price, first."""
    ranked = []
    for bid in bids:
        if bid.rate_e4 is not None:
            ranked.append((bid, bid.rate_e4, bid.rate_e4))
        elif bid.price_e4 is not None:
            ranked.append((bid, bid.price_e4, -bid.price_e4))
    ranked.sort(key=lambda item: (item[2], item[0].reference, item[0].number))
    return [(bid, quote_e4) for bid, quote_e4, _ in ranked]


def _in_millions(minor: Fraction, places: int) -> Decimal:
    million = 10 ** (6 + places)
    return decimal_of(minor / million).quantize(AMOUNT_STEP, ROUND_HALF_UP)


def _round_rate(percent: Decimal) -> Decimal:
    # The unary plus turns -0.0000 into 0.0000.
    return CONTEXT.plus(percent.quantize(RATE_STEP, ROUND_HALF_UP, CONTEXT))
