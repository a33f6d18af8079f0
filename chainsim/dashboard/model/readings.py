"""Measures a running simulation's figures for the dashboard, in the same way as its final summary.

A *figure* is the value of a metric, such as the median finality. Figures are computed from *tables*
with a row for each request and each settlement. That is slow in a large run, so one ``Reading``
serves many frames, and its successor is computed in stages, a few in each frame.
"""

from collections.abc import Callable, Iterator
from typing import Final

from msgspec.structs import replace

from chainsim.dashboard.model.live_run import LiveRun
from chainsim.results.figures.formulas import measure
from chainsim.results.figures.money.totals import summarise_settlements
from chainsim.results.tables.run_tables import Tables
from chainsim.results.values.measured import Measured, worth_showing
from chainsim.results.values.service.periods import Service
from chainsim.support import wall_clock
from scenarios.tables.metrics import METRICS

ROWS_PER_FRAME: Final = 1_000
"""Limits the cost of measuring: a run with n times this many rows is measured every n frames."""
LARGE: Final = 2_000
"""The number of requests above which a run with assets is measured over several frames."""
STAGE_NS: Final = 5_000_000
"""The time that one frame may spend on such a measurement before it stops starting new stages."""
SERVICE: Final = "service"
"""The dashboard row whose figures are cheap enough to be measured in every frame."""


class Reading:
    """A measurement of the run at one moment: its tables, and the figures for the dashboard."""

    def __init__(self, run: LiveRun, tables: Tables | None = None) -> None:
        """Measure the run at once. If ``tables`` are given, measure nothing yet: each call of
        ``proceed`` then does a few stages of the work."""
        result, is_gradual = run.result, tables is not None
        if tables is None:
            measurement = run.simulation.measurement
            tables = (
                result.measures.tables if result is not None else measurement.tables(run.now_us)
            )
        self.requests: Final = tables.requests
        self.changes: Final = result.changes if result is not None else None
        self.spells: Final = [spell for load in tables.loads for spell in load.spells]
        """The times in which the backlog of a load with stages grew; known only after the run."""
        self._figures: Final[dict[str, Measured | None]] = {}
        self._place: Final = run.place
        """The run's position at the time of this measurement; see ``for_frame``."""
        self._size: Final = max(len(self.requests.rows), len(self.requests.planned))
        self._is_large: Final = self._size > LARGE and run.model.info.has_market and result is None
        self._final_service: Final = None if result is None else result.service
        self._successor: Reading | None = None
        """The next measurement, while it is being computed in stages."""
        self._stages: Final = self._measure(run, tables)
        if not is_gradual:
            list(self._stages)

    def _measure(self, run: LiveRun, tables: Tables) -> Iterator[None]:
        """Derives the totals and figures from the tables, and yields after each."""
        result, table = run.result, tables.settlements
        self.money = (
            result.money if result is not None else summarise_settlements(table, with_parties=False)
        )
        self._frames_left = (self._size + self.money.count("due")) // ROWS_PER_FRAME
        for name in (name for name, metric in METRICS.items() if metric.row):
            yield
            self._figures[name] = measure(name, tables)

    def for_frame(self, run: LiveRun, tables: Callable[[], Tables], *, is_idle: bool) -> Reading:
        """Return the measurement to show in the next frame: this one, or a newer one if it is due.

        A large run is measured from ``tables`` over several frames, so that the dashboard still
        responds to the keyboard. If ``is_idle``, a new measurement is due as soon as the run has
        moved.
        """
        # `place` changes whenever the run advances. Its first item counts the run's *executions*: a
        # rewind starts a new one, which makes this measurement useless.
        place = run.place
        is_same_execution = place[0] == self._place[0]
        self._frames_left -= 1
        if place == self._place or (not is_idle and self._frames_left >= 0 and is_same_execution):
            return self
        if run.over or not (self._is_large and is_same_execution):
            return Reading(run)
        if self._successor is None:
            self._successor = Reading(run, tables())
            return self
        return self._successor if self._successor.proceed() else self

    def proceed(self) -> bool:
        """Measures for a short time; returns whether the measurement is complete."""
        deadline_ns = wall_clock.now_ns() + STAGE_NS
        # Iterating executes the stages, and `all` stops at the first one that ends too late.
        return all(wall_clock.now_ns() <= deadline_ns for _ in self._stages)

    def rows(self, service: Service) -> dict[str, list[Measured]]:
        """Group the figures by the dashboard row that shows them. Those of the row ``SERVICE``,
        such as uptime, are computed afresh from ``service``; after the run, they are those of its
        summary, which has the probe."""
        service = self._final_service or service
        present = Tables(requests=replace(self.requests, service=service))
        # Start with the rows that are shown even when their value is zero, to fix their order.
        rows: dict[str, list[Measured]] = {
            metric.row: []
            for metric in METRICS.values()
            if metric.row and metric.shows_zero and not metric.repeats
        }
        figures = {
            name: measure(name, present) if METRICS[name].row == SERVICE else read
            for name, read in self._figures.items()
        }
        for figure in worth_showing({name: figure for name, figure in figures.items() if figure}):
            if figure.value or figure.metric.unit != "rate":  # a rate needs two events
                rows.setdefault(figure.metric.row, []).append(figure)
        return rows
