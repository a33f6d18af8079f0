"""Runs a simulated cluster on behalf of an async test's trio tasks, and fails a test that would
hang.

Tasks take no virtual time. When all of them wait, the simulation runs up to trio's next deadline or
a client's next result. A *call* is an awaited request, such as ``await bob.pay(…)``, and a *read* a
query, such as for a balance. docs/reference/harness.md states the rules.

A party's request has *stalled* if it has had no result for ``STALL_US``. That alone is no failure,
since another task may still *repair* the network, as by restarting a node. The test fails if all
tasks seem only to retry or poll (see ``stalls``), after ``IDLE_WAKE_UPS`` wake-ups without any
result, or in a deadlock.
"""

import math
import threading
from collections import defaultdict, deque
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, Final, NamedTuple

import trio

from chainsim.results.history.request_log import RequestRow
from chainsim.simulation.dispatch.response_times import ResponseTimes
from chainsim.testing.errors import WrongUse
from chainsim.testing.parties.pending import Pending
from chainsim.testing.parties.session import READ_US, Controls
from chainsim.testing.trio_tests.stalls import STALL_RETRIES, STALL_WAKE_UPS, Stall
from chainsim.testing.trio_tests.trio_seed import timers
from consensus.support.decimals import standard_context
from scenarios.values.client_ids import party_of

STALL_US: Final = 300_000_000
"""A call has stalled after this time without a result for its party or a change of the faults."""
STALL_READS: Final = 2_000
"""If no task awaits a stalled request, the test fails only after this many reads. They show that it
is polling for the result."""
READS_PER_SEARCH: Final = 100
"""Number of reads between searches for an open request that the test may be polling. Each search
goes through the whole log of requests."""
IDLE_WAKE_UPS: Final = 100_000
"""The number of wake-ups without a result after which the tasks are taken for an endless loop."""


class _Call(NamedTuple):
    """A task's wait for a result."""

    party: str
    pending: Pending
    task: trio.lowlevel.Task


class TaskDriver:
    """Tracks the calls that wait for one cluster, and runs the cluster until a task can go on."""

    def __init__(self, cluster: Controls) -> None:
        self._cluster: Final = cluster
        self.is_open = True
        self._waiting: Final[dict[trio.Event, _Call]] = {}
        self._unawaited: Final[dict[object, Coroutine[Any, Any, Any]]] = {}
        self._thread: Final = threading.current_thread()
        self._requests: Final = defaultdict[str, deque[Pending]](deque)
        """Each party's requests in order, from its oldest open one on. A request stays here even if
        the call that awaited it was cancelled."""
        self._reads = 0
        self._polled: RequestRow | None = None
        """An open request that the test may be polling with reads, instead of awaiting it."""
        self.stalls: Final[dict[str, Stall]] = {}
        """The current stalls, by party."""
        self._answered_us: Final[dict[str, int]] = {}
        """When each party last got a result."""
        self._idle_wake_ups = 0
        """The number of wake-ups since the last result."""

    @property
    def has_calls(self) -> bool:
        return bool(self._waiting)

    @property
    def now_us(self) -> int:
        return self._cluster.stepper.now_us

    def tracked[T](self, call: Callable[[], Awaitable[T]]) -> Awaitable[T]:
        """Remembers a call until it is awaited, so that a forgotten ``await`` fails the test."""

        async def party_call() -> T:
            del self._unawaited[call]
            if not self.is_open:
                raise WrongUse("the network has ended: move this call into its `async with` block")
            if threading.current_thread() is not self._thread:
                raise WrongUse("another thread must call a party through `trio.from_thread.run`")
            await trio.lowlevel.checkpoint_if_cancelled()
            with standard_context():
                return await call()

        self._unawaited[call] = party_call()
        return self._unawaited[call]

    async def wait(self, party: str, pending: Pending) -> None:
        """Waits until ``pending`` is done. Raises ``NotReached`` if it stalls."""
        event = trio.Event()
        self._waiting[event] = _Call(party, pending, trio.lowlevel.current_task())
        self._requests[party].append(pending)
        try:
            await event.wait()
        finally:
            del self._waiting[event]
        if not pending.done:
            self.stalls.pop(party, None)  # a test that catches the error starts new counts
            raise self.diagnosis(party, f'"{pending}"')

    async def read[T](self, query: Callable[[], T]) -> T:
        """Answers a query, after the time that it takes."""
        for stall in self.stalls.values():
            stall.reads += 1
        self._reads += 1
        if self._reads % READS_PER_SEARCH == 0:
            rows = self._cluster.stepper.simulation.measurement.log.rows.values()
            self._polled = next((row for row in rows if row.open), None)
        await trio.sleep(READ_US / 1e6)
        return query()

    def advance(self) -> None:
        """Runs until a task can go on. Raises ``NotReached`` if the tasks would never end."""
        self._idle_wake_ups += 1
        if self._idle_wake_ups > IDLE_WAKE_UPS:
            what = f"the tasks woke {IDLE_WAKE_UPS:,} times without a result, and didn't end"
            raise self._cluster.not_reached(what, self.now_us)
        # Run up to trio's next deadline or, without one, until all calls have stalled.
        left_s = trio.lowlevel.current_statistics().seconds_to_next_deadline
        calls = self._waiting.values()
        if left_s < math.inf:
            until_us = self.now_us + max(1, round(left_s * 1e6))
        elif calls:  # any task that gets its result may still repair the network
            until_us = max(self._stall_start_us(call.party, call.pending.due_us) for call in calls)
        else:
            what = "deadlock: no task waits for a result or a time, so the test didn't end"
            raise self._cluster.not_reached(what, self.now_us)
        if not calls:
            self._cluster.run_for(until_us - self.now_us)
        while not (is_answered := self._wake_answered()) and calls and self.now_us < until_us:
            self._cluster.run_to_answer(until_us)
        self._update_stalls()
        if left_s == math.inf and not is_answered:
            self._fail(next(iter(calls)).party)
        elif self.stalls:
            self._count_wake_up()

    def _open_since_us(self) -> dict[str, int]:
        """When each party sent its oldest open request, of those that the test awaits or polls."""
        since_us = {}
        if self._polled is not None and self._polled.open:
            since_us[party_of(self._polled.client)] = self._polled.due_us
        for party, requests in self._requests.items():
            while requests and requests[0].done:
                requests.popleft()
            if requests:
                since_us[party] = requests[0].due_us
        return since_us

    def _update_stalls(self) -> None:
        """Recomputes ``stalls``. A stall that continues keeps its counts of wake-ups and
        retries."""
        earlier = self.stalls.copy()
        self.stalls.clear()
        for party, since_us in self._open_since_us().items():
            began_us = self._stall_start_us(party, since_us)
            if party in earlier and earlier[party].began_us == began_us:
                self.stalls[party] = earlier[party]
            elif began_us <= self.now_us:
                self.stalls[party] = Stall(began_us)

    def _count_wake_up(self) -> None:
        """Adds the tasks that wake now to each stall's counts, and fails the test if the counts
        show that no task will end a stall."""
        running, calls = list(timers()), self._waiting.values()
        ended = [timer for timer in running if timer.left_us == 0]
        woken = {timer.task for timer in ended} | {call.task for call in calls if call.pending.done}
        # A task retries if a time-out ends now, and that time-out surrounds a stalled call.
        stalled = {call.task for call in calls if call.party in self.stalls}
        time_outs = {timer.scope for timer in ended if timer.task in stalled}
        retrying = {timer.task for timer in ended if timer.scope in time_outs}
        # The active tasks are those that can still wake, and so might repair the network.
        active = [timer.task for timer in running]
        for call in calls:
            if self.now_us < self._stall_start_us(call.party, call.pending.due_us):
                active.append(call.task)  # a result may still wake it
        longest_us = max((timer.left_us for timer in running), default=0)
        for party, stall in self.stalls.items():
            for task in dict.fromkeys(active):
                if task in woken:
                    stall.count(task).wake_ups += 1
                if task in retrying:
                    stall.count(task).retries += 1
            is_awaited_or_polled = stall.reads > STALL_READS or any(
                call.party == party for call in calls
            )
            if stall.is_endless(active, self.now_us, longest_us) and is_awaited_or_polled:
                self._fail(party)
                return

    def _fail(self, party: str) -> None:
        for event, call in self._waiting.items():
            if call.party == party:
                event.set()  # the call raises the diagnosis, in its own task
                return
        raise self.diagnosis(party)

    def diagnosis(self, party: str, request: str = "") -> Exception:
        """The error for a party whose request has stalled."""
        waited_us = round(self.now_us - self._open_since_us()[party], -6)  # to whole seconds
        request = request or f"a request of {party}"
        error = self._cluster.not_reached(f"{request} wasn't final", waited_us)
        error.add_note(
            f"A stall ends after {STALL_RETRIES} retries or {STALL_WAKE_UPS:,} wake-ups of each "
            "task. To repair later, give the fault `for_`, or let one task sleep until then."
        )
        return error

    def _wake_answered(self) -> bool:
        answered = [event for event, call in self._waiting.items() if call.pending.done]
        for event in answered:
            event.set()
            self._answered_us[self._waiting[event].party] = self.now_us
            self._idle_wake_ups = 0
        return bool(answered)

    def _stall_start_us(self, party: str, since_us: int) -> int:
        """The time from which a call counts as stalled: ``STALL_US`` after it was sent, after its
        party's last result, or after the last scheduled fault, whichever is latest."""
        times_us = [since_us, self._answered_us.get(party, 0)]
        for fault in self._cluster.stepper.recording.faults:
            times_us.append(fault.until or (fault.at or 0) + (fault.length_us() or 0))
        # A network with long time-outs gets longer.
        simulation = self._cluster.stepper.simulation
        response = ResponseTimes(simulation.world.settings)
        response.follow(simulation.suite.cluster.connectivity.committee.settings)
        return max(times_us) + max(STALL_US, 10 * response.patience_us)

    def discard_unawaited(self) -> bool:
        """Closes the calls that were never awaited, and returns whether there were any."""
        for call in self._unawaited.values():
            call.close()
        return bool(self._unawaited)
