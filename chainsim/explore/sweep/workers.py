"""Worker processes for scripts and notebooks, which have no ``__main__`` guard."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator
from concurrent.futures import Executor
from contextlib import contextmanager

from chainsim.explore.sweep.cluster import NoCluster
from chainsim.explore.sweep.executors import LOCAL, opened
from chainsim.explore.sweep.pools import WithoutMain
from chainsim.protocols.external import hash_seed
from chainsim.support.exit_codes import Refused
from consensus.external import command_of
from scenarios.schema import Scenario
from scenarios.users_code import UsersCode, code_in


@contextmanager
def workers(
    jobs: int,
    where: str = LOCAL,
    *,
    twice: bool = False,
    say: Callable[[str], None] = print,
    scenarios: Iterable[Scenario] = (),
    drawn: Collection[str] = (),
) -> Iterator[tuple[Executor, int]]:
    """Opens an executor, and yields it with its number of workers. A cluster's workers must have
    the user's code in ``scenarios`` and among the ``drawn`` behaviours. Raises ``Refused``."""
    if where != LOCAL and jobs > 1:
        raise Refused("--jobs applies only to local workers; leave it out on a cluster")
    scenarios = tuple(scenarios)
    seed = hash_seed.of(*(scenario.consensus.protocol for scenario in scenarios))
    if where != LOCAL and seed is not None:
        say(f"If the protocol loops over sets, the workers also need PYTHONHASHSEED={seed}.")
    protocols = () if where == LOCAL else _for_cluster(code_in(scenarios, drawn))
    try:
        pool = opened(where, jobs, twice=twice, say=say, protocols=protocols, hash_seed=seed)
        with pool as (executor, count):
            spawns = where == LOCAL and (jobs > 1 or twice)
            yield (WithoutMain(executor) if spawns else executor), count
    except NoCluster as error:
        raise Refused(f"--executor: {error}") from None


def _for_cluster(code: UsersCode) -> tuple[str, ...]:
    """The names in ``code``. Raises ``Refused`` if a cluster can't run one."""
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
    for name, kind in code_in(scenarios, drawn).items():
        if jobs > 1 and name.startswith("__main__:"):
            raise Refused(
                f"worker processes can't import {name}: move the {kind} into a module, or use "
                "jobs=1"
            )
