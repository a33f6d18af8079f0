"""Draws the HTML report's chart of how much of the *cap* the tokens use, day by day.

The cap is the limit in USD on all issued tokens together. Each token, or class of tokens, is one
*layer* of a stacked area. These count at issue prices. Lines mark each day's peak, the peak of the
tokens' market value, and the cap itself.
"""

import datetime
from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Any, Final

from bokeh.models import DatetimeTickFormatter, Range1d

from chainsim.chain.browse.programme import asset_class_of
from chainsim.chain.browse.programme_history import CapUse, ValueHistory
from chainsim.report.drawing import style
from chainsim.support.text.quantities import percent_up
from chainsim.support.text.scales import spoken
from scenarios.values.units import PPM

MAX_TOKENS: Final = 5
"""Limit on the layers of the chart. More tokens are summed by class, such as bills."""
COLOURS: Final = (style.BLUE, style.VERMILION, style.GREEN, style.PURPLE, style.GREY)
HATCHES: Final = (" ", "/", ".", "\\", "x")
MAX_TICKED_PERCENT: Final = 200
"""A lower axis has a tick for each quarter of the cap; Bokeh chooses those of a higher one."""
DAY_MS: Final = 86_400_000


def plot_cap_use(use: CapUse, market: ValueHistory | None) -> Any:
    """Returns the chart as a Bokeh figure. The layers show the use at the end of each day.
    ``market`` is None if the prices are unknown."""
    peak, days = use.peak, len(use.changes)
    value_cents = market.daily_cents if market else ()
    values = [100 * cents / use.cap_cents for cents in value_cents]
    top = max([100, *values])
    edges = [_ms(peak.first_date) + day * DAY_MS for day in range(days + 1)]
    drawn = style.empty_plot(
        340,
        "% of the cap",
        x_axis_type="datetime",
        x_range=Range1d(edges[0], edges[-1], bounds="auto", min_interval=DAY_MS),
        y_range=(0, 1.15 * top),
        name="cap",
    )
    drawn.xaxis.formatter = DatetimeTickFormatter(days="%Y-%m-%d", months="%Y-%m")
    drawn.xaxis.ticker.desired_num_ticks = 5
    if days <= 5:  # On so short an axis, Bokeh would put ticks at hours instead of days.
        drawn.xaxis.ticker = [edge + DAY_MS // 2 for edge in edges[:-1]]
        drawn.xaxis.major_label_overrides = {
            edge + DAY_MS // 2: str(peak.first_date + datetime.timedelta(day))
            for day, edge in enumerate(edges[:-1])
        }
    if top < MAX_TICKED_PERCENT:
        drawn.yaxis.ticker = list(range(0, MAX_TICKED_PERCENT, 25))
    layers = _cents_by_layer(use)
    _draw_layers(drawn, layers, edges, use.cap_cents)
    peaks = [100 * ppm / PPM for ppm in peak.daily_ppm]
    label = "day's peak at issue prices"
    style.steps(drawn, edges, [*peaks, peaks[-1]], label, style.INK, "solid", name="peaks")
    if values:
        look = {"line_width": 3, "name": "values"}
        style.steps(
            drawn, edges, [*values, values[-1]], "market value", style.INK, "dotted", **look
        )
    ends = [edges[0], edges[-1]]
    drawn.line(ends, [100, 100], line_color=style.RED, line_dash="dashed", line_width=2)
    cap = f"cap: {spoken(use.cap_cents, peak.used.asset)}"
    style.labels(drawn, [(ends[0], 100, cap)], 12, text_color=style.RED, y_offset=-9)
    marks = [("issue", "circle", peak.date, peak.used.minor)]
    if market and market.peak:
        marks.append(("market", "diamond", market.peak.date, market.peak.value.minor))
    for prices, marker, date, cents in marks:
        label = f"peak at {prices} prices: {percent_up(cents, use.cap_cents)}"
        look = {"marker": marker, "size": 10, "color": style.INK, "name": f"{prices} peak"}
        noon = _ms(date) + DAY_MS // 2
        drawn.scatter([noon], [100 * cents / use.cap_cents], legend_label=label, **look)
    _add_daily_tooltips(drawn, use, layers, value_cents, edges)
    style.place_legend(drawn)
    return drawn


def _cents_by_layer(use: CapUse) -> dict[str, list[int]]:
    """Each layer's use of the cap at the end of each day, by the layers' sorted names."""
    counted = {token for changes in use.changes for token, cents in changes.items() if cents}
    layer_of = {
        token: token if len(counted) <= MAX_TOKENS else asset_class_of(use.series[token])
        for token in counted
    }
    layers: dict[str, list[int]] = {name: [] for name in sorted(set(layer_of.values()))}
    cents = Counter[str]()
    for changes in use.changes:
        for token, change in changes.items():
            if change:
                cents[layer_of[token]] += change
        for name, daily_cents in layers.items():
            daily_cents.append(cents[name])
    return layers


def _equal_days(*columns: Sequence[int]) -> Iterator[tuple[int, int]]:
    """Yields each period in which no column of daily values changes, as its first day and the day
    after its last."""
    first = 0
    for _, days in groupby(zip(*columns, strict=True)):
        after = first + len(list(days))
        yield first, after
        first = after


def _draw_layers(
    drawn: Any, layers: dict[str, list[int]], edges: list[int], cap_cents: int
) -> None:
    """Stacks the layers' boxes. ``edges`` has the days' boundaries in milliseconds."""
    boxes: dict[str, list[tuple[int, int, float, float]]] = {name: [] for name in layers}
    for first, after in _equal_days(*layers.values()):
        top = 0.0
        for name, daily_cents in layers.items():
            bottom, top = top, top + 100 * daily_cents[first] / cap_cents
            boxes[name].append((edges[first], edges[after], bottom, top))
    for name, colour, hatch in zip(layers, COLOURS, HATCHES, strict=False):
        source = style.table(("left", "right", "bottom", "top"), boxes[name])
        look = {"fill_color": colour, "fill_alpha": 0.45, "line_color": None, "hatch_alpha": 0.3}
        drawn.quad(source=source, hatch_pattern=hatch, legend_label=name, **look)


def _add_daily_tooltips(
    drawn: Any,
    use: CapUse,
    layers: dict[str, list[int]],
    value_cents: Sequence[int],
    edges: list[int],
) -> None:
    """Gives each day one tooltip at all heights, whose amounts name their prices."""
    amounts = {"peak at market prices": value_cents} if value_cents else {}
    amounts |= {f"{name} at issue prices": daily_cents for name, daily_cents in layers.items()}
    rows = []
    for first, after in _equal_days(use.peak.daily_ppm, *amounts.values()):
        dates = [str(use.peak.first_date + datetime.timedelta(day)) for day in (first, after - 1)]
        period = dates[0] if after == first + 1 else " to ".join(dates)
        share = f"{percent_up(use.peak.daily_ppm[first], PPM)} of the cap"
        texts = [spoken(cents[first], use.peak.used.asset) for cents in amounts.values()]
        rows.append((edges[first], edges[after], period, share, *texts))
    labels = ["day", "peak at issue prices", *amounts]
    # A token's name may not be a valid name of a column.
    columns = [f"text{number}" for number in range(len(labels))]
    source = style.table(("x0", "x1", *columns), rows)
    strips = drawn.vstrip("x0", "x1", source=source, alpha=0, name="days")
    tooltips = [(label, f"@{column}") for label, column in zip(labels, columns, strict=True)]
    style.add_tooltips(drawn, [strips], tooltips)


def _ms(date: datetime.date) -> int:
    """The start of a day on Bokeh's axis, in milliseconds since 1970."""
    return (date - datetime.date(1970, 1, 1)).days * DAY_MS
