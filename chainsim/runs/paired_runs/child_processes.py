"""Runs functions in forked copies of this process, each of which starts from its present state.

This lets several runs continue from one half-finished simulation. Copying that in Python would take
as long as running it; the operating system copies only the pages that a child writes. A child only
computes, so it needs no lock that another thread may hold.
"""

import copyreg
import io
import os
import pickle
import signal
import traceback
import warnings
from collections.abc import Callable, Mapping
from concurrent.futures.process import BrokenProcessPool
from contextlib import suppress
from contextvars import ContextVar
from multiprocessing.connection import Connection, Pipe, wait
from socket import socket
from typing import IO, Any, Final, NoReturn, Self

from msgspec import UnsetType

from chainsim.support import system
from chainsim.support.guard import picklable_error
from chainsim.support.stopping import POLL_S, signals_postponed

_parent: Final = ContextVar[int]("parent")
"""In a child, the id of the process that forked it."""


class Children:
    """The child processes of this process. In a child, the same object holds that child's own."""

    def __init__(self) -> None:
        self._ending_signals: Final[dict[int, signal.Signals]] = {}
        """The signal that ends each child, by its process id."""

    def fork(self, task: Callable[[], object], *, is_parent: bool = False) -> int:
        """Run ``task`` in a child, and return its process id. Set ``is_parent`` if the child will
        fork too; it then gets the chance to end its own children before it exits."""
        parent = os.getpid()
        # No signal handler may run while the list of children is out of date.
        with signals_postponed(), warnings.catch_warnings():
            # Python warns about forking with threads; the module's docstring says why it is safe.
            warnings.simplefilter("ignore", DeprecationWarning)
            if not (pid := os.fork()):
                try:
                    self._become_child(parent)
                    task()
                finally:
                    self._exit()
            self._ending_signals[pid] = signal.SIGTERM if is_parent else signal.SIGKILL
        return pid

    def end(self, pid: int) -> None:
        with signals_postponed():
            ending_signal = self._ending_signals.pop(pid)
            if _has_exited(pid):
                return
            with suppress(ProcessLookupError, ChildProcessError):  # see _has_exited
                os.kill(pid, ending_signal)
                os.kill(pid, signal.SIGCONT)  # a stopped child would never handle SIGTERM
                os.waitpid(pid, 0)

    def end_all(self) -> None:
        with signals_postponed():
            for pid in list(self._ending_signals):
                self.end(pid)

    def reap(self) -> None:
        """Forget the children that have exited."""
        with signals_postponed():
            for pid in list(self._ending_signals):
                if _has_exited(pid):
                    del self._ending_signals[pid]

    def are_running(self) -> bool:
        """Whether any child has not exited yet."""
        self.reap()
        return bool(self._ending_signals)

    def _become_child(self, parent: int) -> None:
        _parent.set(parent)
        self._ending_signals.clear()
        # The inherited handlers would treat a signal to this child as one to the whole command, so
        # replace them. Ctrl-C stays blocked, because only the main process decides what it means.
        signal.signal(signal.SIGTERM, self._exit)
        if callable(signal.getsignal(signal.SIGHUP)):
            signal.signal(signal.SIGHUP, self._exit)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGTERM, signal.SIGHUP})

    def _exit(self, *_signal: object) -> NoReturn:
        """Exit without the main process's handlers and buffers."""
        try:
            self.end_all()
        finally:
            os._exit(0)


class Forks[T]:
    """Runs tasks in child processes, at most ``jobs`` at a time. Leaving the context kills them."""

    def __init__(self, jobs: int, on_wait: Callable[[], None]) -> None:
        """``on_wait`` is called regularly while this process waits, and may raise."""
        self.jobs: Final = jobs
        self._on_wait: Final = on_wait
        self._children: Final = Children()
        self._pids: Final[dict[Connection, int]] = {}
        self._receivers: Final[dict[Connection, Callable[[Any], None] | None]] = {}

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_details: object) -> None:
        self._children.end_all()
        for reader in self._receivers:
            reader.close()

    def start[R](self, task: Callable[[], R], on_result: Callable[[R], None]) -> None:
        """Run ``task`` in a child, and wait until a job slot is free again. ``on_result`` runs in
        this process.

        If the system can't fork, the task runs here, and so its side effects stay.
        """
        if not system.can_fork():
            on_result(task())
            self._on_wait()
            return
        reader, writer = Pipe(duplex=False)

        def serve() -> None:
            reader.close()
            send_result(task, writer)

        with writer:
            self._pids[reader] = self._children.fork(serve)
        self._receivers[reader] = on_result
        self.wait_for_room()

    def expect[R](self, reader: Connection, on_result: Callable[[R], None] | None) -> None:
        """Register a job that was started elsewhere. It takes a slot until ``send_result`` answers
        on ``reader``. Without ``on_result``, it is a background job, which ``wait`` ignores."""
        self._receivers[reader] = on_result

    def forget(self, reader: Connection) -> None:
        self._receivers.pop(reader, None)
        if reader in self._pids:
            self._children.end(self._pids.pop(reader))
        reader.close()

    def wait_for_room(self) -> None:
        """Collect results until a job slot is free; this process uses it to prepare the next
        task."""
        while len(self._receivers) >= self.jobs:
            self._collect_results()

    def wait(self) -> None:
        """Collect all results. Raises a task's exception."""
        while any(self._receivers.values()):
            self._collect_results()

    def wait_until_readable(self, source: socket) -> None:
        """Collect results until ``source`` has data or has been closed at its other end."""
        while not wait([source], 0):
            self._collect_results(source)

    def _collect_results(self, *others: socket) -> None:
        """Wait briefly for a result or for one of the ``others``, and take all results."""
        ready = wait([*self._receivers, *others], POLL_S)
        for reader in [reader for reader in self._receivers if reader in ready]:
            result = _receive_result(reader)
            if on_result := self._receivers[reader]:
                on_result(result)
            self.forget(reader)
        self._on_wait()


def exit_if_orphaned(_progress: object = None) -> None:
    """Exit a child whose parent was killed. It can serve as a run's progress callback."""
    if os.getppid() != _parent.get():
        signal.raise_signal(signal.SIGTERM)


def await_readable(source: Connection | socket) -> None:
    """In a child, wait until ``source`` has data, or exit once the parent has been killed."""
    while not wait([source], POLL_S):
        exit_if_orphaned()


def send_result(task: Callable[[], object], writer: Connection) -> None:
    """Send the task's result or its exception."""
    try:
        _send(task(), writer)
    except BaseException as error:
        sent = picklable_error(error)
        sent.add_note(traceback.format_exc())
        _send(sent, writer)


def dump(value: object, file: IO[bytes], reducers: Mapping[type, Callable[[Any], Any]]) -> None:
    """Pickle a child's ``value`` with further ``reducers``.

    Pickle's global table stays unchanged, because it also serves the program that imports chainsim.
    """
    pickler = pickle.Pickler(file)
    pickler.dispatch_table = {
        **copyreg.dispatch_table,
        # Otherwise pickle asks every module for the name UNSET, and lazy ones such as rich_click
        # answer by importing dozens of others, again in each child.
        UnsetType: lambda _: (UnsetType, ()),
        **reducers,
    }
    pickler.dump(value)


def _send(value: object, writer: Connection) -> None:
    pickled = io.BytesIO()
    dump(value, pickled, {})
    writer.send_bytes(pickled.getbuffer())


def _has_exited(pid: int) -> bool:
    """Whether the child is gone. If so, don't signal its id: another process may have it by now."""
    try:
        return os.waitpid(pid, os.WNOHANG)[0] != 0
    except ChildProcessError:
        # A program that calls the Python API may ignore SIGCHLD, or collect all children itself.
        return True


def _receive_result(reader: Connection) -> Any:
    try:
        result = reader.recv()
    except EOFError, OSError:  # killed before or while it sent its result
        raise BrokenProcessPool("a worker was killed") from None
    if isinstance(result, BaseException):
        raise result
    return result
