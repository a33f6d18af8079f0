"""Runs a stress test in two passes: it estimates every outage, then simulates the worst in full.

*Screening* is the quick estimate, from a run without consensus. *Confirming* is the full run. Each
outage is a *task*, known by its index, and its result is a *row* of the ranking. Tasks come in
*rounds*: each day and seed has its own, and a search for bad start times adds more.

Tasks with the same settings and seed form a *market*. Their runs are equal until the outage begins,
so they can be forked, as processes, from one *shared run* without faults (``shared_run.py``).
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import Executor
from functools import partial
from itertools import chain
from math import ceil
from typing import Final

from chainsim.explore.sweep.executors import LOCAL, OnFallback, workers
from chainsim.runs.follow_ups.baseline import SHARED, run_undisturbed, undisturbed
from chainsim.runs.paired_runs.branching import start_us
from chainsim.runs.paired_runs.child_processes import Forks, exit_if_orphaned
from chainsim.studies.planning.variation import Point, RunRow
from chainsim.studies.stress.outages.grid import OutageGrid
from chainsim.studies.stress.outages.variants import Variants
from chainsim.studies.stress.ranking import Ranking
from chainsim.studies.stress.runs import Market, Runs
from chainsim.studies.stress.screening.refusals import (
    NeedsFullRuns,
    NotScreenable,
    require_screenable,
)
from chainsim.studies.stress.screening.rows import screen_tasks
from chainsim.studies.stress.selection import leading_rows, longest_halts
from chainsim.studies.stress.shared_run import SharedRun, can_branch
from chainsim.support import system
from chainsim.support.text.quantities import plural
from scenarios.schema import Scenario

Selection = Callable[[Ranking], Iterable[RunRow]]
"""Picks the rows of a ranking that must run in full."""
_Stage = Callable[[Sequence[int]], None]
"""Screens or runs the tasks with the given indexes."""

MAX_BATCH: Final = 64
"""The most rows that a worker screens at once. Each batch repeats the run without faults."""
MAX_SHARED_RUNS: Final = 8
"""The most markets whose shared runs stay in memory, however many jobs there are."""
MEETS_ORDER: Final = (
    "such an outage or its backlog could meet an authority's order, its lifting or a vault's report"
)
"""The reason shown for skipping an estimate. Screening can't tell whether a delayed payment would
come before or after such an event."""
MISSES_DEADLINE: Final = "the wait for a new leader could make a settlement miss its deadline"
"""The other reason for skipping an estimate. Screening leaves out those waits."""


def confirmation_notice(count: int) -> str:
    """The sentence with which a command announces its first ``count`` confirmations."""
    return (
        f"Full runs now confirm the worst estimates, {count:,} at first. Ctrl-C keeps the ranking."
    )


class ScreenedRuns(Runs):
    """The runs of a stress test, of which only some include consensus."""

    def __init__(
        self,
        variants: Variants,
        seeds: int,
        say: Callable[[str], None] = lambda _text: None,
        *,
        grid: OutageGrid | None = None,
        confirms: Sequence[Selection] = (leading_rows,),
        falls_back: bool = False,
        preview: Callable[[Ranking, int], None] = lambda _ranking, _count: None,
    ) -> None:
        """``confirms`` picks the rows to run in full; those with the longest halts always are.

        A scenario that can't be screened raises ``Refused``, or runs in full if ``falls_back`` is
        set. ``preview`` is called between the passes, with the ranking and the number to confirm.
        """
        if not falls_back:
            require_screenable(variants.figure, variants.scenarios.values())
        super().__init__(variants, seeds, say, grid=grid)
        self._selections: Final = (*confirms, longest_halts)
        self._tolerated: Final = NotScreenable if falls_back else NeedsFullRuns
        """The exception from screening after which the tasks run in full instead."""
        self._preview: Final = preview
        self._shared: Final[dict[Market, SharedRun]] = {}
        """The shared runs in memory."""

    @property
    def is_complete(self) -> bool:
        return super().is_complete and not self._unconfirmed_tasks()

    def _work(self, jobs: int, where: str, on_fallback: OnFallback) -> None:
        # Windows can't fork, so each outage there repeats the start of the run, which is slower.
        if where == LOCAL and system.can_fork():
            with Forks[RunRow](jobs, self._report) as forks:
                try:
                    self._test(partial(self._screen_here, forks), partial(self._run_here, forks))
                finally:
                    while self._shared:
                        self._shared.popitem()[1].close()
        else:
            scenarios = self._variants.scenarios.values()
            pool = workers(jobs, where, say=self._say, scenarios=scenarios, on_fallback=on_fallback)
            with pool as (executor, count):
                screen_rows = partial(self._screen_on_executor, executor, count)
                self._test(screen_rows, partial(self._run_on, executor))

    def _test(self, screen_rows: _Stage, run_in_full: _Stage) -> None:
        """Screen each round of tasks, and then run the selected rows in full."""
        for indexes in self._rounds():
            # Group the tasks that can't be screened by the reason, to print each reason only once.
            unscreened: dict[str, list[int]] = {}
            for market in self._by_market(indexes):
                obstacle = ""
                try:
                    require_screenable(self._variants.figure, (self._tasks[n][0] for n in market))
                    if missing := self._restore(market, is_screened=True):
                        screen_rows(missing)
                except self._tolerated as error:
                    obstacle = error.obstacle
                for index in market:
                    if index not in self._finished:
                        reason = obstacle or self._why_racing(index)
                        unscreened.setdefault(reason, []).append(index)
            for obstacle, rest in unscreened.items():
                share = f"{len(rest):,} of {self._describe_round(indexes)}"
                self._say(f"{share} will run in full, without screening, because {obstacle}.")
                run_in_full(self._restore(rest, is_screened=False))
        self._screenings.close()
        if wanted := self._unconfirmed_tasks():
            self._preview(self.ranking(asks_screening=True, is_provisional=True), len(wanted))
        # A full run may show less harm than its estimate, and so bring an unconfirmed row to the
        # top.
        while wanted := self._unconfirmed_tasks():
            self._planned += len(wanted)
            run_in_full(self._restore(wanted, is_screened=False))

    def _why_racing(self, index: int) -> str:
        """The reason why screening has discarded the estimate of a task."""
        scenario, (settings, _) = self._tasks[index][0], self._market_of(index)
        screening = self._screenings.of(scenario, settings)
        return MISSES_DEADLINE if screening.may_miss_deadline(scenario) else MEETS_ORDER

    def _describe_round(self, indexes: Sequence[int]) -> str:
        """Words the size of a round, such as "the next 40 outages (30 regular, 10 added by the
        search)". The details explain why it differs from the number announced at the start."""
        outages = [self._variants.outages.get(self._tasks[index][1]) for index in indexes]
        words = plural(len(indexes), "outage")
        if len(indexes) < self.total:
            words = f"the next {words}"
        if added := sum(outage.is_added for outage in outages if outage):
            words += f" ({len(indexes) - added:,} regular, {added:,} added by the search)"
        return words

    def _unconfirmed_tasks(self) -> list[int]:
        """The tasks that a selection picks, but that are still only screened."""
        ranking = Ranking(self._variants.figure or "", self.rows, outages=self._variants.outages)
        selected = chain.from_iterable(select(ranking) for select in self._selections)
        wanted = {(row.settings, row.seed) for row in selected if row.is_screened}
        return [
            index
            for index, (scenario, point) in enumerate(self._tasks)
            if (point, scenario.seed) in wanted and self._finished[index].is_screened
        ]

    def _screen_here(self, forks: Forks[RunRow], indexes: Sequence[int]) -> None:
        """Screen one market's tasks in forks of this process."""
        tasks = {index: self._tasks[index] for index in indexes}
        settings, _ = self._market_of(indexes[0])
        screening = self._screenings.of(tasks[indexes[0]][0], settings)
        # With one market, its shared run can begin on a spare job during the screening.
        # Among several markets, it is still unknown which will need full runs.
        markets = self._by_market(range(self.total))
        if forks.jobs > 1 and len(markets) == 1 and self._can_share(markets[0]):
            self._share(forks, markets)
        screening.screen(tasks, forks, self._save)

    def _run_here(self, forks: Forks[RunRow], indexes: Sequence[int]) -> None:
        """Run tasks in full, in forks of this process; from a shared run where possible."""
        branches = []
        for market_tasks in self._by_market(indexes):
            if self._can_share(market_tasks):
                branches.append(market_tasks)
            else:
                self._run_from_start(forks, market_tasks)
        # Begin with the markets whose shared run is still in memory, before it is evicted.
        branches.sort(key=lambda market_tasks: self._market_of(market_tasks[0]) not in self._shared)
        room = _room_for_shared_runs(forks)
        for first in range(0, len(branches), room):
            batch = branches[first : first + room]
            self._share(forks, batch)
            # An earlier outage leaves more to simulate. Start those first, to balance the jobs.
            for index in sorted(chain(*batch), key=lambda index: start_us(self._tasks[index][0])):
                shared = self._shared[self._market_of(index)]
                shared.start(index, partial(self._save, index), self._tasks[index])
            forks.wait()
        forks.wait()

    def _can_share(self, indexes: Sequence[int]) -> bool:
        """Whether every task in the market of ``indexes`` can be forked from a shared run."""
        return all(can_branch(scenario) for scenario, _ in self._tasks_like(indexes[0]).values())

    def _tasks_like(self, index: int) -> dict[int, tuple[Scenario, Point]]:
        """All tasks of the same market as task ``index``."""
        market = self._market_of(index)
        return {n: task for n, task in enumerate(self._tasks) if self._market_of(n) == market}

    def _share(self, forks: Forks[RunRow], groups: Sequence[Sequence[int]]) -> None:
        """Start a shared run for each group's market, evicting an unused one if there is no room.
        A group lists those tasks of its market that are most likely to be run in full."""
        markets = {self._market_of(market_tasks[0]): market_tasks for market_tasks in groups}
        for market, market_tasks in markets.items():
            if market in self._shared:
                continue
            if len(self._shared) == _room_for_shared_runs(forks):
                unused = [other for other in self._shared if other not in markets]
                self._shared.pop(unused[-1]).close()
            self._shared[market] = SharedRun(
                self._tasks_like(market_tasks[0]), forks, self._needs, market_tasks
            )
            forks.wait_for_room()

    def _run_from_start(self, forks: Forks[RunRow], indexes: Sequence[int]) -> None:
        for index in indexes:
            scenario, point = self._tasks[index]
            # The forks inherit the run without faults, instead of each repeating it.
            SHARED.result_of(undisturbed(scenario), partial(run_undisturbed, progress=self._report))
            run = partial(self._measure, scenario, point, progress=exit_if_orphaned)
            forks.start(run, partial(self._save, index))

    def _screen_on_executor(self, executor: Executor, count: int, indexes: Sequence[int]) -> None:
        """Screen tasks in batches, on an executor with ``count`` workers."""

        def save(rows: Mapping[int, RunRow]) -> None:
            for index, row in rows.items():
                self._save(index, row)

        size = min(MAX_BATCH, ceil(len(indexes) / count))
        futures = []
        for first in range(0, len(indexes), size):
            batch = {index: self._tasks[index] for index in indexes[first : first + size]}
            futures.append(executor.submit(screen_tasks, batch))
        try:
            self._collect(dict.fromkeys(futures, save))
        finally:
            for future in futures:
                future.cancel()


def _room_for_shared_runs(forks: Forks[RunRow]) -> int:
    return min(forks.jobs, MAX_SHARED_RUNS)
