"""Plots throughput and finality against the values of a varied setting."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from statistics import median
from typing import Any, Final

from matplotlib.figure import Figure

from chainsim.report.figure_files import write
from chainsim.runs.setting_labels import labels
from chainsim.runs.variation import Row

HOUR_S: Final = 3600
SECOND_US: Final = 1_000_000
SIZE: Final = (8, 6)
"""Inches."""
RATES: Final = (
    ("offered", "offered_per_hour"),
    ("sent", "sent_per_hour"),
    ("final", "final_per_hour"),
)
TIMES: Final = (("median", "finality_p50"), ("99th percentile", "finality_p99"))


def draw(rows: Sequence[Row], target: Path) -> None:
    """Saves the chart in the format of the file's extension, with medians over seeds."""
    points = list(dict.fromkeys(row.point for row in rows))
    tick_labels = [", ".join(values) for values in labels(points)]
    groups = [[row for row in rows if row.point == point] for point in points]
    figure = Figure(figsize=SIZE, layout="constrained")
    above, below = figure.subplots(2, 1, sharex=True)
    for name, field in RATES:
        values = [[getattr(row, field) for row in runs] for runs in groups]
        _line(above, tick_labels, name, values, HOUR_S)
    for name, metric in TIMES:
        values = [[row.metrics.get(metric) for row in runs] for runs in groups]
        _line(below, tick_labels, name, values, SECOND_US)
        _mark(below, tick_labels, groups, metric)
    above.set_ylabel("transactions a second")
    below.set_ylabel("seconds until final")
    below.set_xlabel(", ".join(setting.partition("=")[0] for setting in points[0]))
    for axes in (above, below):
        axes.set_ylim(bottom=0)
        axes.grid(alpha=0.3)
        axes.legend()
    write(figure, target)


def _line(
    axes: Any, tick_labels: list[str], name: str, values: Sequence[Sequence[int | None]], unit: int
) -> None:
    """Plots the median over the runs of each setting, with a gap where no run has a value."""
    known = [[value for value in several if value is not None] for several in values]
    heights = [median(several) / unit if several else float("nan") for several in known]
    axes.plot(tick_labels, heights, marker="o", label=name)


def _mark(axes: Any, tick_labels: list[str], groups: list[list[Row]], metric: str) -> None:
    """Adds an upward arrow where pending requests make the plotted value a lower bound."""
    for name, runs in zip(tick_labels, groups, strict=True):
        if any(metric in row.rising for row in runs):
            height = median(row.metrics[metric] for row in runs if metric in row.metrics)
            axes.annotate(
                "still open",
                (name, height / SECOND_US),
                xytext=(0, 14),
                textcoords="offset points",
                ha="center",
                arrowprops={"arrowstyle": "<-"},
            )
