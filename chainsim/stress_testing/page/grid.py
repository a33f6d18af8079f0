"""The grid of the first sheet: the figure of the worst targets at each start of the worst day."""

from __future__ import annotations

from collections.abc import Sequence
from math import ceil
from typing import Final, NamedTuple

from chainsim.planning.variation import Row
from chainsim.stress_testing.findings.analysis import Analysis
from chainsim.stress_testing.findings.values import Outage
from chainsim.stress_testing.findings.wording import ESTIMATE, Wording, marked, mean_wait
from chainsim.stress_testing.ranking import HELD_UP
from chainsim.text.quantities import plural

MAX_COLUMNS: Final = 12


class Cell(NamedTuple):
    """The worst of one target's outages in a column."""

    number: str
    shade: int = 0
    """The value in per cent of the grid's worst."""
    failed: str = ""
    start: str = ""
    """Set if the column has no common start."""


class Line(NamedTuple):
    """One target's cells, and the mean wait in the worst of them."""

    name: str
    cells: list[Cell]
    wait: str


class Grid:
    """At most ``max_lines`` targets, with a caption and a sentence on all others."""

    def __init__(self, analysis: Analysis, wording: Wording, max_lines: int) -> None:
        self._wording: Final = wording
        self._metric: Final = analysis.ranking.metric
        ranking = analysis.ranking
        self._peaks: Final = {row.point for row in analysis.rows if ranking.outage(row).is_added}
        self.shows_waits: Final = analysis.ranking.figure == HELD_UP
        asset = wording.section.asset
        worst = wording.section.targets[0]
        self.day = ""
        """The name of the worst day, if the test has several."""
        if analysis.findings.scope.days > 1 and worst.start:
            self.day = f"{worst.start:%A} {worst.start.day} {worst.start:%B}"
        runs = [(row, analysis.outage(row, asset)) for row in analysis.rows]
        worst_day = _day(analysis, analysis.row(worst), worst)
        runs = [(row, outage) for row, outage in runs if _day(analysis, row, outage) == worst_day]
        self._has_estimates: Final = any(row.is_screened for row, _ in runs)

        # More starts than a sheet has room for share their columns.
        starts_us = sorted(
            {analysis.start_us(row) for row, _ in runs if row.point not in self._peaks}
        )
        width = ceil(len(starts_us) / MAX_COLUMNS) or 1
        self.headings: Final = list(map(analysis.clock(worst.point).time, starts_us[::width]))
        column_of = {at_us: place // width for place, at_us in enumerate(starts_us)}
        columns: dict[str, list[list[Outage]]] = {}
        outages: dict[str, list[Outage]] = {}
        for row, outage in runs:
            own = columns.setdefault(outage.target, [[] for _ in self.headings])
            if row.point not in self._peaks:
                own[column_of[analysis.start_us(row)]].append(outage)
            outages.setdefault(outage.target, []).append(outage)

        values = [outage.value or 0 for _, outage in runs]
        self._best: Final = max(values) if self._metric.lower_is_worse else 0
        self._range: Final = abs((worst.value or 0) - self._best)
        self._scale: Final = wording.money.scale(values, asset)
        shown = self._chosen(outages, max_lines)
        self.lines: Final = [self._line(outages[name], columns[name]) for name in shown]
        peaks = [self._peak(outages[name]) for name in shown]
        if any(cell.number for cell in peaks):
            self.headings.append("searched start")
            for line, cell in zip(self.lines, peaks, strict=True):
                line.cells.append(cell)
        self.rest: Final = self._rest([outages[name] for name in outages if name not in shown])
        self.caption: Final = self._caption(width)

    def _badness(self, outage: Outage) -> int:
        return -1 if outage.value is None else abs(outage.value - self._best)

    def _chosen(self, outages: dict[str, list[Outage]], max_lines: int) -> list[str]:
        """The worst targets. Half of the lines are kept for those with the largest failures,
        since a small bank that holds up little can still make an auction fail."""
        badness = {name: max(map(self._badness, own)) for name, own in outages.items()}
        order = sorted(outages, key=lambda name: -badness[name])
        failing = [name for name in order if _failed(outages[name])]
        failing.sort(key=lambda name: -_failed(outages[name]))
        harmful = [name for name in order if badness[name]] or order
        chosen = [*dict.fromkeys([*harmful[: max_lines // 2], *failing, *harmful])][:max_lines]
        return [name for name in order if name in chosen]

    def _line(self, outages: Sequence[Outage], columns: Sequence[Sequence[Outage]]) -> Line:
        name = outages[0].target + (" (whole city)" if outages[0].is_city else "")
        worst = max(outages, key=lambda outage: (self._badness(outage), _wait_us(outage)))
        return Line(name, list(map(self._cell, columns)), mean_wait(worst))

    def _peak(self, outages: Sequence[Outage]) -> Cell:
        peaks = [outage for outage in outages if outage.point in self._peaks]
        if not peaks:
            return Cell("")
        worst = max(peaks, key=self._badness)
        return self._cell([worst])._replace(start=f"{worst.start:%H:%M:%S}".removesuffix(":00"))

    def _cell(self, outages: Sequence[Outage]) -> Cell:
        if not outages:
            return Cell("not run")
        worst = max(outages, key=self._badness)
        shade = 100 * max(0, self._badness(worst)) // (self._range or 1)
        if self._metric.unit != "money" or worst.value is None:
            return Cell(self._wording.figure(worst), shade)
        number = marked(self._scale.number(worst.value) if worst.value else "0", worst)
        failing = max(outages, key=lambda outage: outage.value_failed or 0)
        failed = failing.value_failed
        return Cell(
            f"{number} or more" if worst.at_least else number,
            shade,
            marked(self._scale.number(failed), failing) if failed else "",
        )

    def _caption(self, width: int) -> str:
        words = self._wording.figure_name.capitalize()
        if self.shows_waits:
            words = "The most that was held up at one time"
        if self._metric.unit == "money":
            words += f", in {self._scale.label}"
        words += ", by start of the outage"
        if self._wording.section.critical:
            words += ", in the worst sample"
        words += "."
        if width > 1:
            words += f" Each column shows the worst of {width} starts."
        if self._has_estimates:
            words += f" The sign {ESTIMATE} marks an estimate."
        return words

    def _rest(self, targets: Sequence[Sequence[Outage]]) -> str:
        others = [outage for own in targets for outage in own]
        if not others:
            return ""
        worst = max(others, key=self._badness)
        figure = self._wording.figure(worst) if worst.value or worst.at_least else "zero"
        noun = "largest hold-up" if self.shows_waits else "worst figure"
        if self.day or self._wording.section.critical:
            noun += " on this day"
        words = f"Not shown: {plural(len(targets), 'other target')}, whose {noun} is {figure}"
        if failed := _failed(others):
            return f"{words}, and whose largest failure is {self._wording.amount(failed)}."
        return (
            f"{words}." if worst.value_failed is None or self.day else f"{words}, with no failure."
        )


def _day(analysis: Analysis, row: Row, outage: Outage) -> object:
    """Equal for the outages that start on one date of one sample."""
    return analysis.ranking.outage(row).day, outage.seed, outage.start and outage.start.date()


def _wait_us(outage: Outage) -> int:
    return outage.hold_up.mean_wait_us if outage.hold_up else 0


def _failed(outages: Sequence[Outage]) -> int:
    return max(outage.value_failed or 0 for outage in outages)
