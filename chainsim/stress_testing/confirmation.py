"""Screens all rows of a stress test, and then runs those in full that its outputs rely on."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import Executor
from functools import partial
from itertools import chain
from math import ceil
from typing import Final

from chainsim.explore.sweep.executors import LOCAL
from chainsim.explore.sweep.workers import workers
from chainsim.planning.variation import Row, measure
from chainsim.runs.baseline import SHARED, undisturbed
from chainsim.runs.build import run_undisturbed
from chainsim.stress_testing.outages.variants import Variants
from chainsim.stress_testing.ranking import Ranking
from chainsim.stress_testing.runs import Runs
from chainsim.stress_testing.screening.forks import Forks, exit_if_orphaned
from chainsim.stress_testing.screening.refusals import (
    NewValidators,
    NotScreenable,
    require_screenable,
)
from chainsim.stress_testing.screening.rows import Tasks, screen, screened
from chainsim.stress_testing.selection import leading_rows, longest_halts
from chainsim.stress_testing.shared_run import SharedRun, can_branch, start_us

Selection = Callable[[Ranking], Iterable[Row]]
_Stage = Callable[[Sequence[int]], None]
_Rounds = Iterable[Sequence[int]]

MAX_BATCH: Final = 64
"""The most rows that a cluster's worker screens at once. Each batch repeats the undisturbed day."""
MAX_SHARED_RUNS: Final = 8
"""The most markets whose shared runs stay in memory, however many jobs there are."""
CONFIRMING: Final = "All rows are screened; the worst now run in full. Ctrl-C keeps the ranking."


class ScreenedRuns(Runs):
    """The runs of a stress test, of which only some include consensus."""

    def __init__(
        self,
        variants: Variants,
        seeds: int,
        say: Callable[[str], None] = lambda _text: None,
        *,
        confirms: Sequence[Selection] = (leading_rows,),
        falls_back: bool = False,
        preview: Callable[[Ranking], None] = lambda _ranking: None,
    ) -> None:
        """``confirms`` selects the full runs, besides the longest halts. What can't be screened
        raises ``Refused``, unless the test ``falls_back`` on full runs. ``preview`` receives the
        screened ranking before it is confirmed."""
        if not falls_back:
            require_screenable(variants.figure, variants.scenarios.values())
        super().__init__(variants, seeds, say)
        self._selections: Final = (*confirms, longest_halts)
        self._tolerated: Final = NotScreenable if falls_back else NewValidators
        self._preview: Final = preview
        self._shared: Final[dict[int, SharedRun]] = {}
        """The shared runs in memory, by the number of their market."""

    @property
    def is_complete(self) -> bool:
        return super().is_complete and not self._unconfirmed()

    def _work(self, jobs: int, where: str) -> None:
        if where == LOCAL:
            with Forks[Row](jobs, self._report) as forks:
                try:
                    self._test(partial(self._screen_here, forks), partial(self._run_here, forks))
                finally:
                    while self._shared:
                        self._shared.popitem()[1].close()
        else:
            with workers(jobs, where, say=self._say) as (executor, count):
                screen_rows = partial(self._screen_on, executor, count)
                self._test(screen_rows, partial(self._run_on, executor))

    def _test(self, screen_rows: Callable[[_Rounds], None], run_in_full: _Stage) -> None:
        obstacles = set()
        for market in self._markets:
            try:
                require_screenable(self._variants.figure, (self._tasks[n][0] for n in market))
                screen_rows(self._rounds([market], is_screened=True))
            except self._tolerated as error:
                if error.obstacle not in obstacles:
                    obstacles.add(error.obstacle)
                    self._say(f"Outages run in full, without screening, because {error.obstacle}.")
                for indexes in self._rounds([market], is_screened=False):
                    run_in_full(indexes)
        if self._unconfirmed():
            self._preview(self.ranking(asks_screening=True))
            self._say(CONFIRMING)
        # A full run may cost less than its estimate, which brings another row to the top.
        while wanted := self._unconfirmed():
            self._planned += len(wanted)
            run_in_full(self._restore(wanted, is_screened=False))

    def _unconfirmed(self) -> list[int]:
        ranking = Ranking(self._variants.figure or "", self.rows)
        selected = chain.from_iterable(select(ranking) for select in self._selections)
        wanted = [row for row in selected if row.is_screened]
        return [index for index in chain(*self._markets) if self._finished[index] in wanted]

    def _screen_here(self, forks: Forks[Row], rounds: _Rounds) -> None:
        def begin(indexes: Sequence[int]) -> Tasks:
            # Among several markets, it is still unknown which will need full runs.
            if forks.jobs > 1 and len(self._markets) == 1 and self._can_share(0):
                self._share(forks, [0])
            return {index: self._tasks[index] for index in indexes}

        screen(map(begin, rounds), forks, self._save)

    def _run_here(self, forks: Forks[Row], indexes: Sequence[int]) -> None:
        wanted = set(indexes)
        branches: dict[int, list[int]] = {}
        for market, tasks in enumerate(self._markets):
            own = [index for index in tasks if index in wanted]
            if own and self._can_share(market):
                branches[market] = own
            else:
                self._run_from_start(forks, own)
        # The shared runs of an earlier round are used before others displace them.
        markets = sorted(branches, key=lambda market: market not in self._shared)
        room = _room_for_shared_runs(forks)
        for first in range(0, len(markets), room):
            batch = markets[first : first + room]
            self._share(forks, batch)
            runs = {index: self._shared[market] for market in batch for index in branches[market]}
            # The longest branches begin first, so that the jobs end at about the same time.
            for index in sorted(runs, key=lambda index: start_us(self._tasks[index][0])):
                runs[index].start(index, partial(self._save, index), self._tasks[index])
            forks.wait()
        forks.wait()

    def _can_share(self, market: int) -> bool:
        return all(can_branch(self._tasks[index][0]) for index in self._markets[market])

    def _share(self, forks: Forks[Row], markets: Sequence[int]) -> None:
        """Begin the shared runs of these markets, in place of others if there is no room."""
        for market in markets:
            if market in self._shared:
                continue
            if len(self._shared) == _room_for_shared_runs(forks):
                self._shared.pop(max(self._shared.keys() - markets)).close()
            tasks = {index: self._tasks[index] for index in self._markets[market]}
            self._shared[market] = SharedRun(tasks, forks)
            forks.wait_for_room()

    def _run_from_start(self, forks: Forks[Row], indexes: Sequence[int]) -> None:
        for index in indexes:
            scenario, point = self._tasks[index]
            # The forks inherit the run without faults, instead of each repeating it.
            SHARED.result_of(undisturbed(scenario), partial(run_undisturbed, progress=self._report))
            run = partial(measure, scenario, point, progress=exit_if_orphaned)
            forks.start(run, partial(self._save, index))

    def _screen_on(self, executor: Executor, count: int, rounds: _Rounds) -> None:
        def save(rows: Mapping[int, Row]) -> None:
            for index, row in rows.items():
                self._save(index, row)

        for indexes in rounds:
            size = min(MAX_BATCH, ceil(len(indexes) / count))
            futures = []
            for first in range(0, len(indexes), size):
                batch = {index: self._tasks[index] for index in indexes[first : first + size]}
                futures.append(executor.submit(screened, batch))
            try:
                self._collect(dict.fromkeys(futures, save))
            finally:
                for future in futures:
                    future.cancel()


def _room_for_shared_runs(forks: Forks[Row]) -> int:
    return min(forks.jobs, MAX_SHARED_RUNS)
