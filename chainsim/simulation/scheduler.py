"""The event queue: a heap of tuples with exactly one possible order.

Events are ordered by ``(time_us, priority, event_id)``. The id packs (instance, counter, receiver
instance, copy) into one integer, so it is unique and names the cause of the event. The order never
depends on when an event was queued, and payloads are never compared. An *instance* is a host's
index (0 is the world itself). Its counter survives restarts.
"""

from __future__ import annotations

import gc
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from heapq import heapify, heappop, heappush
from typing import Any, Final

Action = Callable[[int, int, Any], None]
"""Called with (now_us, event_id, payload)."""

Entry = tuple[int, int, int, Action, Any]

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

INSTANCE_SHIFT: Final = 52
COUNTER_SHIFT: Final = 16
RECEIVER_SHIFT: Final = 4
NEXT_EVENT: Final = 1 << COUNTER_SHIFT
"""The increment between consecutive event ids of one instance."""
INSTANCES: Final = 1 << 12
"""The maximum number of instances, including the world's own."""
COPIES: Final = 1 << RECEIVER_SHIFT

NEVER_US: Final = 1 << 62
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
        self._far: list[Entry] = []
        """A heap of the submissions that aren't in ``heap`` yet; see ``push_far``."""
        self._latest_near: Entry | None = None
        """The latest client submission that has been moved into ``heap``, if any."""

    def push(
        self, at_us: int, priority: int, event_id: int, action: Action, payload: Any = None
    ) -> None:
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
        """Like ``push_own``, for submissions of clients. There may be a million of them, which
        would slow down every event. So ``heap`` holds only the next one, and ``action`` has to call
        ``bring_near``."""
        self._counter += 1
        entry = (at_us, CLIENT, self._counter << COUNTER_SHIFT, action, payload)
        near = self._latest_near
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
        raise _Finished

    def halt(self, now_us: int) -> None:
        """Ends the run after the event that is being handled; at most once per event."""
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
        """Run the events before ``now_us``, each at its own time. A request to halt that one of
        them makes takes effect at ``now_us``."""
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
        self.heap.clear()
        self._far.clear()
        self._latest_near = None

    def _loop(self, on_chunk: Callable[[], None] | None) -> None:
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
        with suppress(_Finished):
            while True:
                now_us, _, event_id, action, payload = heappop(self.heap)
                action(now_us, event_id, payload)
                self.events += 1
                self.now_us = now_us
                after_event()

    def _forget_end(self) -> None:
        """Remove the end markers left by a run that stopped early."""
        kept = [entry for entry in self.heap if HALT < entry[1] < END]
        if len(kept) != len(self.heap):
            self.heap[:] = kept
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
