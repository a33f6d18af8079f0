"""Where chunks of seeds run: in this process, in others, or on a cluster.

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
from chainsim.explore.sweep.runner import Workers, executor_for

LOCAL: Final = "local"
HASH_SEEDS: Final = ("1", "2")
"""PYTHONHASHSEED of the processes for the first and the second run. They are fixed, because
otherwise the seeds that are found out would change from call to call."""


class Processes(Workers):
    """New processes with a given PYTHONHASHSEED."""

    def __init__(self, count: int, hash_seed: str) -> None:
        super().__init__(count)
        self._hash_seed: Final = hash_seed

    def submit(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        """Processes are started from here, as they are needed."""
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
    where: str, jobs: int, *, twice: bool = False, say: Callable[[str], None] = print
) -> Iterator[tuple[Executor, int]]:
    """The executor that ``--executor`` names (``local`` or ``dask:ADDRESS``), and how many chunks
    it runs at once. With ``twice`` it runs each chunk a second time elsewhere, and compares.
    ``say`` is told of refused workers. Raises ``NoCluster``."""
    with ExitStack() as stack:
        if where.startswith(PREFIX):
            executor, room = stack.enter_context(dask_executor(where[len(PREFIX) :], say))
            yield (Twice(executor, executor) if twice else executor), room
            return
        if where != LOCAL:
            raise NoCluster(f'wanted {LOCAL} or {PREFIX}ADDRESS, got "{where}"')
        if not twice:
            yield stack.enter_context(executor_for(jobs)), jobs
            return
        first, second = (stack.enter_context(Processes(jobs, seed)) for seed in HASH_SEEDS)
        yield Twice(first, second), jobs
