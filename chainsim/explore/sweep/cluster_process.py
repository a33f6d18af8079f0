"""Runs a user's protocol for a dask worker, in a child process.

A dask worker outlives many searches for failures. If the user edits the protocol in between, Python
would keep running the version that it imported first. So the worker never imports a user's
protocol, and starts a new child process whenever the code differs. The child also runs simulations
in its main thread, where a signal can interrupt a protocol that loops forever.

``WithoutMain`` keeps the child from executing the parent's ``__main__`` module.
"""

from collections.abc import Callable
from concurrent.futures import BrokenExecutor, Executor, wait
from multiprocessing import current_process
from typing import Any, Final

from chainsim.explore.sweep.pools import WithoutMain, Workers
from chainsim.support.stopping import POLL_S, checkpoint

NAME: Final = "chainsim"
"""The key of the process among a worker's executors, which dask shuts down with the worker."""


class _Process(Workers):
    """One process, for one version of the code."""

    def __init__(self, code: object = None) -> None:
        # Dask's workers are daemon processes, which Python forbids to have children, because those
        # could be orphaned. This child exits by itself when its parent does, so lift the ban.
        current_process().daemon = False
        super().__init__(1)
        self.code: Final = code


def call_in_new_process(fn: Callable[..., Any], *args: Any) -> Any:
    """Call a function in a process that has imported nothing yet."""
    with _Process() as process:
        return WithoutMain(process).submit(fn, *args).result()


def call_in_process_for(
    code: object, executors: dict[str, Executor], fn: Callable[..., Any], *args: Any
) -> Any:
    """Call a function in the child process for ``code``, which identifies a version of the user's
    code. The process is kept among the worker's ``executors`` for later calls."""
    process = executors.get(NAME)
    if not isinstance(process, _Process) or process.code != code:
        _end_child_process(executors)
        process = executors[NAME] = _Process(code)
    try:
        future = WithoutMain(process).submit(fn, *args)
        while not wait([future], POLL_S).done:
            checkpoint()  # raises if the task was cancelled
    except BaseException:  # the call was cancelled, and only the end of its process stops it
        _end_child_process(executors)
        raise
    if isinstance(future.exception(), BrokenExecutor):  # the process died, or has stale code
        _end_child_process(executors)
    return future.result()


def _end_child_process(executors: dict[str, Executor]) -> None:
    if (process := executors.pop(NAME, None)) is not None:
        process.__exit__(None, None, None)  # unlike shutdown(), this ends a busy process too
