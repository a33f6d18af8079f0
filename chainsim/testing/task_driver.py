"""Advances a cluster for a test's trio tasks, and finds the waits that would never end.

Tasks take no virtual time. When all of them wait, the simulation runs up to trio's next deadline or
a client's next result.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, Final, NamedTuple, TypeVar

import trio
import trio.testing

from chainsim.testing.errors import WrongUse
from chainsim.testing.party import Controls
from chainsim.testing.pending import Pending
from chainsim.testing.trio_seed import timers

T = TypeVar("T")

STALL_US: Final = 300_000_000
"""A call has stalled after this time without a result for its party or a change of the faults."""
STALL_WAKE_UPS: Final = 1_000
"""A sleeping task may yet repair a stall, but one that has woken this often is taken for a loop."""
STALL_RETRIES: Final = 20
"""The limit for one task's retries, which cost far more, if no other task may repair the stall."""
LOOP_CALLS: Final = 5
"""A task with more calls since its last result is taken to retry or poll."""
LONG_SLEEPS_US: Final = 6 * 3_600_000_000
"""A long sleep that begins within this time of a stall is awaited, even while other tasks loop."""
IDLE_WAKE_UPS: Final = 100_000
"""The number of wake-ups without a result after which the tasks are taken for an endless loop."""
REAL_PAUSE_S: Final = 0.005
DEADLOCK_PAUSES: Final = 100
"""The pauses in real time after which tasks that wait for nothing simulated are deadlocked."""


def threads_are_working() -> bool:
    """Whether a task waits for a thread, whose work takes no virtual time."""
    return bool(trio.to_thread.current_default_thread_limiter().borrowed_tokens)


class _Call(NamedTuple):
    """A task's wait for a result."""

    party: str
    pending: Pending
    since_us: int
    since_wake_ups: int
    retries: int = 0


class TaskDriver:
    """The calls that wait for one cluster."""

    def __init__(self, cluster: Controls) -> None:
        self._cluster: Final = cluster
        self.is_open = True
        self._waiting: Final[dict[trio.Event, _Call]] = {}
        self._unawaited: Final[dict[object, Coroutine[Any, Any, Any]]] = {}
        self._cancelled: Final[dict[tuple[object, str], _Call]] = {}
        """The calls that were given up, by task and party. A retry continues their wait."""
        self._calls: Final = Counter[object]()
        """The number of calls, including queries, that each task has made since its last result."""
        self._sleep_end_us = 0
        self._answered_us: Final[dict[str, int]] = {}
        """When each party last got a result."""
        self._wake_ups = self._idle_wake_ups = 0
        """The number of wake-ups of tasks: in all, and since the last result."""

    @property
    def now_us(self) -> int:
        return self._cluster.stepper.now_us

    def tracked(self, call: Callable[[], Awaitable[T]]) -> Awaitable[T]:
        """Remembers a call until it is awaited. Python alone would let the test pass."""

        async def party_call() -> T:
            del self._unawaited[call]
            if not self.is_open:
                raise WrongUse("the network has ended: move this call into its `async with` block")
            await trio.lowlevel.checkpoint_if_cancelled()
            self._calls[trio.lowlevel.current_task()] += 1
            return await call()

        self._unawaited[call] = party_call()
        return self._unawaited[call]

    async def wait(self, party: str, pending: Pending) -> None:
        """Waits until ``pending`` is done. Raises ``NotReached`` if it stalls."""
        call = _Call(party, pending, pending.due_us, self._wake_ups)
        task = trio.lowlevel.current_task()
        earlier = self._cancelled.pop((task, party), None)
        if earlier is not None and not earlier.pending.done:
            call = earlier._replace(pending=pending, retries=earlier.retries + 1)
        event = trio.Event()
        self._waiting[event] = call
        try:
            await event.wait()
        except trio.Cancelled:
            self._cancelled[task, party] = call
            raise
        finally:
            del self._waiting[event]
        if not pending.done:
            waited_us = round(self.now_us - call.since_us, -6)
            raise self._cluster.not_reached(f'"{pending}" wasn\'t final', waited_us)
        del self._calls[task]

    async def drive(self) -> None:
        """Runs the simulation whenever all tasks wait. Raises ``NotReached`` if they never end."""
        pauses = 0
        while pauses < DEADLOCK_PAUSES:
            await trio.testing.wait_all_tasks_blocked()
            left_s = trio.lowlevel.current_statistics().seconds_to_next_deadline
            if threads_are_working():
                await trio.testing.wait_all_tasks_blocked(REAL_PAUSE_S)
            elif left_s == math.inf and not self._waiting:
                pauses += 1
                await trio.testing.wait_all_tasks_blocked(REAL_PAUSE_S)
            else:
                pauses = 0
                self._advance(None if left_s == math.inf else max(1, round(left_s * 1e6)))
        what = "deadlock: no task waits for a result or a time, so the test didn't end"
        raise self._cluster.not_reached(what, self.now_us)

    def _advance(self, left_us: int | None) -> None:
        """Runs until a task can go on. ``left_us`` is the time to trio's next deadline."""
        self._wake_ups += 1
        self._idle_wake_ups += 1
        if self._idle_wake_ups > IDLE_WAKE_UPS:
            what = f"the tasks woke {IDLE_WAKE_UPS:,} times without a result, and didn't end"
            raise self._cluster.not_reached(what, self.now_us)
        if self._idle_wake_ups % STALL_WAKE_UPS == 0:
            self._check_polling()
        if not self._waiting:
            self._cluster.run_for(left_us or 0)
            return
        event, oldest = next(iter(self._waiting.items()))
        if left_us is None:  # any task that gets its result may still repair the network
            latest = max(self._waiting.values(), key=lambda call: call.since_us)
            until_us = max(self._stall_us(call.party, call.since_us) for call in (oldest, latest))
        else:
            until_us = self.now_us + left_us
        while not self._wake_answered() and self.now_us < until_us:
            self._cluster.run_to_answer(until_us)
        can_go_on = left_us is not None or self._idle_wake_ups == 0
        is_overdue = self._wake_ups - oldest.since_wake_ups > STALL_WAKE_UPS
        stall_us = self._stall_us(oldest.party, oldest.since_us)
        is_hopeless = self._is_hopeless(stall_us, is_overdue)
        is_loop = is_hopeless and (is_overdue or oldest.retries > STALL_RETRIES)
        if (is_loop or not can_go_on) and self.now_us >= stall_us:
            event.set()  # the call raises the diagnosis, in its own task

    def _check_polling(self) -> None:
        """Raises ``NotReached`` if tasks keep calling during a stall that none of them awaits."""
        rows = self._cluster.stepper.simulation.measurement.log.rows.values()
        row = next((row for row in rows if row.open), None)
        if row and self._calls.total() > STALL_WAKE_UPS:
            party = row.client.removesuffix(".desk")
            if self._is_hopeless(self._stall_us(party, row.due_us), is_overdue=False):
                waited_us = round(self.now_us - row.due_us, -6)
                raise self._cluster.not_reached(f"a request of {party} wasn't final", waited_us)

    def _is_hopeless(self, stall_us: int, is_overdue: bool) -> bool:
        """Whether a stall has begun that no task is likely to repair. A long sleep may end in a
        repair. Until the stall is overdue, so may the short ones of a task that repeats no call."""
        if self.now_us < stall_us:
            return False
        running = list(timers(trio.lowlevel.current_root_task()))
        longest_us = round(1e6 * max((left_s for _, left_s in running), default=0))
        if longest_us > STALL_US and self.now_us < stall_us + LONG_SLEEPS_US:
            self._sleep_end_us = self.now_us + longest_us
        all_repeat = all(self._calls[task] > LOOP_CALLS for task, _ in running)
        return self.now_us > self._sleep_end_us and (is_overdue or all_repeat)

    def _wake_answered(self) -> bool:
        answered = [event for event, call in self._waiting.items() if call.pending.done]
        for event in answered:
            event.set()
            self._answered_us[self._waiting[event].party] = self.now_us
            self._idle_wake_ups = 0
        return bool(answered)

    def _stall_us(self, party: str, since_us: int) -> int:
        """The time from which a call counts as stalled."""
        times_us = [since_us, self._answered_us.get(party, 0)]
        for fault in self._cluster.stepper.recording.faults:
            times_us.append(fault.until or (fault.at or 0) + (fault.length_us() or 0))
        patience_us = self._cluster.stepper.simulation.world.settings.patience_us
        return max(times_us) + max(STALL_US, 10 * patience_us)  # for networks with long time-outs

    def discard_unawaited(self) -> bool:
        """Closes the calls that were never awaited, and returns whether there were any."""
        for call in self._unawaited.values():
            call.close()
        return bool(self._unawaited)
