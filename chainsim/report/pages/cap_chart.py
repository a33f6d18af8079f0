"""Draws the HTML report's chart of how much of the *cap* the tokens use, day by day.

The cap is the limit in USD on all issued tokens together. Each token, or class of tokens, is one
*layer* of a stacked area. These count at issue prices. Lines mark each day's peak, the peak of the
tokens' market value, and the cap itself.
"""

import datetime
from collections import Counter
from collections.abc import Sequence
from typing import Any, Final

from bokeh.models import DatetimeTickFormatter, HoverTool, Range1d

from chainsim.chain.browse.programme import asset_class_of
from chainsim.chain.browse.programme_history import CapUse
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


def plot_cap_use(use: CapUse, daily_value_cents: Sequence[int]) -> Any:
    """Returns the chart as a Bokeh figure. The layers show the use at the end of each day.
    ``daily_value_cents`` has each day's highest market value, if it is known."""
    peak, days = use.peak, len(use.changes)
    values = [100 * cents / use.cap_cents for cents in daily_value_cents]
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
    layers = []
    for (name, boxes), colour, hatch in zip(
        _layers(use, edges).items(), COLOURS, HATCHES, strict=False
    ):
        source = style.table(("left", "right", "bottom", "top", "text"), boxes)
        look = {"fill_color": colour, "fill_alpha": 0.45, "line_color": None, "hatch_alpha": 0.3}
        layers.append(drawn.quad(source=source, hatch_pattern=hatch, legend_label=name, **look))
    drawn.add_tools(HoverTool(renderers=layers, tooltips="@text", **style.HOVER))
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
    label = f"peak: {percent_up(peak.used.minor, use.cap_cents)} at issue prices"
    if values:
        label += f", {percent_up(max(daily_value_cents), use.cap_cents)} at market prices"
    noon = _ms(peak.date) + DAY_MS // 2
    drawn.scatter([noon], [max(peaks)], size=8, color=style.INK, legend_label=label)
    style.place_legend(drawn)
    return drawn


def _layers(use: CapUse, edges: list[int]) -> dict[str, list[tuple[int, int, float, float, str]]]:
    """For each layer, its boxes as (left, right, bottom, top, tooltip). A box lasts until the next
    day on which the use of the cap changes. ``edges`` has the days' boundaries in milliseconds."""
    counted = {token for changes in use.changes for token, cents in changes.items() if cents}
    layer_of = {
        token: token if len(counted) <= MAX_TOKENS else asset_class_of(use.series[token])
        for token in counted
    }
    layers: dict[str, list[tuple[int, int, float, float, str]]] = {
        name: [] for name in sorted(set(layer_of.values()))
    }
    starts = [day for day, changes in enumerate(use.changes) if changes]
    cents = Counter[str]()
    for day, until in zip(starts, [*starts[1:], len(use.changes)], strict=True):
        for token, change in use.changes[day].items():
            if change:
                cents[layer_of[token]] += change
        top, date = 0.0, use.peak.first_date + datetime.timedelta(day)
        for name, boxes in layers.items():
            bottom, top = top, top + 100 * cents[name] / use.cap_cents
            text = f"{name}: {spoken(cents[name], use.peak.used.asset)} from the end of {date}"
            boxes.append((edges[day], edges[until], bottom, top, text))
    return layers


def _ms(date: datetime.date) -> int:
    """The start of a day on Bokeh's axis, in milliseconds since 1970."""
    return (date - datetime.date(1970, 1, 1)).days * DAY_MS
