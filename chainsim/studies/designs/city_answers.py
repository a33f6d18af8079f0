"""Answers the questions on what the loss of a city costs, from the full runs of a search.

Each design is searched for its own worst losses, since a remedy such as a standby site can do harm
at another time. Every design then meets all of those, which are the *shared* losses. Where
several cities tie for a design's worst loss, those in which the designs differ are shared too.
"""

from collections.abc import Sequence
from typing import Final

from chainsim.studies.designs.design import LoadedDesign
from chainsim.studies.designs.single_runs import crash_line, loss_of, with_least_loss_marked
from chainsim.studies.designs.values import (
    Cell,
    Finding,
    Loss,
    SharedOutage,
    WorstLoss,
)
from chainsim.studies.stress.city_losses import FIGURES, CityLoss, CityLosses
from chainsim.studies.stress.outages.planned import CITY
from chainsim.support.text.moments import clock_of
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
        """The cost of a loss; None if the design can't meet it."""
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


def losses_to_show(designs: Sequence[SearchedDesign], losses: Sequence[CityLoss]) -> list[CityLoss]:
    """Each design's worst losses, and those other ``losses`` in which the designs differ."""
    worst = {design.losses.worst(figure) for design in designs for figure in FIGURES}

    def separates_designs(loss: CityLoss) -> bool:
        cells = with_least_loss_marked([design.cell(loss) for design in designs])
        # A design without a cell differs too, as by having nothing in the city.
        return not all(cell and cell.is_best for cell in cells)

    return [loss for loss in losses if loss in worst or separates_designs(loss)]


def shared_outage(
    designs: Sequence[SearchedDesign], loss: CityLoss, length_us: int
) -> SharedOutage:
    """The row of one shared loss."""
    start = clock_of(designs[0].losses.scenario).moment(loss.start_us)
    assert start is not None, "a search has real days"
    one_word = city_key(loss.city).replace(" ", "-")
    return SharedOutage(
        fault=crash_line(f"node={CITY}{one_word}", start.isoformat(), length_us),
        city=loss.city,
        start=start,
        cells=with_least_loss_marked([design.cell(loss) for design in designs]),
    )
