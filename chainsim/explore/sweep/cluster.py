"""Spreads the seeds of ``chainsim explore`` over several machines, with dask.distributed.

The scheduler of the cluster hands chunks of seeds to workers, and again to others if a worker dies.
Only workers with the same code as this process may take part (``cluster_code.py``).
"""

import logging
from collections.abc import Callable, Iterator
from concurrent.futures import Executor
from contextlib import contextmanager, suppress
from typing import Any, Final

from chainsim.explore.sweep.cluster_code import Code, admitted, fingerprint, joint_fingerprint
from chainsim.explore.sweep.cluster_workers import ClusterWorkers, start_workers_hint
from chainsim.support.install_advice import install_command

PREFIX: Final = "dask:"
"""The start of a value of ``--executor`` that names a cluster."""
CONNECT_S: Final = 10
CLOSE_S: Final = 2


class NoCluster(Exception):
    """There is no cluster that could be used; the message says why and what to do."""


@contextmanager
def dask_executor(
    address: str, say: Callable[[str], None], protocols: tuple[str, ...] = ()
) -> Iterator[tuple[Executor, int]]:
    """Connect to the dask scheduler at ``address``; yield an executor and its worker count.

    ``say`` reports rejected workers. ``protocols`` names the user's protocols that will run.
    Raises ``NoCluster``.
    """
    try:
        import distributed
    except ImportError:
        command = install_command("distributed")
        raise NoCluster(f"dask.distributed isn't installed. Run: {command}") from None
    _silence_dask_logs()
    code = Code(fingerprint(), protocols, joint_fingerprint(protocols))
    try:
        connect: Any = distributed.Client
        client = connect(address, timeout=CONNECT_S, set_as_default=False)
    except (OSError, ValueError) as error:  # TimeoutError is an OSError
        raise NoCluster(f"no scheduler answers at {address}: {_first_line(error)}") from None
    try:
        workers = _first_workers(client, address, code, say)
        with ClusterWorkers(client, address, workers, code, say) as executor:
            yield executor, len(workers)
    finally:
        with suppress(OSError):  # the scheduler may be gone
            client.close(timeout=CLOSE_S)


def _first_workers(
    client: Any, address: str, code: Code, say: Callable[[str], None]
) -> frozenset[str]:
    """Return the addresses of the usable workers. Raises ``NoCluster`` if there are none."""
    try:
        workers, refused = admitted(client, client.nthreads(), code)
    except OSError as error:
        raise NoCluster(f"the scheduler at {address} is gone: {_first_line(error)}") from None
    if not workers and not refused:
        raise NoCluster(f"the cluster has no workers; {start_workers_hint(address)}")
    if not workers:
        worker, why = next(iter(refused.items()))
        raise NoCluster(f"worker {worker} {why}; {start_workers_hint(address)}")
    for worker, why in refused.items():
        say(f"Worker {worker} gets no seeds: it {why}.")
    return workers


def _silence_dask_logs() -> None:
    """Suppress dask's logged tracebacks; the sweep reports a lost connection itself."""
    for name in ("distributed", "distributed.client"):
        logger = logging.getLogger(name)
        for handler in logger.handlers:
            handler.setLevel(logging.CRITICAL + 1)


def _first_line(error: Exception) -> str:
    return (str(error) or type(error).__name__).splitlines()[0]
