"""Runs functions in forked copies of this process, each of which starts from its present state.

Copying a market in Python would take as long as running it; the operating system copies only the
pages that a child writes. A child only computes, so it needs no lock that another thread may hold.
"""

from __future__ import annotations

import os
import signal
import traceback
import warnings
from collections.abc import Callable
from concurrent.futures.process import BrokenProcessPool
from multiprocessing.connection import Connection, Pipe, wait
from typing import Any, Final, Generic, NoReturn, Self, TypeVar

from chainsim.stopping import POLL_S, sigint_blocked

T = TypeVar("T")


class Forks(Generic[T]):
    """A limited number of child processes. Leaving the context kills those that still run."""

    def __init__(self, jobs: int, on_wait: Callable[[], None]) -> None:
        """``on_wait`` is called regularly while this process waits, and may raise."""
        self._jobs: Final = jobs
        self._on_wait: Final = on_wait
        self._children: Final[dict[Connection, tuple[int, Callable[[T], None]]]] = {}

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_details: object) -> None:
        for reader in list(self._children):
            self._end(reader)

    def start(self, task: Callable[[], T], on_result: Callable[[T], None]) -> None:
        """Run ``task`` in a child once there is room. ``on_result`` runs in this process."""
        self.wait(leaving=self._jobs - 1)
        reader, writer = Pipe(duplex=False)
        with sigint_blocked(), writer, warnings.catch_warnings():
            warnings.simplefilter("ignore", DeprecationWarning)  # about threads; see above
            if not (pid := os.fork()):
                reader.close()
                _serve(task, writer)
            self._children[reader] = pid, on_result

    def wait(self, leaving: int = 0) -> None:
        """Collect results until at most ``leaving`` children run. Raises a task's exception."""
        while len(self._children) > leaving:
            ready = wait(list(self._children), POLL_S)
            for reader in [reader for reader in self._children if reader in ready]:
                self._children[reader][1](_result(reader))
                self._end(reader)
            self._on_wait()

    def _end(self, reader: Connection) -> None:
        pid, _ = self._children.pop(reader)
        os.kill(pid, signal.SIGKILL)
        os.waitpid(pid, 0)
        reader.close()


def _serve(task: Callable[[], object], writer: Connection) -> NoReturn:
    """Send the task's result or exception, and exit without the parent's handlers and buffers."""
    try:
        # The parent's handlers would take a signal to this child for one to the whole command.
        for number in (signal.SIGTERM, signal.SIGHUP):
            if callable(signal.getsignal(number)):
                signal.signal(number, signal.SIG_DFL)
        writer.send(task())
    except BaseException as error:
        error.add_note(traceback.format_exc())
        writer.send(error)
    finally:
        os._exit(0)


def _result(reader: Connection) -> Any:
    try:
        result = reader.recv()
    except (EOFError, OSError):  # killed before or while it sent its result
        raise BrokenProcessPool("a worker was killed") from None
    if isinstance(result, BaseException):
        raise result
    return result
