"""Answers the questions on the loss of a city, from the full runs of a stress test's search.

Each design is searched for its own worst losses, since a remedy such as a standby site can do harm
at another time. Every design then meets all of those, which are the *shared* losses.
"""

from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from chainsim.studies.designs.design import LoadedDesign
from chainsim.studies.designs.seat_answers import fatal_cities
from chainsim.studies.designs.single_runs import SingleRun, loss_of, with_least_loss_marked
from chainsim.studies.designs.values import (
    Cell,
    CityHalt,
    FatalCities,
    Finding,
    Loss,
    SharedOutage,
    WorstLoss,
)
from chainsim.studies.stress.city_losses import CityLoss, CityLosses
from chainsim.studies.stress.outages.planned import CITY
from chainsim.studies.stress.outages.ranges import open_periods
from chainsim.studies.stress.outages.variants import WITHOUT_FAULTS
from chainsim.support.text.moments import clock_of
from scenarios.derived_facts import seats
from scenarios.syntax.shorthands import city_key
from scenarios.values.units import show_duration


class SearchedDesign:
    """One design's losses of a city. Raises ``Refused`` if ``chainsim stress`` would."""

    def __init__(self, design: LoadedDesign, length_us: int) -> None:
        self.design: Final = design
        self._length_us: Final = length_us
        self.losses: Final = CityLosses(lambda point: design.load(design.changed(point)), length_us)

    def command(self, loss: CityLoss) -> str:
        return self.design.command("run", self.design.changed(self.losses.settings(loss)))

    def cell(self, loss: CityLoss) -> Cell[Loss] | None:
        """What a loss cost; None if the design can't meet it."""
        row = self.losses.rows.get(loss)
        return Cell(loss_of(row), self.command(loss)) if row else None

    def worst(self, figure: str, shared: Sequence[CityLoss]) -> Cell[Finding]:
        """The largest value of a figure. If that is zero, the command runs a loss that shows it."""
        if loss := self.losses.worst(figure):
            amount = self.losses.cost(loss, figure)
            return Cell(WorstLoss(amount, shared.index(loss)), self.command(loss))
        if met := [loss for loss in shared if loss in self.losses.rows]:
            return Cell(WorstLoss(0, None), self.command(met[0]))
        options = ("--targets", "city", "--for", show_duration(self._length_us))
        return Cell(WorstLoss(0, None), self.design.command("stress", self.design.plain, options))

    def halts(self, shared: Sequence[CityLoss]) -> dict[str, CityHalt]:
        """The longest halt in the shared losses of each city."""
        met = [loss for loss in shared if loss in self.losses.rows]
        return {
            loss.city: CityHalt(loss.city, self.losses.rows[loss].halt_us, self.command(loss))
            for loss in sorted(met, key=lambda loss: self.losses.rows[loss].halt_us)
        }


def shared_outage(
    designs: Sequence[SearchedDesign], loss: CityLoss, length_us: int
) -> SharedOutage:
    """The row of one shared loss."""
    start = clock_of(designs[0].losses.scenario).moment(loss.start_us)
    assert start is not None, "a search has real days"
    one_word = city_key(loss.city).replace(" ", "-")
    return SharedOutage(
        fault=_crash(f"node={CITY}{one_word}", start.isoformat(), length_us),
        city=loss.city,
        start=start,
        cells=with_least_loss_marked([design.cell(loss) for design in designs]),
    )


class FatalLosses:
    """The cities whose loss stops one design's ledger, and the runs that say for how long.

    Only a run can tell that: a standby site shortens the halt, and a slow recovery prolongs it.
    """

    def __init__(self, design: LoadedDesign, known: dict[str, CityHalt], length_us: int) -> None:
        """A city without a ``known`` halt is lost as the market opens. Raises ``Refused``."""
        self._design: Final = design
        cities = fatal_cities(design.scenario)
        self._halts: Final = [known[city] for city in cities if city in known]
        periods = open_periods(design.scenario, 0, design.scenario.duration)
        opening_us = next((start_us for start_us, _ in periods), 0)
        self.runs: Final[dict[str, SingleRun]] = {}
        for city in cities:
            if city not in known:
                # A fault can select a city only if all parties have one, so name its validators.
                ids = ",".join(seat.id for seat in seats(design.scenario) if seat.city == city)
                line = _crash(f"nodes={ids}", show_duration(opening_us), length_us)
                changes = replace(design.changed(WITHOUT_FAULTS), faults=(line,))
                self.runs[city] = SingleRun(design, changes)

    @property
    def has_ended(self) -> bool:
        return all(run.has_ended for run in self.runs.values())

    def cell(self) -> Cell[Finding]:
        """The answer, once the ``runs`` have ended."""
        ran = (CityHalt(city, run.row.halt_us, run.command) for city, run in self.runs.items())
        halts = sorted((*self._halts, *ran), key=lambda halt: (-halt.halt_us, halt.city))
        command = halts[0].command if halts else self._design.command("seats", self._design.plain)
        return Cell(FatalCities(tuple(halts)), command)


def _crash(target: str, start: str, length_us: int) -> str:
    return f"crash {target} at={start} for={show_duration(length_us)}"
