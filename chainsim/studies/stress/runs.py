"""Runs each combination of settings of a stress test or of ``run --vary``, and keeps the results.

A *task* is a scenario to run, with its ``Point``: the tuple of settings that made it. A task is
known by its index, and its result is a *row*. The *journal* is a file of finished rows, from
which an interrupted test resumes.

``run --vary`` knows all its tasks from the start. ``chainsim stress`` begins with a *grid*: an
outage of each *target* (such as a city or a bank) at regular start times. A search then looks for
worse start times in between, and adds them as tasks. Outages of pairs of institutions may follow.
The grid is repeated for each *remedy* (alternative settings to compare) and each day's payment log.

Every run here is a full simulation. The subclass in ``confirmation.py`` first *screens* each task,
which is a quick estimate without consensus, and then *confirms* the worst by full runs.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Executor, Future
from contextlib import suppress
from functools import cached_property, partial
from queue import Empty, SimpleQueue
from typing import Final

from msgspec.structs import replace

from chainsim.explore.sweep.executors import LOCAL, OnFallback, workers
from chainsim.report.wording.variants.settings import Settings
from chainsim.runs.follow_ups.baseline import SHARED
from chainsim.runs.follow_ups.needs import for_figures
from chainsim.studies.planning.measuring import OF_TABLES, measure
from chainsim.studies.planning.variation import Point, RunRow, require_small_grid
from chainsim.studies.stress.journal import Journal
from chainsim.studies.stress.outages.grid import OutageGrid
from chainsim.studies.stress.outages.planned import PlannedOutage, read_outage
from chainsim.studies.stress.outages.variants import Variants, business_of, market_settings
from chainsim.studies.stress.ranking import Background, Ranking
from chainsim.studies.stress.screening.rows import Screenings
from chainsim.studies.stress.search.added_outages import OutageSearch
from chainsim.studies.stress.selection import critical_institutions
from chainsim.support.exit_codes import Refused
from chainsim.support.stopping import POLL_S, checkpoint
from consensus.types import max_byzantine
from scenarios.derived_facts import protocol_declaration, seats
from scenarios.loading.user_notation.scenario_toml import scenario_to_document
from scenarios.schema import Scenario

Progress = Callable[[int, int], None]
"""Receives the numbers of finished runs and of all runs."""
Market = tuple[Point, int]
"""Settings other than the outage, and a seed. The tasks that agree in both are compared with the
same baseline run without faults."""

MAX_SEED: Final = 2**63 - 1


def seeded(first: Scenario, count: int) -> list[Scenario]:
    """Copies of the scenario with ``count`` consecutive seeds. Raises ``Refused``."""
    if first.seed + count - 1 > MAX_SEED:
        raise Refused(f"--seeds: {count} seeds from {first.seed} exceed the maximum {MAX_SEED}")
    return [replace(first, seed=first.seed + n) for n in range(count)]


class Runs:
    """Runs each combination's scenario with several seeds, and keeps the rows that are finished."""

    def __init__(
        self,
        variants: Variants,
        seeds: int,
        say: Callable[[str], None] = lambda _text: None,
        *,
        grid: OutageGrid | None = None,
    ) -> None:
        """``grid`` is given for ``chainsim stress``; without it, no tasks are added later."""
        require_small_grid((len(variants.points), seeds))
        self._variants: Final = variants
        self._seeds: Final = seeds
        # A stress test has hundreds of runs, and shows only the figure that ranks them.
        self._needs: Final = (
            for_figures([variants.figure or ""]) if variants.is_stress_test else OF_TABLES
        )
        self._measure: Final = partial(measure, needs=self._needs)
        self._say: Final = say
        self._grid: Final = grid
        self._journal: Journal | None = None
        self._tasks: Final[list[tuple[Scenario, Point]]] = []
        self._finished: Final[dict[int, RunRow]] = {}
        self._progress: Progress = lambda _done, _total: None
        self._screenings: Final = Screenings()
        self._search: OutageSearch | None = None
        self._has_all_tasks = grid is None
        self._done = 0
        self._planned = 0
        """The number of runs that are known to be needed, for the progress display. A screened and
        confirmed task counts as two, and the search for one target's worst start as one."""
        for point in variants.points:
            self._add(point)

    @property
    def total(self) -> int:
        """The number of rows, as far as it is known."""
        return len(self._tasks)

    @property
    def rows(self) -> list[RunRow]:
        """The finished runs, in the order of their settings and seeds."""
        return [self._finished[index] for index in sorted(self._finished)]

    @property
    def is_complete(self) -> bool:
        """Whether no run is missing."""
        return len(self._finished) == self.total and self._has_all_tasks

    def ranking(self, *, asks_screening: bool, is_provisional: bool = False) -> Ranking:
        """Rank the finished runs by the test's metric. At least one run must have finished."""
        variants = self._variants
        assert variants.figure is not None
        # Remedy -> the number of Byzantine validators that the network tolerates with it.
        dishonest = {}
        for point, scenario in variants.scenarios.items():
            remedy = (variants.outages.get(point) or read_outage(point)).remedy
            if remedy not in dishonest:
                bound = protocol_declaration(scenario).fault_bound
                dishonest[remedy] = max_byzantine(len(seats(scenario)), bound)
        search = self._search
        background = Background(
            sketched=search.sketched if search else 0,
            has_equal_seeds=self._has_equal_seeds,
            dishonest=dishonest,
            has_own_checks=any(scenario.expect.checks for scenario in variants.scenarios.values()),
            is_provisional=is_provisional,
            beyond_budget=frozenset(search.beyond_budget if search else ()),
        )
        return Ranking(
            variants.figure,
            self.rows,
            variants.fixed_faults,
            is_complete=is_provisional or self.is_complete,
            asks_screening=asks_screening,
            untried=variants.untried,
            outages=variants.outages,
            background=background,
            settings=Settings(scenario_to_document(self._tasks[0][0])),
        )

    @cached_property
    def _has_equal_seeds(self) -> bool:
        """Whether the seed makes no difference to the transactions, as when a recorded log is
        replayed. Only the first two seeds are compared."""
        if self._seeds == 1 or self._grid is None:
            return False
        days = {outage.day: point for point, outage in self._variants.outages.items()}
        for point in days.values():
            first, second = seeded(self._variants.scenarios[point], 2)
            if business_of(first) != business_of(second):
                return False
        return True

    def run(
        self,
        jobs: int,
        progress: Progress | None = None,
        where: str = LOCAL,
        journal: Journal | None = None,
        on_fallback: OnFallback = None,
    ) -> None:
        """Run in ``jobs`` processes, or on the cluster ``where``. Raises ``Abandoned`` after the
        deadline, and ``BrokenExecutor`` if a worker is lost."""
        self._journal = journal
        self._progress = progress or self._progress
        if self._grid:
            self._search = OutageSearch(
                self._grid, self._variants, self._screenings, journal, jobs, self._on_searched
            )
        try:
            self._work(jobs, where, on_fallback)
        finally:
            self._screenings.close()
            SHARED.forget()

    def _work(self, jobs: int, where: str, on_fallback: OnFallback) -> None:
        if on_fallback and self._grid is None:  # all workers start at once, so start no idle ones
            jobs = min(jobs, self.total)
        scenarios = self._variants.scenarios.values()
        pool = workers(jobs, where, say=self._say, scenarios=scenarios, on_fallback=on_fallback)
        with pool as (executor, count):
            for indexes in self._rounds():
                # A run in this process can't be polled, so it reports its own progress.
                if count == 1 and where == LOCAL:
                    for market in self._by_market(indexes):
                        for index in self._restore(market, is_screened=False):
                            row = self._measure(*self._tasks[index], progress=self._report)
                            self._save(index, row)
                else:
                    for_workers = [index for market in self._by_market(indexes) for index in market]
                    self._run_on(executor, self._restore(for_workers, is_screened=False))

    def _rounds(self) -> Iterator[Sequence[int]]:
        """Yield the tasks in groups. The caller finishes each group before it takes the next."""
        if self._grid is None:
            yield range(self.total)
            return
        yield from self._with_worst_starts(range(self.total))
        if self._grid.has_pairs:
            assert self._variants.figure is not None
            singles = Ranking(self._variants.figure, self.rows, outages=self._variants.outages)
            first = self.total
            for outage in self._grid.pairs(critical_institutions(singles)):
                self._add(self._variants.add(outage))
            yield from self._with_worst_starts(range(first, self.total))
        self._has_all_tasks = True

    def _with_worst_starts(self, indexes: Sequence[int]) -> Iterator[list[int]]:
        """Yield the tasks ``indexes`` in one group for each day and seed. Each group is extended by
        tasks for the worst start times that the search finds."""
        assert self._search is not None
        samples: dict[tuple[Point, int], dict[int, PlannedOutage]] = {}
        targets = set()
        for index in indexes:
            scenario, point = self._tasks[index]
            outage = self._variants.outages[point]
            samples.setdefault((outage.day, scenario.seed), {})[index] = outage
            targets.add((outage.settings, scenario.seed, outage.target))
        self._planned += len(targets)
        for (_, seed), outages in samples.items():
            first = self.total
            for outage in self._search.outages_to_add(list(outages.values()), seed):
                self._add(self._variants.add(outage), seed)
            yield [*outages, *range(first, self.total)]

    def _add(self, point: Point, seed: int | None = None) -> None:
        """Add the tasks of a combination: with one ``seed``, or else with all."""
        scenario = self._variants.scenarios[point]
        copies = seeded(scenario, self._seeds) if seed is None else [replace(scenario, seed=seed)]
        self._tasks.extend((copy, point) for copy in copies)
        self._planned += len(copies)

    def _on_searched(self, targets: int) -> None:
        self._done += targets
        self._report()

    def _run_on(self, executor: Executor, indexes: Iterable[int]) -> None:
        self._collect(
            {
                executor.submit(self._measure, *self._tasks[index]): partial(self._save, index)
                for index in indexes
            }
        )

    def _collect[T](self, receivers: Mapping[Future[T], Callable[[T], None]]) -> None:
        """Pass on each result as soon as it exists, so that a stop loses no finished run."""
        finished = SimpleQueue[Future[T]]()
        for future in receivers:
            future.add_done_callback(finished.put)
        missing = len(receivers)
        while missing:
            with suppress(Empty):
                future = finished.get(timeout=POLL_S)
                receivers[future](future.result())
                missing -= 1
            if finished.empty():
                self._report()

    def _restore(self, indexes: Iterable[int], *, is_screened: bool) -> list[int]:
        """Take rows from the journal, and return the tasks that it lacks."""
        missing = []
        for index in indexes:
            scenario, point = self._tasks[index]
            row = self._journal and self._journal.row(point, scenario.seed, is_screened=is_screened)
            if row:
                self._keep(index, row)
            else:
                missing.append(index)
        return missing

    def _save(self, index: int, row: RunRow) -> None:
        if self._journal:
            self._journal.add(row)
        self._keep(index, row)

    def _keep(self, index: int, row: RunRow) -> None:
        """Store a task's row. If it replaces a screened row, keep the latter's figures in it as
        ``estimate``."""
        if screened := self._finished.get(index):
            row = replace(row, estimate=screened.money)
        self._finished[index] = row
        self._done += 1

    def _report(self, _progress: object = None) -> None:
        checkpoint()  # raises after Ctrl-C or the time limit
        self._progress(self._done, self._planned)

    def _market_of(self, index: int) -> Market:
        scenario, point = self._tasks[index]
        return market_settings(point), scenario.seed

    def _by_market(self, indexes: Iterable[int]) -> list[list[int]]:
        """Group task indexes by their ``Market``, so that each group shares a baseline run."""
        groups: dict[Market, list[int]] = {}
        for index in indexes:
            groups.setdefault(self._market_of(index), []).append(index)
        return list(groups.values())
