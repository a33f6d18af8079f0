"""Values quantities of tokens at their current prices.

A *token* or *series* is one bond, bill or commodity. ``CurrentPrices`` derives its price from the
chain's transactions, beginning with the series' opening price.
"""

import datetime
from collections.abc import Mapping, Sequence
from decimal import ROUND_HALF_UP, Decimal
from fractions import Fraction
from pathlib import Path
from typing import Final

import msgspec

from chainsim.chain import lookup
from chainsim.chain.browse.statement_values import Amount
from chainsim.chain.database import Database
from chainsim.results.storage import run_folder
from nodes.ledger.conventions.currencies import USD
from nodes.ledger.genesis import Genesis
from nodes.ledger.instruments.pricing import UNIT_E4, decimal_of
from nodes.ledger.outcomes.current_prices import FOLLOWED_TYPES, CurrentPrices

PLACES: Final = Decimal("0.0001")
MAX_PRICE_PLACES: Final = 10


class TokenValue(msgspec.Struct, frozen=True, kw_only=True):
    """A quantity of a token at its current price, on the ledger's last business day."""

    quantity: Amount
    """The face value, or the quantity of a commodity."""
    date: datetime.date
    """That business day."""
    price: Decimal | None
    """For debt, the price per 100 of face value, without accrued interest. For a commodity, that of
    one unit; None if it has had none."""
    price_currency: str | None
    """The currency of a commodity's price; None for debt."""
    yield_percent: Decimal | None
    """The yield to maturity; None for a commodity, and from maturity on."""
    market_value: Amount | None
    """The value in USD at the latest exchange rate; None if the price or the rate is unknown."""
    usd_price: Decimal | None = None
    """A commodity's price as it was stated in USD, if ``price`` is converted from that."""


def dollars(cents: int) -> Amount:
    """An amount of USD."""
    return Amount(cents, Decimal(f"{cents}E-2"), USD)


def prices_in_scenario(path: Path) -> dict[str, Decimal] | None:
    """The prices that a stored scenario states for its series; None if it can't be read."""
    from consensus.declaring.lookup import without_users_code
    from scenarios import loader
    from scenarios.errors import ScenarioErrors
    from scenarios.plan.context import stated_prices

    overrides = loader.stored_chain_overrides(run_folder.rules_version(path.parent))
    try:
        with without_users_code():
            return stated_prices(loader.load(str(path), overrides, stored=True))
    except ScenarioErrors:
        return None


def stored_prices(
    database: Database, genesis: Genesis, stated: Mapping[str, Decimal]
) -> CurrentPrices:
    """The prices after the last block of a chain that lacks none."""
    prices = CurrentPrices(genesis, stated)
    for receipt in lookup.accepted(database, FOLLOWED_TYPES):
        if receipt.body:
            prices.note(receipt.body, receipt.data.items())
    return prices


def price_of(prices: CurrentPrices, series: str) -> Decimal | None:
    """A series' current price, with four decimal places or as many more as it has."""
    price_e4 = prices.price_e4(series)
    if price_e4 is None:
        return None
    price = round(decimal_of(Fraction(price_e4, UNIT_E4)), MAX_PRICE_PLACES)
    return price.quantize(PLACES) if price == price.quantize(PLACES) else price.normalize()


def usd_price_of(prices: CurrentPrices, series: str) -> Decimal | None:
    """A commodity's current price in USD; None unless it was stated in USD."""
    quote = prices.quote(series)
    return Decimal(f"{quote.usd_price_e4}E-4") if quote and quote.usd_price_e4 else None


def yield_of(prices: CurrentPrices, series: str) -> Decimal | None:
    """A series' current yield in percent, rounded to four decimal places."""
    exact = prices.yield_pct(series)
    # Adding zero turns the -0.0000 of a tiny negative yield into 0.0000.
    return None if exact is None else exact.quantize(PLACES, ROUND_HALF_UP) + 0


def token_value(prices: CurrentPrices, quantity: Amount, home_currency: str) -> TokenValue | None:
    """Values a quantity of an asset; None if the asset is cash."""
    series = prices.series.get(quantity.asset)
    if series is None:
        return None
    cents = prices.value_cents(series.id, quantity.minor) if quantity.minor else 0
    return TokenValue(
        quantity=quantity,
        date=prices.today,
        price=price_of(prices, series.id),
        price_currency=home_currency if series.metal else None,
        yield_percent=yield_of(prices, series.id),
        market_value=None if cents is None else dollars(cents),
        usd_price=usd_price_of(prices, series.id)
        if series.metal and home_currency != USD
        else None,
    )


def total_value(values: Sequence[TokenValue]) -> Amount | None:
    """The sum of the market values that are known; None if only the unknown ones could count."""
    known = [value.market_value.minor for value in values if value.market_value]
    if len(known) < len(values) and not any(known):
        return None
    return dollars(sum(known))
