"""Follows a chain's transactions to know each token's current price, and its value in US dollars.

The current price of a *series* (a bond, bill or commodity token) comes from its latest *quote*:

- the series' price in the genesis, or else par for debt;
- the cut-off of an auction that accepts a bid, from the auction's close;
- the price of a fixed-price sale, from its first delivery;
- a *fixing*, which is the central bank's PRICE_FIX.

A chain that continues a retired one, its *predecessor*, begins with the quotes in that one's state.

Trades set no price. ``nodes.ledger.instruments.quotes`` derives a day's price from a quote. Plans
pass this module the transactions that they expect to succeed, and reports those that did. Names
that end in ``_e4`` are scaled by 10,000.
"""

import datetime
from collections.abc import Iterable, Iterator, Mapping
from decimal import Decimal
from fractions import Fraction
from operator import attrgetter, itemgetter
from typing import Final, NamedTuple

from msgspec import UNSET
from msgspec.structs import asdict, replace

from nodes.ledger import transactions as tx
from nodes.ledger.conventions.currencies import USD
from nodes.ledger.genesis import Genesis
from nodes.ledger.instruments import quotes
from nodes.ledger.instruments.presets import conventions
from nodes.ledger.instruments.pricing import PER_100_E4, round_half_up, to_e4
from nodes.ledger.instruments.quotes import PriceE4, PriceQuote
from nodes.ledger.instruments.registry import auction_rules, awaits_coupon
from nodes.ledger.issuance.auction import settlement_date
from nodes.ledger.issuance.series import series_from_body
from nodes.ledger.servicing.coupons import with_rate_fixing
from nodes.ledger.store import kinds
from nodes.ledger.store.kinds import Entries, decode_entry
from nodes.ledger.store.state import closed_days, of_kind
from nodes.ledger.values.exchange_rates import DOLLAR_RATE
from nodes.ledger.values.records import Series

PRICING_TYPES: Final = ("PRICE_FIX", "AUCTION_OPEN", "AUCTION_CLOSE", "OFFER_OPEN", "OFFER_SETTLE")
"""The transaction types that set a price, or open a sale which does."""
FOLLOWED_TYPES: Final = frozenset(
    ("DAY_OPEN", "HOLIDAYS_ADD", "FX_FIX", "RATE_FIX", "SERIES_DEFINE", *PRICING_TYPES)
)
"""The transaction types that ``CurrentPrices.note`` needs; it ignores all others."""
FIXING_BODIES: Final = (tx.FxFixing, tx.PriceFixing, tx.RateFixing)
"""Those among them that set a price, an exchange rate or a floating coupon's rate."""
ANNOUNCING_BODIES: Final = (tx.SeriesDefine, tx.AuctionOpen, tx.OfferOpen)
"""Those among them that change no value yet."""


def priced_name(series: Series) -> str:
    """The name under which a series is quoted. All series of one commodity share their price."""
    return _commodity_name(series.metal) if series.metal else series.id


def has_open_terms(series: Series) -> bool:
    """Whether a transaction can change the terms from which a series' prices and interest follow.
    Other changes, of its tax rates or its limits on holders, affect no price."""
    if series.metal:
        return False
    return awaits_coupon(series) or conventions(series).coupon_type == "floating"


def _commodity_name(metal: str) -> str:
    return f"metal:{metal}"


class _OpenAuction(NamedTuple):
    series: Series
    """The series at the opening, whose terms convert the bids' yields to prices."""
    settlement_date: datetime.date
    has_rate_bids: bool = False
    """Whether a predecessor's state says that the bids are rates. The series may already have the
    coupon that they set."""


def _sales(entries: Entries) -> Iterator[tuple[datetime.date, tx.Body]]:
    """Yield dated transactions that set prices as a state's fixed-price offers did."""
    for _, offer in of_kind(entries, kinds.OFFER):
        if offer.buyback or offer.status == "CANCELLED":
            continue
        day, face = offer.settlement_date, tx.Money(offer.series, offer.size)
        yield (
            day,
            tx.OfferOpen(id=offer.id, amount=face, price_e4=offer.price_e4, settlement_date=day),
        )
        if offer.served:
            yield day, tx.OfferSettle(offer=offer.id)


def _latest_fixings(entries: Entries) -> Iterator[tuple[datetime.date, tx.Body]]:
    """Yield the latest price fixing of each commodity, bond and bill in a state, with its date."""
    for key, price in of_kind(entries, kinds.PRICE):
        if key == (kinds.PRICE, price.metal):  # The other keys hold the prices of past days.
            yield price.date, tx.PriceFixing(**asdict(price))
    for (_, series), debt in of_kind(entries, kinds.DEBT_PRICE):
        yield debt.date, tx.PriceFixing(series=series, **asdict(debt))


class CurrentPrices:
    """The prices and exchange rates after the transactions that have been noted so far."""

    def __init__(self, genesis: Genesis, stated: Mapping[str, Decimal] | None = None) -> None:
        """``stated`` has the scenario's ``price`` of each series. Only a genesis before rules
        version 13 lacks those."""
        self._genesis: Final = genesis
        self._opening_e4: Final = {id_: to_e4(price) for id_, price in (stated or {}).items()}
        self._opening_e4.update(genesis.prices or ())
        self._opening_usd_e4: Final = dict(genesis.usd_prices or ())
        self.today = genesis.first_business_day
        self.closed = genesis.closed
        self.series: Final = {series.id: series for series in genesis.series}
        self._latest: Final[dict[str, PriceQuote]] = {}
        """The latest quote that a transaction has set, by ``priced_name``."""
        fixings = sorted(genesis.fx_fixes, key=lambda fixing: fixing.date)
        self._rates: Final = {fix.currency or genesis.currency: fix.per_usd for fix in fixings}
        self._auctions: Final[dict[str, _OpenAuction]] = {}
        self._offers: Final[dict[str, tx.OfferOpen]] = {}
        """The fixed-price sales that have delivered nothing yet."""
        if genesis.predecessor:
            self._inherit(Entries(decode_entry(*entry) for entry in genesis.predecessor.entries))

    def _inherit(self, entries: Entries) -> None:
        """Take the holidays, rates and quotes from a predecessor's last state.

        That state has the days of its fixings and sales, but not their order within a day. There, a
        fixing counts as the latest.
        """
        self.closed = closed_days(self._genesis, entries.get(kinds.HOLIDAYS))
        rates = (rate for _, rate in of_kind(entries, kinds.FX))
        for rate in sorted(rates, key=attrgetter("date")):
            self._rates[rate.currency or self._genesis.currency] = rate.per_usd
        steps: list[tuple[datetime.date, tx.Body]] = []
        for _, auction in of_kind(entries, kinds.AUCTION):
            self._auctions[auction.id] = _OpenAuction(
                self.series[auction.series], auction.settlement_date, auction.by_rate
            )
            if auction.status != "OPEN":
                close = tx.AuctionClose(
                    auction=auction.id, cutoff_e4=auction.cutoff_e4, amount=auction.amount
                )
                steps.append((auction.date, close))
        steps += _sales(entries)
        steps += _latest_fixings(entries)
        for _, body in sorted(steps, key=itemgetter(0)):
            self.note(body)

    def note(self, body: tx.Body, data: Iterable[tuple[str, str]] = ()) -> str:
        """Take account of a successful transaction, with its receipt's ``data`` if it has run.
        Returns the ``priced_name`` for which it sets a quote, or else ""."""
        match body:
            case tx.DayOpen():
                self.today = body.date
            case tx.HolidaysAdd():
                self.closed = self.closed.union(body.dates)
            case tx.FxFixing():
                self._rates[body.currency or self._genesis.currency] = body.per_usd
            case tx.SeriesDefine():
                self.series[body.id] = series_from_body(body)
            case tx.RateFixing() if body.series in self.series:
                self.series[body.series] = with_rate_fixing(self.series[body.series], body)
            case tx.AuctionOpen() if body.series in self.series:
                day = settlement_date(body, self.today, self.closed)
                self._auctions[body.id] = _OpenAuction(self.series[body.series], day)
            case tx.OfferOpen() if not body.buyback and body.amount.asset in self.series:
                self._offers[body.id] = body
            case tx.PriceFixing():
                name = _commodity_name(body.metal) if body.metal else body.series or ""
                yield_e4 = None if body.yield_e4 is UNSET else body.yield_e4
                price_e4, usd_price_e4 = body.price_e4 or None, body.usd_price_e4 or None
                return self._set(name, PriceQuote(body.date, price_e4, yield_e4, usd_price_e4))
            case tx.AuctionClose() if body.auction in self._auctions:
                return self._close_auction(body)
            case tx.OfferSettle() if body.offer in self._offers and ("settled", "0") not in data:
                return self._deliver_offer(self._offers.pop(body.offer))
        return ""

    def _set(self, name: str, quote: PriceQuote) -> str:
        self._latest[name] = quote
        return name

    def _close_auction(self, close: tx.AuctionClose) -> str:
        series, day, has_rate_bids = self._auctions.pop(close.auction)
        if not close.amount:
            return ""
        rules = auction_rules(series)
        price_e4: PriceE4 = close.cutoff_e4
        if rules.by_yield:
            cutoff = PriceQuote(day, yield_e4=close.cutoff_e4)
            price_e4 = quotes.price_on(series, cutoff, day, self.closed)
        elif rules.sets_coupon and (has_rate_bids or not series.coupon_e4):
            # The bids were coupon rates. The cut-off becomes the coupon, and the winners pay par.
            self.series[series.id] = replace(self.series[series.id], coupon_e4=close.cutoff_e4)
            price_e4 = PER_100_E4
        return self._set(series.id, PriceQuote(day, price_e4))

    def _deliver_offer(self, offer: tx.OfferOpen) -> str:
        series = self.series[offer.amount.asset]
        if series.metal and series.currency != self._genesis.currency:
            return ""  # A commodity is quoted in the home currency, and this price is in another.
        day, quote = offer.settlement_date, self.quote(series.id)
        current_e4 = quotes.price_on(series, quote, day, self.closed) if quote else None
        if current_e4 is not None and round_half_up(Fraction(current_e4)) == offer.price_e4:
            return ""  # A sale at the current price leaves a quoted yield in force.
        return self._set(priced_name(series), PriceQuote(day, offer.price_e4))

    def quote(self, id_: str) -> PriceQuote | None:
        """The latest quote of a series, at the latest exchange rate. It is None for a commodity
        that has had no price, or only one in US dollars while the home currency has no rate."""
        quote = self._latest.get(priced_name(self.series[id_])) or self.opening_quote(id_)
        return quote.at_rate(self.per_usd(self._genesis.currency)) if quote else None

    def opening_quote(self, id_: str) -> PriceQuote | None:
        """The quote of a series before any issue or fixing. One in US dollars needs ``at_rate``."""
        if usd_price_e4 := self._opening_usd_e4.get(id_):
            return PriceQuote(self._genesis.first_business_day, usd_price_e4=usd_price_e4)
        price_e4 = self._opening_e4.get(id_, None if self.series[id_].metal else PER_100_E4)
        return PriceQuote(self._genesis.first_business_day, price_e4) if price_e4 else None

    def price_e4(self, id_: str) -> PriceE4 | None:
        """Today's price of a series, without accrued interest; None if it has no quote."""
        quote = self.quote(id_)
        return quotes.price_on(self.series[id_], quote, self.today, self.closed) if quote else None

    def yield_pct(self, id_: str) -> Decimal | None:
        """Today's yield of a series in percent; None if it has none."""
        quote = self.quote(id_)
        return quotes.yield_on(self.series[id_], quote, self.today, self.closed) if quote else None

    def per_usd(self, currency: str) -> Fraction | None:
        """The latest rate of a currency, in units for a US dollar; None if it has had none."""
        return DOLLAR_RATE if currency == USD else self._rates.get(currency)

    def value(self, id_: str, quantity: int) -> tuple[str, int] | None:
        """Today's value of ``quantity`` minor units of a series without accrued interest, as the
        currency of its price and minor units of that. It is None if the price is unknown."""
        values = self._values(id_, [quantity])
        return None if values is None else values[0]

    def value_with_interest(self, id_: str, quantity: int) -> tuple[str, int] | None:
        """The ``value`` with the interest that has accrued, as a buyer would pay it today."""
        series, price_e4 = self.series[id_], self.price_e4(id_)
        if series.metal or price_e4 is None:
            return self.value(id_, quantity)
        return quotes.cost_of(self._genesis, self.closed, series, quantity, price_e4, self.today)

    def _values(self, id_: str, quantities: Iterable[int]) -> list[tuple[str, int]] | None:
        series, quote = self.series[id_], self.quote(id_)
        if quote is None:
            return None
        if usd_e4 := quote.usd_price_e4:
            return [
                (USD, quotes.commodity_value(quantity, usd_e4, minor_per_unit=100))
                for quantity in quantities
            ]
        price_e4 = quotes.price_on(series, quote, self.today, self.closed)
        return [quotes.value_of(self._genesis, series, each, price_e4) for each in quantities]

    def value_cents(self, id_: str, quantity: int) -> int | None:
        """Today's value of ``quantity`` minor units of a series, in US cents and without accrued
        interest. It is None if the price or the exchange rate is unknown."""
        value = self.value(id_, quantity)
        return None if value is None else self.in_cents(*value)

    def values_cents(self, id_: str, quantities: Iterable[int]) -> list[int] | None:
        """The ``value_cents`` of several quantities. It derives the price, which is slow, once."""
        values = self._values(id_, quantities)
        if values is None:
            return None
        cents = [self.in_cents(*value) for value in values]
        known = [each for each in cents if each is not None]
        return known if len(known) == len(cents) else None

    def in_cents(self, currency: str, amount: int) -> int | None:
        """Convert minor units of a currency to US cents; None if the exchange rate is unknown."""
        if currency == USD:
            return amount
        per_usd = self.per_usd(currency)
        if per_usd is None:
            return None
        minor = self._genesis.minor_per_unit(currency)
        return round_half_up(Fraction(100 * amount, per_usd * minor))
