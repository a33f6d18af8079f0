"""Sets the calendar clock of a whole process ahead, to show whether a user's code depends on it.

This replaces functions of ``time`` and methods of ``datetime`` for good, so it is only for a
process that was started for this purpose. A library in C that asks the system gets the true time.
"""

import gc
import sys
import time
from collections.abc import Callable
from datetime import UTC, date, datetime, tzinfo
from typing import Any, Final

NANOSECONDS_PER_SECOND: Final = 10**9


class ShiftedClock:
    """Creating it takes over the clock. Modules that are imported later can't get the true one."""

    def __init__(self) -> None:
        self.shift_s = 0
        """The time by which this clock is ahead of the real one."""
        self.was_read = False
        """Becomes true whenever some code reads the clock."""
        self._true_ns: Final = time.time_ns
        self._replace_in_time()
        self._replace_in_datetime()

    def _now_ns(self) -> int:
        self.was_read = True
        return self._true_ns() + self.shift_s * NANOSECONDS_PER_SECOND

    def _now_s(self) -> float:
        return self._now_ns() / NANOSECONDS_PER_SECOND

    def _replace_in_time(self) -> None:
        functions: dict[str, Any] = vars(time)
        true = functions.copy()

        def with_default(name: str, now: Callable[[], object]) -> Callable[..., object]:
            """A function of ``time`` whose argument is ``now()`` unless a caller gives one."""
            return lambda moment=None: true[name](now() if moment is None else moment)

        def with_realtime(name: str, now: Callable[[], object]) -> Callable[..., object]:
            """A function of ``time`` that reads a clock by its id; only one of those is shifted."""
            return lambda id_: now() if id_ == true["CLOCK_REALTIME"] else true[name](id_)

        functions["time"] = self._now_s
        functions["time_ns"] = self._now_ns
        for name in ("localtime", "gmtime", "ctime"):
            functions[name] = with_default(name, self._now_s)
        functions["asctime"] = with_default("asctime", time.localtime)
        functions["strftime"] = lambda form, moment=None: true["strftime"](
            form, moment or time.localtime()
        )
        if "clock_gettime" in true:  # Windows has none.
            functions["clock_gettime"] = with_realtime("clock_gettime", self._now_s)
            functions["clock_gettime_ns"] = with_realtime("clock_gettime_ns", self._now_ns)

    def _replace_in_datetime(self) -> None:
        def today(kind: type[date]) -> date:
            return kind.fromtimestamp(self._now_s())

        def now(kind: type[datetime], tz: tzinfo | None = None) -> datetime:
            return kind.fromtimestamp(self._now_s(), tz)

        def utcnow(kind: type[datetime]) -> datetime:
            return now(kind, UTC).replace(tzinfo=None)

        # These classes are immutable, and subclasses in their place would break ``isinstance`` and
        # msgspec. But the garbage collector gives access to the dict behind ``vars``.
        for kind, method in ((date, today), (datetime, now), (datetime, utcnow)):
            [attributes] = gc.get_referents(vars(kind))
            attributes[method.__name__] = classmethod(method)
        sys._clear_internal_caches()  # noqa: SLF001  (Python may have cached the old methods.)
