"""Executors for chunks of seeds: in-process, a process pool, or a cluster.

A sweep takes any ``concurrent.futures.Executor``; these are those that the command line offers.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from concurrent.futures import Executor, Future
from contextlib import ExitStack, contextmanager
from typing import Any, Final

from chainsim.explore.sweep.cluster import PREFIX, NoCluster, dask_executor
from chainsim.explore.sweep.determinism import Twice
from chainsim.explore.sweep.pools import Workers, executor_for

LOCAL: Final = "local"
HASH_SEEDS: Final = ("1", "2")
"""PYTHONHASHSEED for the first and second run; fixed so that failures are reproducible."""


class Processes(Workers):
    """A process pool whose workers have a given PYTHONHASHSEED."""

    def __init__(self, count: int, hash_seed: str) -> None:
        super().__init__(count)
        self._hash_seed: Final = hash_seed

    def submit(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        """Submit a task with PYTHONHASHSEED set, because workers are spawned on demand."""
        before = os.environ.get("PYTHONHASHSEED")
        os.environ["PYTHONHASHSEED"] = self._hash_seed
        try:
            return super().submit(fn, *args, **kwargs)
        finally:
            if before is None:
                del os.environ["PYTHONHASHSEED"]
            else:
                os.environ["PYTHONHASHSEED"] = before


@contextmanager
def opened(
    where: str,
    jobs: int,
    *,
    twice: bool = False,
    say: Callable[[str], None] = print,
    protocols: tuple[str, ...] = (),
    hash_seed: int | None = None,
) -> Iterator[tuple[Executor, int]]:
    """Open the executor ``local`` or ``dask:ADDRESS``, and yield it with its worker count.

    ``twice`` repeats each chunk and compares digests, under two hash seeds unless ``hash_seed`` is
    given. ``say`` reports rejected workers, such as those with another version of the user's
    ``protocols``. Raises ``NoCluster``.
    """
    with ExitStack() as stack:
        if where.startswith(PREFIX):
            cluster = dask_executor(where[len(PREFIX) :], say, protocols)
            executor, workers = stack.enter_context(cluster)
            yield (Twice(executor, executor) if twice else executor), workers
            return
        if where != LOCAL:
            raise NoCluster(f'expected {LOCAL} or {PREFIX}ADDRESS, got "{where}"')
        if not twice:
            yield stack.enter_context(executor_for(jobs)), jobs
            return
        seeds = HASH_SEEDS if hash_seed is None else (str(hash_seed),) * 2
        first, second = (stack.enter_context(Processes(jobs, seed)) for seed in seeds)
        yield Twice(first, second), jobs
