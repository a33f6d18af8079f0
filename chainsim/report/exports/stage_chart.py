"""Draws the chart of ``run --chart`` for a single run: its loads with stages, over time."""

from collections.abc import Sequence
from pathlib import Path
from typing import Final

from matplotlib.figure import Figure

from chainsim.report.drawing import load_series
from chainsim.report.drawing.figure_files import own_settings, write
from chainsim.results.values.steady_load import ServedLoad
from scenarios.values.units import SECOND_US

PANEL_SIZE: Final = (8, 2.4)
"""The size of each panel, in inches."""


@own_settings()
def draw(loads: Sequence[ServedLoad], target: Path) -> None:
    """Saves the chart in the format of the file's extension. Raises ``Refused``."""
    write(plot_loads(loads), target)


def plot_loads(loads: Sequence[ServedLoad]) -> Figure:
    """Plots the panels of all loads above one time axis."""
    panels = [(load, panel) for load in loads for panel in load_series.panels(load)]
    width, height = PANEL_SIZE
    figure = Figure(figsize=(width, height * len(panels)), layout="constrained")
    rows = figure.subplots(len(panels), 1, sharex=True)
    start_s = min(load.stages[0].from_us for load in loads) / SECOND_US
    for axes, (load, panel) in zip(rows, panels, strict=True):
        if loads[1:]:
            axes.set_title(f"workload[{load.workload}]")
        for line in panel.lines:
            times_s = [at_s - start_s for at_s in line.times_s]
            axes.plot(times_s, line.values, linestyle=line.dash, label=line.name)
        for end_s in load_series.stage_ends_s(load):
            axes.axvline(end_s - start_s, color="grey", linestyle=":")
        axes.set_ylabel(panel.label)
        axes.set_ylim(bottom=0)
        axes.grid(alpha=0.3, axis="y")
        axes.legend()
    rows[-1].set_xlabel("seconds since the load began; a dotted line ends each stage")
    return figure
