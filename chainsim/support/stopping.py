"""Ends long work, such as a search over many runs, early: at a time limit or on a signal.

The current context has one deadline in real time. ``time_limit`` sets it for a ``with`` block,
Ctrl-C brings it forward to the present, and ``grace_period`` extends it for saving results. The
work calls ``checkpoint`` regularly (this has nothing to do with PBFT's checkpoints), which raises
``Abandoned`` after the deadline. An abandoned run has no result, so no result depends on the real
clock.

In a ``terminable`` block, SIGTERM and SIGHUP raise ``SystemExit`` at once. As the stack unwinds,
the owner of each child process or unfinished folder removes it. On Windows, Ctrl-Break does so.
"""

import signal
import sys
import threading
import traceback
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from contextvars import ContextVar
from functools import partial
from math import inf
from types import FrameType
from typing import Final

from chainsim.support import wall_clock
from chainsim.support.system import signals
from chainsim.support.system.timers import DEADLINE_TIMER

GRACE_S: float = 0.8
"""The time for saving results after the deadline."""
TICK_S: float = 0.1
"""The CPU time between two checkpoints of a ``periodic_checkpoints`` block."""
POLL_S: Final = 0.1
"""The longest time to wait for workers without a look at the deadline."""
CLEANUP_S: Final = 2.0
"""The time after SIGTERM or SIGHUP in which another such signal is ignored."""

_limit_s: Final = ContextVar("limit", default=inf)
_interrupted_s: Final = ContextVar("interrupted", default=inf)
_grace_s: Final = ContextVar("grace", default=0.0)
_terminated_by: Final = ContextVar[int | None]("terminated", default=None)
_is_cancelled: Final = ContextVar[Callable[[], bool]]("cancelled", default=lambda: False)


class Abandoned(BaseException):
    """Ends a run without an outcome. It is not an ``Exception``, so that no handler takes it for a
    failure of the protocol."""


def time_limit(limit_s: float | None) -> AbstractContextManager[None]:
    """Give a block at most ``limit_s``; an earlier deadline stays in force."""
    own_s = inf if limit_s is None else _now_s() + limit_s
    return _set_temporarily(_limit_s, min(own_s, _limit_s.get()))


def shorten_time_limit(by_s: float) -> None:
    """Bring the deadline forward until the innermost ``time_limit`` block ends."""
    _limit_s.set(_limit_s.get() - by_s)


def grace_period() -> AbstractContextManager[None]:
    """Let a block run until ``GRACE_S`` after the deadline."""
    return _set_temporarily(_grace_s, GRACE_S)


def interrupt_scope() -> AbstractContextManager[None]:
    """Confine the effect of ``interrupt`` to a block: afterwards, the deadline is as before."""
    return _set_temporarily(_interrupted_s, inf)


def interrupt() -> None:
    """Move the deadline to the present, until the enclosing ``interrupt_scope`` block ends."""
    _interrupted_s.set(_now_s())


def termination_signals() -> tuple[signal.Signals, ...]:
    """SIGTERM, and also SIGHUP unless it is ignored, as under ``nohup``."""
    heeded = (number for number in signals.HANG_UP if signal.getsignal(number) != signal.SIG_IGN)
    return (signals.TERMINATE, *heeded)


@contextmanager
def terminable(before_exit: Callable[[], None] = lambda: None) -> Iterator[None]:
    """Make the ``termination_signals`` raise ``SystemExit`` in a block, with 128 plus their number
    as the exit code. ``before_exit`` is called first."""
    raised_s = -inf
    usual_hook = sys.unraisablehook
    retries: list[threading.Timer] = []

    def terminate(number: int, _frame: FrameType | None) -> None:
        nonlocal raised_s
        # A closing terminal and the command ``timeout`` both signal twice. The second signal must
        # not interrupt the cleanup.
        if _now_s() - raised_s >= CLEANUP_S:
            raised_s = _now_s()
            _terminated_by.set(number)
            before_exit()
            raise_if_terminated()

    def on_unraisable(unraisable: sys.UnraisableHookArgs) -> None:
        nonlocal raised_s
        number = _terminated_by.get()
        if number is None or unraisable.exc_type is not SystemExit:
            usual_hook(unraisable)
            return
        # The handler ran in a finalizer or a weak reference's callback, whose exceptions Python
        # drops. It would drop one from this hook too, so the signal is repeated a moment later.
        raised_s = -inf
        retry = threading.Timer(POLL_S, signals.send_to_main_thread, (number,))
        retries.append(retry)
        retry.start()

    old_handlers = {}
    with _set_temporarily(_terminated_by, None):
        try:
            if threading.current_thread() is threading.main_thread():
                sys.unraisablehook = on_unraisable
                for number in termination_signals():
                    old_handlers[number] = signal.signal(number, terminate)
            yield
        finally:
            for retry in retries:
                retry.cancel()
            if sys.unraisablehook is on_unraisable:
                sys.unraisablehook = usual_hook
            for number, handler in old_handlers.items():
                # Keep a handler that the block has changed: a dashboard that has lost its terminal
                # ignores SIGHUP from then on.
                if signal.getsignal(number) is terminate:
                    signal.signal(number, handler)
            raise_if_terminated()


def raise_if_terminated() -> None:
    """Raise ``SystemExit`` if a termination signal has arrived in a ``terminable`` block. Other
    code may have caught or replaced the first ``SystemExit``."""
    if (number := _terminated_by.get()) is not None:
        raise SystemExit(128 + number)


def is_from_signal_handler(error: BaseException) -> bool:
    """Whether a signal handler raised ``error``, as pytest-timeout's does with ``pytest.fail``."""
    codes = []
    for number in signal.valid_signals():
        handler = signal.getsignal(number)
        function = handler.func if isinstance(handler, partial) else handler
        codes.append(getattr(function, "__code__", None))
    return any(frame.f_code in codes for frame, _ in traceback.walk_tb(error.__traceback__))


def cancel_when(is_cancelled: Callable[[], bool]) -> AbstractContextManager[None]:
    """Also abandon a block at the first ``checkpoint`` at which ``is_cancelled()`` holds."""
    return _set_temporarily(_is_cancelled, is_cancelled)


def is_interrupted() -> bool:
    """Whether Ctrl-C has moved the deadline."""
    return _interrupted_s.get() < inf


def time_left_s() -> float:
    """Return the seconds until the deadline: infinite if there is none, and negative after it."""
    return min(_limit_s.get(), _interrupted_s.get()) + _grace_s.get() - _now_s()


def checkpoint(_progress: object = None) -> None:
    """Raise ``Abandoned`` after the deadline. It can serve as a run's progress callback."""
    if time_left_s() <= 0 or _is_cancelled.get()():
        raise Abandoned


@contextmanager
def periodic_checkpoints(
    on_tick: Callable[[FrameType | None], None] = lambda _: None,
) -> Iterator[None]:
    """Call ``checkpoint`` and ``on_tick`` every ``TICK_S``, wherever the block is at that moment.
    Only the main thread gets signals; in others, the block must call ``checkpoint`` itself."""
    checkpoint()
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    is_abandoned = False

    def tick(_signal: int, frame: FrameType | None) -> None:
        nonlocal is_abandoned
        if is_abandoned:  # don't disturb the cleanup
            return
        if is_abandoned := time_left_s() <= 0:
            raise Abandoned
        on_tick(frame)

    before = DEADLINE_TIMER.handle(tick)
    timer = DEADLINE_TIMER.set(TICK_S, TICK_S)
    try:
        yield
    finally:
        DEADLINE_TIMER.set(*timer)
        DEADLINE_TIMER.handle(before)
        if is_abandoned:  # even if the block caught the exception, its result is void
            raise Abandoned


@contextmanager
def signals_postponed() -> Iterator[None]:
    """Postpone Ctrl-C, SIGTERM and SIGHUP, for a short step that must not be cut."""
    numbers = (signal.SIGINT, signals.TERMINATE, *signals.HANG_UP)
    # The contexts exit from right to left: the old handlers are restored, the postponed signals are
    # raised again, and finally they are unblocked and arrive.
    with signals.blocked(*numbers), ExitStack() as repeats, ExitStack() as handlers:

        def postpone(number: int, _frame: FrameType | None) -> None:
            repeats.callback(signal.raise_signal, number)

        # The kernel gives a blocked signal to another thread, but Python handles it in this one.
        if threading.current_thread() is threading.main_thread():
            for number in numbers:
                if (before := signal.getsignal(number)) not in (signal.SIG_IGN, None):
                    handlers.callback(signal.signal, number, before)
                    signal.signal(number, postpone)
        yield


@contextmanager
def _set_temporarily[T](variable: ContextVar[T], value: T) -> Iterator[None]:
    token = variable.set(value)
    try:
        yield
    finally:
        variable.reset(token)


def _now_s() -> float:
    return wall_clock.now_ns() / 1e9
