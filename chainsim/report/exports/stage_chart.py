"""Draws the chart of ``run --chart`` for a single run: its loads with stages, over time."""

from collections.abc import Sequence
from pathlib import Path
from typing import Final

from matplotlib.figure import Figure

from chainsim.report.drawing import load_series
from chainsim.report.drawing.figure_files import own_settings, write
from chainsim.results.values.steady_load import ServedLoad
from scenarios.values.units import SECOND_US

SIZE: Final = (8, 6)
"""The size for each load, in inches."""


@own_settings()
def draw(loads: Sequence[ServedLoad], target: Path) -> None:
    """Saves the chart in the format of the file's extension. Raises ``Refused``."""
    width, height = SIZE
    figure = Figure(figsize=(width, height * len(loads)), layout="constrained")
    rows = figure.subplots(2 * len(loads), 1, sharex=True).reshape(-1, 2)
    start_s = min(load.stages[0].from_us for load in loads) / SECOND_US
    for load, pair in zip(loads, rows, strict=True):
        times_s = [at_s - start_s for at_s in load_series.times_s(load)]
        if loads[1:]:
            pair[0].set_title(f"workload[{load.workload}]")
        for axes, panel in zip(pair, load_series.panels(load), strict=True):
            for (name, values), dash in zip(panel.lines.items(), ("--", "-"), strict=True):
                axes.plot(times_s, values, dash, label=name)
            for end_s in load_series.stage_ends_s(load):
                axes.axvline(end_s - start_s, color="grey", linestyle=":")
            axes.set_ylabel(panel.label)
            axes.set_ylim(bottom=0)
            axes.grid(alpha=0.3, axis="y")
            axes.legend()
    rows[-1][-1].set_xlabel("seconds since the load began; a dotted line ends each stage")
    write(figure, target)
