"""Draws the runs of a stress test as a heat map.

Each run simulates one outage. The map has a row for each *target* that is taken down, such as a
bank or a city, and a column for each start time. The colour shows a metric, such as the value of
the failed payments. ``Ranking`` holds all runs, and ``Ranking.figure`` names the metric that ranks
them. A *screened* run is a quick estimate, unlike a full simulation. ``escape_for_matplotlib``
keeps matplotlib from reading a text as a formula.
"""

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

from chainsim.report.drawing.figure_files import escape_for_matplotlib, own_settings, write
from chainsim.results.values.measured import FORMATS
from chainsim.studies.planning.money import FAILED_AND_LATE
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
    """Save all maps of the ranking to the file ``target``, in the format of its extension."""
    maps = [
        heat_map for asset in ranking.assets[:MAX_ASSETS] for heat_map in maps_of(ranking, asset)
    ]
    write(figure_of(maps), target)


def maps_of(ranking: Ranking, asset: str) -> list[HeatMap]:
    """The maps for one asset: normally one, of the metric that ranks the runs.

    If that metric is "failed or late" value, the failed and the late value get a map each, unless
    they are zero in all runs.
    """
    parts = FAILED_AND_LATE if ranking.figure == BY_MONEY else ()
    names = [name for name in parts if any(row.money.amount(asset, name) for row in ranking.rows)]
    return [HeatMap(ranking, asset, name) for name in names or [ranking.figure]]


@own_settings()
def figure_of(maps: Sequence[HeatMap]) -> Figure:
    """Draws maps one below the other."""
    # In inches: each map gets a base height, a strip per target, and 1.2 for its title and labels.
    heights = [0.5 + 0.22 * len(heat_map.targets) for heat_map in maps]
    figure = Figure(figsize=(WIDTH_INCHES, sum(heights) + 1.2 * len(maps)), layout="constrained")
    panels = figure.subplots(len(maps), 1, squeeze=False, height_ratios=heights)
    for heat_map, [panel] in zip(maps, panels, strict=True):
        heat_map.draw(panel)
    return figure


class HeatMap:
    """The map of the metric ``name``. Zero is grey; a missing run or an unknown value is white."""

    def __init__(self, ranking: Ranking, asset: str, name: str) -> None:
        self._ranking: Final = ranking
        self._asset: Final = asset
        self._name: Final = name
        self._axes: Final = Axes(ranking, asset)
        self._lower_is_worse: Final = METRICS[name].lower_is_worse
        # Each entry is (target, {start: run}).
        targets = list(self._axes.targets.items())
        if ranking.is_money and len(targets) > FEW_TARGETS:
            targets.sort(key=lambda entry: -max(self._value(row) or 0 for row in entry[1].values()))
            harmed = [entry for entry in targets if not all(map(self._is_zero, entry[1].values()))]
            targets = harmed or targets
        self.targets: Final = dict(targets[:MAX_TARGETS])
        self.title: Final = _title(name) + (f", in {asset}" if len(ranking.assets) > 1 else "")

    def draw(self, panel: Any) -> None:
        """Draw the map, its labels and its legend on ``panel``, a matplotlib ``Axes``."""
        starts = self._axes.starts
        cells = [[runs.get(start) for start in starts] for runs in self.targets.values()]
        legend = [*self._fill_cells(panel, cells), *self._mark(panel, cells)]
        if len(self.targets) < (count := len(self._axes.targets)):
            rest = ", the others are zero" if len(self.targets) < MAX_TARGETS else ""
            legend.append(f"the worst {len(self.targets)} of {count} targets{rest}")
        panel.invert_yaxis()
        centres = [line + 0.5 for line in range(len(cells))]
        panel.set_yticks(centres, list(map(escape_for_matplotlib, self.targets)))
        if any(starts):
            _label_starts(panel, starts)
        else:
            panel.set_xticks([])
        title = escape_for_matplotlib(self.title)
        if others := self._ranking.fixed_faults:
            title += f",\ntogether with the scenario's {plural(others, 'other fault')}"
        # The legend goes between the title and the map, so each of its lines moves the title up.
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

    def _fill_cells(self, panel: Any, cells: list[list[RunRow | None]]) -> list[str]:
        """Fill the cells and draw the colour bar; return the phrases of the legend."""
        lower_is_worse = self._lower_is_worse
        values = [[self._value(row) if row else None for row in line] for line in cells]
        borders = {"edgecolors": "white", "linewidth": 1 if len(cells[0]) <= 100 else 0}
        # The first layer paints the zeros light grey (1 on a scale to 8), and skips NaN cells.
        zeros = [[1 if value == 0 else nan for value in line] for line in values]
        panel.pcolormesh(zeros, cmap=colormaps["Greys"], vmin=0, vmax=8, **borders)
        legend = [] if lower_is_worse else ["grey: zero"]
        # The second layer paints the other values. Where lower is worse, it paints the zeros too.
        known = {
            value
            for line in values
            for value in line
            if value is not None and (value or lower_is_worse)
        }
        if not known:
            return legend
        low, high = float(min(known)), float(max(known))
        is_wide = not lower_is_worse and high > WIDE_RANGE * low
        mesh = panel.pcolormesh(
            [[float(value) if value in known else nan for value in line] for line in values],
            cmap=self._colour_map(),
            norm=LogNorm(low, high) if is_wide else Normalize(low if lower_is_worse else 0, high),
            **borders,
        )
        ticks = FuncFormatter(lambda value, _: escape_for_matplotlib(self._text(round(value))))
        bar = panel.figure.colorbar(mesh, ax=panel, format=ticks, pad=0.02, aspect=4 + len(cells))
        bar.ax.yaxis.set_minor_formatter(NullFormatter())
        return [*legend, "colours are logarithmic"] if is_wide else legend

    def _colour_map(self) -> Colormap:
        """A colour map without its palest part, which would look like zero."""
        base = colormaps[{"value_failed": "Reds", "value_late": "Blues"}.get(self._name, "YlOrRd")]
        colours = ListedColormap([base(level) for level in range(55, 225)])
        return colours.reversed() if self._lower_is_worse else colours

    def _text(self, value: int) -> str:
        if METRICS[self._name].unit != "money":
            return FORMATS[METRICS[self._name].unit](value)
        money = self._ranking.orders[self._asset][0].money
        return money.spoken(value, self._asset) if value else "0"

    def _mark(self, panel: Any, cells: list[list[RunRow | None]]) -> list[str]:
        """Put a plus on values that are lower bounds, and frame the full runs among screened ones.
        Return the phrases of the legend."""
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
        legend = ["+: at least"] if bounds else []
        screening = "framed: full run; unframed: screened estimate"
        return [*legend, screening] if ranking.is_screened else legend


def _title(name: str) -> str:
    metric = METRICS[name]
    title = metric.label.capitalize()
    return f"{title} because of the fault" if metric.per_asset and metric.needs_baseline else title


def _label_starts(panel: Any, starts: Sequence[str]) -> None:
    """Label the columns with clock times, and each day once below them."""
    # Each start becomes (date, " ", time); the date is empty if the start has none.
    parts = [start.partition(" ") if DATED.match(start) else ("", "", start) for start in starts]
    step = -(-len(starts) // MAX_TICKS)  # rounded up
    places = range(0, len(starts), step)
    times = [escape_for_matplotlib(parts[place][2]) for place in places]
    panel.set_xticks([place + 0.5 for place in places], times)
    panel.tick_params(axis="x", labelsize=7.5)
    # Find the middle of each day's columns, and draw a line between days.
    days, first = [], 0
    for day, columns in groupby(part[0] for part in parts):
        count = len(list(columns))
        days.append((first + count / 2, day))
        if first:
            panel.axvline(first, color="0.3", linewidth=0.8)
        first += count
    below = panel.secondary_xaxis("bottom")
    # At most a third as many dates as times get a label.
    shown = days[:: -(-3 * len(days) // MAX_TICKS)]
    below.set_xticks(
        [middle for middle, _ in shown],
        [day and f"\n{date.fromisoformat(day):%a} {day}" for _, day in shown],
    )
    below.tick_params(length=0, pad=6, labelsize=8.5)
    below.spines[:].set_visible(False)
    below.set_xlabel("start of the fault", labelpad=4 if days[0][1] else 14)
