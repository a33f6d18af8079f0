"""The slide of a run's money, which shows the report's table of settlements as bars.

A network can answer every transaction and still settle money late, so the slides of transactions
alone would hide the harm.
"""

from collections.abc import Sequence
from itertools import cycle
from typing import Any, Final, NamedTuple

from chainsim.report.drawing.figure_files import escape_for_matplotlib
from chainsim.report.drawing.style import SERIES
from chainsim.report.wording.settlements import money as wording
from chainsim.report.wording.settlements.parties import shared_scale
from chainsim.results.values.money.totals import COLUMNS, Line, Part, Settlements
from chainsim.results.values.summary import RunSummary
from chainsim.support.text.prose import join_with_and

SETBACKS: Final[tuple[Part, ...]] = ("failed", "late", "delayed")
"""The outcomes that call for this slide, the worst first."""
MAX_ASSETS: Final = 3
"""Limit on the panels of the slide. The assets with the worst outcomes get one."""
HATCHES: Final = ("", "//", "..", "xx")


class RunMoney(NamedTuple):
    """The settlements of one run, with the run's label in the legend."""

    label: str
    money: Settlements

    def total(self, asset: str) -> Line:
        return next((line for line in self.money.totals if line.asset == asset), Line(asset=asset))


def has_setbacks(summary: RunSummary) -> bool:
    """Whether any settlement failed, was late or was delayed."""
    return any(map(summary.money.count, SETBACKS))


def setbacks_phrase(summary: RunSummary) -> str:
    """The rounded values that failed, were late or were delayed; empty if there are none."""
    money = summary.money
    failed = "was overdue or failed" if summary.is_cut_short else "failed"
    verbs = failed, "settled late", "was delayed"
    phrases = [
        f"{wording.values(money, part, MAX_ASSETS)} {verb}"
        for part, verb in zip(SETBACKS, verbs, strict=True)
        if money.count(part)
    ]
    return join_with_and(phrases) if phrases else ""


def draw_money(figure: Any, runs: Sequence[RunMoney]) -> None:
    """Draws a panel for each asset with setbacks, with a bar for each outcome and run."""
    assets = _worst_assets(runs)
    headings: dict[Part, str] = {}
    for column in COLUMNS:
        if column != "open" or any(run.money.count(column) for run in runs):
            headings[column] = wording.column_heading(runs[0].money, column)
        if column == "on_time":
            headings["delayed"] = "of which delayed"
    panels = figure.subplots(1, len(assets), sharey=True, squeeze=False)[0]
    for axes, asset in zip(panels, assets, strict=True):
        _draw_asset(axes, runs, asset, list(headings))
    panels[0].set_yticks(range(len(headings)), list(headings.values()), fontsize=12)
    panels[0].invert_yaxis()
    if len(runs) > 1:
        labels = [run.label for run in runs]
        figure.legend(
            panels[0].containers, labels, frameon=False, loc="outside lower left", ncols=2
        )


def _worst_assets(runs: Sequence[RunMoney]) -> list[str]:
    assets: list[str] = []
    for part in SETBACKS:
        for run in runs:
            assets += (line.asset for line in run.money.totals if line.part(part))
    return list(dict.fromkeys(assets))[:MAX_ASSETS]


def _draw_asset(axes: Any, runs: Sequence[RunMoney], asset: str, parts: Sequence[Part]) -> None:
    """Draws one asset's bars, each labelled with its value and its number of settlements."""
    largest = max(runs, key=lambda run: (run.total(asset).due.value, run.total(asset).due.count))
    scale = shared_scale(largest.money, largest.total(asset))
    height = 0.8 / len(runs)
    for number, (run, colour, hatch) in enumerate(zip(runs, cycle(SERIES), cycle(HATCHES))):
        sums = [run.total(asset).shown(part) for part in parts]
        places = [row - 0.4 + (number + 0.5) * height for row in range(len(parts))]
        values = [total.value / scale.minor for total in sums]
        bars = axes.barh(places, values, height, color=colour, hatch=hatch, edgecolor="white")
        labels = [
            f"{wording.scaled(total, scale)} ({total.count:,})" if total else "none"
            for total in sums
        ]
        axes.bar_label(bars, labels, padding=4)
    axes.set_xlabel(escape_for_matplotlib(f"{scale.label} (number of settlements)"))
    axes.set_xticks([])  # The labels give the amounts.
    axes.margins(x=0.3)
    axes.set_xlim(left=0)
    axes.spines[["top", "right", "bottom"]].set_visible(False)
