"""Worker processes for scripts and notebooks, which have no ``__main__`` guard."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Executor, Future
from contextlib import contextmanager
from importlib.machinery import ModuleSpec
from threading import Lock
from typing import Any, Final

from chainsim.exit_codes import Refused
from chainsim.explore.sweep.cluster import NoCluster
from chainsim.explore.sweep.executors import LOCAL, opened
from scenarios.schema import Scenario

_MAIN_LOCK: Final = Lock()


@contextmanager
def workers(
    jobs: int, where: str = LOCAL, *, twice: bool = False, say: Callable[[str], None] = print
) -> Iterator[tuple[Executor, int]]:
    """Opens an executor, and yields it with its number of workers. Raises ``Refused``."""
    if where != LOCAL and jobs > 1:
        raise Refused("--jobs applies only to local workers; leave it out on a cluster")
    try:
        with opened(where, jobs, twice=twice, say=say) as (executor, count):
            spawns = where == LOCAL and (jobs > 1 or twice)
            yield (_WithoutMain(executor) if spawns else executor), count
    except NoCluster as error:
        raise Refused(f"--executor: {error}") from None


def require_importable(scenarios: Iterable[Scenario], jobs: int) -> None:
    """Raises ``Refused`` if workers would need a protocol from the user's script or notebook."""
    for scenario in scenarios:
        if jobs > 1 and scenario.consensus.protocol.startswith("__main__:"):
            raise Refused(
                f"worker processes can't import {scenario.consensus.protocol}: move the protocol "
                "into a module, or use jobs=1"
            )


class _WithoutMain(Executor):
    """Keeps the processes that a pool spawns from executing the user's script again."""

    def __init__(self, pool: Executor) -> None:
        self._pool: Final = pool

    def submit(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        # Pools spawn on submit, and multiprocessing skips a main module that is named "__main__".
        with _MAIN_LOCK:
            main = sys.modules["__main__"]
            before = getattr(main, "__spec__", None)
            main.__spec__ = ModuleSpec("__main__", None)
            try:
                return self._pool.submit(fn, *args, **kwargs)
            finally:
                main.__spec__ = before
