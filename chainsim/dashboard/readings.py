"""Measures a live run's figures and settlements, in the same way as its final summary."""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from chainsim.dashboard.live_run import LiveRun
from chainsim.results.figures import measure
from chainsim.results.measured import Measured, worth_showing
from chainsim.results.money.summary.totals import condense
from chainsim.results.service.periods import Service
from chainsim.results.tables import Tables
from chainsim.text.moments import clock_of
from scenarios.metrics import METRICS

ROWS_PER_FRAME: Final = 1_000
"""While a run advances, its tables are read so rarely that a frame averages this many rows."""
SERVICE: Final = "service"
"""The dashboard row whose figures are cheap enough to be measured in every frame."""


class Reading:
    """A measurement of the run at one moment: its tables, and the figures for the dashboard."""

    def __init__(self, run: LiveRun) -> None:
        result, measurement = run.result, run.simulation.measurement
        tables = result.measures.tables if result else measurement.tables(run.now_us)
        self.requests: Final = tables.requests
        table = tables.settlements
        self.money: Final = result.money if result else condense(table, with_parties=False)
        self.changes: Final = result.changes if result else None
        # Even a healthy network carries some transfers past the end of a compressed day.
        is_real = clock_of(run.scenario).is_real or tables.service.hours
        timed = self.money.details if is_real else table.owed
        self.is_late: Final = timed.count("late") > 0
        self.is_delayed: Final = timed.delayed > 0
        self._figures: Final = {it: measure(it, tables) for it in METRICS if METRICS[it].row}
        self._place: Final = _place(run)
        size = max(len(self.requests.rows), len(self.requests.planned))
        self._frames_left = (size + self.money.count("due")) // ROWS_PER_FRAME

    def for_frame(self, run: LiveRun, *, is_idle: bool) -> Reading:
        """Returns the measurement for the next frame: this one if recent enough, else a new one."""
        place = _place(run)
        self._frames_left -= 1
        may_lag = not is_idle and self._frames_left >= 0 and place[0] == self._place[0]
        return self if may_lag or place == self._place else Reading(run)

    def rows(self, service: Service) -> dict[str, list[Measured]]:
        """Groups the figures by display row; availability is recomputed from ``service``."""
        present = Tables(requests=replace(self.requests, service=service))
        rows: dict[str, list[Measured]] = {
            it.row: [] for it in METRICS.values() if it.row and it.shows_zero and not it.repeats
        }
        figures = {
            name: measure(name, present) if METRICS[name].row == SERVICE else read
            for name, read in self._figures.items()
        }
        for figure in worth_showing({name: it for name, it in figures.items() if it}):
            rows.setdefault(figure.metric.row, []).append(figure)
        return rows


def _place(run: LiveRun) -> tuple[int, ...]:
    return run.executions, run.now_us, run.simulation.world.events, run.over
