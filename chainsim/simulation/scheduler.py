"""The simulation's event queue: a heap of tuples with exactly one possible order.

Virtual time jumps from one event to the next. A seed must always give the same run, so ties are
never left to the heap: events are ordered by ``(time_us, priority, event_id)``.

The id packs (instance, counter, receiver instance, copy) into one integer. An *instance* is a
host's index (0 is the world itself), and each has its own counter, which survives restarts. With
one global counter, the order would depend on when each event was queued, and a fast path that
queues an event early would change the run. Unique ids also keep the heap from comparing actions and
payloads, which have no order.

A *barrier* is a time at which something may change or inspect the nodes from outside: a fault, or
the check whether the run may stop. A CPU that works ahead (see ``inbox``) must not pass one.
"""

import gc
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from heapq import heapify, heappop, heappush
from typing import Any, Final

Action = Callable[[int, int, Any], None]
"""Called with (now_us, event_id, payload)."""

Entry = tuple[int, int, int, Action, Any]
"""(time_us, priority, event_id, action, payload). A plain tuple, because heaps compare it fast."""

# Priorities: within one microsecond, the lower number runs first. So a crash at time t precedes a
# message that arrives at t, and a node finishes its own work before it takes new input.
HALT: Final = -1
"""The priority of the event that stops a run for observation: first in its microsecond."""
FAULT: Final = 0
DISK: Final = 1
"""The priority of the event that ends a node's own fsync or CPU work."""
TIMER: Final = 2
MESSAGE: Final = 3
CLIENT: Final = 4
LINK: Final = 5
"""The priority of the event that frees a network card for a deferred request."""
EMPTY_BLOCK: Final = 6
"""The priority of the event that decides an empty block without its votes (``empty_blocks``)."""
KERNEL: Final = 9
"""The last priority of a microsecond, used for the check whether the run may stop. An event of this
priority without a payload only observes."""
END: Final = 10
"""The priority of the marker that ends ``run``, after all other events of its microsecond."""

# The bits of an event id, from the top: instance (12), counter (36), receiver (12), copy (4).
INSTANCE_SHIFT: Final = 52
COUNTER_SHIFT: Final = 16
RECEIVER_SHIFT: Final = 4
NEXT_EVENT: Final = 1 << COUNTER_SHIFT
"""The increment between consecutive event ids of one instance."""
INSTANCES: Final = 1 << 12
"""The maximum number of instances, including the world's own."""
COPIES: Final = 1 << RECEIVER_SHIFT
"""The number of copies of one message to one receiver that ids can tell apart."""

NEVER_US: Final = 1 << 62
"""A time later than any event."""
CHUNK: Final = 4096
"""The number of events between two progress reports."""


def is_activity(entry: Entry) -> bool:
    """Whether an event acts on the nodes, and so ends idle time."""
    return HALT < entry[1] < EMPTY_BLOCK or (entry[1] == KERNEL and entry[4] is not None)


class _Finished(Exception):
    """Raised by an event to end the scheduler's loop."""


class Scheduler:
    """Runs events in order. ``heap`` and ``heappush`` are public, for speed-critical callers."""

    __slots__ = (
        "_barriers",
        "_counter",
        "_far",
        "_latest_near",
        "after_event",
        "chunk",
        "events",
        "heap",
        "now_us",
    )

    def __init__(self) -> None:
        self.heap: list[Entry] = []
        self.now_us = 0
        """The virtual time; updated only between runs and at stop checks."""
        self.events = 0
        """The number of events run so far; during ``run`` it advances in steps of ``chunk``."""
        self.chunk = CHUNK
        """The number of events between two progress reports."""
        self.after_event: Callable[[], None] | None = None
        """An observer that ``run`` calls after each event, in place of progress reports."""
        self._counter = 0
        self._barriers: list[int] = []
        """A heap of the times of barriers; see the module's docstring."""
        self._far: list[Entry] = []
        """A heap of the submissions that aren't in ``heap`` yet; see ``push_far``."""
        self._latest_near: Entry | None = None
        """The latest client submission that has been moved into ``heap``, if any."""

    def push(
        self, at_us: int, priority: int, event_id: int, action: Action, payload: Any = None
    ) -> None:
        """Schedule an event under an id that the caller has made."""
        heappush(self.heap, (at_us, priority, event_id, action, payload))
        if priority == FAULT:
            heappush(self._barriers, at_us)

    def push_own(self, at_us: int, priority: int, action: Action, payload: Any = None) -> int:
        """Schedule an event of the world itself, and return its id."""
        self._counter += 1
        event_id = self._counter << COUNTER_SHIFT
        heappush(self.heap, (at_us, priority, event_id, action, payload))
        if priority == KERNEL:
            heappush(self._barriers, at_us)
        return event_id

    def push_far(self, at_us: int, action: Action, payload: Any) -> None:
        """Schedule a client's submission, which may be far in the future.

        A run may plan a million of them, and so large a heap would slow down every event. So
        ``heap`` holds only the next ones. ``action`` must call ``bring_near``, or the later
        submissions would never run.
        """
        self._counter += 1
        entry = (at_us, CLIENT, self._counter << COUNTER_SHIFT, action, payload)
        near = self._latest_near
        # Invariant: every entry of ``_far`` is later than ``_latest_near``, so none is overdue by
        # the time that ``bring_near`` moves it.
        if near is None or entry < near:
            heappush(self.heap, entry)
            self._latest_near = near or entry
        else:
            heappush(self._far, entry)

    def bring_near(self, event_id: int) -> None:
        """If ``event_id`` was the last client submission in ``heap``, add the next one."""
        near = self._latest_near
        if near is not None and near[2] == event_id:
            self._latest_near = heappop(self._far) if self._far else None
            if self._latest_near is not None:
                heappush(self.heap, self._latest_near)

    def client_events(self) -> list[tuple[int, object]]:
        """The time and the payload of each pending event of ``push_far``, in their order."""
        entries = sorted(entry for entry in (*self.heap, *self._far) if entry[1] == CLIENT)
        return [(entry[0], entry[4]) for entry in entries]

    def cancel(self, action: Action, payload: object = None) -> None:
        """Remove the events that would call ``action``: all, or those with this ``payload``."""

        def is_cancelled(entry: Entry) -> bool:
            return entry[3] == action and (payload is None or entry[4] is payload)

        # Change the list in place: hosts and the running loop hold references to it.
        self.heap[:] = [entry for entry in self.heap if not is_cancelled(entry)]
        heapify(self.heap)

    def next_barrier_us(self, now_us: int) -> int:
        """The next time at which a fault begins or ends, or the run may stop."""
        barriers = self._barriers
        while barriers and barriers[0] < now_us:
            heappop(barriers)
        return barriers[0] if barriers else now_us

    def finish(self, now_us: int, _event_id: int, _payload: Any) -> None:
        """Scheduler action that ends the run at this event."""
        self.now_us = now_us
        # An exception spares the loop a test for the end after every event.
        raise _Finished

    def halt(self, now_us: int) -> None:
        """Ends the run after the event that is being handled; at most once per event."""
        # A second marker would tie with this one in time, priority and id.
        heappush(self.heap, (now_us, HALT, 0, self.finish, None))

    def step(self) -> int:
        """Run one event and return its priority; ``KERNEL`` if the queue is empty."""
        if not self.heap:
            return KERNEL
        now_us, priority, event_id, action, payload = heappop(self.heap)
        self.now_us = now_us
        try:
            action(now_us, event_id, payload)
            self.events += 1
        except _Finished:
            pass
        self._forget_end()
        return priority

    def run(self, until_us: int, on_chunk: Callable[[], None] | None = None) -> None:
        """Run all events up to and including ``until_us``, or until ``finish``. ``on_chunk`` is
        called after every ``chunk`` events. The garbage collector is off meanwhile, because it
        would scan shared messages again and again."""
        if until_us < self.now_us:
            return
        # The end is an event too, so the loop never finds the heap empty.
        heappush(self.heap, (until_us, END, 0, self.finish, None))
        heappush(self._barriers, until_us)
        try:
            with gc_disabled():
                if self.after_event is None:
                    self._loop(on_chunk)
                else:
                    self._observed_loop(self.after_event)
        finally:
            self._forget_end()

    def run_overdue(self, now_us: int) -> None:
        """Run the events before ``now_us``, each at its own time. If one of them halts the run,
        that takes effect at ``now_us``."""
        heap, ending = self.heap, None
        while heap and heap[0][0] < now_us:
            at_us, priority, event_id, action, payload = heappop(heap)
            if HALT < priority < END:
                action(at_us, event_id, payload)
                self.events += 1
            else:
                ending = (now_us, HALT, 0, action, payload)
        if ending is not None:
            heappush(heap, ending)

    def catch_up(self, now_us: int) -> None:
        """Run all due events at ``now_us``, for a world that follows a real clock. Only submissions
        keep their planned time."""
        self.now_us = now_us
        while self.heap and self.heap[0][0] <= now_us:
            at_us, priority, event_id, action, payload = heappop(self.heap)
            action(at_us if priority == CLIENT else now_us, event_id, payload)

    def discard(self) -> None:
        """Drop all pending events."""
        self.heap.clear()
        self._far.clear()
        self._latest_near = None

    def _loop(self, on_chunk: Callable[[], None] | None) -> None:
        """Run events until one raises ``_Finished``. Every event of a run passes through here, so
        the counter and the time are updated only once per chunk."""
        heap = self.heap
        pop = heappop
        done = now_us = 0
        try:
            while True:
                for done in range(self.chunk):  # noqa: B007 - counted for the exit by exception
                    now_us, _, event_id, action, payload = pop(heap)
                    action(now_us, event_id, payload)
                self.events += self.chunk
                self.now_us = now_us
                self.next_barrier_us(now_us)  # prunes past barriers
                if on_chunk is not None:
                    on_chunk()
        except _Finished:
            self.events += done

    def _observed_loop(self, after_event: Callable[[], None]) -> None:
        """Run events until one raises ``_Finished``, and call ``after_event`` after each."""
        with suppress(_Finished):
            while True:
                now_us, _, event_id, action, payload = heappop(self.heap)
                action(now_us, event_id, payload)
                self.events += 1
                self.now_us = now_us
                after_event()

    def _forget_end(self) -> None:
        """Remove the end markers of a run that stopped early, or they would end the next run."""
        pending = [entry for entry in self.heap if HALT < entry[1] < END]
        if len(pending) != len(self.heap):
            self.heap[:] = pending
            heapify(self.heap)


@contextmanager
def gc_disabled() -> Iterator[None]:
    """Turns the garbage collector off; ``gc.collect`` then scans only newer objects."""
    if not gc.isenabled():  # an outer block disabled it and will unfreeze
        yield
        return
    gc.freeze()
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()  # or the next allocation would start a scan of all that the block created
        gc.enable()
        gc.unfreeze()
