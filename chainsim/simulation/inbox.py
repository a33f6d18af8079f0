"""A validator's message queue, which its simulated CPU works through ahead of the global clock.

This only speeds up the simulation; ``tests/unit/explore/test_short_ways.py`` checks that a run is
the same without it. On the plain path (``Host.arrive``), each message costs two scheduler events:
its arrival, and the moment when the CPU is free for it. Most messages are votes that are only
counted, which no other node can notice, so these events can be saved.

Every link takes at least ``reach_us``. So all messages that arrive before ``now + reach_us`` have
been sent already, and their order is known (conservative look-ahead, Chandy and Misra 1979). The
CPU handles them in one go, until one has effects. These are scheduled for their proper time.

The CPU never works past a moment at which the node may be observed or changed: when one of its
timers expires, or at a *barrier* (a fault begins or ends, or the run may end). If such moments
can't be foreseen, as with event-triggered faults or Byzantine nodes, ``reach_us`` is 0.

A busy CPU serves local events first, then consensus messages, then clients' messages, and takes
senders in round-robin order. Consensus messages queue here, and the others in ``host.ingress``.
The high bits of a message's event id identify its sender.
"""

from collections import deque
from heapq import heappop, heappush
from typing import Any, Final

from chainsim.simulation.devices.cpu import CLIENTS, worked_record
from chainsim.simulation.processor import OF_CLIENTS, Processor
from chainsim.simulation.scheduler import DISK, INSTANCE_SHIFT, MESSAGE, NEVER_US, Scheduler
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Worked
from consensus.events import Receive
from consensus.messages import Message

MAX_WAITING: Final = 4096
"""Look-ahead stops while more messages than this wait. The plain path drops the messages of a
validator that has too many queued, whereas this queue limits only clients."""

Turn = tuple[int, int]
"""A sender's turn at the CPU: (its time, a running number that breaks ties)."""
Arrival = tuple[int, int, Message]
"""(arrival time, event id, message)"""


class Inbox:
    """Messages in flight to one host or queued there, in order of arrival."""

    __slots__ = (
        "_arrival",
        "_deferred",
        "_due_id",
        "_host",
        "_recorder",
        "_scheduler",
        "_taken",
        "_turns",
        "_waiting",
        "arrivals",
        "due_us",
        "reach_us",
    )

    def __init__(self, scheduler: Scheduler, host: Processor, recorder: Recorder) -> None:
        self._scheduler: Final = scheduler
        self._recorder: Final = recorder
        self._host = host
        self.arrivals: Final[list[Arrival]] = []
        """A heap of arriving messages. Call ``wake_for`` after adding one before ``due_us``."""
        self.reach_us = 0
        """The look-ahead horizon: every message that arrives within this time is already known."""
        self.due_us = NEVER_US
        """The next scheduled wake-up; -1 while ``advance`` runs."""
        self._due_id = self._arrival = 0
        """The event id of the scheduled wake-up, and that of the arrival that causes it (or 0)."""
        self._deferred: list[tuple[Turn, int, Message, int]] = []
        """The senders that wait for their next turn, each with its oldest message. It is a heap of
        (sender's previous turn, event id, message, arrival time)."""
        self._waiting: dict[int, deque[tuple[int, Message, int]]] = {}
        """Sender -> its queued messages behind the one that it has in ``_deferred``."""
        self._taken: Final[dict[int, Turn]] = {}
        """Sender -> the turn in which its last message was taken from the queue."""
        self._turns = 0
        """The number of round-robin turns so far."""

    # Messages

    def add(self, at_us: int, event_id: int, message: Message) -> None:
        # A traced run has inboxes only if it has no faults, so the delivery is certain.
        if self._recorder.messages:
            self._host.record_delivery(at_us, event_id, message)
        heappush(self.arrivals, (at_us, event_id, message))
        if at_us < self.due_us:
            self.wake_for(at_us, event_id)

    def wake_for(self, at_us: int, event_id: int) -> None:
        """Wake the CPU earlier for a message that arrives before ``due_us``."""
        busy_us = self._host.busy_until_us
        if at_us >= busy_us:
            self._schedule_wake(at_us, event_id)
        elif busy_us < self.due_us:
            self._schedule_wake(busy_us, 0)

    def _schedule_wake(self, at_us: int, arrival: int) -> None:
        """Schedule a wake-up for the arrival event ``arrival``, or for a free CPU if it is 0."""
        self.due_us, self._arrival = at_us, arrival
        if not arrival:
            self._due_id = self._host.push(at_us, DISK, self.on_due)
        else:
            self._due_id = arrival
            heappush(self._scheduler.heap, (at_us, MESSAGE, arrival, self.on_due, None))

    def on_due(self, now_us: int, event_id: int, _payload: Any) -> None:
        """Handle a scheduler event: either the end of the CPU's work, or a wake-up of this queue.

        Both may be in the scheduler's heap with the same time and event id. They use one callback,
        because the heap could not compare two different ones.
        """
        if event_id == self._host.wake_id:
            self._host.wake(now_us, event_id, None)
        elif event_id == self._due_id and now_us == self.due_us:
            self.advance(now_us, self._arrival)

    def flying(self, now_us: int) -> list[Message]:
        """Return the messages in flight; drop those that reached a dead process."""
        if self._host.node is None:
            self.lose(now_us + 1)
        return [message for at_us, _, message in self.arrivals if at_us > now_us]

    def lose(self, before_us: int) -> None:
        """Drop what arrived before ``before_us``, because the process died or was down."""
        lose = self._host.lose
        for _, event_id, message, _ in self._deferred:
            lose(before_us, event_id, message, "down")
        for queue in self._waiting.values():
            for event_id, message, _ in queue:
                lose(before_us, event_id, message, "down")
        self._deferred.clear()
        self._waiting.clear()
        self._taken.clear()
        while self.arrivals and self.arrivals[0][0] < before_us:
            _, event_id, message = heappop(self.arrivals)
            lose(before_us, event_id, message, "down")

    def on_boot(self) -> None:
        """Schedule the first processing of the queue after the node has booted."""
        if not self._host.released:
            self._schedule_next_wake()

    def discard(self) -> None:
        self.arrivals.clear()
        del self._host

    # The CPU

    def advance(self, now_us: int, event_id: int = 0) -> None:
        """Process all messages that can safely be handled ahead of time, then schedule a wake-up.

        ``event_id`` is the arrival that triggered this call, or 0.
        """
        host = self._host
        self.due_us = -1
        incarnation = host.incarnation
        while host.incarnation == incarnation and not host.paused and not host.released:
            if not self._step(now_us, event_id):
                self._schedule_next_wake()
                return

    def _step(self, now_us: int, event_id: int) -> bool:
        """Count queued votes until a message needs the node's full handler, and run that handler.

        Returns False if nothing more can be handled yet. ``event_id`` is as for ``advance``.
        """
        host, arrivals, deferred = self._host, self.arrivals, self._deferred
        waiting, taken = self._waiting, self._taken
        count, ingress, clock, meter = host.count, host.ingress, host.clock, host.cpu_meter
        verify_us, is_slow = host.verify_us, bool(host.slowed_by)
        known_us, limit_us = self._horizon(now_us, event_id)
        # The scheduler itself has already passed every arrival before this time.
        reached_us = now_us + 1 if event_id else now_us
        while True:
            busy_us = host.busy_until_us
            if ingress.waiting:
                done = self._step_ingress(now_us, known_us, limit_us)
                if done is not None:
                    return done
            # Take whichever is first in the round robin: a waiting sender, or the next arrival.
            if deferred and (not arrivals or deferred[0][0][0] <= arrivals[0][0]):
                turn_us, finds_cpu_idle, start_us = deferred[0][0][0], False, busy_us
                if start_us > now_us and (turn_us >= known_us or start_us >= limit_us):
                    return False
                msg_id, message, turn_us = self._pop_deferred(start_us)
            elif arrivals:
                turn_us, msg_id, message = arrivals[0]
                finds_cpu_idle = turn_us >= busy_us
                start_us = turn_us if finds_cpu_idle else busy_us
                if turn_us >= known_us or (
                    start_us >= limit_us and (start_us > now_us or turn_us >= reached_us)
                ):
                    return False
                heappop(arrivals)
                sender = msg_id >> INSTANCE_SHIFT
                if type(message) in OF_CLIENTS:
                    if not finds_cpu_idle:
                        self._queue_client_message(turn_us, msg_id, message)
                        continue
                elif sender in waiting:
                    waiting[sender].append((msg_id, message, turn_us))
                    continue
                else:
                    before = taken.get(sender)
                    # If it arrived before its sender's last turn, it waits for the next round.
                    if before is not None and before[0] > turn_us:
                        waiting[sender] = deque()
                        heappush(deferred, (before, msg_id, message, turn_us))
                        continue
                    self._turns = turn = self._turns + 1
                    taken[sender] = start_us, turn
            else:
                return False
            # Tell the CPU meter of the wait, if it is the longest so far or begins a new window.
            if not finds_cpu_idle and (
                start_us - turn_us > meter.known_wait_us or start_us >= meter.window_end_us
            ):
                since_us = turn_us if turn_us > host.resumed_us else host.resumed_us
                meter.wait(start_us, since_us, start_us, "cpu")
            local_us = start_us if clock is None else clock.read(start_us)
            # ``count`` tallies a vote and returns the number of signatures that it verified. It
            # returns a negative number for a message that needs the full handler.
            checks = count(message, local_us)
            if checks < 0:
                event = Receive(local_us, message)
                self._handle(now_us, start_us, msg_id, event, finds_cpu_idle and msg_id != event_id)
                return True
            if checks:
                assert checks == 1, "several checks round otherwise"
                end_us = start_us + (host.slowed(start_us, verify_us) if is_slow else verify_us)
                host.busy_until_us = end_us
                meter.work(start_us, start_us, end_us)
                if host.work_watched:
                    self._recorder.detail(Worked(start_us, host.id, end_us - start_us, 0, 1, 0))

    def _pop_deferred(self, start_us: int) -> tuple[int, Message, int]:
        """Pop the next queued message in round-robin order, and promote its sender's next one."""
        _, number, message, arrived_us = heappop(self._deferred)
        self._turns += 1
        sender = number >> INSTANCE_SHIFT
        turn = self._taken[sender] = start_us, self._turns
        queue = self._waiting[sender]
        if queue:
            heappush(self._deferred, (turn, *queue.popleft()))
        else:
            del self._waiting[sender]
        return number, message, arrived_us

    def _step_ingress(self, now_us: int, known_us: int, limit_us: int) -> bool | None:
        """Handle the next item of ``host.ingress``, unless a consensus message goes first.

        Returns True if an item was handled, False if it is too early for that, and None if a
        consensus message goes first.
        """
        host = self._host
        busy_us = host.busy_until_us
        # ``owns``: a local event, or a client's message with priority, precedes consensus messages.
        # These may write to the trace, so they are never handled ahead of time.
        if host.ingress.owns:
            if busy_us > now_us:
                return False
            self._queue_requests(now_us)
            action, number, payload = host.dequeue(now_us)
            if action is Receive:
                self._handle(now_us, now_us, number, Receive(host.local(now_us), payload), False)
            else:
                host.handle_local(now_us, action, number, payload)
            return True
        arrivals = self.arrivals
        while arrivals and type(arrivals[0][2]) in OF_CLIENTS:
            if arrivals[0][0] >= busy_us or arrivals[0][0] >= known_us:
                break
            self._queue_client_message(*heappop(arrivals))
        if self._deferred or (arrivals and arrivals[0][0] < busy_us):
            return None
        if busy_us > now_us and (busy_us > known_us or busy_us >= limit_us):
            return False
        _, number, message = host.dequeue(busy_us)
        self._handle(now_us, busy_us, number, Receive(host.local(busy_us), message), False)
        return True

    def _queue_requests(self, now_us: int) -> None:
        """Queue all client messages that have arrived, even those behind consensus messages."""
        arrivals, others = self.arrivals, []
        while arrivals and arrivals[0][0] < now_us:
            arrival = heappop(arrivals)
            if type(arrival[2]) in OF_CLIENTS:
                self._queue_client_message(*arrival)
            else:
                others.append(arrival)
        for arrival in others:
            heappush(arrivals, arrival)

    def _queue_client_message(self, at_us: int, number: int, message: Message) -> None:
        sender = number >> INSTANCE_SHIFT
        if not self._host.ingress.push(CLIENTS, sender, (Receive, number, message), at_us):
            self._host.lose(at_us, number, message, "overflow")

    def _handle(self, now_us: int, start_us: int, number: int, event: Receive, ahead: bool) -> None:
        """Run the node's handler at ``start_us``. ``ahead`` means that the work starts at the
        message's arrival time, which the scheduler hasn't reached yet."""
        host = self._host
        effects = host.handler(event)
        if not effects:
            return
        cost_us = host.cost_us(start_us, effects)
        if cost_us:
            host.busy_until_us = start_us + cost_us
            host.cpu_meter.work(start_us, start_us, start_us + cost_us)
            if host.work_watched:
                self._recorder.detail(worked_record(start_us, host.id, cost_us, effects))
            if len(effects) > 1:
                host.release_at(start_us, effects, 0)
        elif start_us == now_us and not ahead:
            host.outbox.apply(now_us, effects)
        else:
            host.busy_until_us = start_us
            host.release_at(start_us, effects, number if ahead else 0)

    def _horizon(self, now_us: int, event_id: int) -> tuple[int, int]:
        """Return (time before which all arrivals are known, time from which no work may start)."""
        host = self._host
        limit_us = barrier_us = self._scheduler.next_barrier_us(now_us)
        for at_us in host.timers.due_us.values():
            if at_us < limit_us:
                limit_us = at_us
        known_us = now_us + self.reach_us
        if len(self.arrivals) + len(self._deferred) > MAX_WAITING:
            known_us = now_us
        elif known_us > barrier_us:
            known_us = barrier_us
        return (now_us + 1 if event_id and known_us <= now_us else known_us), limit_us

    def _schedule_next_wake(self) -> None:
        """Schedule the next wake-up when no message can be processed now."""
        host = self._host
        self.due_us = NEVER_US
        if host.ingress.waiting or self._deferred:
            self._schedule_wake(host.busy_until_us, 0)
        elif self.arrivals:
            at_us, event_id, _ = self.arrivals[0]
            self.wake_for(at_us, event_id)
