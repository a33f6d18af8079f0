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
from chainsim.stress_testing.screening.forks import Forks
from chainsim.stress_testing.screening.refusals import (
    NewValidators,
    NotScreenable,
    require_screenable,
)
from chainsim.stress_testing.screening.rows import screen, screened
from chainsim.stress_testing.selection import leading_rows, longest_halts

Selection = Callable[[Ranking], Iterable[Row]]
_Stage = Callable[[Sequence[int]], None]

MAX_BATCH: Final = 64
"""The most rows that a cluster's worker screens at once. Each batch repeats the undisturbed day."""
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
    ) -> None:
        """``confirms`` selects the full runs, besides the longest halts. What can't be screened
        raises ``Refused``, unless the test ``falls_back`` on full runs."""
        if not falls_back:
            require_screenable(variants.figure, variants.scenarios.values())
        super().__init__(variants, seeds, say)
        self._selections: Final = (*confirms, longest_halts)
        self._tolerated: Final = NotScreenable if falls_back else NewValidators

    @property
    def is_complete(self) -> bool:
        return super().is_complete and not self._unconfirmed()

    def _work(self, jobs: int, where: str) -> None:
        if where == LOCAL:
            with Forks[Row](jobs, self._report) as forks:
                self._test(partial(self._screen_here, forks), partial(self._run_here, forks))
        else:
            with workers(jobs, where, say=self._say) as (executor, count):
                screen_rows = partial(self._screen_on, executor, count)
                self._test(screen_rows, partial(self._run_on, executor))

    def _test(self, screen_rows: _Stage, run_in_full: _Stage) -> None:
        obstacles = set()
        for market in self._by_baseline():
            try:
                require_screenable(self._variants.figure, (self._tasks[n][0] for n in market))
                if missing := self._restore(market, is_screened=True):
                    screen_rows(missing)
            except self._tolerated as error:
                if error.obstacle not in obstacles:
                    obstacles.add(error.obstacle)
                    self._say(f"Outages run in full, without screening, because {error.obstacle}.")
                run_in_full(self._restore(market, is_screened=False))
        if self._unconfirmed():
            self._say(CONFIRMING)
        # A full run may cost less than its estimate, which brings another row to the top.
        while wanted := self._unconfirmed():
            self._planned += len(wanted)
            run_in_full(self._restore(wanted, is_screened=False))

    def _unconfirmed(self) -> list[int]:
        ranking = Ranking(self._variants.figure or "", self.rows)
        selected = chain.from_iterable(select(ranking) for select in self._selections)
        wanted = [row for row in selected if row.is_screened]
        return [index for index in chain(*self._by_baseline()) if self._finished[index] in wanted]

    def _screen_here(self, forks: Forks[Row], indexes: Sequence[int]) -> None:
        screen({index: self._tasks[index] for index in indexes}, forks, self._save)
        forks.wait()

    def _run_here(self, forks: Forks[Row], indexes: Sequence[int]) -> None:
        for index in indexes:
            scenario, point = self._tasks[index]
            # The forks inherit the run without faults, instead of each repeating it.
            SHARED.result_of(undisturbed(scenario), partial(run_undisturbed, progress=self._report))
            forks.start(partial(measure, scenario, point), partial(self._save, index))
        forks.wait()

    def _screen_on(self, executor: Executor, count: int, indexes: Sequence[int]) -> None:
        def save(rows: Mapping[int, Row]) -> None:
            for index, row in rows.items():
                self._save(index, row)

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
