"""Plots latency against throughput, for runs of one scenario at several rates of load.

The *offered* rate is what clients send, and the rate *served* what the network completes. A
``RunRow`` has one run's measurements, and its ``point`` is its combination of settings.
"""

from collections.abc import Sequence
from typing import Any, Final

from matplotlib.figure import Figure

from chainsim.report.drawing.figure_files import escape_for_matplotlib
from chainsim.studies.planning.medians import (
    any_run_fell_behind,
    group_by_point,
    median_figure,
    median_served_rate,
)
from chainsim.studies.planning.setting_labels import headings, labels
from chainsim.studies.planning.variation import Point, RunRow
from scenarios.tables.metrics import LOAD_PERCENTILES

PANELS: Final = ("p50", "p99")
"""The latency percentile of each panel."""


def rate_label(rows: Sequence[RunRow]) -> str:
    """The unit of an axis with the rates of the runs' steady load."""
    has_trades = any(row.load and row.load.transactions_each > 1 for row in rows)
    return "trades a second" if has_trades else "transactions a second"


def plot_latency(figure: Figure, rows: Sequence[RunRow]) -> None:
    """Draws a panel for each percentile, with one line for each combination of the other settings.
    The rate is the last setting of each run."""
    lines: dict[Point, list[list[RunRow]]] = {}
    for point, runs in group_by_point(rows).items():
        lines.setdefault(point[:-1], []).append(runs)
    # Name each line after its other settings, as in "protocol qbft, loss 0.05".
    names = [""]
    if others := rows[0].settings[:-1]:
        pairs = (zip(headings(others), values, strict=True) for values in labels(list(lines)))
        names = [escape_for_matplotlib(", ".join(map(" ".join, pair))) for pair in pairs]
    panels = figure.subplots(len(PANELS), 1, sharex=True)
    for axes, percentile in zip(panels, PANELS, strict=True):
        for name, groups in zip(names, lines.values(), strict=True):
            _plot_line(axes, name, groups, LOAD_PERCENTILES[percentile])
        axes.set_ylabel(f"{percentile}: seconds until final")
        axes.set_xlim(left=0)
        axes.set_ylim(bottom=0)
        axes.grid(alpha=0.3)
    if any_run_fell_behind(rows):
        panels[0].plot([], [], "o", color="grey", markerfacecolor="white", label="falls behind")
    if panels[0].get_legend_handles_labels()[0]:
        panels[0].legend()
    panels[-1].set_xlabel(f"served: {rate_label(rows)}")
    if unknown := sum(median_served_rate(runs) is None for runs in group_by_point(rows).values()):
        figure.suptitle(f"Settings left out, because requests stayed open: {unknown}")


def _plot_line(axes: Any, label: str, groups: list[list[RunRow]], name: str) -> None:
    """Plots the latency metric ``name`` against the rate served, with one marker for each group.
    A group is the runs of all seeds at one offered rate. A marker is hollow if the network fell
    behind."""
    rates, seconds, hollow = [], [], []
    for runs in sorted(
        groups, key=lambda seeds: seeds[0].load.offered_per_hour if seeds[0].load else 0
    ):
        served, latency = median_served_rate(runs), median_figure(name, runs)
        if served is not None and latency is not None:
            rates.append(served / 3600)
            seconds.append(latency.value / 1_000_000)
            hollow.append(any_run_fell_behind(runs))
    (line,) = axes.plot(rates, seconds, marker="o", label=label)
    hollow_at = [index for index, is_hollow in enumerate(hollow) if is_hollow]
    axes.plot(
        rates, seconds, "o", color=line.get_color(), markerfacecolor="white", markevery=hollow_at
    )
