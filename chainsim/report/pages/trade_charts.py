"""Draws the HTML report's charts of traded prices, beside the official price at each trade."""

from decimal import Decimal
from typing import Any

from bokeh.models import NumeralTickFormatter

from chainsim.chain.browse.trades import SettledTrade
from chainsim.chain.browse.value_screen import price_text
from chainsim.report.drawing import style
from chainsim.report.pages.trades import ShownTrades, TradeChart
from chainsim.results.values.summary import RunSummary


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
