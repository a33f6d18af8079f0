"""Lays out the prices at which tokens have traded, for ``show`` and the report.

In a ``Section``, a column whose name begins with ">" is right-aligned.
"""

from collections.abc import Sequence
from decimal import Decimal
from typing import Final

from chainsim.chain.browse.layout import Section, TableRow
from chainsim.chain.browse.token_values import TokenValue
from chainsim.chain.browse.trades import TradedPrices
from chainsim.chain.browse.value_screen import official_price_text, price_text
from chainsim.chain.browse.wording import cut, link

BARS: Final = "▁▂▃▄▅▆▇█"

type Traded = Sequence[tuple[TradedPrices, TokenValue | None]]
"""The traded prices of some tokens, each with its token's official value if that is known."""


def traded_sections(traded: Traded, limit: int | None, *, with_charts: bool) -> list[Section]:
    """The table of traded prices beside the official ones, and their charts; empty without any."""
    shown, omitted = cut(traded, limit)
    if not shown:
        return []
    rows = [_row(prices, value) for prices, value in shown]
    columns = ("token", ">official", ">last trade", ">low", ">high", ">trades")
    sections = [Section("Traded prices", rows, columns, omitted)]
    charts = [(prices.last.quantity.asset, _chart(prices)) for prices, _ in shown if with_charts]
    if charts := [(token, chart) for token, chart in charts if chart]:
        title = f"Trades in order, from the low ({BARS[0]}) to the high ({BARS[-1]})"
        sections.append(Section(title, charts))
    return sections


def _row(prices: TradedPrices, value: TokenValue | None) -> TableRow:
    last = prices.last
    return (
        link(last.quantity.asset, "asset"),
        official_price_text(value) if value else "unknown",
        f"{price_text(last.price)} {last.cash.asset}",
        price_text(prices.low),
        price_text(prices.high),
        f"{prices.count:,}",
    )


def _chart(prices: TradedPrices) -> str:
    """A bar for each sampled trade; empty if all trades had the same price."""
    span: Decimal = prices.high - prices.low
    if not span:
        return ""
    levels = (round((price - prices.low) * (len(BARS) - 1) / span) for price in prices.samples)
    return "".join(BARS[level] for level in levels)
