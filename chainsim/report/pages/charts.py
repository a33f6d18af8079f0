"""Draws the HTML report's Bokeh charts of waits, heights and views, finality, and throughput.

Each public function takes the data of a run (``Observed``) and returns a figure for ``page``. A
request's *finality* is the time that it took to become final.
"""

from collections import defaultdict
from itertools import chain, cycle
from math import log10
from typing import Any, Final

import numpy as np
from bokeh.layouts import column
from bokeh.models import Range1d, Span

from chainsim.report.drawing import style
from chainsim.report.drawing.style import seconds
from chainsim.report.pages import backdrop
from chainsim.report.replay.observed import Observed

MAX_CURVES: Final = 12
"""More validators than this are drawn as a band between the lowest and the highest."""

MAX_POINTS: Final = 700
"""Limit on points per curve; longer curves are downsampled."""

MAX_DOTS: Final = 4_000
"""Limit on requests in the scatter plot, which keeps the slowest and samples the rest."""


MAX_LABELS: Final = 3
"""Limit on the faults that are named in the chart of waits."""

MARKERS: Final = {
    "answered": ("circle", style.BLUE),
    "refused": ("x", style.VERMILION),
    "no answer: at least this long": ("triangle", style.INK),
}

"""Legend label -> the (shape, colour) of a request's dot in the chart of waits."""


def waits(observed: Observed) -> Any:
    """Plots a dot for each request: when it was planned (x), and how long it waited for a result
    (y). Faults, impaired service and the market's closed hours are shaded behind the dots."""
    requests, summary = observed.requests, observed.summary
    rows = sorted(requests.rows, key=requests.wait_us)
    longest_us = max(1000, requests.wait_us(rows[-1]) if rows else 0)
    if len(rows) > MAX_DOTS:
        # A quarter of the dots are the slowest requests, and the rest are an even sample.
        rows = [*requests.rows[:: -(-len(rows) * 4 // (MAX_DOTS * 3))], *rows[-MAX_DOTS // 4 :]]
    unit, unit_us = style.time_unit(longest_us)
    top = 1.4 * longest_us / unit_us  # with room for the faults' names
    drawn = style.timed(260, f"wait ({unit})", summary, y_range=(-top / 30, top), name="waits")
    impaired = backdrop.shade_impaired_service(drawn, summary)
    if hours := summary.service.hours:
        # Taken in pairs, these edges are the gaps between the market's opening hours.
        edges = [0, *chain(*hours.periods(0, summary.virtual_time_us)), summary.virtual_time_us]
        starts, ends = np.array(edges).reshape(-1, 2).T / 1e6
        drawn.quad(starts, ends, top, 0, color=style.GREY, alpha=0.15, legend_label="market closed")
        # Start the axis shortly before the first opening, impairment or fault.
        starts_us = [span.from_us for span in impaired] + [
            fault.from_us for fault in summary.faults
        ]
        drawn.x_range.start = 0.9 * seconds(min([edges[1] if len(edges) > 2 else 0, *starts_us]))
    faults = backdrop.hatch_faults(drawn, observed, top, legend_label="fault")
    changes = backdrop.mark_settings_changes(drawn, observed, 0, top, legend_label="new settings")
    # Zoom in on the impaired periods, the faults (a box's left and right) and the slowest request.
    if times := [seconds(us) for span in impaired for us in (span.from_us, span.until_us)]:
        times += [time for box in faults for time in box[1:3]] + changes
        _zoom_time_axis(drawn, times + [seconds(row.due_us) for row in rows[-1:]])
    for line, (text, left, *_) in enumerate(faults[:MAX_LABELS]):
        style.labels(drawn, [(left, top, text)], 12, text_baseline="top", y_offset=2 + 14 * line)
    answered, refused, unanswered = MARKERS
    dots = defaultdict(list)
    for row in rows:
        label = answered if row.code in ("OK", "REPEAT") else refused
        if row.open:
            label = unanswered
        dots[label].append((seconds(row.due_us), requests.wait_us(row) / unit_us))
    for label, (marker, colour) in MARKERS.items():
        if dots[label]:
            x, y = np.array(dots[label]).T
            drawn.scatter(x, y, marker=marker, size=7, color=colour, alpha=0.7, legend_label=label)
    if drawn.legend:
        style.place_legend(drawn)
    return drawn


def _zoom_time_axis(drawn: Any, times: list[float]) -> None:
    """Narrows a time axis to the surroundings of ``times``, if they are a small part of it."""
    shown = drawn.x_range
    margin = max(max(times) - min(times), shown.end / 1000)
    if 10 * margin < shown.end:
        shown.start = max(shown.start, min(times) - margin)
        shown.end = min(shown.end, max(times) + margin)
        drawn.xaxis.axis_label = "only the part of the run with impaired service"


def heights(observed: Observed) -> Any:
    """Plots each validator's executed height over time, above a chart of its views."""
    drawn = style.timed(260, "height", observed.summary, name="heights")
    if len(observed.validators) <= MAX_CURVES:
        colours, dashes = cycle(style.SERIES), cycle(style.DASHES)
        for node, points in observed.timeline.heights.items():
            times, values = _steps(points, observed.summary.virtual_time_us)
            style.steps(drawn, times, values, node, next(colours), next(dashes), line_width=1.8)
        style.place_legend(drawn)
    else:
        _draw_height_band(drawn, observed)
    return column(drawn, _views(observed, drawn.x_range), sizing_mode="stretch_width", name="views")


def _steps(points: list[tuple[int, int]], end_us: int) -> tuple[list[float], list[int]]:
    """Downsamples (time, height) points to about ``MAX_POINTS``, and extends the last height to
    ``end_us``. Returns the times in seconds, and the heights."""
    every = -(-len(points) // MAX_POINTS)
    kept = [*points[::every], *points[-1:]]
    times = [seconds(at_us) for at_us, _ in kept]
    return [*times, seconds(end_us)], [*(height for _, height in kept), kept[-1][1]]


def _draw_height_band(drawn: Any, observed: Observed) -> None:
    """Draws the range between the lowest and highest validator height over time."""
    times = np.linspace(0, observed.summary.virtual_time_us, MAX_POINTS)
    rows = []
    for points in observed.timeline.heights.values():
        at = np.array([at_us for at_us, _ in points])
        height = np.array([height for _, height in points])
        rows.append(height[np.searchsorted(at, times, side="right") - 1])
    low, high = np.min(rows, axis=0), np.max(rows, axis=0)
    drawn.varea_step(
        times / 1e6,
        low,
        high,
        step_mode="after",
        fill_color=style.BLUE,
        fill_alpha=0.25,
        legend_label="between",
    )
    style.steps(drawn, times / 1e6, high, "highest", style.BLUE, "solid")
    style.steps(drawn, times / 1e6, low, "lowest", style.VERMILION, "dashed")
    style.place_legend(drawn)


def _views(observed: Observed, x_range: Range1d) -> Any:
    """Plots each validator's view as a row of bars, hatched during a view change."""
    nodes, say = observed.validators, observed.protocol.say
    spans = list(observed.timeline.view_spans(observed.summary.virtual_time_us))
    rows = []
    for node, at_us, end_us, view, active in style.longest(spans):
        place = (nodes.index(node), seconds(at_us), seconds(end_us))
        text = say(f"view {view}" if active else f"waits for view {view}")
        colour = style.SERIES[view % len(style.SERIES)]
        rows.append((*place, text, str(view), " " if active else "/", colour))  # "/" is a hatch
    drawn = style.timed(
        min(70 + 22 * len(nodes), 600),
        say("view"),
        observed.summary,
        x_range=x_range,
        y_range=Range1d(len(nodes) - 0.4, -0.6),
    )
    source = style.table(("y", "left", "right", "text", "view", "hatch", "colour"), rows)
    bars = drawn.hbar(
        y="y",
        left="left",
        right="right",
        height=0.8,
        source=source,
        fill_color="colour",
        fill_alpha=0.3,
        hatch_pattern="hatch",
        hatch_color=style.INK,
        hatch_alpha=0.6,
        line_color="white",
    )
    style.labels(drawn, [(left, y, view) for y, left, _, _, view, *_ in rows], 11)
    style.label_node_rows(drawn, nodes)
    style.add_tooltips(drawn, [bars], [("", "@text")], since="@left")
    return drawn


def plot_finality(observed: Observed) -> Any:
    """Plots finality as a histogram; None if no request became final."""
    took_us, figures = observed.requests.finalities_us, observed.summary.finality_us
    if not took_us or figures.p50 is None or figures.p99 is None:
        return None
    took = np.maximum(took_us, 1) / 1000
    low, high = log10(took.min() * 0.9), log10(took.max() * 1.1)
    counts, edges = np.histogram(took, bins=np.logspace(low, high, 50))
    drawn = style.empty_plot(
        230, "requests", x_axis_type="log", x_axis_label="finality (ms)", name="finality"
    )
    drawn.xaxis.formatter.min_exponent = 6
    quads = drawn.quad(
        left=edges[:-1],
        right=edges[1:],
        bottom=0,
        top=counts,
        fill_color=style.BLUE,
        fill_alpha=0.6,
        line_color="white",
    )
    style.add_tooltips(drawn, [quads], [("requests", "@top"), ("ms", "@left{0.0} to @right{0.0}")])
    drawn.y_range.start = 0
    for name, value, dash, drop in (
        ("p50", figures.p50, "solid", 0),
        ("p99", figures.p99, "dashed", 14),  # a line lower, since the two may be equal
    ):
        x, colour = value / 1000, style.VERMILION
        line = Span(location=x, dimension="height", line_color=colour, line_dash=dash, line_width=2)
        drawn.add_layout(line)
        place = {"text_baseline": "top", "y_offset": drop}
        style.labels(drawn, [(x, int(counts.max()), name)], 12, text_color=colour, **place)
    return drawn


def throughput(observed: Observed) -> Any:
    """Plots how many requests were offered (due to be sent), were sent and became final, per
    second, or per hour if requests are rare."""
    work, rows = observed.workload, observed.requests.rows
    is_rare = 10 * len(rows) < seconds(observed.summary.virtual_time_us)  # under 1 in 10 s
    unit, unit_s = ("hour", 3600) if is_rare else ("second", 1)
    drawn = style.timed(210, f"requests per {unit}", observed.summary, name="throughput")
    # Merge the time bins into at most 80, because single bins are mostly empty.
    merge = max(1, -(-work.bins // 80))
    width = seconds(work.bin_us) * merge
    curves = [
        ("offered", work.counted(row.due_us for row in rows), style.INK, "dotted"),
        ("sent", work.counted(row.sent_us for row in rows), style.VERMILION, "dashed"),
        ("final", work.counted(row.final_us for row in rows), style.BLUE, "solid"),
    ]
    if not observed.summary.transactions.offered:  # the first releases didn't record it
        del curves[0]
    for label, bins, colour, dash in curves:
        rates = [sum(bins[at : at + merge]) * unit_s / width for at in range(0, len(bins), merge)]
        times = [number * width for number in range(len(rates) + 1)]
        style.steps(drawn, times, [*rates, rates[-1]], label, colour, dash, line_width=2)
    drawn.y_range.start = 0
    style.place_legend(drawn)
    return drawn
