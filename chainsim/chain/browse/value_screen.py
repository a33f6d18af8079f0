"""Lays out the prices, yields and market values of tokens, for the pages of a stored chain.

In a ``Section``, a column whose name begins with ">" is right-aligned.
"""

from collections.abc import Iterator, Sequence
from decimal import Decimal

from chainsim.chain.browse.layout import Section
from chainsim.chain.browse.token_values import PLACES, TokenValue, total_value
from chainsim.chain.browse.wording import cut, link
from chainsim.support.text.prose import first_few
from nodes.ledger.conventions.currencies import USD


def total_text(values: Sequence[TokenValue]) -> str:
    """The sum of some market values in words, which admit it if some are unknown."""
    total = total_value(values)
    if total is None:
        return "unknown"
    bound = "" if all(value.market_value for value in values) else "at least "
    return f"{bound}{total.major:,f} {USD}"


def price_text(price: Decimal) -> str:
    """A price with four decimals. One that would read as zero gets an exponent."""
    return f"{price:.1e}" if 0 < price < PLACES else f"{price:,.4f}"


def official_price_text(value: TokenValue) -> str:
    """A token's current price, and beside it the price in USD from which it was converted."""
    if value.price is None:
        return "unknown"
    text = f"{price_text(value.price)} {value.price_currency or ''}".rstrip()
    return f"{text} ({price_text(value.usd_price)} {USD})" if value.usd_price else text


def value_cells(value: TokenValue) -> tuple[str, str, str]:
    """The texts of the price, the yield and the market value."""
    return (
        official_price_text(value),
        "-" if value.yield_percent is None else f"{value.yield_percent:,f} %",
        f"{value.market_value.major:,f} {USD}" if value.market_value else "unknown",
    )


def values_section(title: str, values: Sequence[TokenValue], limit: int | None) -> Section:
    """The table of some tokens' prices, yields and market values."""
    shown, omitted = cut(values, limit)
    rows = [(link(value.quantity.asset, "asset"), *value_cells(value)) for value in shown]
    return Section(title, rows, ("token", ">price", ">yield", ">market value"), omitted)


def unknown_value_remarks(values: Sequence[TokenValue]) -> Iterator[str]:
    """Says why any market values are unknown."""
    unknown = [value for value in values if value.market_value is None]
    if unpriced := [value.quantity.asset for value in unknown if value.price is None]:
        yield f"There has been no price of {', '.join(first_few(unpriced))}."
    if unrated := [value.quantity.asset for value in unknown if value.price is not None]:
        yield f"There has been no dollar rate (per_usd) to value {', '.join(first_few(unrated))}."
