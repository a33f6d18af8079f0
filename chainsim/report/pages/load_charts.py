"""Draws the HTML report's Bokeh charts of a run's staged loads, message traffic and CPU load."""

from typing import Any, Final

import numpy as np
from bokeh.layouts import column
from bokeh.models import BasicTicker, ColorBar, LinearColorMapper, Range1d, Span

from chainsim.report.drawing import load_series, style
from chainsim.report.drawing.style import Strokes, seconds
from chainsim.report.replay.observed import Observed

WORK: Final = ("sign", "verify", "execute")


def stages(observed: Observed) -> list[Any]:
    """Plots the rates, the backlog and the latency of each load with stages, on one time axis."""
    loads = [load for load in observed.summary.load.steady if load.stages]
    if not loads:
        return []
    first_us = min(load.stages[0].from_us for load in loads)
    shown = Range1d(seconds(first_us), seconds(max(load.curve[-1].until_us for load in loads)))
    plots = []
    for load in loads:
        of_load = f" of workload[{load.workload}]" if loads[1:] else ""
        for panel in load_series.panels(load):
            drawn = style.timed(
                210, panel.label, observed.summary, x_range=shown, min_border_left=70
            )
            for line in panel.lines:
                drawn.line(
                    line.times_s,
                    np.array(line.values),
                    legend_label=line.name + of_load,
                    line_color=style.BLUE if line.dash == "solid" else style.VERMILION,
                    line_dash=line.dash,
                    line_width=2,
                )
            for end_s in load_series.stage_ends_s(load):
                drawn.add_layout(Span(location=end_s, dimension="height", line_dash="dotted"))
            drawn.y_range.start = 0
            style.place_legend(drawn)
            plots.append(drawn)
    return plots


def traffic(observed: Observed) -> Any:
    """Plots the number of messages sent by type; None if there were none."""
    by_type = observed.summary.messages.by_type
    strokes = Strokes(observed.protocol)
    kinds = strokes.ordered(by_type)
    if not kinds:
        return None
    drawn = style.empty_plot(
        60 + 26 * len(kinds), "", y_range=kinds[::-1], tools="", x_axis_label="messages sent"
    )
    drawn.toolbar_location = None
    rows = [(kind, by_type[kind], strokes.of(kind).colour) for kind in kinds]
    source = style.table(("type", "sent", "colour"), rows)
    drawn.hbar(
        y="type", right="sent", height=0.7, source=source, color="colour", alpha=0.5, name="bars"
    )
    style.labels(drawn, [(by_type[kind], kind, f"{by_type[kind]:,}") for kind in kinds], 12)
    drawn.x_range = Range1d(0, max(by_type.values()) * 1.12)
    drawn.xaxis.formatter.use_scientific = False
    drawn.ygrid.grid_line_color = None
    return drawn


def cpu(observed: Observed) -> Any:
    """Plots each validator's CPU time by kind of work, and its utilisation over time."""
    nodes, work = list(observed.validators), observed.workload.work
    rows = [(node, *map(seconds, work.get(node, [0, 0, 0]))) for node in nodes]
    drawn = style.empty_plot(
        min(90 + 24 * len(nodes), 700),
        "",
        y_range=nodes[::-1],
        tools="",
        x_axis_label="CPU work (s of virtual time)",
        name="cpu",
    )
    drawn.toolbar_location = None
    bars = drawn.hbar_stack(
        list(WORK),
        y="node",
        height=0.7,
        source=style.table(("node", *WORK), rows),
        color=[style.VERMILION, style.BLUE, style.GREEN],
        fill_alpha=0.65,
        hatch_pattern=["/", " ", "x"],
        hatch_color="white",
        line_color="white",
        legend_label=list(WORK),
    )
    style.add_tooltips(drawn, bars, [("$name", "@$name{0.000} s"), ("node", "@node")])
    drawn.x_range.start = 0
    drawn.ygrid.grid_line_color = None
    style.place_legend(drawn)
    return column(drawn, _plot_cpu_heat_map(observed), sizing_mode="stretch_width")


def _plot_cpu_heat_map(observed: Observed) -> Any:
    """Plots a heat map of CPU utilisation, with a row for each validator and time to the right."""
    work = observed.workload
    nodes = observed.validators
    empty = [0] * work.bins
    share = np.array([work.busy.get(node, empty) for node in nodes], dtype=np.float32)
    share = np.minimum(share * (100 / work.bin_us), 100)
    top = max(float(share.max(initial=0)), 1.0)
    drawn = style.timed(
        min(80 + 22 * len(nodes), 620),
        "",
        observed.summary,
        y_range=Range1d(len(nodes) - 0.5, -0.5),
    )
    mapper = LinearColorMapper(palette=_shades(), low=0, high=top)
    image = drawn.image(
        [share],
        x=0,
        y=-0.5,
        dw=seconds(work.bin_us * work.bins),
        dh=len(nodes),
        color_mapper=mapper,
        origin="bottom_left",  # row 0 lies at the lowest y, which this axis has on top
        anchor="bottom_left",
    )
    style.label_node_rows(drawn, nodes)
    bar = ColorBar(
        color_mapper=mapper,
        ticker=BasicTicker(desired_num_ticks=4),
        title="busy %",
        width=10,
        title_text_font=style.FONT,
        major_label_text_font=style.FONT,
    )
    drawn.add_layout(bar, "right")
    style.add_tooltips(drawn, [image], [("busy", "@image{0.0} %")], at="$x")
    return drawn


def _shades() -> list[str]:
    """A palette from white to dark blue that stays readable in greyscale."""
    mixed = np.linspace((247, 250, 252), (8, 48, 107), 64).round().astype(int)
    return [f"#{red:02x}{green:02x}{blue:02x}" for red, green, blue in mixed]
