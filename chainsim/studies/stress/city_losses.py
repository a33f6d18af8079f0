"""Runs the loss of a city in one design of a network, and keeps what each such loss cost.

A *design* is a scenario whose own faults are ignored, and a *loss* takes down all nodes and parties
of one city for a set time, as ``stress --targets city`` does. ``worst_losses`` decides which losses
are worth a run. A *full run* simulates everything, whereas *screening* only estimates the cost,
without consensus.
"""

from collections.abc import Callable, Collection
from functools import cached_property, partial
from typing import Final, NamedTuple

from chainsim.runs.follow_ups.baseline import SHARED, run_undisturbed, undisturbed
from chainsim.runs.follow_ups.needs import for_figures
from chainsim.runs.paired_runs.child_processes import Forks, exit_if_orphaned
from chainsim.studies.planning.measuring import measure
from chainsim.studies.planning.variation import Point, RunRow
from chainsim.studies.stress.outages.grid import Load, OutageGrid, latest_start_us
from chainsim.studies.stress.outages.planned import CITY, PlannedOutage
from chainsim.studies.stress.outages.variants import WITHOUT_FAULTS, Variants, market_settings
from chainsim.studies.stress.screening.rows import Screening
from chainsim.studies.stress.shared_run import SharedRun, can_branch
from chainsim.support import system
from chainsim.support.stopping import checkpoint
from scenarios.faults import Fault
from scenarios.schema import Scenario
from scenarios.values.units import HOUR_US

FIGURES: Final = ("value_failed", "value_late")
"""The figures by which one loss is worse than another."""
_NEEDS: Final = for_figures(FIGURES)


class CityLoss(NamedTuple):
    """The city that is lost, and from when."""

    city: str
    start_us: int


class CityLosses:
    """The losses of a city in one design. Call ``close`` to end its processes."""

    def __init__(self, load: Load, length_us: int) -> None:
        """Each loss lasts ``length_us``. Raises ``Refused`` if ``stress`` can't test the cities."""
        self._grid: Final = OutageGrid(load, (), ["city"], length_us, HOUR_US)
        self._templates: Final[dict[str, PlannedOutage]] = {}
        """Each city's earliest regular outage. The others differ from it only in their start."""
        for outage in self._grid.outages:
            self._templates.setdefault(outage.target[0].removeprefix(CITY), outage)
        self._variants: Final = Variants(
            lambda point: load((*self._grid.overrides, *point)),
            (),
            outages=list(self._templates.values()),
            reloads=False,
        )
        self.cities: Final = list(self._templates)
        self.scenario: Final = self._variants.scenarios[self._variants.points[0]]
        """The scenario of one of the losses. It may last longer than the design's own."""
        self.latest_us: Final = latest_start_us(self.scenario.duration, length_us)
        """The latest start that leaves the run time to recover."""
        self.rows: Final[dict[CityLoss, RunRow]] = {}
        """The finished full runs."""
        self.baseline_metrics: Final[dict[str, int]] = {}
        """The figures of the run without faults; empty until it has ended."""
        self.estimates: Final[list[RunRow]] = []
        """The rows that were screened in this design."""
        self._shared: SharedRun | None = None

    @cached_property
    def screening(self) -> Screening:
        return Screening(self.scenario)

    @property
    def obstacle(self) -> str:
        """The reason why the design can't be screened, so that it needs more full runs; or ""."""
        refusal = self.screening.obstacle
        return refusal.obstacle if refusal else ""

    def fault(self, city: str) -> Fault:
        """A loss of the city early in the run."""
        (fault,) = self._variants.scenarios[self._templates[city].point()].faults
        return fault

    def can_meet(self, loss: CityLoss) -> bool:
        """Whether the design has that city, and its run goes on for long enough after the loss."""
        return loss.city in self._templates and loss.start_us <= self.latest_us

    def settings(self, loss: CityLoss) -> Point:
        """The settings with which ``chainsim run`` repeats the full run of a loss."""
        _, point = self._task(loss)
        return *self._grid.overrides, *point

    @property
    def baseline_settings(self) -> Point:
        """The settings with which ``chainsim run`` gives ``baseline_metrics``."""
        return *market_settings(self._grid.overrides), *WITHOUT_FAULTS

    def cost(self, loss: CityLoss, figure: str) -> int:
        """A figure of a loss that has run in full, in the home currency."""
        return self.rows[loss].value(figure) or 0

    def worst(self, figure: str, city: str | None = None) -> CityLoss | None:
        """The full run with the largest figure, in one city or in all; None if that is zero in all.
        Of equal ones, this is the latest, since it ends longest after the close."""
        losses = [loss for loss in self.rows if city in (None, loss.city)]
        harmful = [loss for loss in losses if self.cost(loss, figure)]
        return max(
            harmful,
            key=lambda loss: (self.cost(loss, figure), loss.start_us, loss.city),
            default=None,
        )

    def begin(self, forks: Forks[RunRow], earliest_us: int, likely: Collection[CityLoss]) -> None:
        """Begin the run without faults, off which the losses branch. None of them may start before
        ``earliest_us``, and the ``likely`` ones repeat least of that run."""
        if not (system.can_fork() and can_branch(self.scenario)):
            self.baseline_metrics.update(self._baseline_here())
            return
        losses = [CityLoss(self.cities[0], earliest_us), *filter(self.can_meet, likely)]
        tasks = dict(enumerate(map(self._task, losses)))
        self._shared = SharedRun(tasks, forks, _NEEDS, on_baseline=self.baseline_metrics.update)
        forks.wait_for_room()

    def start(self, loss: CityLoss, forks: Forks[RunRow], on_row: Callable[[], None]) -> None:
        """Start a full run, after ``begin``. ``on_row`` is called once it is in ``rows``."""

        def keep(row: RunRow) -> None:
            self.rows[loss] = row
            on_row()

        if self._shared:
            self._shared.start(0, keep, self._task(loss))
            return
        self._baseline_here()  # the fork inherits it
        progress = exit_if_orphaned if system.can_fork() else checkpoint
        forks.start(partial(measure, *self._task(loss), progress=progress, needs=_NEEDS), keep)

    def close(self) -> None:
        if self._shared:
            self._shared.close()
            self._shared = None
        if "screening" in vars(self):
            self.screening.close()
            del self.screening
        SHARED.forget()

    def _baseline_here(self) -> dict[str, int]:
        """Run the design without faults in this process, unless that was the latest such run."""
        run = partial(run_undisturbed, progress=checkpoint)
        return SHARED.result_of(undisturbed(self.scenario), run).metrics

    def _task(self, loss: CityLoss) -> tuple[Scenario, Point]:
        outage = self._grid.moved(self._templates[loss.city], loss.start_us)
        assert outage is not None, "the design can't meet this loss"
        point = self._variants.add(outage)
        return self._variants.scenarios[point], point
