"""The local executors of a sweep: this process, or a pool of worker processes."""

from __future__ import annotations

import atexit
import gc
import os
import sys
import threading
from collections.abc import Callable
from concurrent.futures import Executor, Future, ProcessPoolExecutor
from contextlib import suppress
from importlib.machinery import ModuleSpec
from multiprocessing import get_context, parent_process
from typing import Any, Final

from chainsim.protocols.external.commands import allowed, call_allowing
from chainsim.support import standard_streams, wall_clock
from chainsim.support.guard import outgoing
from chainsim.support.stopping import Abandoned, signals_postponed
from chainsim.support.system.children import MAX_WORKERS
from chainsim.support.system.signals import sigint_blocked

FORECAST_S: Final = 2.0
"""The time from which a forecast counts, since the first seeds are slow."""
LONG_WORK_S: Final = 8.0
"""The expected duration from which workers save more than the second or two that they need to
start."""
_MAIN_LOCK: Final = threading.Lock()


class Here(Executor):
    """Runs each task at once, in this process."""

    def submit(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        future: Future[Any] = Future()
        try:
            future.set_result(fn(*args, **kwargs))
        except BaseException as error:
            future.set_exception(error)
            if not isinstance(error, Exception | Abandoned):
                raise
        return future


class Workers(ProcessPoolExecutor):
    """A process pool that terminates its workers if it is closed while tasks are unfinished."""

    def __init__(self, count: int) -> None:
        count = min(count, MAX_WORKERS)
        # This starts multiprocessing's resource tracker, which must outlive a SIGHUP to the group.
        with signals_postponed():
            super().__init__(count, mp_context=get_context("spawn"), initializer=_prepare_worker)

    def submit(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        """Submit a task; any worker process that it spawns ignores Ctrl-C."""
        with sigint_blocked():
            return super().submit(_call_in_worker, allowed(), fn, *args, **kwargs)

    def __exit__(self, kind: type[BaseException] | None, *details: Any) -> None:
        if not self._pending_work_items:
            super().__exit__(kind, *details)
        else:
            # shutdown() clears these attributes. Call it before terminating the workers, so that
            # cancelled futures aren't also failed as broken.
            processes = dict(self._processes or {})
            manager: Any = self._executor_manager_thread
            results: Any = self._result_queue
            self.shutdown(wait=False, cancel_futures=True)
            for process in processes.values():
                process.terminate()
            results._writer.close()  # noqa: SLF001 - or the manager may wait for a torn result
            if manager is not None:
                manager.join()


class WithoutMain(Executor):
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


class OnDemand(Executor):
    """Runs tasks in this process until the work proves long enough to pay for starting workers."""

    def __init__(self, start_workers: Callable[[], Executor]) -> None:
        self._start_workers: Final = start_workers
        self._start_ns: Final = wall_clock.now_ns()
        self._current: Executor = Here()
        self.has_workers = False

    def expect(self, remaining_s: float) -> None:
        """Take a forecast of the work that remains, and start the workers if they are worth it."""
        elapsed_s = wall_clock.seconds_since(self._start_ns)
        if self.has_workers or elapsed_s < FORECAST_S or elapsed_s + remaining_s < LONG_WORK_S:
            return
        # Nobody asked for workers, so a system without semaphores just goes on in this process.
        with suppress(OSError, NotImplementedError):
            self._current = self._start_workers()
            self.has_workers = True

    def submit(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        return self._current.submit(fn, *args, **kwargs)


def _prepare_worker() -> None:
    standard_streams.protect()  # a user's protocol may print
    atexit.register(gc.freeze)  # or the pool would wait while Python scans all modules for garbage
    _end_with_parent()


def _call_in_worker(*args: Any, **kwargs: Any) -> Any:
    """``call_allowing``, with an exception that the pool can pickle."""
    try:
        return call_allowing(*args, **kwargs)
    except Exception as error:
        if (sent := outgoing(error)) is error:
            raise
        raise sent from error


def _end_with_parent() -> None:
    """Make this worker exit when its parent is killed, instead of waiting for tasks for ever."""
    parent = parent_process()
    assert parent is not None

    def watch() -> None:
        parent.join()
        os._exit(1)

    threading.Thread(target=watch, daemon=True).start()


def executor_for(jobs: int) -> Executor:
    """Return an in-process executor for one job, or else a pool of ``jobs`` processes."""
    if jobs == 1:
        return Here()
    return Workers(jobs)
