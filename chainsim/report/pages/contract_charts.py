"""Draws the HTML report's charts of the contracts' figures over time."""

from math import nan
from typing import Any, Final

from bokeh.models import NumeralTickFormatter

from chainsim.checks.contract_figure import ContractFigure
from chainsim.report.drawing import style
from chainsim.report.pages.backdrop import shade_impaired_service
from chainsim.results.values.summary import RunSummary

MAX_CHARTS: Final = 24
"""Limit on the figures that are drawn; the table lists all."""


def plot_contract_figures(summary: RunSummary) -> list[Any]:
    """A chart for each figure that ever had a value, on one time axis. Figures differ in unit and
    size, so they share no chart."""
    charts: list[Any] = []
    for name, figure in (summary.contract_figures or {}).items():
        if len(charts) < MAX_CHARTS and any(value is not None for _, value in figure.history):
            charts.append(_plot(name, figure, summary))
            charts[-1].x_range = charts[0].x_range
    return charts


def _plot(name: str, figure: ContractFigure, summary: RunSummary) -> Any:
    unit, scale = ("s", 1e6) if figure.kind == "duration" else (figure.full_unit, 1)
    drawn = style.timed(230, unit, summary, title=name, name=name, min_border_left=90)
    drawn.yaxis.formatter = NumeralTickFormatter(format="0,0.[000000]")
    ends_us = [*(at_us for at_us, _ in figure.history[1:]), summary.virtual_time_us]
    corners, levels = [], []
    # Each sample is a level that lasts until the next. NaN leaves a gap where there is no value.
    for (at_us, value), end_us in zip(figure.history, ends_us, strict=True):
        from_s, until_s = style.seconds(at_us), style.seconds(max(at_us, end_us))
        level = nan if value is None else float(value) / scale
        corners += [(from_s, level), (until_s, level)]
        if value is not None:
            levels.append((from_s, until_s, figure.format(value)))
    source = style.table(("x", "y"), corners)
    drawn.line("x", "y", source=source, line_color=style.BLUE, line_width=2)
    if shade_impaired_service(drawn, summary):
        style.place_legend(drawn)
    # A line's tooltip would be that of its nearest corner, so each level gets an invisible strip.
    source = style.table(("x0", "x1", "text"), levels)
    strips = drawn.vstrip("x0", "x1", source=source, alpha=0)
    style.add_tooltips(drawn, [strips], [(name, "@text")], since="@x0")
    return drawn
