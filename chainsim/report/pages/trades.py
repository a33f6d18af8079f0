"""Builds the HTML report's list of trades, and its charts of their prices.

A *market* is the trades of one token in one currency. The *official* price is the token's current
price, which sales by its issuer and fixings set, and which trades don't move.
"""

from collections import defaultdict, deque
from collections.abc import Sequence
from decimal import Decimal
from itertools import batched
from math import ceil
from typing import Any, Final, NamedTuple

from bokeh.models import NumeralTickFormatter

from chainsim.chain import lookup
from chainsim.chain.browse.layout import Section, TableRow
from chainsim.chain.browse.source import Source
from chainsim.chain.browse.token_values import price_of, usd_price_of
from chainsim.chain.browse.trades import SettledTrade
from chainsim.chain.browse.value_screen import price_text
from chainsim.chain.browse.wording import link, money, when
from chainsim.report.drawing import style
from chainsim.results.values.summary import RunSummary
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


def plot_trades(shown: ShownTrades | None, summary: RunSummary) -> list[Any]:
    """A chart for each market, on one time axis."""
    if shown is None:
        return []
    # The blocks of a deployment may be timed from long before the run that was measured.
    end_us = max(chart.trades[-1].time_us for chart in shown.charts)
    options = (
        {"x_range": (0, 1.01 * style.seconds(end_us))} if end_us > summary.virtual_time_us else {}
    )
    plots = [_plot(chart, shown.official, summary, options) for chart in shown.charts]
    for plot in plots[1:]:
        plot.x_range = plots[0].x_range
    return plots


def _plot(
    chart: TradeChart,
    official: dict[SettledTrade, Decimal],
    summary: RunSummary,
    options: dict[str, Any],
) -> Any:
    title = chart.series
    if len(chart.trades) < chart.total:
        title += f": the highs and lows of {chart.total:,} trades"
    label = f"price in {chart.currency}"
    drawn = style.timed(260, label, summary, title=title, min_border_left=90, **options)
    drawn.yaxis.formatter = NumeralTickFormatter(format="0,0.[0000]")
    marks = [
        (style.seconds(trade.time_us), float(official[trade]))
        for trade in chart.trades
        if trade in official
    ]
    if marks:
        look = {"marker": "dash", "size": 14, "line_width": 2, "color": style.INK}
        source = style.table(("x", "y"), marks)
        drawn.scatter(
            "x", "y", source=source, legend_label="official price", name="official", **look
        )
    rows = [
        (style.seconds(trade.time_us), float(trade.price), _tooltip(trade))
        for trade in chart.trades
    ]
    source = style.table(("x", "y", "text"), rows)
    look = {"size": 7, "color": style.BLUE, "fill_alpha": 0.5}
    dots = drawn.scatter("x", "y", source=source, legend_label="trade", name="traded", **look)
    style.add_tooltips(drawn, [dots], [("trade", "@text")], time="@x")
    style.place_legend(drawn)
    return drawn


def _tooltip(trade: SettledTrade) -> str:
    deal = f"{trade.buyer} buys {trade.quantity.major:,f} from {trade.seller}"
    return f"{deal} at {price_text(trade.price)}"
