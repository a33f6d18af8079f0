"""Protects a run from mistakes in the user's own code, such as a protocol, a check or an attack.

``Guard.call`` wraps each call of a user's ``Node``, ``Check`` or ``Attack``, and the import of its
module. It sends prints to standard error, ends endless loops, and turns ``sys.exit`` into an error.
Each call gets a standard decimal context, and its changes to that context end with it.
``make_error_picklable`` and ``picklable_error`` make sure that a user's exception can be pickled,
so that a worker process can report it.

The guard catches mistakes, and is no sandbox. A call may use 10 CPU seconds, or as many as
``CHAINSIM_EXEC_TIMEOUT`` says. A bare ``except:`` in the user's code defeats that limit.
"""

import os
import pickle
import sys
import threading
import traceback
from bdb import BdbQuit
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from types import TracebackType
from typing import Any, Final, TextIO

from chainsim.support import stopping
from chainsim.support.exit_codes import Refused
from chainsim.support.system.timers import GUARD_TIMER
from consensus.declaring.lookup import guard_users_code
from consensus.support.decimals import standard_context

TIMEOUT_VARIABLE: Final = "CHAINSIM_EXEC_TIMEOUT"
TIMEOUT_S: Final = 10.0
MIN_IMPORT_S: Final = 3.0
"""The CPU time that an import gets even under a shorter timeout, since it may load libraries."""
_HAS_SHARED_GUARD: Final = ContextVar("has_shared_guard", default=False)


class EndlessHandler(BaseException):
    """Raised inside a user's function that has exceeded its CPU time. It is not an ``Exception``,
    so that the user's ``except Exception`` doesn't catch it."""

    def restore_lines(self) -> None:
        """Fill in the line numbers that the traceback lacks. The signal may arrive at the jump that
        ends a loop, which has no line number; such an entry gets the preceding line."""
        outer = self.__traceback__
        while outer and (entry := outer.tb_next):
            if entry.tb_lineno in (None, -1):
                spans = entry.tb_frame.f_code.co_lines()
                lines = [line for start, _, line in spans if line and start <= entry.tb_lasti]
                outer.tb_next = TracebackType(
                    entry.tb_next, entry.tb_frame, entry.tb_lasti, lines[-1]
                )
            outer = outer.tb_next


class EndlessLoop(Exception):
    """The ordinary exception that replaces ``EndlessHandler`` outside the user's code. It ends a
    run whose code kept computing while virtual time stood still."""


class StandIn(Exception):
    """Replaces a user's exception that can't be pickled or raised again. Each instance belongs to a
    new subclass with the name of the original's class."""


def timeout_s() -> float:
    """Return the CPU time that a user's code may take for one event. Raises ``Refused`` if the
    environment variable is invalid."""
    text = os.environ.get(TIMEOUT_VARIABLE, str(TIMEOUT_S))
    with suppress(ValueError):
        if float(text) > 0:
            return float(text)
    raise Refused(f'{TIMEOUT_VARIABLE}: expected a positive number of seconds, got "{text}"')


class Guard:
    """Sends a block's prints to standard error, and raises ``EndlessHandler`` in it if it computes
    for too long. A debugger's prompt uses no CPU time, and so may stay open."""

    def __init__(
        self,
        progress: Callable[[], int] = int,
        *,
        min_s: float = 0,
        max_s: float = 1e6,  # the timer refuses infinity
        is_timed: bool = True,
    ) -> None:
        """``progress`` returns a count of the work done, such as events; the default, ``int``,
        always returns 0. If the count has changed when the time is up, the timer starts again.
        ``min_s`` and ``max_s`` bound the time limit."""
        self._progress: Final = progress
        self._last = progress()
        self._limit_s: Final = min(max(timeout_s(), min_s), max_s)
        self._is_timed: Final = is_timed
        self._is_timing = False
        # Leave a terminal's stdout alone: it shows stderr anyway, and pdb needs it to edit lines.
        self._diverts: Final = sys.stdout is not None and not sys.stdout.isatty()
        self._stdout: TextIO | None = None

    def __enter__(self) -> None:
        # Other threads get no signals, and must not swap the stream that all threads share.
        if threading.current_thread() is not threading.main_thread():
            return
        if self._diverts:
            self._stdout, sys.stdout = sys.stdout, sys.stderr
        # A profiler or an outer guard may own the signal or its timer.
        if self._is_timed and not GUARD_TIMER.has_handler() and not GUARD_TIMER.is_running():
            self._is_timing = True
            GUARD_TIMER.handle(self._on_timer_expired)
            GUARD_TIMER.set(self._limit_s)

    def __exit__(self, *_: object) -> None:
        if self._stdout is not None:
            sys.stdout, self._stdout = self._stdout, None
        self._stop_timer()

    def _stop_timer(self) -> None:
        if self._is_timing:
            GUARD_TIMER.set(0)
            GUARD_TIMER.handle(None)
            self._is_timing = False

    def _on_timer_expired(self, *_: object) -> None:
        if self._last != (now := self._progress()):
            self._last = now
            GUARD_TIMER.set(self._limit_s)
            return
        self._stop_timer()  # in case this signal interrupted ``__exit__`` before it did so
        raise EndlessHandler(f"used {self._limit_s:g} s of CPU time ({TIMEOUT_VARIABLE})")

    def call[T](self, function: Callable[..., T], *arguments: object) -> T:
        """Call a user's function. Each of its failures raises an ordinary ``Exception``, whose
        traceback ends in the user's line."""
        try:
            return _with_ordinary_errors(lambda: self._call_timed(function, *arguments))
        finally:
            self.__exit__()  # again, in case a signal interrupted ``__enter__`` or ``__exit__``
            stopping.raise_if_terminated()

    def _call_timed[T](self, function: Callable[..., T], *arguments: object) -> T:
        with self:
            return function(*arguments)


@contextmanager
def shared_guard(progress: Callable[[], int]) -> Iterator[None]:
    """Let one ``Guard`` cover all calls of ``call_users_code`` in a block, since setting its timer
    takes longer than a short call. An ``EndlessLoop`` uses the timer up, so the block must end."""
    token = _HAS_SHARED_GUARD.set(True)
    try:
        with Guard(progress):
            yield
    finally:
        _HAS_SHARED_GUARD.reset(token)


def _call_guarded[T](function: Callable[..., T], *arguments: object) -> T:
    if _HAS_SHARED_GUARD.get():
        return _with_ordinary_errors(function, *arguments)
    return Guard().call(function, *arguments)


def _with_ordinary_errors[T](function: Callable[..., T], *arguments: object) -> T:
    """Call a function in a standard decimal context, and make each failure an ``Exception``."""
    try:
        with standard_context():
            return function(*arguments)
    except EndlessHandler as error:
        error.restore_lines()
        loop = EndlessLoop(f"one call {error}. Look for a loop")
        raise loop.with_traceback(error.__traceback__) from error
    except BaseException as error:
        raise_if_stop(error)
        if _is_ordinary(error):
            raise
        stand_in = _stand_in(type(error).__name__, _text_of(error))
        raise stand_in.with_traceback(error.__traceback__) from error


def raise_if_stop(error: BaseException) -> None:
    """Re-raise ``error`` if it is a request to stop rather than a bug in the user's code. Such
    requests come from Ctrl-C, a deadline, or a signal handler of the host program."""
    stopping.raise_if_terminated()
    if isinstance(error, BdbQuit):  # the author has left the debugger
        raise KeyboardInterrupt from None
    if isinstance(error, Exception | EndlessHandler):
        return
    is_stop = isinstance(error, KeyboardInterrupt | stopping.Abandoned)
    if is_stop or stopping.is_from_signal_handler(error):
        raise error


def make_error_picklable(error: Exception, attributes: dict[str, object]) -> None:
    """Set ``attributes`` on ``error``, and make sure that it can be sent to another process.

    If pickling would fail or change it, it gets a ``__reduce_ex__`` that unpickles as a
    ``StandIn``. Callers in this process can still catch its own type.
    """
    vars(error).update(attributes)
    with suppress(Exception):  # pickling runs the author's code, which may raise anything
        copy = pickle.loads(pickle.dumps(error))
        if str(copy) == str(error) and attributes.keys() <= vars(copy).keys():
            return
    recipe = _stand_in, (type(error).__name__, _text_of(error)), attributes
    vars(error)["__reduce_ex__"] = lambda _protocol: recipe


def picklable_error(error: BaseException) -> BaseException:
    """The exception to send to another process: ``error``, or its ``StandIn`` if it needs one.

    Importing dask registers a pickling function for every existing type of exception, which pickle
    prefers to the ``__reduce_ex__`` that ``make_error_picklable`` sets. The stand-in's type is new,
    and so has no such function.
    """
    if (reduce := vars(error).get("__reduce_ex__")) is None:
        return error
    create, arguments, attributes = reduce(pickle.DEFAULT_PROTOCOL)
    stand_in: Exception = create(*arguments)
    vars(stand_in).update(attributes)
    return stand_in


def _stand_in(name: str, text: str) -> Exception:
    """Create a ``StandIn`` with the message ``text``, whose class is called ``name``."""

    def recipe(self: Exception) -> tuple[object, ...]:  # no process can import the new class
        return _stand_in, (name, text), vars(self)

    kind: type[StandIn] = type(name, (StandIn,), {"__reduce__": recipe})
    return kind(text)


def _is_ordinary(error: BaseException) -> bool:
    """Whether ``error`` can be caught, shown and raised again like any other."""
    with suppress(Exception):
        str(error)
        error.__traceback__ = error.__traceback__  # contextlib does so; a frozen dataclass refuses
        # A loop over an iterator would take StopIteration for its regular end.
        return isinstance(error, Exception) and not isinstance(error, StopIteration)
    return False


def _text_of(error: BaseException) -> str:
    with suppress(Exception):
        return str(error) or repr(error)
    return "its text can't be shown"


def _import_guarded(resolve: Callable[[str, str], Any], name: str, kind: str) -> Any:
    """Import a user's class or function by calling ``resolve(name, kind)`` under a guard."""
    try:
        return Guard(min_s=MIN_IMPORT_S).call(resolve, name, kind)
    except (StandIn, EndlessLoop) as error:
        # This is a ``Refused``, because the scenario's validation would continue after a
        # ``ConfigurationError``, and import the faulty module several times.
        frames = traceback.extract_tb(error.__traceback__)
        last = [frame for frame in frames if frame.filename != __file__][-1]
        what = f"{type(error).__name__}: {error} ({last.filename}, line {last.lineno})"
        raise Refused(f"can't import the {kind} {name}: it raised {what}") from error


# Each process that loads or builds a scenario imports this module first, even a remote worker.
guard_users_code(_import_guarded, _call_guarded)
