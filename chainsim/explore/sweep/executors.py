"""Opens the executor that runs the seeds of a search: this process, a process pool, or a cluster.

The search takes any ``concurrent.futures.Executor``. ``workers`` chooses one from the options
``--jobs``, ``--executor`` and ``--twice``.

Worker processes must be able to import the user's own classes: a protocol that a scenario names, or
a Byzantine behaviour. The argument ``drawn`` lists the behaviours that the search may add to the
scenarios at random.
"""

import os
from collections.abc import Callable, Collection, Iterable, Iterator
from concurrent.futures import Executor, Future
from contextlib import ExitStack, contextmanager
from typing import Any, Final

from chainsim.explore.sweep.cluster import PREFIX, NoCluster, dask_executor
from chainsim.explore.sweep.determinism import Twice
from chainsim.explore.sweep.pools import (
    InProcessExecutor,
    OnDemand,
    WithoutMain,
    Workers,
    executor_for,
    workers_if_possible,
)
from chainsim.support.exit_codes import Refused
from chainsim.support.system.cores import available_cores
from chainsim.users_protocols.external import hash_seed
from consensus.declaring.external import command_of
from scenarios.schema import Scenario
from scenarios.user_code.users_code import UsersCode, users_code_of_all

OnFallback = Callable[[str], None] | None
"""A callback for the note that local workers can't start, so that the work stays in this process.
If it is None, as when the user chose the number of jobs, that failure is an error."""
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
def workers(
    jobs: int | None,
    where: str = LOCAL,
    *,
    twice: bool = False,
    say: Callable[[str], None] = print,
    scenarios: Iterable[Scenario] = (),
    drawn: Collection[str] = (),
    on_fallback: OnFallback = None,
) -> Iterator[tuple[Executor, int]]:
    """Open the executor ``local`` or ``dask:ADDRESS``, and yield it with its number of workers.

    If ``jobs`` is None, the work begins in this process, and spreads over all cores once it has
    proved long. If the workers then can't start, ``say`` gets a note, and the work stays here.

    ``twice`` tests determinism: every seed runs twice, and the hashes of the two traces are
    compared. The two runs get different values of PYTHONHASHSEED, unless the user's protocol is
    allowed to rely on a fixed value.

    On a cluster, ``say`` also reports the workers that are rejected because they lack the user's
    code. Raises ``Refused`` if the options can't be combined or the cluster can't be reached.
    """
    scenarios = tuple(scenarios)
    seed = hash_seed.of(*(scenario.consensus.protocol for scenario in scenarios))
    is_automatic = jobs is None
    if jobs is None:
        jobs = default_jobs(where, users_code_of_all(scenarios, drawn), twice=twice)
    # Spawned processes would run the user's script again; ``WithoutMain`` prevents that.
    if where == LOCAL and twice:
        one, other = HASH_SEEDS if seed is None else (str(seed), str(seed))
        with Processes(jobs, one) as first, Processes(jobs, other) as second:
            yield WithoutMain(Twice(first, second)), jobs
    elif is_automatic and jobs > 1:
        with ExitStack() as pools:
            yield OnDemand(lambda: workers_if_possible(jobs, pools, say)), jobs
    elif where == LOCAL and on_fallback and jobs > 1:
        with ExitStack() as pools:
            started = workers_if_possible(jobs, pools, on_fallback)
            yield (started, jobs) if started else (InProcessExecutor(), 1)
    elif where == LOCAL:
        with executor_for(jobs) as pool:
            yield (WithoutMain(pool) if jobs > 1 else pool), jobs
    else:
        if jobs > 1:
            raise Refused("--jobs applies only to local workers; leave it out on a cluster")
        if seed is not None:
            say(f"If the protocol loops over sets, the workers also need PYTHONHASHSEED={seed}.")
        protocols = _cluster_class_names(users_code_of_all(scenarios, drawn))
        if not where.startswith(PREFIX):
            raise Refused(f'--executor: expected {LOCAL} or {PREFIX}ADDRESS, got "{where}"')
        try:
            with dask_executor(where.removeprefix(PREFIX), say, protocols) as (cluster, count):
                yield (Twice(cluster, cluster) if twice else cluster), count
        except NoCluster as error:
            raise Refused(f"--executor: {error}") from None


def default_jobs(where: str, code: UsersCode, *, twice: bool) -> int:
    """Return the number of jobs that keeps every local core busy. It is 1 on a cluster, and if some
    of the user's ``code`` is defined in the main script, which workers can't import."""
    if where != LOCAL or any(name.startswith("__main__:") for name in code):
        return 1
    processes_per_job = 2 if twice else 1
    return max(1, available_cores() // processes_per_job)


def _cluster_class_names(code: UsersCode) -> tuple[str, ...]:
    """The sorted names of the user's classes. Raises ``Refused`` if a cluster can't run one."""
    for name, kind in code.items():
        if command_of(name) is not None:
            raise Refused("--executor doesn't work with an external protocol; use --jobs")
        if name.startswith("__main__:"):
            raise Refused(f"a cluster can't import {name}: move the {kind} into a module")
    return tuple(sorted(code))


def require_importable(
    scenarios: Iterable[Scenario], jobs: int, drawn: Collection[str] = ()
) -> None:
    """Raises ``Refused`` if workers would need a class from the user's script or notebook."""
    for name, kind in users_code_of_all(scenarios, drawn).items():
        if jobs > 1 and name.startswith("__main__:"):
            raise Refused(
                f"worker processes can't import {name}: move the {kind} into a module, or use "
                "jobs=1"
            )
