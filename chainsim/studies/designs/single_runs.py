"""The full runs of a comparison that no search chooses, each of them one ``chainsim run``.

They are the user's own outages, the loss of a city that stops the ledger, and a run without faults.
"""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Final

from msgspec.structs import replace

from chainsim.runs.follow_ups.needs import NOTHING, Needs
from chainsim.runs.paired_runs.child_processes import Forks
from chainsim.studies.designs.design import LoadedDesign
from chainsim.studies.designs.ranking import with_best_marked
from chainsim.studies.designs.seat_answers import fatal_cities
from chainsim.studies.designs.values import (
    Cell,
    CityHalt,
    FatalCities,
    Finality,
    Finding,
    Loss,
    SharedOutage,
)
from chainsim.studies.planning.measuring import measure
from chainsim.studies.planning.variation import RunRow
from chainsim.studies.stress.city_losses import CityLosses
from chainsim.studies.stress.outages.ranges import open_periods
from chainsim.studies.stress.outages.variants import WITHOUT_FAULTS
from chainsim.support.exit_codes import Refused
from scenarios.derived_facts import seats
from scenarios.syntax.changes import Changes
from scenarios.values.units import show_duration

MEDIAN_FINALITY: Final = "finality_p50"


class SingleRun:
    """One run of a design with ``changes``. Raises ``Refused`` if those don't fit the design."""

    def __init__(self, design: LoadedDesign, changes: Changes, needs: Needs = NOTHING) -> None:
        """``needs`` has the follow-ups that the scenario doesn't ask for itself."""
        self._needs: Final = needs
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

        forks.start(partial(measure, self._scenario, (), needs=self._needs), keep)


class FatalLosses:
    """The cities whose loss stops one design's ledger, and the runs that say for how long.

    Only a run can tell that: a standby site shortens the halt, and a slow recovery prolongs it. The
    search's runs don't, since they leave out the probe that notices when the service is back.
    """

    def __init__(self, design: LoadedDesign, length_us: int) -> None:
        """Each such city is lost as the market opens. Raises ``Refused``."""
        self._design: Final = design
        periods = open_periods(design.scenario, 0, design.scenario.duration)
        opening_us = next((start_us for start_us, _ in periods), 0)
        self.runs: Final[dict[str, SingleRun]] = {}
        for city in fatal_cities(design.scenario):
            # A fault can select a city only if all parties have one, so name its validators.
            ids = ",".join(seat.id for seat in seats(design.scenario) if seat.city == city)
            line = crash_line(f"nodes={ids}", show_duration(opening_us), length_us)
            changes = replace(design.changed(WITHOUT_FAULTS), faults=(line,))
            self.runs[city] = SingleRun(design, changes, frozenset(("service",)))

    @property
    def has_ended(self) -> bool:
        return all(run.has_ended for run in self.runs.values())

    def cell(self) -> Cell[Finding]:
        """The answer, once the ``runs`` have ended."""
        halts = [CityHalt(city, run.row.halt_us, run.command) for city, run in self.runs.items()]
        halts.sort(key=lambda halt: (-halt.halt_us, halt.city))
        command = halts[0].command if halts else self._design.command("seats", self._design.plain)
        return Cell(FatalCities(tuple(halts)), command)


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


def crash_line(target: str, start: str, length_us: int) -> str:
    """An outage as the value of ``--fault``. ``target`` is a field, such as ``node=v1``."""
    return f"crash {target} at={start} for={show_duration(length_us)}"


def loss_of(row: RunRow) -> Loss:
    """What the faults of a full run cost."""
    assert not row.is_screened
    overrun = row.money.overrun("")
    return Loss(
        failed=row.value("value_failed") or 0,
        late=row.value("value_late") or 0,
        late_us=overrun.late_us if overrun else None,
    )


def with_least_loss_marked(cells: Sequence[Cell[Loss] | None]) -> tuple[Cell[Loss] | None, ...]:
    """The cells of one outage, with ``is_best`` set among the designs that met it."""
    marked = iter(with_best_marked([cell for cell in cells if cell]))
    return tuple(next(marked) if cell else None for cell in cells)
