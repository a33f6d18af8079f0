"""Draws the runs of a stress test as a heat map: a row for each target, a column for each start."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import date
from itertools import groupby
from math import nan
from pathlib import Path
from typing import Any, Final

from matplotlib import colormaps
from matplotlib.colors import LogNorm, Normalize
from matplotlib.figure import Figure
from matplotlib.ticker import FuncFormatter, NullFormatter

from chainsim.planning.ranking import Ranking
from chainsim.planning.stress_labels import DATED, Axes
from chainsim.planning.variation import Row
from chainsim.report.figure_files import literal, write
from chainsim.results.measured import FORMATS, lower_is_worse
from chainsim.text.quantities import plural
from scenarios.metrics import METRICS

MAX_TARGETS: Final = 30
MAX_ASSETS: Final = 4
MAX_TICKS: Final = 24
WIDE_RANGE: Final = 100
"""Colours are logarithmic if the largest value is more than this multiple of the smallest."""
TITLES: Final = {
    "value_failed_or_late": "Value that failed or was late because of the fault",
    "value_on_others": "Value that others failed to settle on time because of the fault",
    "extra_liquidity": "Extra liquidity that the fault made necessary",
}
MAGNITUDES: Final = ((10**12, " trillion"), (10**9, " billion"), (10**6, " million"), (1, ""))


def draw(ranking: Ranking, target: Path) -> None:
    """Saves one map for each asset of the ranking, in the format of the file's extension."""
    maps = {it: Axes(ranking.worst_seeds(it)) for it in ranking.assets[:MAX_ASSETS]}
    height = sum(1.7 + 0.3 * min(len(it.targets), MAX_TARGETS) for it in maps.values())
    figure = Figure(figsize=(10, max(2.6, height)), layout="constrained")
    for (asset, axes), [panel] in zip(
        maps.items(), figure.subplots(len(maps), 1, squeeze=False), strict=True
    ):
        _panel(figure, panel, ranking, asset, axes)
    write(figure, target)


def _panel(figure: Figure, panel: Any, ranking: Ranking, asset: str, axes: Axes) -> None:
    """Zero is grey. A start without a run, or with an unknown figure, is white."""
    targets = dict(list(axes.targets.items())[:MAX_TARGETS])
    sample: Row = ranking.orders[asset][0]
    scale = 10 ** sample.money.places(asset) if ranking.is_money else 1
    is_inverse = not ranking.is_money and lower_is_worse(ranking.figure)
    found = [
        [ranking.value(runs[it], asset) if it in runs else None for it in axes.starts]
        for runs in targets.values()
    ]
    known = [it / scale for line in found for it in line if it or (is_inverse and it == 0)]
    low, high = min(known, default=1), max(known, default=1)
    is_wide = not is_inverse and high > WIDE_RANGE * low
    norm = LogNorm(low, high) if is_wide else Normalize(low if is_inverse else 0, high)
    zeros = [[1 if it == 0 else nan for it in line] for line in found]
    values = [
        [it / scale if it is not None and (it or is_inverse) else nan for it in line]
        for line in found
    ]
    borders = {"edgecolors": "white", "linewidth": 1 if len(axes.starts) <= 100 else 0}
    panel.pcolormesh(zeros, cmap=colormaps["Greys"], vmin=0, vmax=8, **borders)
    colours = colormaps["YlOrRd_r" if is_inverse else "YlOrRd"]
    mesh = panel.pcolormesh(values, cmap=colours, norm=norm, **borders)
    bounds = [
        (column + 0.5, line + 0.5)
        for line, runs in enumerate(targets.values())
        for column, start in enumerate(axes.starts)
        if start in runs and ranking.is_lower_bound(runs[start], asset)
    ]
    if bounds:
        panel.scatter(*zip(*bounds, strict=True), marker="+", color="black")
    if known:
        text = _amount if ranking.is_money else FORMATS[METRICS[ranking.figure].unit]
        ticks = FuncFormatter(lambda it, _: text(it if ranking.is_money else round(it)))
        bar = figure.colorbar(mesh, ax=panel, format=ticks, pad=0.02)
        bar.ax.yaxis.set_minor_formatter(NullFormatter())
        unit = sample.money.units.get(asset)
        bar.set_label(literal(f"{unit} of {asset}" if unit else asset))
    panel.invert_yaxis()
    panel.set_yticks([it + 0.5 for it in range(len(targets))], list(map(literal, targets)))
    if any(axes.starts):
        _label_starts(panel, axes.starts)
    else:
        panel.set_xticks([])
    worst = f"; the worst {MAX_TARGETS} targets" * (len(axes.targets) > MAX_TARGETS)
    notes = "grey: zero" * (not is_inverse) + "; colours are logarithmic" * is_wide + worst
    notes += "; +: at least" * bool(bounds)
    title = TITLES.get(ranking.figure, ranking.figure)
    if ranking.fixed_faults:
        title += f",\ntogether with the scenario's {plural(ranking.fixed_faults, 'other fault')}"
    panel.set_title(f"{title} ({notes})" if notes else title, loc="left", fontsize=11)
    panel.tick_params(length=0)
    panel.spines[:].set_visible(False)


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
    shown = days[:: -(-4 * len(days) // MAX_TICKS)]
    below.set_xticks(
        [it for it, _ in shown],
        [day and f"\n{date.fromisoformat(day):%a} {day}" for _, day in shown],
    )
    below.tick_params(length=0, pad=6)
    below.spines[:].set_visible(False)
    below.set_xlabel("start of the fault", labelpad=4 if days[0][1] else 14)


def _amount(value: float) -> str:
    size, word = next((it for it in MAGNITUDES if value >= it[0]), MAGNITUDES[-1])
    return f"{value / size:,.6g}{word}"
