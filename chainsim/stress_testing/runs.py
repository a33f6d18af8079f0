"""Runs each combination of settings in full, and keeps the finished rows."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Executor, Future
from contextlib import suppress
from functools import partial
from itertools import chain
from queue import Empty, SimpleQueue
from typing import Final, TypeVar

from msgspec.structs import replace

from chainsim.exit_codes import Refused
from chainsim.explore.sweep.executors import LOCAL
from chainsim.explore.sweep.workers import workers
from chainsim.planning.variation import Point, Row, measure, require_small_grid
from chainsim.results.story.settings import Settings
from chainsim.runs.baseline import SHARED
from chainsim.stopping import POLL_S, checkpoint
from chainsim.stress_testing.journal import Journal
from chainsim.stress_testing.outages.peaks import ROUNDS, PeakSearch
from chainsim.stress_testing.outages.variants import Variants, market_settings
from chainsim.stress_testing.ranking import Ranking
from scenarios.notation import written
from scenarios.schema import Scenario

T = TypeVar("T")
Progress = Callable[[int, int], None]
"""Receives the numbers of finished runs and of all runs."""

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
    ) -> None:
        require_small_grid((len(variants.points), seeds))
        self._variants: Final = variants
        self._say: Final = say
        self._journal: Journal | None = None
        self._tasks: Final = [
            (each, point)
            for point in variants.points
            for each in seeded(variants.scenarios[point], seeds)
        ]
        self._finished: Final[dict[int, Row]] = {}
        self._progress: Progress = lambda _done, _total: None
        self._markets: Final = self._by_baseline()
        self._peaks: Final = set[Point]()
        self._lacking_peaks = len(self._markets) if variants.is_grid else 0
        """The number of markets whose search for peaks has not ended."""
        self._done = 0
        self._planned = self.total
        """The number of runs that are known to be needed; a confirmed row takes two."""

    @property
    def total(self) -> int:
        """The number of rows, as far as it is known."""
        return len(self._tasks)

    @property
    def rows(self) -> list[Row]:
        """The finished runs, in the order of their settings and seeds."""
        return [self._finished[index] for index in sorted(self._finished)]

    @property
    def is_complete(self) -> bool:
        """Whether no run is missing."""
        return len(self._finished) == self.total and not self._lacking_peaks

    def ranking(self, *, asks_screening: bool) -> Ranking:
        """The finished runs, of which there must be one, in the order of the test's figure."""
        variants = self._variants
        assert variants.figure is not None
        return Ranking(
            variants.figure,
            self.rows,
            variants.fixed_faults,
            is_complete=self.is_complete,
            asks_screening=asks_screening,
            untried=variants.untried,
            peaks=self._peaks,
            settings=Settings(written(self._tasks[0][0])),
        )

    def run(
        self,
        jobs: int,
        progress: Progress | None = None,
        where: str = LOCAL,
        journal: Journal | None = None,
    ) -> None:
        """Run in ``jobs`` processes, or on the cluster ``where``. Raises ``Abandoned`` after the
        deadline, and ``BrokenExecutor`` if a worker is lost."""
        self._journal = journal
        self._progress = progress or self._progress
        try:
            self._work(jobs, where)
        finally:
            SHARED.forget()

    def _work(self, jobs: int, where: str) -> None:
        if jobs == 1 and where == LOCAL:  # this process can't be polled, so each run reports
            for market in self._markets:
                for index in chain.from_iterable(self._rounds([market], is_screened=False)):
                    self._save(index, measure(*self._tasks[index], progress=self._report))
        else:
            with workers(jobs, where, say=self._say) as (executor, _):
                for indexes in self._rounds(self._markets, is_screened=False):
                    self._run_on(executor, indexes)

    def _rounds(self, markets: Sequence[list[int]], *, is_screened: bool) -> Iterator[list[int]]:
        """Yield the missing tasks of these markets and, once those have run, of their peaks."""
        if missing := self._restore(chain(*markets), is_screened=is_screened):
            yield missing
        if not self._variants.is_grid:
            return
        searches = [PeakSearch(self._rows_of(own), self._variants.scenarios) for own in markets]
        for choices in ROUNDS:
            added: list[int] = []
            for market, search in zip(markets, searches, strict=True):
                added += self._add_peaks(market, search.outages(choices, self._rows_of(market)))
            if missing := self._restore(added, is_screened=is_screened):
                yield missing
        self._lacking_peaks -= len(markets)

    def _rows_of(self, market: Sequence[int]) -> list[Row]:
        return [self._finished[index] for index in market]

    def _add_peaks(self, market: list[int], outages: Mapping[Point, Scenario]) -> range:
        seed = self._finished[market[0]].seed
        added = range(self.total, self.total + len(outages))
        for point, scenario in outages.items():
            self._tasks.append((replace(scenario, seed=seed), point))
        market.extend(added)
        self._variants.scenarios.update(outages)
        self._peaks.update(outages)
        self._planned += len(added)
        return added

    def _run_on(self, executor: Executor, indexes: Iterable[int]) -> None:
        self._collect(
            {
                executor.submit(measure, *self._tasks[index]): partial(self._save, index)
                for index in indexes
            }
        )

    def _collect(self, receivers: Mapping[Future[T], Callable[[T], None]]) -> None:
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

    def _save(self, index: int, row: Row) -> None:
        if self._journal:
            self._journal.add(row)
        self._keep(index, row)

    def _keep(self, index: int, row: Row) -> None:
        if screened := self._finished.get(index):
            row = replace(row, estimate=screened.money)
        self._finished[index] = row
        self._done += 1

    def _report(self, _progress: object = None) -> None:
        checkpoint()
        self._progress(self._done, self._planned)

    def _by_baseline(self) -> list[list[int]]:
        """The indexes of the tasks, in groups that share the run without faults."""
        groups: dict[tuple[int, Point], list[int]] = {}
        for index, (scenario, point) in enumerate(self._tasks):
            groups.setdefault((scenario.seed, market_settings(point)), []).append(index)
        return list(groups.values())
