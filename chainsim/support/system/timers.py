"""Timers that count the CPU time of this process, and then interrupt its main thread.

There are two: ``GUARD_TIMER`` ends endless loops in a user's code, and ``DEADLINE_TIMER`` lets a
search check its time limit during a run. Windows has no such timers, so a thread imitates them.
"""

# The wrappers in ``signal`` look up enums, which makes a change of handler five times as slow.
import _signal  # type: ignore[import-not-found]
import _thread
import signal
import sys
import threading
from collections.abc import Callable
from math import inf
from types import FrameType
from typing import Final

from chainsim.support import wall_clock

Handler = Callable[[int, FrameType | None], object]

WATCH_S: Final = 0.02
"""The real time between two looks at the CPU time on Windows, which counts it in steps of 16 ms."""


class _Signalling:
    """Base class of the timers: manages the handler of the signal that a timer sends when it fires.
    Only the main thread may change the handler."""

    def __init__(self, number: signal.Signals) -> None:
        self._number: Final = number

    def has_handler(self) -> bool:
        return bool(_signal.getsignal(self._number) != _signal.SIG_DFL)

    def handle(self, handler: Handler | int | None) -> Handler | int | None:
        """Install a handler, or the default one for None. Returns the previous handler."""
        before: Handler | int | None = _signal.signal(self._number, handler or _signal.SIG_DFL)
        return before


if sys.platform == "win32":

    class CpuTimer(_Signalling):
        """Imitates setitimer(2) with a thread that watches the CPU time."""

        def __init__(self, number: signal.Signals) -> None:
            super().__init__(number)
            self._lock: Final = threading.RLock()  # a handler may interrupt ``set``, and call it
            self._due_s = inf
            self._period_s = 0.0
            self._is_watched = False

        def is_running(self) -> bool:
            return self._due_s < inf

        def set(self, delay_s: float, period_s: float = 0) -> tuple[float, float]:
            with self._lock:
                now_s = wall_clock.all_threads_cpu_s()
                left_s = max(WATCH_S, self._due_s - now_s) if self.is_running() else 0
                before = left_s, self._period_s
                self._due_s = now_s + delay_s if delay_s else inf
                self._period_s = period_s
                if not self._is_watched:
                    self._is_watched = True
                    # ``chainsim.testing`` would mistake a ``threading.Thread`` for one that the
                    # user's code has started.
                    _thread.start_new_thread(self._watch, ())
            return before

        def _watch(self) -> None:
            while True:
                wall_clock.sleep(WATCH_S)
                with self._lock:
                    if not self.is_running():
                        self._is_watched = False
                        return
                    if wall_clock.all_threads_cpu_s() >= self._due_s:
                        self.set(self._period_s, self._period_s)
                        _thread.interrupt_main(self._number)

    # No other process can send these signals on Windows, so they are free to carry the timers.
    GUARD_TIMER: Final = CpuTimer(signal.SIGTERM)
    DEADLINE_TIMER: Final = CpuTimer(signal.SIGABRT)

else:

    class CpuTimer(_Signalling):
        """A timer of setitimer(2)."""

        def __init__(self, number: signal.Signals, which: int) -> None:
            super().__init__(number)
            self._which: Final = which

        def is_running(self) -> bool:
            return any(signal.getitimer(self._which))

        def set(self, delay_s: float, period_s: float = 0) -> tuple[float, float]:
            """Fire after the delay, and then once in each period. A delay of 0 stops the timer.
            Returns the arguments that restore its previous state."""
            return signal.setitimer(self._which, delay_s, period_s)

    GUARD_TIMER: Final = CpuTimer(signal.SIGPROF, signal.ITIMER_PROF)
    """Ends an endless loop in a user's code."""
    DEADLINE_TIMER: Final = CpuTimer(signal.SIGVTALRM, signal.ITIMER_VIRTUAL)
    """Lets a search over many runs check its deadline in the middle of a run."""
