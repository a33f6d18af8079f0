"""The executors on which a search runs its seeds locally: this process, or a pool of processes.

``Workers`` adds to ``ProcessPoolExecutor`` what a command line needs: its processes ignore Ctrl-C,
import the same code as their parent, and never outlive it.
"""

import atexit
import gc
import os
import sys
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import BrokenExecutor, Executor, Future, ProcessPoolExecutor, wait
from contextlib import ExitStack, contextmanager
from importlib.machinery import ModuleSpec
from multiprocessing import get_context, parent_process
from typing import Any, Final

from chainsim.support import standard_streams, wall_clock
from chainsim.support.guard import picklable_error
from chainsim.support.stopping import Abandoned, signals_postponed, time_left_s
from chainsim.support.system import own_python
from chainsim.support.system.children import MAX_WORKERS
from chainsim.support.system.signals import sigint_blocked
from chainsim.users_protocols.external.commands import allowed_commands, call_allowing
from consensus.support.decimals import standard_context

FORECAST_S: Final = 2.0
"""Forecasts of the remaining work are ignored for this long, since the first seeds are slow."""
LONG_WORK_S: Final = 8.0
"""The expected duration from which workers save more than the second or two that they need to
start."""
START_S: Final = 60.0
"""The time after which workers that haven't answered count as unable to start."""
_MAIN_LOCK: Final = threading.Lock()


class InProcessExecutor(Executor):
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
        self._import_path: Final = own_python.import_path()
        # This starts multiprocessing's resource tracker, which must outlive a SIGHUP to the group.
        with signals_postponed(), _starting(), own_python.spawn_with_path(self._import_path):
            super().__init__(count, mp_context=get_context("spawn"), initializer=_prepare_worker)

    def submit(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        """Submit a task; any worker process that it spawns ignores Ctrl-C."""
        with sigint_blocked(), _starting(), own_python.spawn_with_path(self._import_path):
            # ``allowed_commands()`` passes on the external commands that the user has allowed to
            # run.
            return super().submit(_call_in_worker, allowed_commands(), fn, *args, **kwargs)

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
            # A killed worker may have written half a result, for which the manager would wait.
            results._writer.close()  # noqa: SLF001
            if manager is not None and manager.is_alive():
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

    def __init__(self, start_workers: Callable[[], Executor | None]) -> None:
        """``start_workers`` returns None if they can't start. It is called at most once."""
        self._start_workers: Final = start_workers
        self._has_tried = False
        self._start_ns: Final = wall_clock.now_ns()
        self._current: Executor = InProcessExecutor()
        self.has_workers = False

    def expect(self, remaining_s: float) -> None:
        """Take a forecast of the work that remains, and start the workers if they are worth it."""
        elapsed_s = wall_clock.seconds_since(self._start_ns)
        if self._has_tried or elapsed_s < FORECAST_S or elapsed_s + remaining_s < LONG_WORK_S:
            return
        self._has_tried = True
        if pool := self._start_workers():
            self._current = pool
            self.has_workers = True

    def submit(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        return self._current.submit(fn, *args, **kwargs)


@contextmanager
def _starting() -> Iterator[None]:
    """Turn a lack of files, processes, threads or semaphores into an error with a remedy."""
    try:
        yield
    except BrokenExecutor:
        raise
    except (OSError, RuntimeError) as error:
        remedy = "lower --jobs, or raise the system's limits on open files and processes"
        raise BrokenExecutor(f"worker processes can't start ({error}); {remedy}") from error


def workers_if_possible(
    count: int, resources: ExitStack, say: Callable[[str], None]
) -> Executor | None:
    """Start workers that the user didn't ask for, or ``say`` why they can't and return None.

    The workers must first answer a trivial task. That tells a failure to start, after which the
    work can go on in this process, from a later crash caused by the work itself.
    """
    reason = "they ended or hung before their first task"
    try:
        with ExitStack() as attempt:
            pool = WithoutMain(attempt.enter_context(Workers(count)))
            probes = [pool.submit(os.getpid) for _ in range(count)]
            done, unanswered = wait(probes, min(START_S, time_left_s()))
            if time_left_s() <= 0 or not (unanswered or any(probe.exception() for probe in done)):
                # Keep the pool open, and let the caller's ``resources`` close it.
                resources.push(attempt.pop_all())
                return pool
    except BrokenExecutor as error:
        reason = str(error.__cause__ or reason)
    say(f"Worker processes can't start ({reason}), so the work continues in one process.")
    return None


def _prepare_worker() -> None:
    standard_streams.protect()  # a user's protocol may print
    atexit.register(gc.freeze)  # or the pool would wait while Python scans all modules for garbage
    _end_with_parent()


def _call_in_worker(*args: Any, **kwargs: Any) -> Any:
    """Run a task with the parent's allowed commands, and make its exception fit for pickling."""
    try:
        with standard_context():  # The user's script may have run here, and changed the context.
            return call_allowing(*args, **kwargs)
    except Exception as error:
        if (sent := picklable_error(error)) is error:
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
        return InProcessExecutor()
    return Workers(jobs)
