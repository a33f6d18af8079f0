"""Worker processes for scripts and notebooks, which have no ``__main__`` guard."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Executor
from contextlib import contextmanager

from chainsim.exit_codes import Refused
from chainsim.explore.sweep.cluster import NoCluster
from chainsim.explore.sweep.executors import LOCAL, opened
from chainsim.explore.sweep.pools import WithoutMain
from consensus.external import command_of
from consensus.protocol import PROTOCOLS
from scenarios.schema import Scenario


@contextmanager
def workers(
    jobs: int,
    where: str = LOCAL,
    *,
    twice: bool = False,
    say: Callable[[str], None] = print,
    scenarios: Iterable[Scenario] = (),
) -> Iterator[tuple[Executor, int]]:
    """Opens an executor, and yields it with its number of workers. A cluster's workers must have
    the protocols of ``scenarios``. Raises ``Refused``."""
    if where != LOCAL and jobs > 1:
        raise Refused("--jobs applies only to local workers; leave it out on a cluster")
    protocols = () if where == LOCAL else _users_protocols(scenarios)
    try:
        with opened(where, jobs, twice=twice, say=say, protocols=protocols) as (executor, count):
            spawns = where == LOCAL and (jobs > 1 or twice)
            yield (WithoutMain(executor) if spawns else executor), count
    except NoCluster as error:
        raise Refused(f"--executor: {error}") from None


def _users_protocols(scenarios: Iterable[Scenario]) -> tuple[str, ...]:
    """The protocols that are not built in. Raises ``Refused`` if a cluster can't run one."""
    names = {scenario.consensus.protocol for scenario in scenarios}.difference(PROTOCOLS)
    for name in names:
        if command_of(name) is not None:
            raise Refused("--executor doesn't work with an external protocol; use --jobs")
        if name.startswith("__main__:"):
            raise Refused(f"a cluster can't import {name}: move the protocol into a module")
    return tuple(sorted(names))


def require_importable(scenarios: Iterable[Scenario], jobs: int) -> None:
    """Raises ``Refused`` if workers would need a protocol from the user's script or notebook."""
    for scenario in scenarios:
        if jobs > 1 and scenario.consensus.protocol.startswith("__main__:"):
            raise Refused(
                f"worker processes can't import {scenario.consensus.protocol}: move the protocol "
                "into a module, or use jobs=1"
            )
