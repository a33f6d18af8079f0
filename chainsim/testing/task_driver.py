"""Advances a cluster for a test's trio tasks, and finds the waits that would never end.

Tasks take no virtual time. When all of them wait, the simulation runs up to trio's next deadline or
a client's next result.
"""

from __future__ import annotations

import math
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, Final, NamedTuple, TypeVar

import trio
import trio.testing

from chainsim.testing.errors import WrongUse
from chainsim.testing.party import Controls
from chainsim.testing.pending import Pending

T = TypeVar("T")

STALL_US: Final = 300_000_000
"""A call has stalled after this time without a result for its party or a change of the faults."""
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


class _Call(NamedTuple):
    """A task's wait for a result."""

    party: str
    pending: Pending
    since_us: int
    since_wake_ups: int


class TaskDriver:
    """The calls that wait for one cluster."""

    def __init__(self, cluster: Controls) -> None:
        self._cluster: Final = cluster
        self.is_open = True
        self._waiting: Final[dict[trio.Event, _Call]] = {}
        self._unawaited: Final[dict[object, Coroutine[Any, Any, Any]]] = {}
        self._cancelled: Final[dict[str, _Call]] = {}
        """The calls that were given up, by their text. A retry continues their wait."""
        self._answered_us: Final[dict[str, int]] = {}
        """When each party last got a result."""
        self._wake_ups = self._idle_wake_ups = 0
        """How often tasks were woken: in all, and since the last result."""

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

    async def wait(self, party: str, pending: Pending) -> None:
        """Waits until ``pending`` is done. Raises ``NotReached`` if it stalls."""
        call = _Call(party, pending, pending.due_us, self._wake_ups)
        earlier = self._cancelled.pop(str(pending), None)
        if earlier is not None and not earlier.pending.done:
            call = earlier._replace(pending=pending)
        event = trio.Event()
        self._waiting[event] = call
        try:
            await event.wait()
        except trio.Cancelled:
            self._cancelled[str(pending)] = call
            raise
        finally:
            del self._waiting[event]
        if not pending.done:
            waited_us = round(self.now_us - call.since_us, -6)
            raise self._cluster.not_reached(f'"{pending}" wasn\'t final', waited_us)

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
        if not self._waiting:
            self._cluster.run_for(left_us or 0)
            return
        event, oldest = next(iter(self._waiting.items()))
        if left_us is None:  # any task that gets its result may still repair the network
            latest = max(self._waiting.values(), key=lambda call: call.since_us)
            until_us = max(self._stall_us(oldest), self._stall_us(latest))
        else:
            until_us = self.now_us + left_us
        while not self._wake_answered() and self.now_us < until_us:
            self._cluster.run_to_answer(until_us)
        can_go_on = left_us is not None or self._idle_wake_ups == 0
        is_loop = self._wake_ups - oldest.since_wake_ups > STALL_WAKE_UPS
        if (is_loop or not can_go_on) and self.now_us >= self._stall_us(oldest):
            event.set()  # the call raises the diagnosis, in its own task

    def _wake_answered(self) -> bool:
        answered = [event for event, call in self._waiting.items() if call.pending.done]
        for event in answered:
            event.set()
            self._answered_us[self._waiting[event].party] = self.now_us
            self._idle_wake_ups = 0
        return bool(answered)

    def _stall_us(self, call: _Call) -> int:
        """The time from which a call counts as stalled."""
        times_us = [call.since_us, self._answered_us.get(call.party, 0)]
        for fault in self._cluster.stepper.recording.faults:
            times_us.append(fault.until or (fault.at or 0) + (fault.length_us() or 0))
        patience_us = self._cluster.stepper.simulation.world.settings.patience_us
        return max(times_us) + max(STALL_US, 10 * patience_us)  # for networks with long time-outs

    def discard_unawaited(self) -> bool:
        """Closes the calls that were never awaited, and returns whether there were any."""
        for call in self._unawaited.values():
            call.close()
        return bool(self._unawaited)
