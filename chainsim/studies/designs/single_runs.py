"""The full runs of a comparison that no search chooses, each of them one ``chainsim run``.

They are the user's own outages, the loss of a city that stops the ledger, and a run without faults.
"""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Final

from chainsim.runs.follow_ups.needs import NOTHING
from chainsim.runs.paired_runs.child_processes import Forks
from chainsim.studies.designs.design import LoadedDesign
from chainsim.studies.designs.ranking import with_best_marked
from chainsim.studies.designs.values import Cell, Finality, Finding, Loss, SharedOutage
from chainsim.studies.planning.measuring import measure
from chainsim.studies.planning.variation import RunRow
from chainsim.studies.stress.city_losses import CityLosses
from chainsim.studies.stress.outages.variants import WITHOUT_FAULTS
from chainsim.support.exit_codes import Refused
from scenarios.syntax.changes import Changes

MEDIAN_FINALITY: Final = "finality_p50"


class SingleRun:
    """One run of a design with ``changes``. Raises ``Refused`` if those don't fit the design."""

    def __init__(self, design: LoadedDesign, changes: Changes) -> None:
        self._scenario: Final = design.load(changes)
        self.command: Final = design.command("run", changes)
        self._row: RunRow | None = None

    @property
    def has_ended(self) -> bool:
        return self._row is not None

    @property
    def row(self) -> RunRow:
        assert self._row is not None
        return self._row

    def start(self, forks: Forks[RunRow], on_end: Callable[[], None]) -> None:
        def keep(row: RunRow) -> None:
            self._row = row
            on_end()

        forks.start(partial(measure, self._scenario, (), needs=NOTHING), keep)


class FaultlessRun:
    """The run without faults, which gives a design's finality."""

    def __init__(self, design: LoadedDesign, searched: CityLosses | None) -> None:
        """A search for the worst losses of a city has made this run already, if there was one."""
        self.run: SingleRun | None = None
        # The search keeps only plain figures, which are exact if no request was left waiting.
        if searched and searched.baseline_metrics.get("transactions_open") == 0:
            self._known_us = searched.baseline_metrics.get(MEDIAN_FINALITY)
            self._command = design.command("run", design.changed(searched.baseline_settings))
        else:
            self.run = SingleRun(design, design.changed(WITHOUT_FAULTS))
            self._command = self.run.command

    @property
    def has_ended(self) -> bool:
        return self.run is None or self.run.has_ended

    def cell(self) -> Cell[Finding] | None:
        """The median finality; None if no transaction became final."""
        median_us = self.run.row.value(MEDIAN_FINALITY) if self.run else self._known_us
        if median_us is None:
            return None
        at_least = self.run is not None and MEDIAN_FINALITY in self.run.row.rising
        return Cell(Finality(median_us, at_least), self._command)


class OwnOutage:
    """One ``--fault`` in each design that has its target. Raises ``Refused`` if none has."""

    def __init__(self, designs: Sequence[LoadedDesign], line: str) -> None:
        self.line: Final = line
        self._by_column: Final[list[SingleRun | None]] = []
        refusals = []
        for design in designs:
            try:
                self._by_column.append(SingleRun(design, design.with_fault(line)))
            except Refused as error:
                self._by_column.append(None)
                refusals.append(error)
        self.runs: Final = [run for run in self._by_column if run]
        if not self.runs:
            raise refusals[0]

    @property
    def has_ended(self) -> bool:
        return all(run.has_ended for run in self.runs)

    def result(self) -> SharedOutage:
        cells = [Cell(loss_of(run.row), run.command) if run else None for run in self._by_column]
        return SharedOutage(fault=self.line, cells=with_least_loss_marked(cells))


def loss_of(row: RunRow) -> Loss:
    """What the faults of a full run cost."""
    assert not row.is_screened
    overrun = row.money.overrun("")
    return Loss(
        failed=row.value("value_failed") or 0,
        late=row.value("value_late") or 0,
        late_us=overrun.late_us if overrun else None,
        halt_us=row.halt_us,
    )


def with_least_loss_marked(cells: Sequence[Cell[Loss] | None]) -> tuple[Cell[Loss] | None, ...]:
    """The cells of one outage, with ``is_best`` set among the designs that met it."""
    marked = iter(with_best_marked([cell for cell in cells if cell]))
    return tuple(next(marked) if cell else None for cell in cells)
