"""Advances a cluster for a test's trio tasks, and finds the waits that would never end.

Tasks take no virtual time. When all of them wait, the simulation runs up to trio's next deadline or
a client's next result.
"""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, Final, TypeVar

import trio
import trio.testing

from chainsim.testing.errors import WrongUse
from chainsim.testing.party import Controls
from chainsim.testing.pending import Pending

T = TypeVar("T")

STALL_US: Final = 300_000_000
"""A call has stalled after this time without a result or a change of the faults."""
STALL_WAKE_UPS: Final = 1_000
"""A sleeping task may yet repair a stall, but one that has woken this often is taken for a loop."""
IDLE_WAKE_UPS: Final = 100_000
"""The number of wake-ups without a result after which the tasks are taken for an endless loop."""
REAL_PAUSE_S: Final = 0.005
DEADLOCK_PAUSES: Final = 100
"""The pauses in real time after which tasks that wait for nothing simulated are deadlocked."""


def threads_are_working() -> bool:
    """Whether a task waits for a thread, whose work takes no virtual time."""
    return bool(trio.to_thread.current_default_thread_limiter().borrowed_tokens)


class TaskDriver:
    """The calls that wait for one cluster."""

    def __init__(self, cluster: Controls) -> None:
        self._cluster: Final = cluster
        self.is_open = True
        self._waiting: Final[dict[trio.Event, Pending]] = {}
        self._unawaited: Final[dict[object, Coroutine[Any, Any, Any]]] = {}
        self._unanswered: Pending | None = None
        """The first call since a task last got a result. Cancelled retries don't replace it."""
        self._progress_us = 0
        """When a task last got a result."""
        self._wake_ups = 0
        """The number of trio's deadlines that were reached since then."""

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
            return await call()

        self._unawaited[call] = party_call()
        return self._unawaited[call]

    async def wait(self, pending: Pending) -> None:
        """Waits until ``pending`` is done. Raises ``NotReached`` if it stalls."""
        if self._unanswered is None or self._unanswered.done:
            self._unanswered, self._wake_ups = pending, 0
        event = trio.Event()
        self._waiting[event] = pending
        try:
            await event.wait()
        finally:
            del self._waiting[event]
        if not pending.done:
            raise self._cluster.not_reached(
                f'"{pending}" wasn\'t final', self.now_us - pending.due_us
            )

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
        if left_us is None:
            due_us = max(pending.due_us for pending in self._waiting.values())
            until_us = max(self._stall_us(), due_us + STALL_US)
        else:
            until_us = self.now_us + left_us
        if not self._waiting:
            self._cluster.run_for(until_us - self.now_us)
        while not self._wake_answered():
            if self.now_us >= until_us:
                self._note_no_progress(may_wake=left_us is not None)
                return
            self._cluster.run_to_answer(until_us)

    def _wake_answered(self) -> bool:
        answered = [event for event, pending in self._waiting.items() if pending.done]
        for event in answered:
            event.set()
            self._progress_us, self._wake_ups = self.now_us, 0
            self._unanswered = None
        return bool(answered)

    def _note_no_progress(self, *, may_wake: bool) -> None:
        self._wake_ups += 1
        if self._waiting and self.now_us >= self._stall_us():
            if not may_wake or self._wake_ups > STALL_WAKE_UPS:
                next(iter(self._waiting)).set()  # the oldest call raises the diagnosis
        elif self._wake_ups > IDLE_WAKE_UPS:
            what = f"the tasks woke {IDLE_WAKE_UPS:,} times without a result, and didn't end"
            raise self._cluster.not_reached(what, self.now_us)

    def _stall_us(self) -> int:
        """The time from which the waiting calls count as stalled."""
        times_us = [
            self._progress_us,
            (self._unanswered or next(iter(self._waiting.values()))).due_us,
        ]
        for fault in self._cluster.stepper.recording.faults:
            times_us.append(fault.until or (fault.at or 0) + (fault.length_us() or 0))
        patience_us = self._cluster.stepper.simulation.world.settings.patience_us
        return max(times_us) + max(STALL_US, 10 * patience_us)  # for networks with long time-outs

    def discard_unawaited(self) -> bool:
        """Closes the calls that were never awaited, and returns whether there were any."""
        for call in self._unawaited.values():
            call.close()
        return bool(self._unawaited)
