"""The colours and Bokeh helpers that all charts of the HTML report share.

The colours are safe for colour-blind readers, and each is paired with a dash or hatch. Helpers take
the Bokeh figure that they draw on as ``drawn``.
"""

from collections.abc import Iterable, Sequence
from typing import Any, Final

from bokeh.core.properties import value
from bokeh.models import (
    AdaptiveTicker,
    BasicTickFormatter,
    ColumnDataSource,
    CompositeTicker,
    CustomJSHover,
    CustomJSTickFormatter,
    FixedTicker,
    HoverTool,
    NoOverlap,
    Range1d,
)
from bokeh.plotting import figure

from chainsim.results.values.service.periods import State
from chainsim.results.values.summary import RunSummary
from consensus.declaration import Declaration
from scenarios.values.units import HOUR_US, MINUTE_US, SECOND_US

INK: Final = "#1f2933"
MUTED: Final = "#52606d"
GRID: Final = "#e4e7eb"

BLUE: Final = "#0072b2"
VERMILION: Final = "#d55e00"
GREEN: Final = "#00785a"
PURPLE: Final = "#a23b86"
SKY: Final = "#2b8cc4"
BROWN: Final = "#7a5c00"
RED: Final = "#b00020"
VIOLET: Final = "#5b3a9e"
GREY: Final = "#6b7785"

SERIES: Final = (BLUE, VERMILION, GREEN, PURPLE, BROWN, VIOLET, RED, SKY, GREY, INK)
DASHES: Final = {
    "solid": "",
    "dashed": "6 4",
    "dotted": "2 3",
    "dotdash": "2 3 6 3",
    "dashdot": "6 3 2 3",
}
"""The SVG dash array for each Bokeh dash name."""

STATES: Final[dict[State, str]] = {
    "serving": "#bfe3cf",
    "unknown": "#cbd2d9",
    "saturated": "#f0e442",
    "stalled": "#56b4e9",
    "changing-leader": "#e08a00",
    "no-leader": "#7a1f5c",
    "no-quorum": "#a8001d",
}
"""The colour of each state of the network's service."""
FAULT: Final = {"fill_color": RED, "fill_alpha": 0.05, "hatch_pattern": "/", "hatch_color": RED}

HOVER: Final[dict[str, Any]] = {"point_policy": "follow_mouse", "visible": False}
"""The options of every tooltip. It needs no button in the toolbar, which is short of room."""

FONT: Final = "system-ui, sans-serif"

WRAPPING_LEGEND: Final = """
.bk-grid { display: flex !important; flex-wrap: wrap; gap: 0 14px !important; }
.bk-grid { width: max-content; max-width: var(--frame-width); }
.bk-label { white-space: normal !important; }
"""
"""The style sheet that wraps a legend to the frame's width, which ``layout.js`` sets."""

UNPRINTED: Final = "@media print { :host { visibility: hidden !important; } }"
"""The style sheet of a toolbar, which the page's own sheet can't reach."""

MAX_BOXES: Final = 3_000
"""Limit on boxes of one kind per figure, so that flapping faults can't bloat the page."""


class Stroke:
    """The line style of one message type."""

    def __init__(self, colour: str, dash: str, width: float = 1.2) -> None:
        self.colour, self.dash, self.width = colour, dash, width


class Strokes:
    """Line styles for a protocol's message types, in the order of a transaction's path."""

    def __init__(self, protocol: Declaration) -> None:
        votes = [vote.TYPE for vote in protocol.votes]
        changes = zip(protocol.changes, ("solid", "dashed"), strict=False)
        self._known: Final[dict[str, Stroke]] = {
            "request": Stroke(SKY, "dashed"),
            protocol.proposal.TYPE: Stroke(VERMILION, "solid", 2.2),
            **{vote: Stroke(BLUE, "solid") for vote in votes[:-1]},
            votes[-1]: Stroke(GREEN, "solid"),
            "reply": Stroke(PURPLE, "dashed"),
            "checkpoint": Stroke(BROWN, "dotdash"),
            **{kind.TYPE: Stroke(RED, dash, 2.2) for kind, dash in changes},
            "status": Stroke(GREY, "dotted"),
            "certified-batch": Stroke(VIOLET, "dotdash"),
            **{kind.TYPE: Stroke(VIOLET, "dotted") for kind in protocol.others},
        }

    def of(self, kind: str) -> Stroke:
        """The line style of a message type; unknown types share a default."""
        return self._known.get(kind, Stroke(INK, "dashdot"))

    def ordered(self, kinds: Iterable[str]) -> list[str]:
        """Sorts message types in protocol order, with unknown ones last, by name."""
        kinds = frozenset(kinds)
        return [kind for kind in self._known if kind in kinds] + sorted(kinds - self._known.keys())


def empty_plot(height: int, label: str, **options: Any) -> Any:
    """An empty figure as wide as the page, with ``label`` on its y axis."""
    tools = options.pop("tools", "xpan,xwheel_zoom,box_zoom,reset")
    drawn = figure(
        height=height,
        sizing_mode="stretch_width",
        tools=tools,
        toolbar_location="right",
        y_axis_label=label,
        min_border_right=14,
        **options,
    )
    drawn.toolbar.logo = None
    drawn.toolbar.stylesheets = [UNPRINTED]
    drawn.outline_line_color = None
    drawn.grid.grid_line_color = GRID
    # An axis leaves out the labels for which a narrow window has no room.
    drawn.xaxis.major_label_policy = NoOverlap(min_distance=10)
    drawn.yaxis.major_label_policy = NoOverlap(min_distance=0)
    for axis in drawn.axis:
        if isinstance(axis.formatter, BasicTickFormatter):
            axis.formatter.use_scientific = False
        axis.axis_line_color = GRID
        axis.major_tick_line_color = axis.minor_tick_line_color = GRID
        axis.axis_label_text_font = axis.major_label_text_font = FONT
        axis.axis_label_text_font_style = "normal"
        axis.axis_label_text_color = axis.major_label_text_color = MUTED
        axis.axis_label_text_font_size = axis.major_label_text_font_size = "12px"
    return drawn


def timed(height: int, label: str, summary: RunSummary, **options: Any) -> Any:
    """Returns an empty figure whose x axis is the run's virtual time in seconds. That time may skip
    weekends and holidays, so a datetime axis won't do; ``page.js`` adds the dates as labels."""
    if "x_range" not in options:
        span_s = max(seconds(summary.virtual_time_us), 0.001)
        bounds = (-0.01 * span_s, 1.01 * span_s)
        options["x_range"] = Range1d(*bounds, bounds=bounds, min_interval=1e-5)
    drawn = empty_plot(height, label, **options)
    # ``runClock`` is an object that page.js defines.
    drawn.xaxis.formatter = CustomJSTickFormatter(code="return runClock.tick(index, ticks)")
    if summary.clock.is_real:
        # The axis shows clock times, so put ticks at round seconds, minutes, hours and days.
        drawn.xaxis.ticker = CompositeTicker(
            tickers=[
                AdaptiveTicker(max_interval=0.5),
                AdaptiveTicker(
                    base=60, mantissas=[1, 5, 15, 30], min_interval=1, max_interval=1800
                ),
                AdaptiveTicker(base=24, mantissas=[1, 3, 6], min_interval=3600, max_interval=21600),
                AdaptiveTicker(min_interval=86400),
            ]
        )
    return drawn


def time_unit(us: float) -> tuple[str, int]:
    """Returns (name, length in µs) of the largest unit that fits at least three times in ``us``."""
    units = (("hours", HOUR_US), ("minutes", MINUTE_US), ("seconds", SECOND_US))
    return next((unit for unit in units if us >= 3 * unit[1]), ("ms", 1000))


def place_legend(drawn: Any) -> None:
    """Puts the legend above the plot; clicking an entry hides its series."""
    legends = drawn.legend
    legends.location = "left"
    legends.orientation = "horizontal"
    legends.click_policy = "hide"
    legends.border_line_color = None
    legends.label_text_font = FONT
    legends.label_text_font_size = "12px"
    legends.label_text_color = INK
    legends.padding = 0
    legends.margin = 2
    legends.stylesheets = [WRAPPING_LEGEND]
    drawn.add_layout(legends[0], "above")


def longest(intervals: list[Any]) -> list[Any]:
    """Returns the ``MAX_BOXES`` longest of the (label, start, end, …) intervals, in their order."""
    if len(intervals) <= MAX_BOXES:
        return intervals
    order = sorted(range(len(intervals)), key=lambda n: intervals[n][1] - intervals[n][2])
    return [intervals[number] for number in sorted(order[:MAX_BOXES])]


def table(names: tuple[str, ...], rows: Sequence[tuple[Any, ...]]) -> ColumnDataSource:
    """Transposes rows into the named columns of a Bokeh data source."""
    return ColumnDataSource({name: [row[n] for row in rows] for n, name in enumerate(names)})


def labels(drawn: Any, rows: Sequence[tuple[Any, Any, str]], size: int, **options: Any) -> None:
    """Draws a label, ``size`` pixels high, to the right of each point in ``rows`` of (x, y, text).

    Only the browser knows how much room there is. So ``layout.js`` rewrites the columns ``shown``
    (the text, or nothing) and ``shift`` (in pixels), such that no label is cut or covers another.
    """
    source = table(("x", "y", "label", "shown", "shift"), [(*row, row[2], 4) for row in rows])
    options = {"text_color": INK, "text_baseline": "middle", **options}
    # Without ``value``, Bokeh would take the font's name for the name of a data column.
    font = {"text_font": value(FONT), "text_font_size": f"{size}px"}
    drawn.text("x", "y", "shown", x_offset="shift", source=source, name="labels", **font, **options)


def steps(drawn: Any, x: Any, y: Any, label: str, colour: str, dash: str, **options: Any) -> None:
    """Draws a step curve with a legend entry."""
    drawn.step(x, y, mode="after", legend_label=label, line_color=colour, line_dash=dash, **options)


def label_node_rows(drawn: Any, nodes: Sequence[str]) -> None:
    """Labels the y axis with a node for each row, as far as they fit."""
    step = -(-len(nodes) * 14 // 560)  # rounded up; a label takes 14 of about 560 pixels
    drawn.yaxis.ticker = FixedTicker(ticks=list(range(0, len(nodes), step)))
    drawn.yaxis.major_label_overrides = dict(enumerate(nodes))
    drawn.grid.grid_line_color = None


def add_tooltips(
    drawn: Any, renderers: list[Any], tooltips: list[tuple[str, str]], **times: str
) -> None:
    """Adds tooltips to the given renderers; ``times`` maps labels to fields with points in time."""
    tooltips = tooltips + [(label, f"{field}{{custom}}") for label, field in times.items()]
    tool = HoverTool(renderers=renderers, tooltips=tooltips, **HOVER)
    time = CustomJSHover(code="return runClock.exact(value)")
    tool.formatters = dict.fromkeys(times.values(), time)
    drawn.add_tools(tool)


def seconds(us: int) -> float:
    """Converts microseconds to seconds."""
    return us / 1_000_000
