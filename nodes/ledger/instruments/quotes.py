"""Derives a token's price, yield and value on any day from its latest quote.

A *quote* is a price or a yield as it was stated for one day, for example by an auction. A *series*
is one bond, bill or commodity token. Until the next quote:

- A commodity keeps its price, in the currency in which that was stated.
- A bond keeps its clean price (without accrued interest).
- Debt without coupons, such as a bill, keeps the yield of its price, and so rises to par.
- Debt that was quoted as a yield keeps that yield.

Prices of debt are per 100 of face value. Those of a commodity are per unit, in the home currency.
Names that end in ``_e4`` are scaled by 10,000. ``closed`` has the market's weekend and holidays.
"""

import datetime
from decimal import Decimal
from fractions import Fraction
from typing import NamedTuple, Protocol

import msgspec

from nodes.ledger.conventions.closed_days import ClosedDays
from nodes.ledger.instruments import bonds
from nodes.ledger.instruments.metals import UNITS_PER_OUNCE
from nodes.ledger.instruments.presets import conventions
from nodes.ledger.instruments.pricing import (
    FOR_DISPLAY,
    FOR_LEDGER,
    PER_100_E4,
    UNIT_E4,
    decimal_of,
    round_half_up,
)
from nodes.ledger.instruments.schedule import ex_coupons
from nodes.ledger.values.records import FxFix, PriceFix, Series
from nodes.ledger.versions import LATEST_RULES

type PriceE4 = Fraction | int
"""A price in ten-thousandths. One that follows from a yield may have more decimal places."""


class PriceQuote(msgspec.Struct, frozen=True):
    """A price or else a yield in percent, for delivery on ``date``."""

    date: datetime.date
    price_e4: PriceE4 | None = None
    yield_e4: int | None = None
    usd_price_e4: int | None = None
    """A commodity's price in US dollars, if it was stated so. ``price_e4`` is then its equivalent
    in the home currency, which ``at_rate`` updates."""

    def at_rate(self, per_usd: Fraction | None) -> PriceQuote | None:
        """The quote when a US dollar costs ``per_usd`` of the home currency, if known. Returns
        None for a price in dollars whose equivalent has never been known."""
        if self.usd_price_e4 is None:
            return self
        if per_usd is None:
            return None if self.price_e4 is None else self
        price_e4 = self.usd_price_e4 * per_usd
        return msgspec.structs.replace(self, price_e4=price_e4)


class Cash(NamedTuple):
    """An amount of a currency, in minor units."""

    currency: str
    amount: int


class Currencies(Protocol):
    """What a valuation needs of a chain's genesis: its home currency, and the minor units."""

    @property
    def currency(self) -> str: ...
    def minor_per_unit(self, currency: str) -> int: ...


def fixing_at_rate(fixing: PriceFix, rate: FxFix | None) -> PriceFix:
    """A commodity's fixing, with any dollar price converted at the home currency's ``rate``."""
    if fixing.usd_price_e4 is msgspec.UNSET or rate is None:
        return fixing
    price_e4 = round_half_up(fixing.usd_price_e4 * rate.per_usd)
    return msgspec.structs.replace(fixing, price_e4=max(price_e4, 1))


def price_on(series: Series, quote: PriceQuote, day: datetime.date, closed: ClosedDays) -> PriceE4:
    """The price for delivery on ``day``, without accrued interest.

    Debt is at par from its maturity on, and has the price of its issue date before that date. A
    price that follows from a yield is rounded to the series' ``price_decimals``.
    """
    if not series.metal and day >= series.maturity_date:
        return PER_100_E4
    day = max(day, series.issue_date)
    if quote.yield_e4 is not None:
        ex = ex_coupons(series, closed, day)
        return bonds.price_at_yield_e4(series, day, quote.yield_e4, ex, LATEST_RULES)
    assert quote.price_e4 is not None
    if series.metal or conventions(series).coupon_type != "zero":
        return quote.price_e4
    yield_pct = yield_on(series, quote, day, closed)
    if yield_pct is None or day == max(quote.date, series.issue_date):
        return quote.price_e4
    return bonds.rounded_price_e4(series, bonds.clean_price(series, day, yield_pct))


def yield_on(
    series: Series, quote: PriceQuote, day: datetime.date, closed: ClosedDays
) -> Decimal | None:
    """The yield in percent for delivery on ``day``. It is None for a commodity, for debt that has
    matured, and for a price that no yield gives."""
    if series.metal or day >= series.maturity_date:
        return None
    if quote.yield_e4 is not None:
        return Decimal(quote.yield_e4).scaleb(-4)
    assert quote.price_e4 is not None
    # A coupon bond's yield is only shown, while that of other debt gives its later prices.
    accuracy = FOR_DISPLAY
    if conventions(series).coupon_type == "zero":
        day, accuracy = quote.date, FOR_LEDGER
    day = max(day, series.issue_date)
    price = decimal_of(Fraction(quote.price_e4, UNIT_E4))
    try:
        return bonds.yield_of(series, day, price, ex_coupons(series, closed, day), accuracy)
    except ValueError:
        return None


def value_of(genesis: Currencies, series: Series, quantity: int, price_e4: PriceE4) -> Cash:
    """The value of ``quantity`` minor units at a price, rounded as the ledger rounds a payment."""
    if series.metal:
        minor = genesis.minor_per_unit(genesis.currency)
        return Cash(genesis.currency, commodity_value(quantity, price_e4, minor))
    return Cash(series.currency, bonds.cash_value(series, quantity, price_e4))


def commodity_value(quantity: int, price_e4: PriceE4, minor_per_unit: int) -> int:
    """The value of ``quantity`` minor units of a commodity, in minor units of the price's
    currency."""
    return round_half_up(Fraction(quantity * price_e4 * minor_per_unit, UNITS_PER_OUNCE * UNIT_E4))


def cost_of(
    genesis: Currencies,
    closed: ClosedDays,
    series: Series,
    quantity: int,
    price_e4: PriceE4,
    day: datetime.date,
) -> Cash:
    """What a buyer pays for delivery on ``day``: the ``value_of``, with accrued interest."""
    return value_of(genesis, series, quantity, price_e4 + accrued_on(series, closed, day))


def accrued_on(series: Series, closed: ClosedDays, day: datetime.date) -> PriceE4:
    """The interest per 100 of face value that a buyer owes for delivery on ``day``."""
    # No interest accrues outside the life of a series.
    if series.metal or not series.issue_date <= day < series.maturity_date:
        return 0
    return bonds.accrued_e4(series, day, ex_coupons(series, closed, day))
