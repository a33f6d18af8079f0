"""Runs each combination of settings in full, and keeps the finished rows."""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import BrokenExecutor, Executor, wait
from itertools import chain
from typing import Final

import msgspec

from chainsim.exit_codes import Refused
from chainsim.explore.sweep.workers import workers
from chainsim.planning.variation import Point, Row, measure, require_small_grid
from chainsim.runs.baseline import SHARED
from chainsim.stopping import POLL_S, Abandoned, checkpoint
from chainsim.stress_testing.outages.variants import Variants, market_settings
from scenarios.schema import Scenario

MAX_SEED: Final = 2**63 - 1


def seeded(first: Scenario, count: int) -> list[Scenario]:
    """Copies of the scenario with ``count`` consecutive seeds. Raises ``Refused``."""
    if first.seed + count - 1 > MAX_SEED:
        raise Refused(f"--seeds: {count} seeds from {first.seed} exceed the maximum {MAX_SEED}")
    return [msgspec.structs.replace(first, seed=first.seed + n) for n in range(count)]


class Runs:
    """Runs each combination's scenario with several seeds, and keeps the rows that are finished."""

    def __init__(self, variants: Variants, seeds: int) -> None:
        require_small_grid((len(variants.points), seeds))
        self._tasks: Final = [
            (each, point)
            for point in variants.points
            for each in seeded(variants.scenarios[point], seeds)
        ]
        self._finished: Final[dict[int, Row]] = {}
        self.total: Final = len(self._tasks)

    @property
    def rows(self) -> list[Row]:
        """The finished runs, in the order of their settings and seeds."""
        return [self._finished[index] for index in sorted(self._finished)]

    @property
    def is_complete(self) -> bool:
        """Whether no run is missing."""
        return len(self._finished) == self.total

    def run(
        self, jobs: int, progress: Callable[[int, int], None] = lambda _done, _total: None
    ) -> None:
        """``progress`` gets (done, total). Raises ``Abandoned`` after the deadline."""

        def report(_progress: object = None) -> None:
            checkpoint()
            progress(len(self._finished), self.total)

        try:
            if jobs == 1:  # this process can't be polled, so each run reports
                for index in chain(*self._by_baseline()):
                    self._finished[index] = measure(*self._tasks[index], progress=report)
            else:
                with workers(jobs) as (executor, _):
                    self._run_in_workers(executor, report)
        finally:
            SHARED.forget()

    def _run_in_workers(self, executor: Executor, report: Callable[[], None]) -> None:
        indexes = chain(*self._by_baseline())
        futures = {index: executor.submit(measure, *self._tasks[index]) for index in indexes}
        try:
            for index, future in futures.items():
                while wait([future], POLL_S).not_done:
                    report()
                self._finished[index] = future.result()
                report()
        except (Abandoned, KeyboardInterrupt, BrokenExecutor):
            done = ((index, it) for index, it in futures.items() if it.done())
            self._finished.update((index, it.result()) for index, it in done if not it.exception())
            raise

    def _by_baseline(self) -> list[list[int]]:
        """The indexes of the tasks, in groups that share the run without faults."""
        groups: dict[tuple[int, Point], list[int]] = {}
        for index, (scenario, point) in enumerate(self._tasks):
            groups.setdefault((scenario.seed, market_settings(point)), []).append(index)
        return list(groups.values())
