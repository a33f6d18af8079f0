"""The pytest fixture ``network``: a clock for trio that shows the time of a simulated network.

A test writes ``async with network() as net``. Whenever all its tasks wait, the simulation advances,
so ``trio.sleep(60)`` takes no real time. Real work, such as a thread, *holds* the clock still until
it is done. A *stall* is a request that has long had no result (see ``stalls``).
"""

import math
import threading
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from enum import Enum, auto
from typing import Any, Final

import trio
import trio.testing

from chainsim.support import wall_clock
from chainsim.testing.errors import WrongUse, unwrap_exception_group
from chainsim.testing.trio_tests.network import Network
from chainsim.testing.trio_tests.task_driver import TaskDriver
from chainsim.testing.trio_tests.threads import DefaultThreads
from chainsim.testing.trio_tests.trio_seed import (
    has_idle_waiters,
    require_private_names,
    seeded_scheduler,
)
from consensus.support.decimals import standard_context

ROUNDING_S: Final = 0.5e-6
"""Deadlines are rounded to microseconds, so that errors of floats can't reorder tasks."""
BUSY_READINGS: Final = 300_000
"""A task is taken to spin, as in a loop of ``trio.sleep(0)``, once trio has read the clock this
often without all tasks waiting."""
DEADLOCK_S: Final = 0.5
"""Real seconds to wait before reporting a deadlock; an unknown thread may still end it."""
NOTICE_S: Final = 10.0
"""The real seconds after which the user is told why the test seems stuck. It changes no result."""
_NO_AWAIT: Final = "a party's call was never awaited, so it did nothing: write `await bob.pay(…)`"


class _Hold(Enum):
    """Why time doesn't pass although all tasks wait."""

    DEFAULT_THREAD = auto()
    IDLE_WAITER = auto()
    REAL_WORK = auto()


_REASONS: Final = {
    _Hold.DEFAULT_THREAD: "a thread of trio's default limiter holds the clock. If it waits for "
    "simulated time, pass `limiter=trio.CapacityLimiter(1)` to `trio.to_thread.run_sync`",
    _Hold.IDLE_WAITER: "a task holds the clock in `wait_all_tasks_blocked`",
    _Hold.REAL_WORK: "only a thread, a subprocess or a socket can wake a task",
}


class NetworkClock(trio.abc.Clock, trio.abc.Instrument):
    """Shows the time of the open network. Without one, it jumps to each deadline."""

    def __init__(self, make: Callable[..., Network], notify: Callable[[str], None] = print) -> None:
        """``make`` builds a network, and ``notify`` shows a notice to the user."""
        require_private_names()  # an error inside the clock would be an internal error of trio
        self._make: Final = make
        self._notify: Final = notify
        self._older_threads: Final = set(threading.enumerate())
        self._held_at_s = self._notice_s = math.inf
        """The simulated time of the last hold, and the real time at which to explain it."""
        self._may_advance = False
        """Whether the simulation runs after trio's current wait for I/O."""
        self._idle = trio.Event()
        """Set when all tasks wait, to wake the task that advances the simulation."""
        self._network: Network | None = None
        self._driving = trio.CancelScope()
        """The scope of the task that advances the simulation."""
        self._opened_s = self._now_s = 0.0
        """This clock's time when the network was opened, and its current time."""
        self._is_due = False
        """Whether a deadline has just been reached."""
        self._readings = 0
        """How often the clock was read since all tasks last waited."""

    def start_clock(self) -> None:
        self._threads = DefaultThreads()

    def current_time(self) -> float:
        if self._network is not None:
            self._now_s = max(self._now_s, self._opened_s + self._network.now_us / 1e6)
            self._readings += 1
            if self._readings == BUSY_READINGS:
                # A task is spinning. The cancellation makes ``_drive`` report that.
                trio.lowlevel.current_trio_token().run_sync_soon(self._driving.cancel)
        # Trio is looking for expired deadlines. Round up, so that it finds the one just reached.
        if self._is_due:
            self._is_due = False
            return self._now_s + ROUNDING_S
        return self._now_s

    def deadline_to_sleep_time(self, deadline: float) -> float:
        """Trio calls this when all tasks wait. Returns the real seconds to wait for I/O."""
        if deadline > self.current_time() + ROUNDING_S:
            has_calls = self._network is not None and self._network.driver.has_calls
            needs_time = has_calls or deadline < math.inf
            hold = self._hold(needs_time)
            # Everybody waits, so no task is spinning. The exception is a task that loops around
            # `wait_all_tasks_blocked` while no real work could end that loop.
            if hold is not _Hold.IDLE_WAITER or self._has_real_work():
                self._readings = 0
            if hold is not None:
                return self._wait_during(hold)
            self._may_advance = self._network is not None
            if not needs_time:
                return DEADLOCK_S
            if self._may_advance:
                return 0
        # The deadline has come, or no network is open: jump straight to the deadline.
        self._now_s = max(self._now_s, deadline)
        self._is_due = True
        return 0

    def after_io_wait(self, timeout: float) -> None:
        """Lets the network run, unless I/O has just woken a task."""
        if self._may_advance and not trio.lowlevel.current_statistics().tasks_runnable:
            self._idle.set()
        self._may_advance = False

    def _hold(self, needs_time: bool) -> _Hold | None:
        """The reason to keep time still, if any. ``needs_time``: a task awaits time or a result."""
        if self._threads.are_working():
            return _Hold.DEFAULT_THREAD
        if has_idle_waiters():
            return _Hold.IDLE_WAITER
        if not needs_time and self._has_real_work():
            return _Hold.REAL_WORK
        return None

    def _has_real_work(self) -> bool:
        """Whether a thread, a subprocess or a socket may still wake a task."""
        for thread in set(threading.enumerate()) - self._older_threads:
            if not thread.name.startswith("Trio thread"):  # the name of trio's unused threads
                return True
        # The fields differ between systems. One waiting task is trio's own, for calls from threads.
        io = trio.lowlevel.current_statistics().io_statistics
        waiting = sum(getattr(io, name) for name in dir(io) if name.startswith("tasks_waiting"))
        return bool(waiting > 1 or trio.testing.active_thread_count())

    def _wait_during(self, hold: _Hold) -> float:
        """Tells the user, once, if the clock has long been held. Returns the real seconds to wait
        before checking again."""
        if self._held_at_s != self._now_s:
            self._held_at_s, self._notice_s = self._now_s, _real_s() + NOTICE_S
        if _real_s() >= self._notice_s:
            self._notice_s = math.inf
            self._notify(f"time has stood still for {NOTICE_S:g} real seconds: {_REASONS[hold]}.")
        if hold is _Hold.REAL_WORK:  # a thread can end without waking trio
            return DEADLOCK_S
        return self._notice_s - _real_s()

    @asynccontextmanager
    async def __call__(self, *arguments: Any, **options: Any) -> AsyncIterator[Network]:
        """Opens a network, with the arguments of ``cluster``. Leaving the block runs all checks."""
        __tracebackhide__ = True
        if trio.lowlevel.current_clock() is not self:
            raise WrongUse("add `network` to the test's own arguments, or trio can't use its clock")
        if self._network is not None:
            raise WrongUse("one network can be open at a time: end the first `async with` block")
        network = self._make(*arguments, **options)
        failure: BaseException | None = None
        with seeded_scheduler(network.scenario.seed):
            self._network, self._opened_s = network, self._now_s
            # The shield keeps time moving while cancelled tasks clean up.
            self._driving = trio.CancelScope(shield=True)
            try:
                async with trio.open_nursery() as nursery:
                    nursery.start_soon(self._drive, network)
                    try:
                        yield network
                    finally:
                        network.driver.is_open = False
                        self._driving.cancel()
            except BaseExceptionGroup as group:
                failure = unwrap_exception_group(group)
        if network.driver.discard_unawaited():
            if failure is None:
                raise WrongUse(_NO_AWAIT)
            failure.add_note(_NO_AWAIT)
        if failure is not None:
            raise failure
        network.finish()

    async def _drive(self, network: Network) -> None:
        """The background task that advances the simulation while the network is open."""
        trio.lowlevel.add_instrument(self)
        try:
            with self._driving:
                await self._advance_when_idle(network.driver)
            if network.driver.is_open:
                raise WrongUse("time stands still while a task never waits: sleep longer than 0 s")
        finally:
            trio.lowlevel.remove_instrument(self)
            self.current_time()  # the next network goes on from this time
            self._network, network.driver.is_open = None, False

    async def _advance_when_idle(self, driver: TaskDriver) -> None:
        notice_s = _real_s() + NOTICE_S
        while True:
            self._idle = trio.Event()
            await self._idle.wait()
            with standard_context():
                driver.advance()
            if not driver.stalls:
                notice_s = _real_s() + NOTICE_S
            elif _real_s() >= notice_s:
                notice_s = math.inf
                diagnosis = driver.diagnosis(next(iter(driver.stalls)))
                self._notify(f"the test goes on, as a task may still end this stall: {diagnosis}")


def _real_s() -> float:
    return wall_clock.now_ns() / 1e9
