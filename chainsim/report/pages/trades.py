"""Reads the trades that the HTML report lists and draws.

A *market* is the trades of one token in one currency. The *official* price is the token's current
price, which sales by its issuer and fixings set, and which trades don't move.
"""

from collections import defaultdict, deque
from collections.abc import Sequence
from decimal import Decimal
from itertools import batched
from math import ceil
from typing import Final, NamedTuple

from chainsim.chain import lookup
from chainsim.chain.browse.layout import Section, TableRow
from chainsim.chain.browse.source import Source
from chainsim.chain.browse.token_values import price_of, usd_price_of
from chainsim.chain.browse.trades import SettledTrade
from chainsim.chain.browse.value_screen import price_text
from chainsim.chain.browse.wording import link, money, when
from nodes.ledger.conventions.currencies import USD
from nodes.ledger.outcomes.current_prices import FOLLOWED_TYPES, CurrentPrices

MAX_LISTED: Final = 200
"""Limit on the trades in the list."""
MAX_CHARTS: Final = 6
"""Limit on the markets that are drawn."""
MAX_POINTS: Final = 2_000
"""Limit on the trades in one chart."""


class TradeChart(NamedTuple):
    """The trades that the chart of one market shows."""

    series: str
    currency: str
    trades: Sequence[SettledTrade]
    total: int
    """The number of all the market's trades."""


class ShownTrades(NamedTuple):
    """All that the report shows of single trades."""

    listing: Section
    charts: Sequence[TradeChart]
    undrawn: int
    """The number of markets that have no chart."""
    official: dict[SettledTrade, Decimal]
    """The official price after each drawn trade's block, if there is one in its currency."""


def read_trades(source: Source) -> ShownTrades | None:
    """Reads the trades of an open chain; None if it has none."""
    trades = source.trades.trades
    if not trades:
        return None
    markets = defaultdict(list)
    for trade in trades:
        markets[trade.quantity.asset, trade.cash.asset].append(trade)
    busiest = sorted(markets.items(), key=lambda market: -len(market[1]))[:MAX_CHARTS]
    charts = [TradeChart(*market, thinned(own), len(own)) for market, own in busiest]
    drawn = [trade for chart in charts for trade in chart.trades]
    official = _official_prices(source, drawn)
    return ShownTrades(_listing(source, trades), charts, len(markets) - len(charts), official)


def thinned(trades: Sequence[SettledTrade]) -> Sequence[SettledTrade]:
    """At most about ``MAX_POINTS`` of a market's trades, in order. Each stretch of trades keeps its
    cheapest and its dearest, so that no outlier is lost, and the last trade stays too."""
    if len(trades) <= MAX_POINTS:
        return trades
    kept = {len(trades) - 1}
    for stretch in batched(range(len(trades)), ceil(2 * len(trades) / MAX_POINTS), strict=False):
        by_price = sorted(stretch, key=lambda index: trades[index].price)
        kept.update((by_price[0], by_price[-1]))
    return [trades[index] for index in sorted(kept)]


def _official_prices(source: Source, trades: Sequence[SettledTrade]) -> dict[SettledTrade, Decimal]:
    if source.missing_blocks or source.stated_prices is None:
        return {}
    prices = CurrentPrices(source.genesis, source.stated_prices)
    pending = deque(lookup.accepted(source.database, FOLLOWED_TYPES))
    known: dict[tuple[str, str], Decimal | None] = {}  # Pricing a bond from its yield is slow.
    official = {}
    for trade in sorted(trades, key=lambda trade: trade.height):
        while pending and pending[0].height <= trade.height:
            receipt = pending.popleft()
            if receipt.body:
                prices.note(receipt.body, receipt.data.items())
                known.clear()
        market = trade.quantity.asset, trade.cash.asset
        if market not in known:
            known[market] = _price_in(prices, *market, source.genesis.currency)
        if (price := known[market]) is not None:
            official[trade] = price
    return official


def _price_in(prices: CurrentPrices, id_: str, currency: str, home: str) -> Decimal | None:
    """A series' official price, if it is stated in this currency."""
    series = prices.series[id_]
    if currency == (home if series.metal else series.currency):
        return price_of(prices, id_)
    return usd_price_of(prices, id_) if currency == USD else None


def _listing(source: Source, trades: Sequence[SettledTrade]) -> Section:
    """The table of the latest trades, the newest first."""
    latest = trades[-MAX_LISTED:]
    columns = ("block", "block time", ">price", ">quantity", ">paid", "seller", "buyer")
    has_contracts = any(trade.contract for trade in latest)
    is_one_day = source.date(0) == source.date(source.end_us)
    rows: list[TableRow] = []
    for trade in reversed(latest):
        row: TableRow = (
            link(trade.height, "block"),
            source.moment(trade.time_us)[1] if is_one_day else when(source, trade.time_us),
            price_text(trade.price),
            money(source, trade.quantity),
            money(source, trade.cash),
            source.parties.get(trade.seller) or trade.seller,
            source.parties.get(trade.buyer) or trade.buyer,
        )
        rows.append((*row, trade.contract) if has_contracts else row)
    headings = (*columns, "contract") if has_contracts else columns
    return Section("Trades, the newest first", rows, headings, len(trades) - len(latest))
