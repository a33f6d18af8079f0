"""Draws the runs of a stress test as a heat map: a row for each target, a column for each start."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date
from itertools import groupby
from math import nan
from pathlib import Path
from textwrap import wrap
from typing import Any, Final

from matplotlib import colormaps
from matplotlib.colors import Colormap, ListedColormap, LogNorm, Normalize
from matplotlib.figure import Figure
from matplotlib.patches import Rectangle
from matplotlib.ticker import FuncFormatter, NullFormatter

from chainsim.report.drawing.figure_files import literal, own_settings, write
from chainsim.results.values.measured import FORMATS
from chainsim.studies.planning.money import HARM
from chainsim.studies.planning.variation import RunRow
from chainsim.studies.stress.findings.labels import DATED, Axes
from chainsim.studies.stress.ranking import BY_MONEY, MAX_ASSETS, Ranking
from chainsim.support.text.quantities import plural
from scenarios.tables.metrics import METRICS

MAX_TARGETS: Final = 30
FEW_TARGETS: Final = 12
"""With more targets, a map leaves out those whose figure is zero at every start."""
MAX_TICKS: Final = 15
WIDTH_INCHES: Final = 10
WIDE_RANGE: Final = 100
"""Colours are logarithmic if the largest value is more than this multiple of the smallest."""


def draw(ranking: Ranking, target: Path) -> None:
    """Saves all maps of the ranking, in the format of the file's extension."""
    maps = [it for asset in ranking.assets[:MAX_ASSETS] for it in maps_of(ranking, asset)]
    write(figure_of(maps), target)


def maps_of(ranking: Ranking, asset: str) -> list[HeatMap]:
    """The map of the ranking's figure. Failed and late value have one each, if they occur."""
    parts = HARM if ranking.figure == BY_MONEY else ()
    names = [it for it in parts if any(row.money.amount(asset, it) for row in ranking.rows)]
    return [HeatMap(ranking, asset, name) for name in names or [ranking.figure]]


@own_settings()
def figure_of(maps: Sequence[HeatMap]) -> Figure:
    """Draws maps one below the other."""
    heights = [0.5 + 0.22 * len(it.targets) for it in maps]
    figure = Figure(figsize=(WIDTH_INCHES, sum(heights) + 1.2 * len(maps)), layout="constrained")
    panels = figure.subplots(len(maps), 1, squeeze=False, height_ratios=heights)
    for heat_map, [panel] in zip(maps, panels, strict=True):
        heat_map.draw(panel)
    return figure


class HeatMap:
    """One figure of all runs. Zero is grey; a missing run or an unknown figure is white."""

    def __init__(self, ranking: Ranking, asset: str, name: str) -> None:
        self._ranking: Final = ranking
        self._asset: Final = asset
        self._name: Final = name
        self._axes: Final = Axes(ranking, asset)
        self._is_inverse: Final = METRICS[name].lower_is_worse
        targets = list(self._axes.targets.items())
        if ranking.is_money and targets[FEW_TARGETS:]:
            targets.sort(key=lambda it: -max(self._value(row) or 0 for row in it[1].values()))
            targets = [
                it for it in targets if not all(map(self._is_zero, it[1].values()))
            ] or targets
        self.targets: Final = dict(targets[:MAX_TARGETS])
        self.title: Final = _title(name) + f", in {asset}" * bool(ranking.assets[1:])

    def draw(self, panel: Any) -> None:
        starts = self._axes.starts
        cells = [[runs.get(it) for it in starts] for runs in self.targets.values()]
        legend = [*self._colour(panel, cells), *self._mark(panel, cells)]
        if len(self.targets) < (count := len(self._axes.targets)):
            rest = ", the others are zero" * (len(self.targets) < MAX_TARGETS)
            legend.append(f"the worst {len(self.targets)} of {count} targets{rest}")
        panel.invert_yaxis()
        panel.set_yticks([it + 0.5 for it in range(len(cells))], list(map(literal, self.targets)))
        if any(starts):
            _label_starts(panel, starts)
        else:
            panel.set_xticks([])
        title = literal(self.title)
        if others := self._ranking.fixed_faults:
            title += f",\ntogether with the scenario's {plural(others, 'other fault')}"
        lines = wrap("; ".join(legend), 115)
        panel.set_title(title, loc="left", fontsize=11, pad=8 + 11 * len(lines))
        above = {"xycoords": "axes fraction", "textcoords": "offset points", "va": "bottom"}
        panel.annotate("\n".join(lines), (0, 1), (0, 3), fontsize=8.5, color="0.3", **above)
        panel.tick_params(length=0)
        panel.spines[:].set_visible(False)

    def _value(self, row: RunRow) -> int | None:
        return row.value(self._name, self._asset)

    def _is_zero(self, row: RunRow) -> bool:
        return self._value(row) == 0 and not self._ranking.is_lower_bound(row, self._asset)

    def _colour(self, panel: Any, cells: list[list[RunRow | None]]) -> list[str]:
        """Fill the cells and draw the colour bar; return the phrases of the legend."""
        is_inverse = self._is_inverse
        values = [[self._value(row) if row else None for row in line] for line in cells]
        borders = {"edgecolors": "white", "linewidth": 1 if len(cells[0]) <= 100 else 0}
        zeros = [[1 if it == 0 else nan for it in line] for line in values]
        panel.pcolormesh(zeros, cmap=colormaps["Greys"], vmin=0, vmax=8, **borders)
        legend = ["grey: zero"] * (not is_inverse)
        known = {it for line in values for it in line if it is not None and (it or is_inverse)}
        if not known:
            return legend
        low, high = float(min(known)), float(max(known))
        is_wide = not is_inverse and high > WIDE_RANGE * low
        mesh = panel.pcolormesh(
            [[float(it) if it in known else nan for it in line] for line in values],
            cmap=self._colours(),
            norm=LogNorm(low, high) if is_wide else Normalize(low if is_inverse else 0, high),
            **borders,
        )
        ticks = FuncFormatter(lambda value, _: literal(self._text(round(value))))
        bar = panel.figure.colorbar(mesh, ax=panel, format=ticks, pad=0.02, aspect=4 + len(cells))
        bar.ax.yaxis.set_minor_formatter(NullFormatter())
        return legend + ["colours are logarithmic"] * is_wide

    def _colours(self) -> Colormap:
        """A colour map without its palest part, which would look like zero."""
        base = colormaps[{"value_failed": "Reds", "value_late": "Blues"}.get(self._name, "YlOrRd")]
        colours = ListedColormap([base(it) for it in range(55, 225)])
        return colours.reversed() if self._is_inverse else colours

    def _text(self, value: int) -> str:
        if METRICS[self._name].unit != "money":
            return FORMATS[METRICS[self._name].unit](value)
        money = self._ranking.orders[self._asset][0].money
        return money.spoken(value, self._asset) if value else "0"

    def _mark(self, panel: Any, cells: list[list[RunRow | None]]) -> list[str]:
        """Mark lower bounds and confirmed runs; return the phrases of the legend."""
        ranking = self._ranking
        runs = [(x, y, row) for y, line in enumerate(cells) for x, row in enumerate(line) if row]
        bounds = [
            (x + 0.5, y + 0.5) for x, y, row in runs if ranking.is_lower_bound(row, self._asset)
        ]
        if bounds:
            panel.scatter(*zip(*bounds, strict=True), marker="+", color="black")
        for x, y, row in runs:
            if ranking.is_screened and not row.is_screened:
                panel.add_patch(Rectangle((x, y), 1, 1, fill=False, linewidth=1.8, clip_on=False))
        screening = "framed: full run; unframed: screened estimate"
        return ["+: at least"] * bool(bounds) + [screening] * ranking.is_screened


def _title(name: str) -> str:
    metric = METRICS[name]
    title = metric.label.capitalize()
    return f"{title} because of the fault" if metric.per_asset and metric.needs_baseline else title


def _label_starts(panel: Any, starts: Sequence[str]) -> None:
    """Label the columns with clock times, and each day once below them."""
    parts = [it.partition(" ") if DATED.match(it) else ("", "", it) for it in starts]
    step = -(-len(starts) // MAX_TICKS)
    places = range(0, len(starts), step)
    panel.set_xticks([it + 0.5 for it in places], [literal(parts[it][2]) for it in places])
    panel.tick_params(axis="x", labelsize=7.5)
    days, first = [], 0
    for day, columns in groupby(it[0] for it in parts):
        count = len(list(columns))
        days.append((first + count / 2, day))
        if first:
            panel.axvline(first, color="0.3", linewidth=0.8)
        first += count
    below = panel.secondary_xaxis("bottom")
    shown = days[:: -(-3 * len(days) // MAX_TICKS)]
    below.set_xticks(
        [it for it, _ in shown],
        [day and f"\n{date.fromisoformat(day):%a} {day}" for _, day in shown],
    )
    below.tick_params(length=0, pad=6, labelsize=8.5)
    below.spines[:].set_visible(False)
    below.set_xlabel("start of the fault", labelpad=4 if days[0][1] else 14)
