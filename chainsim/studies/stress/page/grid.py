"""Builds the main table of a stress test's report: the harm of an outage, by target and start time.

A stress test takes down each *target*, such as a bank or a city, at many start times. The table has
a line for each of the worst targets, and a column for each start time on the worst day. Extra cells
give the target's worst outage, and its largest value of failed settlements, on any day.

Harm is measured by one metric, the test's *figure*. One such figure is the *hold-up*: the peak
value of the payments that wait at one moment. A *screened* run is a quick estimate instead of a
full simulation. A *sample* is one tested day with one seed.
"""

from collections.abc import Sequence
from math import ceil
from typing import Final, NamedTuple

from msgspec.structs import replace

from chainsim.studies.planning.variation import RunRow
from chainsim.studies.stress.findings.analysis import Analysis
from chainsim.studies.stress.findings.values import Outage
from chainsim.studies.stress.findings.wording import ESTIMATE, Wording, mark_if_estimate, mean_wait
from chainsim.studies.stress.ranking import HELD_UP
from chainsim.support.text.quantities import plural
from scenarios.tables.metrics import METRICS

MAX_COLUMNS: Final = 12


class Cell(NamedTuple):
    """The worst of one target's outages in a column."""

    number: str
    """The figure, formatted for display."""
    shade: int = 0
    """The darkness of the cell: its value in per cent of the grid's worst."""
    failed: str = ""
    """The formatted value that never settled; empty if there is none."""
    start: str = ""
    """The outage's start time; set only in ``Line.worst`` and ``Line.failure``."""
    is_brief: bool = False
    """Whether the amount waited for less than a minute."""


class Line(NamedTuple):
    """One target's cells on the worst day, and its extremes in the whole test."""

    target: str
    name: str
    """The target with its kind, if that is a city or an entry node."""
    cells: list[Cell]
    """A cell for each column of starts."""
    worst: Cell
    """The target's worst outage on any day."""
    wait: str
    """The mean wait in the ``worst`` outage."""
    failure: Cell
    """The target's largest failed value on any day."""


class TargetGrid:
    """The table: ``lines`` for at most ``max_lines`` targets, a ``caption``, and a sentence on the
    remaining targets (``rest``)."""

    def __init__(self, analysis: Analysis, wording: Wording, max_lines: int) -> None:
        self._wording: Final = wording
        self._metric: Final = analysis.ranking.metric
        ranking, section, scope = analysis.ranking, wording.section, analysis.findings.scope
        self._failures: Final = {outage.target: outage for outage in section.failures}
        self.shows_waits: Final = ranking.figure == HELD_UP
        self.shows_failures: Final = bool(self._failures)
        worst = section.targets[0]
        self.day = self.weekday = ""
        """The worst day, as "Monday 4 March" and "Mon"; empty if the test covers only one day."""
        if scope.days > 1 and worst.start:
            self.day = f"{worst.start:%A} {worst.start.day} {worst.start:%B}"
            self.weekday = f"{worst.start:%a}"
        self.scope: Final = " on any day" if self.day or section.critical else ""
        """Words to append to the headings of the extra cells, if those cover several samples."""
        # Find the range of the values, for shading, and one scale (such as millions) for amounts.
        runs = [(row, analysis.outage(row, section.asset)) for row in analysis.rows]
        self._has_estimates: Final = any(row.is_screened for row, _ in runs)
        values = [outage.value or 0 for _, outage in runs]
        self._best: Final = max(values) if self._metric.lower_is_worse else 0
        self._range: Final = abs((worst.value or 0) - self._best)
        amounts = [outage.value_failed or 0 for outage in section.failures]
        if self._metric.unit == "money":
            amounts += values
        self._scale: Final = wording.money.scale(amounts, section.asset)
        self.unit: Final = self._scale.label if amounts else ""
        """The unit of all amounts; empty if the grid has none."""
        self.figure_heading: Final = (
            METRICS[HELD_UP].label if self.shows_waits else wording.figure_name
        )

        # The columns are the regular start times on the worst day. Leave out the extra starts that
        # were tried for single targets in search of their worst case.
        worst_day = _day_key(analysis, analysis.row(worst), worst)
        common = [
            (analysis.start_us(row), outage)
            for row, outage in runs
            if _day_key(analysis, row, outage) == worst_day and not ranking.outage(row).is_added
        ]
        # If there are too many start times, neighbouring ones share a column.
        starts_us = sorted({at_us for at_us, _ in common})
        starts_per_column = ceil(len(starts_us) / MAX_COLUMNS) or 1
        clock = analysis.clock(analysis.row(worst))
        self.headings: Final = list(map(clock.time, starts_us[::starts_per_column]))
        column_of = {at_us: place // starts_per_column for place, at_us in enumerate(starts_us)}
        columns: dict[str, list[list[Outage]]] = {
            outage.target: [[] for _ in self.headings] for outage in section.targets
        }
        for at_us, outage in common:
            columns[outage.target][column_of[at_us]].append(outage)

        shown = self._shown_targets(section.targets, max_lines)
        self.lines: Final = [self._line(outage, columns[outage.target]) for outage in shown]
        self.rest: Final = self._rest([outage for outage in section.targets if outage not in shown])
        self.caption: Final = self._caption(starts_per_column)

    def _badness(self, outage: Outage) -> int:
        """How far an outage's figure is from the best value; -1 if the figure is unknown."""
        if self.shows_waits and outage.is_brief:  # a hold-up of under a minute counts as harmless
            return 0
        return -1 if outage.value is None else abs(outage.value - self._best)

    def _shown_targets(self, targets: Sequence[Outage], max_lines: int) -> list[Outage]:
        """The first ``max_lines`` targets, less any harmless ones at the end. If all are harmless,
        they are shown anyway."""
        shown = list(targets[:max_lines])
        while shown and not self._badness(shown[-1]) and shown[-1].target not in self._failures:
            shown.pop()
        return shown or list(targets[:max_lines])

    def _line(self, worst: Outage, columns: Sequence[Sequence[Outage]]) -> Line:
        """Build a target's line from its worst outage and the outages in each column."""
        name = worst.target
        if worst.is_city:
            name += " (whole city)"
        elif worst.is_entry_node:
            name += " (entry node)"
        start = worst.when if self._badness(worst) > 0 else ""
        overall = self._cell([self._wording.maximum(worst)])._replace(failed="", start=start)
        # "No failure" covers all of the target's outages, so it is an estimate if any run may be.
        zero = f"{ESTIMATE}0" if self._has_estimates else "0"
        failure = Cell("unknown" if worst.value_failed is None else zero)
        if largest := self._failures.get(worst.target):
            largest = self._wording.maximum(largest, is_failure=True)
            number = mark_if_estimate(self._scale.number(largest.value_failed or 0), largest)
            if largest.is_beyond_budget:  # the search left out starts, which may be worse
                number += " or more"
            failure = Cell(number, start=largest.when)
        cells = list(map(self._cell, columns))
        return Line(worst.target, name, cells, overall, mean_wait(worst), failure)

    def _cell(self, outages: Sequence[Outage]) -> Cell:
        """The cell for the worst of some outages."""
        if not outages:
            return Cell("not run")
        if not all(outage.is_confirmed for outage in outages):  # their maximum is an estimate
            outages = [replace(outage, is_confirmed=False) for outage in outages]
        worst = max(outages, key=lambda outage: (self._badness(outage), outage.is_brief))
        shade = 100 * max(0, self._badness(worst)) // (self._range or 1)
        if self._metric.unit != "money" or worst.value is None:
            return Cell(self._wording.figure(worst), shade)
        number = mark_if_estimate(self._scale.number(worst.value) if worst.value else "0", worst)
        failing = max(outages, key=lambda outage: outage.value_failed or 0)
        failed = failing.value_failed
        return Cell(
            f"{number} or more" if worst.at_least else number,
            shade,
            mark_if_estimate(self._scale.number(failed), failing) if failed else "",
            is_brief=self.shows_waits and worst.is_brief,
        )

    def _caption(self, starts_per_column: int) -> str:
        words = self._wording.figure_name.capitalize()
        if self.shows_waits:
            words = "The most that was held up at one time"
        if self._metric.unit == "money":
            words += f", in {self._scale.label}"
        words += ", by start of the outage."
        if self._wording.section.critical:
            words += " The single starts are those of the worst sample."
        if self.shows_failures and self._metric.unit != "money":
            words += f" Failures are in {self._scale.label}."
        if starts_per_column > 1:
            words += f" Each column shows the worst of {starts_per_column} starts."
        if self._has_estimates:
            words += f" The sign {ESTIMATE} marks an estimate."
        return words

    def _rest(self, others: Sequence[Outage]) -> str:
        """A sentence on the targets without a line, given their worst outages in order."""
        if not others:
            return ""
        worst = others[0]
        figure = self._wording.figure(worst) if worst.value or worst.at_least else "zero"
        noun = "largest hold-up" if self.shows_waits else "worst figure"
        words = f"Not shown: {plural(len(others), 'other target')}, whose {noun} is {figure}"
        if self.shows_waits and worst.is_brief:
            words += " for under a minute"
        names = {outage.target for outage in others}
        if failures := [outage for name, outage in self._failures.items() if name in names]:
            failed = self._wording.amount(failures[0].value_failed)
            if any(outage.is_beyond_budget for outage in others):
                failed = f"at least {failed}"
            return f"{words}, and whose largest failure is {failed}."
        return f"{words}." if worst.value_failed is None else f"{words}, with no failure."


def _day_key(analysis: Analysis, row: RunRow, outage: Outage) -> object:
    """A key that is equal for the outages that start on the same date of the same sample."""
    return analysis.ranking.outage(row).day, outage.seed, outage.start and outage.start.date()
