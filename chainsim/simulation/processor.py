"""A host's CPU: queues events, runs the node's handler, and charges virtual time for the work.

A node's handler takes no virtual time by itself; it returns *effects*, such as messages to send.
Without a price for that work, a validator would have unlimited throughput. So:

1. An event waits in ``ingress`` until the CPU is free.

2. The handler runs at once, and states its work in ``Compute`` effects. The CPU is then busy for as
   long as that work costs.

3. Only after that are the effects *released*: carried out in order by ``outbox``. Otherwise a vote
   could leave before the node had had the time to sign it.

Senders take turns at a busy CPU, so that none can starve the others (rule 32 of this project's PBFT
specification). A full queue drops messages.
"""

from collections.abc import Callable, Collection, Iterable
from typing import Any, Final, Protocol

from msgspec.structs import replace

from chainsim.simulation.devices.cores import Cores
from chainsim.simulation.devices.cpu import CLIENTS, CONSENSUS, OWN, Ingress, Item, worked_record
from chainsim.simulation.devices.slowdown import Recoveries, finish_us
from chainsim.simulation.environment import Environment
from chainsim.simulation.host_base import RUN_REPLICAS, HostBase, NodeSpec
from chainsim.simulation.outbox import Outbox
from chainsim.simulation.scheduler import DISK, INSTANCE_SHIFT, MESSAGE, NEVER_US
from chainsim.simulation.timers import NamedTimer, Timers
from chainsim.trace.records import VIEW_CHANGE_REQUESTED, Arrived, Inconsistent, Worked
from consensus import effects as do
from consensus.effects import Compute, TimerKey, timer_name
from consensus.events import Event, KeyLost, LeaveView, LinkChanged, Receive, Submit, TimerFired
from consensus.messages import Message, Request
from consensus.protocol import completed
from nodes.entry import AddressedRequest, EntryRequest
from nodes.node import Node
from nodes.proof_server import QUESTIONS
from nodes.touched import ASKED, FIRED, SLOWED, Touched
from nodes.validator import Validator
from scenarios.faults.primitives import Expire
from scenarios.support.rng import PPM

OF_CLIENTS: Final = frozenset((Request, EntryRequest, AddressedRequest, *QUESTIONS))
"""Client message types; they have lower priority than consensus messages (PBFT rule 32)."""
MAX_FIRINGS: Final = 50_000
"""The number of timer events of one node at one instant that indicates an endless loop."""


class LookAhead(Protocol):
    """The part of ``Inbox`` that the CPU calls when it becomes free. An inbox is an optimisation
    that handles a host's messages without a scheduler event for each."""

    def advance(self, now_us: int) -> None: ...
    def on_due(self, now_us: int, event_id: int, payload: Any, /) -> None: ...


class Processor(HostBase):
    """The event queue and CPU of a host. ``Host`` adds the life cycle of the process."""

    # fmt: off
    __slots__ = (
        "_cpu", "_fired_us", "_firings", "_world", "arrival_id", "busy_until_us", "computed",
        "connections", "cores", "count", "factor_ppm", "handler", "inbox", "ingress", "node",
        "outbox", "recoveries", "released", "slowed_by", "timers", "verify_us", "view_timers",
        "violations", "wake_id", "work_watched",
    )
    # fmt: on

    def __init__(self, world: Environment[Any], spec: NodeSpec) -> None:
        super().__init__(world, spec)
        self._world = world
        self._cpu: Final = self.machine.cpu
        cores = self._cpu.cores or 1
        self.cores: Final = Cores(self._cpu, cores) if cores > 1 else None
        self.verify_us: Final = self._cpu.verify
        self.computed: Final = {"signatures": 0, "transactions": 0}
        """How many of each the CPU was charged for. The rest of its time went on verifying."""
        self.node: Node | None = None
        self.handler: Callable[[Event], list[do.Effect]] = dead_handler
        self.count: Callable[[Message, int], int] = no_fast_path
        """The running node's fast path for votes (``Validator.count``)."""
        self.violations: Callable[[Collection[TimerKey]], Iterable[str]] | None = None
        """Evaluates the replica's invariants. It is called before each timer event, which is often
        enough to see any lasting state, and much cheaper than after each message."""
        self.view_timers: Collection[TimerKey] = ()
        """The timers that can end a view, if the replica's invariants are evaluated."""
        self._fired_us = self._firings = 0
        """The time of the latest timer event, and the number of timer events at that time."""
        self.arrival_id = 0
        """The id of the event whose message ``arrive`` last gave to the handler."""
        self.connections: dict[str, int] = {}
        """Peer -> the number of open connections to it that the process has been told of."""
        self.ingress: Final = Ingress()
        self.inbox: LookAhead | None = None
        """The look-ahead queue; None if each arrival is a scheduler event."""
        self.busy_until_us = NEVER_US
        """When the CPU is free again; never while the process is down or paused."""
        self.factor_ppm = PPM
        """The duration of CPU work, relative to normal speed."""
        self.recoveries: Recoveries = ()
        """When the faults that slow the CPU end, so that unfinished work speeds up."""
        self.slowed_by: tuple[Touched, ...] = ()
        """For each fault that slows the CPU, the counter that records that it had an effect."""
        self.work_watched = False
        """Whether a listener subscribes to records of CPU work."""
        self.released: list[do.Effect] | None = None
        """The effects to release when the current CPU work ends."""
        self.wake_id = 0
        """The id of the one valid ``wake`` event; 0 if none is scheduled."""
        self.timers: Final = Timers(self, self.timer_expires)
        self.outbox: Final = Outbox(world, self, self.timers, self._reschedule_release)

    # Events

    def arrive(self, now_us: int, event_id: int, message: Message) -> None:
        """Handle an arriving message, or queue it while the CPU is busy."""
        # A dead process counts as busy for ever, so this one test also catches its messages.
        if self.busy_until_us > now_us:
            self._queue_message(now_us, event_id, message)
            return
        clock = self.clock
        local_us = now_us if clock is None else clock.read(now_us)
        # Most messages are votes that complete no quorum, and need no full handler. ``count``
        # records such a vote and returns the number of signatures that it verified, or else -1.
        checks = self.count(message, local_us)
        if checks < 0:
            self.arrival_id = event_id
            effects = self.handler(Receive(local_us, message))
            if effects:
                self._finish(now_us, effects)
        elif cost_us := checks * self.verify_us:  # a vote that was only verified and counted
            end_us = now_us + (self.slowed(now_us, cost_us) if self.slowed_by else cost_us)
            self.busy_until_us = end_us
            self.cpu_meter.work(now_us, now_us, end_us)
            if self.work_watched:
                self._world.recorder.detail(Worked(now_us, self.id, end_us - now_us, 0, checks, 0))
            # With nothing to release, only a queued event needs a wake-up.
            if self.ingress.waiting:
                self._wake_at(end_us)

    def arrive_recorded(self, now_us: int, event_id: int, message: Message) -> None:
        """Handle or queue a message; emit an ``Arrived`` trace record if it is handled now."""
        if self.busy_until_us <= now_us:
            clock_us = now_us if self.clock is None else self.clock.peek(now_us)
            disk = self.disk
            record = Arrived(now_us, self.id, message, clock_us, disk.appended, disk.synced)
            for listener in self._world.recorder.arriving:
                listener(record)
        self.arrive(now_us, event_id, message)

    def arrive_traced(self, now_us: int, event_id: int, message: Message) -> None:
        """Handle or queue an arriving message, and record its delivery in the trace."""
        if self.node is not None:
            self.record_delivery(now_us, event_id, message)
        arrive = self.arrive_recorded if self._world.recorder.arriving else self.arrive
        arrive(now_us, event_id, message)

    def record_delivery(self, at_us: int, event_id: int, message: Message) -> None:
        sender = self._world.hosts[event_id >> INSTANCE_SHIFT].id
        self._world.network.moved(at_us, self.id, "delivered", sender, message, event_id)

    def arrive_in_order(self, now_us: int, event_id: int, message: Message) -> None:
        """Handle or queue a message that came over an ordered connection, such as TCP.

        All events of one sender share one queue, or priorities would reorder its stream. That queue
        has no limit, since a connection has flow control and drops nothing.
        """
        world = self._world
        sender = world.hosts[event_id >> INSTANCE_SHIFT]
        if self.node is not None and world.recorder.messages:
            self.record_delivery(now_us, event_id, message)
        if self.node is not None and self.busy_until_us > now_us:
            self._queue_in_order(now_us, sender, (Receive, event_id, message))
        elif world.recorder.arriving:
            self.arrive_recorded(now_us, event_id, message)
        else:
            self.arrive(now_us, event_id, message)

    def link_changed(self, now_us: int, peer: HostBase, mark: do.Send | None) -> None:
        """Tell the node of a new connection to ``peer``, or of a reset if ``mark`` is None.

        The event is queued behind the peer's earlier messages. ``mark`` is sent before anything
        that the node sends in response.
        """
        if self.busy_until_us > now_us:
            self._queue_in_order(now_us, peer, (LinkChanged, 0, (peer, mark)))
            return
        # A validator and its twin are one peer, whose link is up while either has a connection.
        before = self.connections.get(peer.signs_as, 0)
        after = self.connections[peer.signs_as] = before + (-1 if mark is None else 1)
        effects: list[do.Effect] = []
        if not (before and after):
            effects = self.handler(LinkChanged(self.local(now_us), peer.signs_as, mark is not None))
        if mark is not None:
            effects = [mark, *effects]
        if effects:
            self._finish(now_us, effects)

    def _queue_in_order(self, now_us: int, sender: HostBase, item: Item) -> None:
        class_ = CONSENSUS if sender.kind in RUN_REPLICAS else CLIENTS
        self.ingress.push(class_, sender.instance, item, now_us, limited=False)
        if not self.wake_id and not self.paused:
            self._wake_at(self.busy_until_us)

    def timer_expires(self, now_us: int, event_id: int, key: TimerKey) -> None:
        """Handle a timer event, or queue it while the CPU is busy."""
        # Cancelling or restarting a timer leaves its old event in the heap, to be ignored here.
        if not self.timers.runs(key, event_id):
            return
        if self.busy_until_us > now_us:
            self._queue_own(now_us, (TimerFired, event_id, key))
        else:
            self._fire(now_us, key)

    def inspect(self, now_us: int) -> None:
        """Record the replica's broken invariants, unless effects of its last step are pending."""
        if self.violations is not None and self.released is None:
            for what in self.violations(self.timers.ids):
                self._world.recorder.detail(Inconsistent(now_us, self.id, what))

    def _fire(self, now_us: int, key: TimerKey, forced: str = "") -> None:
        if now_us != self._fired_us:
            self._fired_us, self._firings = now_us, 0
            self.inspect(now_us)
        self._firings += 1
        # A timer that keeps restarting itself with no delay would stop virtual time for ever.
        assert self._firings < MAX_FIRINGS, f"the timer {key[0]} of {self.id} fires without end"
        self.timers.forget(key)
        incarnation = self.incarnation
        self.outbox.emit(now_us, key)
        self._world.faults.happened(now_us, "timer-fired", self)
        # A fault that waited for this timer may just have killed the process.
        if self.incarnation != incarnation:
            return
        event = TimerFired(self.local(now_us), key, forced)
        if forced:
            self._handle_forced(now_us, event)
        elif effects := self._handle_timer(now_us, event):
            self._finish(now_us, effects)

    def _handle_timer(self, now_us: int, event: TimerFired) -> list[do.Effect]:
        """Handle a timer, and record it if the replica stays in a view that this timer ends."""
        if event.key not in self.view_timers:
            return self.handler(event)
        assert isinstance(self.node, Validator)
        replica: Any = self.node.replica
        reason = replica.reason_to_leave(event, self.node.mempool.executable())
        # QBFT may decide a block in the new round at once, and is then in round 0 again.
        view, executed = replica.view, replica.executed
        effects = self.handler(event)
        if reason and (replica.view, replica.executed) == (view, executed):
            what = f"stayed in view {view} when its {event.key[-1]} timer expired, though {reason}"
            self._world.recorder.detail(Inconsistent(now_us, self.id, what))
        return effects

    def named_timers(self) -> dict[str, NamedTimer]:
        """The running timers of a validator's replica, by the names that tests and faults use."""
        if not isinstance(self.node, Validator):
            return {}
        replica = completed(self.node.replica)
        attackers_keys = self._world.faults.attackers_timers(self)
        named = {}
        for key in self.timers.ids:
            if key not in attackers_keys:
                for name, further_us in replica.timer_names(key).items():
                    named[name] = NamedTimer(key, further_us)
        return named

    def force_timer(self, now_us: int, event_id: int, order: tuple[str, Touched]) -> None:
        """For a fault: expire a timer as soon as the CPU is free, if it is running then. ``order``
        is the timer's name and the fault's counters."""
        name, touched = order
        if self.node is not None and self.busy_until_us > now_us:
            self._queue_own(now_us, (Expire, event_id, order))
        elif timer := self.named_timers().get(name):
            touched.add(FIRED)
            touched.fired_at.add(self.id)
            self._fire(now_us, timer.key, name)
        elif running := ", ".join(sorted(self.named_timers())):
            touched.why = f"the timer {name} was not running; running: {running}"

    def _handle_forced(self, now_us: int, event: TimerFired) -> None:
        """Handle an early timer. If it starts a view change, tell the checks that a fault did."""
        request = self._view_request(cause=timer_name(event.key))
        effects = self._handle_timer(now_us, event)
        milestones = (effect.event for effect in effects if type(effect) is do.Milestone)
        if "view-change-started" in milestones:
            effects = [request, *effects]
        self._finish(now_us, effects)

    def request_view_change(self, now_us: int, event_id: int, touched: Touched) -> None:
        """For a fault: make a voting validator start a view change as soon as its CPU is free."""
        node = self.node
        if not isinstance(node, Validator) or node.halted or node.id not in node.committee:
            return
        touched.add(ASKED)
        if self.busy_until_us > now_us:
            self._queue_own(now_us, (LeaveView, event_id, None))
        else:
            self._leave_view(now_us)

    def _leave_view(self, now_us: int) -> None:
        request = self._view_request()
        effects = self.handler(LeaveView(self.local(now_us), request.view))
        self._finish(now_us, [request, *effects])

    def _view_request(self, cause: str = "") -> do.Milestone:
        """The milestone which records that a fault sends the validator to its next view."""
        assert isinstance(self.node, Validator)
        replica = self.node.replica
        return do.Milestone(VIEW_CHANGE_REQUESTED, replica.view + 1, replica.executed, cause=cause)

    def _queue_message(self, now_us: int, event_id: int, message: Message) -> None:
        if self.node is None:
            self.lose(now_us, event_id, message, "down")
            return
        class_ = CLIENTS if type(message) in OF_CLIENTS else CONSENSUS
        item = Receive, event_id, message
        if not self.ingress.push(class_, event_id >> INSTANCE_SHIFT, item, now_us):
            self.lose(now_us, event_id, message, "overflow")
        # One wake-up serves the whole queue. A paused process gets its own when it resumes.
        elif not self.wake_id and not self.paused:
            self._wake_at(self.busy_until_us)

    def _queue_own(self, now_us: int, item: Item) -> None:
        """Queue a local event, such as a timer, which goes before all messages."""
        self.ingress.push(OWN, self.instance, item, now_us)
        if not self.wake_id and not self.paused:
            self._wake_at(self.busy_until_us)

    def lose(self, now_us: int, event_id: int, message: Message, cause: str) -> None:
        """Count a message as dropped after its arrival."""
        if not event_id >> INSTANCE_SHIFT:  # an outsider's message is no part of the traffic
            return
        world = self._world
        sender = world.hosts[event_id >> INSTANCE_SHIFT].id
        world.network.drop(now_us, sender, self.id, message, cause, event_id)

    # The CPU

    def local(self, now_us: int) -> int:
        """Read the node's local clock."""
        return now_us if self.clock is None else self.clock.read(now_us)

    def _work(self, now_us: int, event: Event) -> None:
        effects = self.handler(event)
        if effects:
            self._finish(now_us, effects)

    def _finish(self, now_us: int, effects: list[do.Effect]) -> None:
        """Occupy the CPU for the cost of ``effects``, and carry them out when it is done."""
        cost_us = self.cost_us(now_us, effects)
        if cost_us and self.cores is not None:
            cost_us = self._share(now_us, self.cores, effects)
        elif cost_us:
            self.cpu_meter.work(now_us, now_us, now_us + cost_us)
            if self.work_watched:
                self._world.recorder.detail(worked_record(now_us, self.id, cost_us, effects))
        if not cost_us:
            self.outbox.apply(now_us, effects)
            return
        self.busy_until_us = now_us + cost_us
        # If the only effect is the ``Compute`` itself, there is nothing to release later.
        if len(effects) > 1:
            self.released = effects
            self.begun_us = now_us
        elif not self.ingress.waiting:
            return
        self.wake_id = self.push(self.busy_until_us, DISK, self.wake)

    def _share(self, now_us: int, cores: Cores, effects: list[do.Effect]) -> int:
        """Spread the work of ``effects`` over the cores, and return how long it takes from now."""
        work = worked_record(now_us, self.id, 0, effects)
        end_us, from_us, load_us = cores.schedule(now_us, work, self.factor_ppm, self.recoveries)
        self.cpu_meter.work(now_us, from_us, from_us + load_us)
        self.cpu_meter.lasts(now_us, end_us)
        if self.work_watched:
            self._world.recorder.detail(replace(work, busy_us=load_us))
        return end_us - now_us

    def cost_us(self, start_us: int, effects: list[do.Effect]) -> int:
        """Count the ``Compute`` entries of ``effects``, and return the CPU time they take."""
        cost_us = 0
        for effect in effects:
            if type(effect) is Compute:
                prices = self._cpu
                cost_us += effect.verifications * prices.verify
                if effect.signatures:
                    cost_us += effect.signatures * prices.sign
                    self.computed["signatures"] += effect.signatures
                if effect.transactions:
                    cost_us += effect.transactions * prices.execute
                    self.computed["transactions"] += effect.transactions
        if cost_us and self.slowed_by:
            cost_us = self.slowed(start_us, cost_us)
        return cost_us

    def slowed(self, start_us: int, cost_us: int) -> int:
        """The duration of work under the faults that slow the CPU; adds to their counters."""
        for touched in self.slowed_by:
            touched.add(SLOWED)
        return finish_us(start_us + cost_us * self.factor_ppm // PPM, self.recoveries) - start_us

    def release_at(self, begun_us: int, effects: list[do.Effect], arrival: int) -> None:
        """For the inbox: release ``effects`` when the work that began at ``begun_us`` is done. If
        ``arrival``, the id of a message's arrival event, is not 0, the wake-up reuses that id."""
        self.released = effects
        self.begun_us = begun_us
        if arrival:
            self.wake_id = arrival
            assert self.inbox is not None
            self._world.scheduler.push(self.busy_until_us, MESSAGE, arrival, self.inbox.on_due)
        else:
            self.wake_id = self.push(self.busy_until_us, DISK, self.wake)

    def _reschedule_release(self) -> None:
        """Reschedule the end of the current CPU work after an fsync was started ahead of time, so
        that the fsync is handled first if both end at the same time."""
        if self.released:
            self._wake_at(self.busy_until_us)

    def _wake_at(self, at_us: int) -> None:
        self.wake_id = self.push(at_us, DISK, self.wake)

    def wake(self, now_us: int, event_id: int, _payload: None) -> None:
        """Release the effects of the finished CPU work, then handle the queued events."""
        # A crash, a pause or a later wake-up has replaced this event. Acting on it would release
        # effects too early, or those of another process.
        if event_id != self.wake_id:
            return
        self.wake_id = 0
        effects = self.released
        if effects is not None:
            self.released = None
            self.outbox.apply(now_us, effects)
        if self.inbox is not None:
            self.inbox.advance(now_us)
            return
        # Some events cost nothing, so several may be handled before the CPU is busy again.
        while self.ingress.waiting and self.busy_until_us <= now_us:
            action, event_id, payload = self.dequeue(now_us)
            if action is Receive:
                arrive = self.arrive_recorded if self._world.recorder.arriving else self.arrive
                arrive(now_us, event_id, payload)
            else:
                self.handle_local(now_us, action, event_id, payload)

    def dequeue(self, now_us: int) -> Item:
        """Take the next event that waits for the CPU, and measure its wait."""
        ingress = self.ingress
        item = ingress.pop()
        # Time for which the process was paused is not queueing delay.
        since_us = max(ingress.popped_us, self.resumed_us)
        if self.cores is not None:
            self.cores.dequeued(now_us, since_us)
        is_request = ingress.popped_class == CLIENTS
        self.cpu_meter.wait(now_us, since_us, now_us, "requests" if is_request else "cpu")
        return item

    def handle_local(self, now_us: int, action: Any, event_id: int, payload: Any) -> None:
        """Handle a queued local event, such as a timer or a submission."""
        if action is Submit or action is KeyLost:
            self._work(now_us, action(self.local(now_us), *payload))
        elif action is LinkChanged:
            self.link_changed(now_us, *payload)
        elif action is LeaveView:
            self._leave_view(now_us)
        elif action is Expire:
            self.force_timer(now_us, event_id, payload)
        elif self.timers.runs(payload, event_id):  # it may have been cancelled while it waited
            self.ingress.grant_turns()  # lets one message of each client overtake consensus traffic
            self._fire(now_us, payload)


def no_fast_path(_message: Message, _now_us: int) -> int:
    """Stands in for ``Validator.count``: -1 sends every message to the full handler."""
    return -1


def dead_handler(_event: Event) -> list[do.Effect]:
    """The handler while the process is down; calling it is a bug."""
    raise AssertionError("an event was delivered to a crashed process")
