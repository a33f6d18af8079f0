"""Plots unsettled value, late value and mean delay against liquidity, for ``run --vary``.

Liquidity is the parties' opening cash, or the haircut on the collateral for their credit. Each
``RunRow`` has the measurements of one run. Except for Matplotlib's ``Figure``, a *figure* here is
one such measurement, such as ``mean_delay``.
"""

from collections import defaultdict
from collections.abc import Sequence
from typing import Any, Final

from matplotlib.figure import Figure

from chainsim.report.drawing.figure_files import escape_for_matplotlib
from chainsim.results.values.measured import Measured
from chainsim.studies.planning.medians import group_by_point, median_figure
from chainsim.studies.planning.setting_labels import headings, labels
from chainsim.studies.planning.variation import RunRow
from scenarios.syntax.overrides import parse_value
from scenarios.tables.metrics import METRICS, OVERNIGHT
from scenarios.values.units import MINUTE_US

LATE: Final = "value_settled_late"
"""All value that settled late. The standard figure ``value_late`` counts only what faults add."""
FIGURES: Final = ("value_unsettled", LATE, "mean_delay")
AXES: Final = {
    ".cash_scale": ("opening cash, in % of the stated balances", 100),
    ".haircut": ("haircut, in %", 1),
}
"""The end of a setting's path -> (the label of its axis, the factor from its value to percent)."""

Curves = dict[str, dict[float, list[RunRow]]]
"""The runs by the label of the other settings (one curve each), and then by their x value."""


def plot_liquidity(figure: Figure, rows: Sequence[RunRow]) -> None:
    """Draws a panel for each figure, and a curve for each combination of the other settings."""
    label, curves = _curves(rows)
    home = rows[0].money.assets[0]
    shown = [(name, home) for name in FIGURES]
    # Add a panel for each further amount that isn't always zero: overnight debts, and amounts in
    # assets that have no exchange rate to the main currency.
    for asset in dict.fromkeys(asset for row in rows for asset in row.money.assets):
        for name in ("value_unsettled", LATE, OVERNIGHT):
            if (name, asset) not in shown and any(_amount(row, name, asset) for row in rows):
                shown.append((name, asset))
    figure.set_figheight(max(6, 2.5 * len(shown)))
    panels = figure.subplots(len(shown), 1, sharex=True)
    for axes, (name, asset) in zip(panels, shown, strict=True):
        unit, size = _unit(rows, name, asset)
        _plot_panel(axes, curves, name, asset, size)
        title = "value settled late" if name == LATE else METRICS[name].label
        axes.set_ylabel(escape_for_matplotlib(f"{title}\n({unit})"))
    panels[-1].set_xlabel(label)


def _curves(rows: Sequence[RunRow]) -> tuple[str, Curves]:
    """The label of the horizontal axis, and the curves along it."""
    # The first varied setting that has an entry in ``AXES`` becomes the horizontal axis.
    index, (label, percent) = next(
        (index, axis)
        for ending, axis in AXES.items()
        for index, setting in enumerate(rows[0].settings)
        if setting.path.endswith(ending)
    )
    points = group_by_point(rows)
    curves: Curves = defaultdict(dict)
    for (point, runs), values in zip(points.items(), labels(list(points)), strict=True):
        others = [f"{name} {value}" for name, value in zip(headings(point), values, strict=True)]
        del others[index]
        number = str(parse_value(values[index])).strip()
        x = float(number[:-1]) if number.endswith("%") else float(number) * percent
        curves[", ".join(others)][x] = runs
    return label, curves


def _unit(rows: Sequence[RunRow], name: str, asset: str) -> tuple[str, int]:
    """The name and the size of the unit that suits a figure's largest value."""
    worst = max(rows, key=lambda row: _amount(row, name, asset))
    largest = _amount(worst, name, asset)
    if name == "mean_delay":
        return ("minutes", MINUTE_US) if largest > 2 * MINUTE_US else ("seconds", 1_000_000)
    scale = worst.money.scale([largest], asset)
    return scale.label, scale.minor


def _plot_panel(axes: Any, curves: Curves, name: str, asset: str, size: int) -> None:
    """Plots one figure's curves in units of ``size``, and marks values that are lower bounds."""
    bounded = []
    for label, curve in curves.items():
        xs = sorted(curve)
        heights = []
        for x in xs:
            measured = _combine_seeds(name, curve[x], asset)
            heights.append(measured.value / size if measured else float("nan"))
            if measured and measured.at_least:
                bounded.append((x, heights[-1]))
        axes.plot(xs, heights, marker="o", label=escape_for_matplotlib(label), clip_on=False)
    if bounded:
        note = "at least: not everything settled"
        axes.plot(*zip(*bounded, strict=True), "k^", fillstyle="none", markersize=13, label=note)
    axes.set_ylim(0, 1.05 * axes.get_ylim()[1])
    axes.grid(alpha=0.3)
    if bounded or len(curves) > 1:
        axes.legend()


def _combine_seeds(name: str, runs: Sequence[RunRow], asset: str) -> Measured | None:
    """Combines the seeds: delays by their median, amounts by their maximum, to show rare losses."""
    if name == "mean_delay":
        return median_figure(name, runs, asset)
    return _measured_figure(max(runs, key=lambda row: _amount(row, name, asset)), name, asset)


def _measured_figure(row: RunRow, name: str, asset: str) -> Measured | None:
    if name != LATE:
        return row.figure(name, asset)
    harm = row.money.settlements.harm(asset)
    if harm is None:
        return None
    return Measured("value_late", harm.value_settled_late, harm.at_least, asset=asset)


def _amount(row: RunRow, name: str, asset: str) -> int:
    measured = _measured_figure(row, name, asset)
    return measured.value if measured else 0
