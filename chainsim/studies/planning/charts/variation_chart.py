"""Draws the chart of ``run --vary``, with one point for each combination of the varied settings.

By default, it shows throughput and finality (the wait until a transaction is final). A varied rate
gets ``latency_chart`` instead, and varied cash or credit gets ``liquidity_chart``.
"""

from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

from matplotlib.figure import Figure

from chainsim.report.drawing.figure_files import escape_for_matplotlib, own_settings, write
from chainsim.studies.planning.charts.latency_chart import plot_latency, rate_label
from chainsim.studies.planning.charts.liquidity_chart import plot_liquidity
from chainsim.studies.planning.medians import (
    group_by_point,
    has_served_rate,
    in_business_currency,
    median_figure,
    median_served_rate,
)
from chainsim.studies.planning.setting_labels import labels
from chainsim.studies.planning.variation import RunRow
from scenarios.tables.metrics import METRICS

SIZE: Final = (8, 6)
"""Figure size in inches."""
PANELS: Final = {
    "load": ("transactions a second", 3600),
    "finality": ("seconds until final", 1_000_000),
}
"""A group of metrics (``Metric.row``) -> the label of its panel's axis, and the divisor that
converts its values (per hour, or microseconds) to that unit."""


@own_settings()
def draw(rows: Sequence[RunRow], target: Path, *, by_rate: bool = False) -> None:
    """Saves the chart in the format of the file's extension, with medians over seeds. ``by_rate``
    is for runs whose last varied setting is the rate of the load."""
    figure = Figure(figsize=SIZE, layout="constrained")
    if by_rate:
        plot_latency(figure, rows)
    elif rows[0].varies_liquidity and rows[0].money.assets:
        plot_liquidity(figure, in_business_currency(rows))
    else:
        _plot_load(figure, rows)
    write(figure, target)


def _plot_load(figure: Figure, rows: Sequence[RunRow]) -> None:
    points = group_by_point(rows)
    tick_labels = [escape_for_matplotlib(", ".join(values)) for values in labels(list(points))]
    groups = list(points.values())
    panels = figure.subplots(len(PANELS), 1, sharex=True)
    for axes, panel in zip(panels, PANELS, strict=True):
        label, unit = PANELS[panel]
        if panel == "load" and has_served_rate(rows):
            _plot_served_lines(axes, tick_labels, groups)
            label = rate_label(rows)
        else:
            for name, metric in METRICS.items():
                if metric.row == panel and metric.has_column:
                    _line(axes, tick_labels, groups, name, unit)
        axes.set_ylabel(label)
        axes.set_ylim(bottom=0)
        axes.grid(alpha=0.3)
        axes.legend()
    paths = ", ".join(setting.path for setting in rows[0].settings)
    panels[-1].set_xlabel(escape_for_matplotlib(paths))


def _plot_served_lines(axes: Any, ticks: list[str], groups: list[list[RunRow]]) -> None:
    """Plots the rate that clients offered, and the rate that the network served."""
    offered = [runs[0].load.offered_per_hour if runs[0].load else None for runs in groups]
    for label, rates in (("offered", offered), ("served", map(median_served_rate, groups))):
        heights = [float("nan") if per_hour is None else per_hour / 3600 for per_hour in rates]
        axes.plot(ticks, heights, marker="o", label=label)


def _line(axes: Any, ticks: list[str], groups: list[list[RunRow]], name: str, unit: int) -> None:
    """Plots a figure's median over the runs of each setting, with a gap where no run has it, and an
    upward arrow where it is a lower bound."""
    medians = [median_figure(name, runs) for runs in groups]
    heights = [median.value / unit if median else float("nan") for median in medians]
    axes.plot(ticks, heights, marker="o", label=METRICS[name].label)
    for tick, height, median in zip(ticks, heights, medians, strict=True):
        if median and median.at_least:
            axes.annotate(
                "at least (still open)",
                (tick, height),
                xytext=(0, 14),
                textcoords="offset points",
                ha="center",
                arrowprops={"arrowstyle": "<-"},
            )
