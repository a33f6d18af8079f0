"""The machine that a node runs on: its process, its CPU with the queues before it, its timers.

An event arrives and waits until the CPU is free. Then ``handle`` runs, and its cost (``Compute``)
keeps the CPU busy. After that its effects are released, in order (see ``outbox``).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from heapq import heappush
from typing import TYPE_CHECKING, Any, ClassVar, Final

from chainsim.simulation.devices.clock import Clock
from chainsim.simulation.devices.cpu import CLIENTS, CONSENSUS, OWN, Ingress, Item, work_done
from chainsim.simulation.devices.disk import Survival
from chainsim.simulation.inbox import NEVER_US, OF_CLIENTS, Inbox
from chainsim.simulation.meter import Meter
from chainsim.simulation.outbox import Outbox
from chainsim.simulation.place import HostBase, NodeSpec
from chainsim.simulation.scheduler import DISK, INSTANCE_SHIFT, MESSAGE, NEXT_EVENT, Entry
from chainsim.simulation.timers import Timers
from chainsim.simulation.user import Order, User
from chainsim.trace.records import Arrived, NodeChanged, Offered, Reached
from consensus import effects as do
from consensus.effects import Compute, TimerKey
from consensus.events import Boot, Event, Receive, Submit, TimerFired
from consensus.messages import Message
from nodes.durable import Found
from nodes.effects import SubmissionRefused
from nodes.node import Node
from nodes.touched import SLOWED, Touched
from scenarios.rng import PPM

if TYPE_CHECKING:
    from chainsim.simulation.environment import Environment


class Host(HostBase):
    """A machine of the simulated world. The process on it may end and start again."""

    # fmt: off
    __slots__ = (
        "_cpu",
        "_left_us",
        "_world",
        "begun_us",
        "busy_until_us",
        "clock",
        "count",
        "cpu_meter",
        "disk_meter",
        "disk_watched",
        "factor_ppm",
        "factory",
        "fsync_factor_ppm",
        "fsyncs_slowed_by",
        "handler",
        "inbox",
        "incarnation",
        "ingress",
        "kept",
        "link_meter",
        "node",
        "outbox",
        "paused",
        "released",
        "resumed_us",
        "slowed_by",
        "timers",
        "user",
        "verify_us",
        "wake_id",
        "work_watched",
    )
    # fmt: on

    REMOTE: ClassVar[bool] = False
    """Whether its node runs in another process, and ``node`` only stands for it."""

    def __init__(self, world: Environment[Host], spec: NodeSpec) -> None:
        super().__init__(len(world.hosts), spec)
        self._world: Final = world
        self._cpu: Final = world.settings.cpu
        self.factory: Final = spec.factory
        self.incarnation = 0
        """Changes at each start and each end of the process."""
        self.node: Node | None = None
        self.clock: Clock | None = None
        """The local clock; None: it shows virtual time."""
        self.ingress: Final = Ingress()
        self.busy_until_us = NEVER_US
        self.factor_ppm = PPM
        """The duration of CPU work, relative to the usual one."""
        self.slowed_by: tuple[Touched, ...] = ()
        """Counts the effects of the faults that slow the CPU."""
        self.fsync_factor_ppm = PPM
        """The duration of an fsync, relative to the usual one."""
        self.fsyncs_slowed_by: tuple[Touched, ...] = ()
        """The same for the faults that slow the disk."""
        self.disk_watched = False
        """Whether a fault waits for the disk's next write or fsync."""
        self.work_watched = False
        """Whether somebody subscribes to records of CPU work."""
        self.paused = False
        """The process is frozen."""
        self.kept: dict[str, int] = {}
        """How full its tables for early messages were at most in earlier processes, by table."""
        self._left_us = 0
        """Remaining CPU work when the process was paused."""
        self.user: Final = User()
        """For a client: the user whose transactions it sends."""
        self.inbox: Inbox | None = None
        """The fast path to its CPU; None: messages take the plain path."""
        self.verify_us: Final = self._cpu.verify_us
        """The cost of checking a signature."""
        self.begun_us = 0
        """When the work began whose effects aren't released yet."""
        self.handler: Callable[[Event], list[do.Effect]] = _dead_handler
        """Handles the events of the running node."""
        self.count: Callable[[Message, int], int] = _no_fast_path
        """The running node's fast path for votes (``Validator.count``)."""
        self.released: list[do.Effect] | None = None
        """The effects of the work that the CPU is busy with."""
        self.wake_id = 0
        self.resumed_us = 0
        """End of the last pause. Waiting during a pause is not queueing delay."""
        timeout_us, emit = world.settings.timeout_us, world.recorder.detail
        self.cpu_meter: Final = Meter(self.id, "cpu", timeout_us, emit)
        self.link_meter: Final = Meter(self.id, "link", timeout_us, emit)
        self.disk_meter: Final = Meter(self.id, "disk", timeout_us, emit)
        self.timers: Final = Timers(self)
        self.outbox: Final = Outbox(world, self)

    @property
    def up(self) -> bool:
        """Whether a process runs here."""
        return self.node is not None

    @property
    def occupied_until_us(self) -> int:
        """When the CPU work and the fsync in progress end, if a process runs."""
        return max(self.busy_until_us, self.outbox.synced_at_us)

    # The process

    def boot(self, now_us: int) -> None:
        """Start a process; it reads what the disk holds."""
        assert self.node is None, f"{self.id} runs already"
        if self.inbox is not None:
            self.inbox.lose(now_us)
        self.incarnation += 1
        contents = self.disk.open()
        if contents.forgotten and not self._lost_its_key():
            self.disk.format()  # it is new again
            contents = self.disk.open()
        if contents.forgotten:
            record = self._world.recorder.record
            record(NodeChanged(now_us, self.id, "up"))
            cause = f"{contents.forgotten}: amnesia, so its key may never vote again (rule 25)"
            record(Reached(now_us, self.id, "halted", 0, 0, b"", cause))
            record(NodeChanged(now_us, self.id, "down"))
            return
        if self.keys is not None:
            self.keys.stored()
        self._start(now_us, contents)
        self._world.faults.freeze(now_us, self)

    def _start(self, now_us: int, contents: Found) -> None:
        record = self._world.recorder.record
        record(NodeChanged(now_us, self.id, "up"))
        if contents.repaired:
            record(Reached(now_us, self.id, "disk-repaired", 0, 0, b"", contents.repaired))
        self.node = self.factory()
        self.work_watched = self._world.recorder.work
        self.obey(self._world.faults.handler(self), ())
        self.busy_until_us = now_us
        self._work(now_us, Boot(self.local(now_us), contents.log, contents.blocks))
        if self.kind == "client":
            self._hand_in_again(now_us)
        if self.inbox is not None:
            self.inbox.rouse()

    def _hand_in_again(self, now_us: int) -> None:
        """A client is back. Requests that it signed and forgot get no result. Transactions that it
        hadn't signed yet are submitted again."""
        known = getattr(self.node, "open_numbers", self.user.signed_us)
        for number in [number for number in self.user.signed_us if number not in known]:
            self._world.emitter.answered(now_us, self, SubmissionRefused(0, number, "disk-lost"))
        for ticket, order in list(self.user.wanted.items()):
            self._hand_in(now_us, 0, (*order, ticket))

    def has_orders(self) -> bool:
        """For a client: whether its user still waits for a result."""
        if self.node is None:
            return self.user.waits
        return self.ingress.owns or bool(self.node.outstanding)  # type: ignore[attr-defined]

    def _lost_its_key(self) -> bool:
        """Whether the lost disk held the only key with which the node may vote."""
        return self.kind == "validator" and (self.keys is None or not self.keys.survives_amnesia())

    def kill(self, now_us: int, survival: Survival) -> None:
        """End the process; ``survival`` says what the disk keeps."""
        assert self.node is not None, f"{self.id} is down already"
        self.incarnation += 1
        self.kept = self.kept_most()
        self.node = None
        self.handler, self.count = _dead_handler, _no_fast_path
        self.busy_until_us = NEVER_US
        self.paused = False
        self.released = None
        self.wake_id = 0
        self.cpu_meter.abort(now_us)
        self.disk_meter.abort(now_us)
        self.outbox.died(now_us, self.disk.crash(survival))
        for action, event_id, payload in self.ingress.clear():
            if action is Receive:
                self.lose(now_us, event_id, payload, "down")
        if self.inbox is not None:
            self.inbox.lose(now_us)
        self._world.recorder.record(NodeChanged(now_us, self.id, "down"))

    def kept_most(self) -> dict[str, int]:
        """Peak size of each early-message buffer, across restarts."""
        held = getattr(self.node, "held", None)
        now: dict[str, int] = held() if held is not None else {}
        return {
            name: max(now.get(name, 0), self.kept.get(name, 0)) for name in {**self.kept, **now}
        }

    def pause(self, now_us: int) -> None:
        """Freeze the process: new events wait, and work in progress stops."""
        assert self.node is not None
        assert not self.paused
        self.paused = True
        self.cpu_meter.abort(now_us)
        self._left_us = max(0, self.busy_until_us - now_us)
        self.busy_until_us = NEVER_US
        self.wake_id = 0
        self._world.recorder.record(NodeChanged(now_us, self.id, "paused"))

    def resume(self, now_us: int) -> None:
        """Continue a frozen process."""
        assert self.node is not None
        assert self.paused
        self.paused = False
        self.busy_until_us = now_us + self._left_us
        self.resumed_us = now_us
        self.cpu_meter.work(now_us, now_us, self.busy_until_us)
        self._world.recorder.record(NodeChanged(now_us, self.id, "resumed"))
        self._wake_at(self.busy_until_us)
        self.outbox.release(now_us)

    def discard(self) -> None:
        """Break reference cycles."""
        self.node = None
        self.handler, self.count = _dead_handler, _no_fast_path
        self.outbox.discard()
        self.timers.discard()
        if self.inbox is not None:
            self.inbox.discard()
        self.forget_links()

    def obey(self, handle: Callable[[Event], list[do.Effect]], forget: Iterable[TimerKey]) -> None:
        """From now on another handler gets the events of the running node. The timers ``forget``
        belonged to the previous handler."""
        self.handler = handle
        assert self.node is not None
        plainly = self._world.plain or self.work_watched or handle != self.node.handle
        self.count = _no_fast_path if plainly else getattr(self.node, "count", _no_fast_path)
        for key in forget:
            self.timers.forget(key)

    def set_clock(self, now_us: int, clock: Clock | None, unnoticed_us: int = 0) -> None:
        """Change the node's clock (None: a right one). Timers keep their remaining local time, less
        ``unnoticed_us`` that passed in one step."""
        before, self.clock = self.clock, clock
        self.timers.follow(now_us, before, unnoticed_us)

    def events(self) -> list[Entry]:
        """All future events of the world in no order; of submissions only the next one."""
        return self._world.scheduler.heap

    # Events

    def arrive(self, now_us: int, event_id: int, message: Message) -> None:
        """A message arrives."""
        if self.busy_until_us > now_us:
            self._queue_message(now_us, event_id, message)
            return
        clock = self.clock
        local_us = now_us if clock is None else clock.read(now_us)
        checks = self.count(message, local_us)
        if checks >= 0:
            self._spend(now_us, checks)
            return
        effects = self.handler(Receive(local_us, message))
        if effects:
            self._finish(now_us, effects)

    def arrive_recorded(self, now_us: int, event_id: int, message: Message) -> None:
        """Like ``arrive``, with an ``Arrived`` record if the message is processed now."""
        if self.busy_until_us <= now_us:
            clock_us = now_us if self.clock is None else self.clock.peek(now_us)
            disk = self.disk
            record = Arrived(now_us, self.id, message, clock_us, disk.appended, disk.synced)
            for tell in self._world.recorder.arriving:
                tell(record)
        self.arrive(now_us, event_id, message)

    def arrive_traced(self, now_us: int, event_id: int, message: Message) -> None:
        """Like ``arrive``, with a record of it."""
        world = self._world
        if self.node is not None:
            sender = world.hosts[event_id >> INSTANCE_SHIFT].id
            world.network.moved(now_us, self.id, "delivered", sender, message, event_id)
        arrive = self.arrive_recorded if world.recorder.arriving else self.arrive
        arrive(now_us, event_id, message)

    def submit(self, now_us: int, event_id: int, order: Order) -> None:
        """The node's user submits a transaction; it waits while the process is down."""
        ticket = self.user.wants(order)
        self._world.recorder.note(Offered(now_us, self.id, ticket))
        self._hand_in(now_us, event_id, (*order, ticket))

    def _hand_in(
        self, now_us: int, event_id: int, event: tuple[bytes, tuple[str, ...], int]
    ) -> None:
        if self.busy_until_us <= now_us:
            self._work(now_us, Submit(self.local(now_us), *event))
        elif self.node is not None:
            self._queue_own(now_us, (Submit, event_id, event))

    def timer_expires(self, now_us: int, event_id: int, key: TimerKey) -> None:
        """Handle a timer event, or queue it while the CPU is busy."""
        if not self.timers.runs(key, event_id):
            return
        if self.busy_until_us > now_us:
            self._queue_own(now_us, (TimerFired, event_id, key))
        else:
            self._fire(now_us, key)

    def _fire(self, now_us: int, key: TimerKey) -> None:
        self.timers.forget(key)
        incarnation = self.incarnation
        self.outbox.emit(now_us, key)
        self._world.faults.happened(now_us, "timer-fired", self)
        if self.incarnation == incarnation:
            self._work(now_us, TimerFired(self.local(now_us), key))

    def _queue_message(self, now_us: int, event_id: int, message: Message) -> None:
        if self.node is None:
            self.lose(now_us, event_id, message, "down")
            return
        class_ = CLIENTS if type(message) in OF_CLIENTS else CONSENSUS
        item = Receive, event_id, message
        if not self.ingress.push(class_, event_id >> INSTANCE_SHIFT, item, now_us):
            self.lose(now_us, event_id, message, "overflow")
        elif not self.wake_id and not self.paused:
            self._wake_at(self.busy_until_us)

    def _queue_own(self, now_us: int, item: Item) -> None:
        self.ingress.push(OWN, self.instance, item, now_us)
        if not self.wake_id and not self.paused:
            self._wake_at(self.busy_until_us)

    def lose(self, now_us: int, event_id: int, message: Message, cause: str) -> None:
        """Count a message as lost that had already arrived."""
        world = self._world
        sender = world.hosts[event_id >> INSTANCE_SHIFT].id
        world.network.drop(now_us, sender, self.id, message, cause, event_id)

    # The CPU

    def local(self, now_us: int) -> int:
        """The reading of the node's clock."""
        return now_us if self.clock is None else self.clock.read(now_us)

    def _work(self, now_us: int, event: Event) -> None:
        effects = self.handler(event)
        if effects:
            self._finish(now_us, effects)

    def _finish(self, now_us: int, effects: list[do.Effect]) -> None:
        """Charge the work; its effects are released when the CPU is done."""
        cost_us = self.cost_us(effects)
        if not cost_us:
            self.outbox.apply(now_us, effects)
            return
        self.busy_until_us = now_us + cost_us
        self.cpu_meter.work(now_us, now_us, self.busy_until_us)
        if self.work_watched:
            self._world.recorder.detail(work_done(now_us, self.id, cost_us, effects))
        if len(effects) > 1:
            self.released = effects
            self.begun_us = now_us
        elif not self.ingress.waiting:
            return
        self.wake_id = self.push(self.busy_until_us, DISK, self.wake)

    def cost_us(self, effects: list[do.Effect]) -> int:
        """CPU time charged by the ``Compute`` entries of ``effects``."""
        cost_us = 0
        for effect in effects:
            if type(effect) is Compute:
                prices = self._cpu
                cost_us += (
                    effect.verifications * prices.verify_us
                    + effect.signatures * prices.sign_us
                    + effect.transactions * prices.execute_us
                )
        if cost_us and self.slowed_by:
            cost_us = self.slowed(cost_us)
        return cost_us

    def slowed(self, cost_us: int) -> int:
        """The cost of a piece of work under the faults that slow the CPU; counts their effects."""
        for touched in self.slowed_by:
            touched.add(SLOWED)
        return cost_us * self.factor_ppm // PPM

    def release_at(self, begun_us: int, effects: list[do.Effect], arrival: int) -> None:
        """Carry out the effects of work that began at ``begun_us`` when the CPU is done with it.
        ``arrival`` is the id of the arrival event, or 0."""
        self.released = effects
        self.begun_us = begun_us
        if arrival:
            self.wake_id = arrival
            assert self.inbox is not None
            self._world.scheduler.push(self.busy_until_us, MESSAGE, arrival, self.inbox.on_due)
        else:
            self._wake_at(self.busy_until_us)

    def synced_later(self) -> None:
        """An fsync started ahead of its time, before the work whose effects wait. If both end at
        the same time, its end is handled second."""
        if self.released:
            self._wake_at(self.busy_until_us)

    def _spend(self, now_us: int, verifications: int) -> None:
        """Like ``_finish``, for work without effects."""
        cost_us = verifications * self._cpu.verify_us
        if cost_us:
            if self.slowed_by:
                cost_us = self.slowed(cost_us)
            self.busy_until_us = now_us + cost_us
            self.cpu_meter.work(now_us, now_us, self.busy_until_us)
            if self.ingress.waiting:
                self._wake_at(self.busy_until_us)

    def _wake_at(self, at_us: int) -> None:
        self.wake_id = self.push(at_us, DISK, self.wake)

    def wake(self, now_us: int, event_id: int, _payload: None) -> None:
        """The CPU has finished something."""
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
        while self.ingress.waiting and self.busy_until_us <= now_us:
            action, event_id, payload = self.dequeue(now_us)
            if action is Receive:
                arrive = self.arrive_recorded if self._world.recorder.arriving else self.arrive
                arrive(now_us, event_id, payload)
            else:
                self.take_own(now_us, action, event_id, payload)

    def dequeue(self, now_us: int) -> Item:
        """Take the next event that waits for the CPU, and measure its wait."""
        ingress = self.ingress
        item = ingress.pop()
        since_us = max(ingress.popped_us, self.resumed_us)
        is_request = ingress.popped_class == CLIENTS
        self.cpu_meter.wait(now_us, since_us, now_us, "requests" if is_request else "cpu")
        return item

    def take_own(self, now_us: int, action: Any, event_id: int, payload: Any) -> None:
        """Handle an event of the own machine that has waited for the CPU."""
        if action is Submit:
            self._work(now_us, Submit(self.local(now_us), *payload))
        elif self.timers.runs(payload, event_id):
            self._fire(now_us, payload)

    def push(
        self,
        at_us: int,
        priority: int,
        action: Callable[[int, int, Any], None],
        payload: Any = None,
    ) -> int:
        """Adds an event that this instance caused; its id."""
        event_id = self.last_event = self.last_event + NEXT_EVENT
        heappush(self._world.scheduler.heap, (at_us, priority, event_id, action, payload))
        return event_id


def _no_fast_path(_message: Message, _now_us: int) -> int:
    """The node has no fast path for votes."""
    return -1


def _dead_handler(_event: Event) -> list[do.Effect]:
    raise AssertionError("a dead process was given an event")
