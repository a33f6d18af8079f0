"""The life cycle of a simulated node's process: boot, crash, pause and resume.

``SimHost`` adds these to ``Processor``, which simulates the CPU, and the faults call them. A crash
loses the node object, its queued events and its unsynced writes; a boot builds a new node from the
disk. A client's host also keeps the transactions that its user submits while the process is down.

The base classes define most attributes. Among them, ``promised`` logs what a replica has committed
itself to, such as its votes, so that a check can tell whether a restart has forgotten any.
"""

from collections.abc import Callable, Iterable
from typing import ClassVar, Final

from chainsim.simulation.devices.clock import Clock
from chainsim.simulation.devices.disk import Survival
from chainsim.simulation.environment import Environment
from chainsim.simulation.host_base import NodeSpec
from chainsim.simulation.inbox import Inbox
from chainsim.simulation.outcome_watch import OutcomeWatch
from chainsim.simulation.processor import Processor, dead_handler, no_fast_path
from chainsim.simulation.scheduler import NEVER_US
from chainsim.simulation.user import Order, User
from chainsim.trace.records import (
    EpochRestored,
    KeyReplaced,
    NodeChanged,
    Reached,
    Rebooted,
    Recovered,
    VotesLost,
)
from chainsim.trace.records.transient import MessageHandled, MessageRefused, VariantHandled
from consensus import effects as do
from consensus.accountability.rejections import DAMAGED, Rejection
from consensus.causes import Cause
from consensus.common.replica import Replica
from consensus.effects import TimerKey
from consensus.events import Boot, Event, KeyLost, Receive, Submit
from consensus.messages import Message
from consensus.outcomes import Reason
from nodes.durable import Found
from nodes.effects import SubmissionRefused
from nodes.validator import Validator

Handler = Callable[[Event], list[do.Effect]]


class SimHost(Processor):
    """A machine of the simulated world. Its process may end and start again."""

    __slots__ = ("_outcomes", "_remaining_us", "boot_milestones", "factory", "kept", "user")

    REMOTE: ClassVar[bool] = False
    """Whether the node runs in another OS process, so that ``node`` is only a proxy."""

    _world: Environment[SimHost]
    inbox: Inbox | None

    def __init__(self, world: Environment[SimHost], spec: NodeSpec) -> None:
        super().__init__(world, spec)
        self.factory: Final = spec.factory
        self.kept: dict[str, int] = {}
        """The peak size of each buffer for early messages, over the node's earlier processes."""
        self._remaining_us = 0
        """Remaining CPU work when the process was paused."""
        self._outcomes: OutcomeWatch | None = None
        """Follows the outcomes of the running process's messages, if a subscriber wants them."""
        self.user: Final = User()
        """For a client: the user whose transactions it sends."""
        self.boot_milestones: list[do.Milestone] = []
        """The protocol events (``Milestone``) of the latest boot; most are replayed from the
        disk."""

    @property
    def up(self) -> bool:
        return self.node is not None

    @property
    def runs_here(self) -> bool:
        """Whether this OS process runs the node, and so any second copy of it."""
        return not self.REMOTE

    @property
    def occupied_until_us(self) -> int:
        """When the CPU work and the fsync in progress end, if a process runs."""
        return max(self.busy_until_us, self.outbox.synced_at_us)

    # The process

    def boot(self, now_us: int) -> None:
        """Start the process from the disk's contents; a validator that lost its vote log halts."""
        assert self.node is None, f"{self.id} runs already"
        if self.inbox is not None:
            self.inbox.lose(now_us)
        self.incarnation += 1
        if self.disk.has_lost_votes:
            self._world.recorder.detail(VotesLost(now_us, self.id))
        contents = self.disk.open()
        # ``forgotten`` describes any loss of data. A node may start afresh only if it is no
        # validator, or has a new key; under its old key it could contradict its earlier votes.
        if contents.forgotten and not self._lacks_new_key():
            self.disk.format()  # start as a new node
            contents = self.disk.open()
            if self.keys is not None:
                self.keys.disk_lost()
                public_key = self.keys.signer.public_key
                self._world.recorder.detail(KeyReplaced(now_us, self.id, public_key))
        if contents.forgotten:
            record = self._world.recorder.record
            record(NodeChanged(now_us, self.id, "up"))
            cause = Cause.AMNESIA.text(damage=contents.forgotten)
            record(Reached(now_us, self.id, "halted", 0, 0, b"", cause))
            record(NodeChanged(now_us, self.id, "down"))
            return
        if self.keys is not None:
            self.keys.stored()
        self._start(now_us, contents)
        self._world.faults.freeze(now_us, self)  # pauses the new process if a fault demands that

    def _on_forgery(self, message: Message, reason: Rejection) -> None:
        """Count a rejected message as a forgery, unless a fault of the network damaged it."""
        if DAMAGED not in message.__dict__:
            self._world.rejected[reason] += 1
        self._on_refused(message, reason)

    def _on_refused(self, message: Message, reason: Reason | Rejection) -> None:
        """Record a refused message, unless a fault of the network damaged it."""
        recorder, now_us = self._world.recorder, self._world.scheduler.now_us
        if recorder.has_subscribers(MessageRefused) and DAMAGED not in message.__dict__:
            recorder.detail(MessageRefused(now_us, self.id, message.sender, message.TYPE, reason))

    def _start(self, now_us: int, contents: Found) -> None:
        record = self._world.recorder.record
        record(NodeChanged(now_us, self.id, "up"))
        if contents.repaired:
            record(Reached(now_us, self.id, "disk-repaired", 0, 0, b"", contents.repaired))
        self.node = self.factory()
        if isinstance(self.node, Validator):
            self.promised.follow(self.node.replica)
            self.node.on_rejected = self._on_forgery
            is_wanted = self._world.recorder.has_subscribers(MessageRefused)
            if is_wanted and isinstance(self.node.replica, Replica):
                self.node.replica.core.on_refused = self._on_refused
            if self._world.recorder.inspects:
                self.violations = getattr(self.node.replica, "violations", None)
                self.view_timers = getattr(self.node.replica, "VIEW_TIMERS", ())
        if self._world.recorder.has_subscribers(MessageHandled):
            self._watch_outcomes()
        self.work_watched = self._world.recorder.work
        self.set_handler(self._world.faults.handler(self), ())
        self.busy_until_us = now_us
        self._world.network.process_changed(now_us, self)
        effects = self.handler(Boot(self.local(now_us), contents.log, contents.blocks))
        self.boot_milestones = [effect for effect in effects if isinstance(effect, do.Milestone)]
        if promises := self.promised.booted():
            self._world.recorder.detail(Rebooted(now_us, self.id, *promises))
        if effects:
            self._finish(now_us, effects)
        if isinstance(self.node, Validator) and (contents.log or contents.blocks):
            self._world.recorder.detail(EpochRestored(now_us, self.id, self.node.committee.epoch))
            self._world.recorder.detail(_recovered_record(now_us, self.node))
        if self.kind == "client":
            self._resubmit(now_us)
        if self.inbox is not None:
            self.inbox.on_boot()

    def begin_to_report_outcomes(self) -> None:
        """Emit ``MessageHandled`` from now on, for a subscriber that came after the boot."""
        if self.up and self._outcomes is None:
            self._watch_outcomes()
            self.set_handler(self._world.faults.handler(self), ())

    def _watch_outcomes(self) -> None:
        assert self.inbox is None, "a run that follows its messages in order has no look-ahead"
        replica = self.node.replica if isinstance(self.node, Validator) else None
        self._outcomes = OutcomeWatch(self.id, self._world.recorder, replica)
        if isinstance(self.node, Validator):
            self.node.report_outcomes_to(self._outcomes)

    def _resubmit(self, now_us: int) -> None:
        """After a client's restart, report as refused the signed requests that its disk has lost,
        and offer it again the transactions that it had not yet signed."""
        known = getattr(self.node, "open_numbers", self.user.signed_us)
        for number in [number for number in self.user.signed_us if number not in known]:
            self._world.emitter.answered(now_us, self, SubmissionRefused(0, number, "disk-lost"))
        for ticket, order in list(self.user.wanted.items()):
            self._offer(now_us, 0, order, ticket)

    def has_orders(self) -> bool:
        """Whether this client host has submitted transactions that still lack a result."""
        if self.node is None:
            return self.user.waits
        # ``owns``: an event of its own, such as a submission, is waiting for the CPU.
        return self.ingress.owns or bool(self.node.outstanding)  # type: ignore[attr-defined]

    def _lacks_new_key(self) -> bool:
        """Whether this is a validator with no new key, that is, none that it has yet to store on
        its disk."""
        return self.kind == "validator" and (self.keys is None or not self.keys.has_unstored_key)

    def kill(self, now_us: int, survival: Survival) -> None:
        """End the process; ``survival`` selects which writes the disk keeps."""
        assert self.node is not None, f"{self.id} is down already"
        self.incarnation += 1
        # If no effect of the last event is pending (``released`` has those that wait for the CPU),
        # log what the replica is committed to. The restart must restore it, even if a bug kept it
        # off the disk.
        if self.released is None and not self.outbox.is_applying:
            self.promised.note()
        self.promised.crashed(survival)
        self.kept = self.buffer_peaks()
        if self._outcomes is not None:
            self._outcomes.on_process_end(now_us)
        if isinstance(self.node, Validator):
            self.node.stop(now_us if self.clock is None else self.clock.peek(now_us))
            self.node.discard()  # the garbage collector is off during a run
        self.node = self.violations = self._outcomes = None
        self.handler, self.count = dead_handler, no_fast_path
        self.busy_until_us = NEVER_US
        self.paused = False
        self.released = None
        self.connections = {}
        self.wake_id = 0
        self.cpu_meter.abort(now_us)
        if self.cores is not None:
            self.cores.stop(now_us)
        self.disk_meter.abort(now_us)
        self.outbox.died(now_us, self.disk.crash(survival))
        for action, event_id, payload in self.ingress.clear():
            if action is Receive:
                self.lose(now_us, event_id, payload, "down")
        if self.inbox is not None:
            self.inbox.lose(now_us)
        self._world.network.process_changed(now_us, self)
        self._world.recorder.record(NodeChanged(now_us, self.id, "down"))

    def buffer_peaks(self) -> dict[str, int]:
        """The peak size of each buffer for messages that arrived too early, across restarts."""
        read_peaks = getattr(self.node, "held", None)
        current: dict[str, int] = read_peaks() if read_peaks is not None else {}
        return {
            name: max(current.get(name, 0), self.kept.get(name, 0))
            for name in {**self.kept, **current}
        }

    def pause(self, now_us: int) -> None:
        """Freeze the process: new events wait, and work in progress stops."""
        assert self.node is not None
        assert not self.paused
        self.paused = True
        self.cpu_meter.abort(now_us)
        self._remaining_us = max(0, self.busy_until_us - now_us)
        self.busy_until_us = NEVER_US
        self.wake_id = 0
        self._world.recorder.record(NodeChanged(now_us, self.id, "paused"))

    def resume(self, now_us: int) -> None:
        """Continue a frozen process."""
        assert self.node is not None
        assert self.paused
        self.paused = False
        self.busy_until_us = now_us + self._remaining_us
        self.resumed_us = now_us
        self.cpu_meter.work(now_us, now_us, self.busy_until_us)
        self._world.recorder.record(NodeChanged(now_us, self.id, "resumed"))
        self._wake_at(self.busy_until_us)
        self.outbox.release(now_us)

    def discard(self) -> None:
        """Break reference cycles, so that the host is freed without garbage collection."""
        self.node = self.violations = self._outcomes = None
        self.handler, self.count = dead_handler, no_fast_path
        self.promised.follow(None)
        self.outbox.discard()
        self.timers.discard()
        if self.inbox is not None:
            self.inbox.discard()
        self.forget_links()

    def set_handler(self, handle: Handler, forget: Iterable[TimerKey]) -> None:
        """Replace the node's event handler, and cancel the timers whose keys are in ``forget``."""
        self.handler = self._recorded(self._transcribed(handle))
        if self._outcomes is not None:
            self.handler = self._outcomes.watched(self.handler, self)
        assert self.node is not None
        # ``count`` is a shortcut that tallies a vote without calling the handler. It must be off if
        # a fault has wrapped the handler, or if anything needs to observe each step.
        is_observed = self.work_watched and self._world.recorder.in_order
        use_handler = self._world.plain or is_observed or handle != self.node.handle
        use_handler = use_handler or self.cores is not None or self._outcomes is not None
        self.count = no_fast_path if use_handler else getattr(self.node, "count", no_fast_path)
        for key in forget:
            self.timers.forget(key)

    def _transcribed(self, handle: Handler) -> Handler:
        """Wrap the handler of a user's replica that overrides ``handle`` or ``before_handling``, so
        that the checks see both the built-in protocol's steps and what the override made of
        them."""
        replica = getattr(self.node, "replica", None)
        if not isinstance(replica, Replica):
            return handle
        if type(replica).handle is Replica.handle and not replica.screens_messages:
            return handle

        def transcribed(event: Event) -> list[do.Effect]:
            at_us = event.now_us if self.clock is None else self.clock.read_at_us
            # Invariants are checked when a timer fires. With no timer set, check at each message.
            if isinstance(event, Receive) and not self.timers.ids:
                self.inspect(at_us)
            built_in = replica.core.transcript = []
            effects = handle(event) or []
            self._world.recorder.detail(VariantHandled(at_us, self.id, event, effects, built_in))
            return effects

        return transcribed

    def _recorded(self, handle: Handler) -> Handler:
        """Wrap a validator's handler so that its steps are kept, if a check wants them."""
        activity = self._world.recorder.activity
        if activity is None or self.kind != "validator":
            return handle

        def recorded(event: Event) -> list[do.Effect]:
            effects = handle(event)
            at_us = event.now_us if self.clock is None else self.clock.read_at_us
            activity.steps.append((at_us, self.id, event, effects))
            return effects

        return recorded

    def set_clock(self, now_us: int, clock: Clock | None, unnoticed_us: int = 0) -> None:
        """Replace the node's clock (None: an exact one). Each timer keeps its remaining local time,
        less ``unnoticed_us``, the time that the clock has jumped ahead."""
        before, self.clock = self.clock, clock
        self.timers.follow(now_us, before, unnoticed_us)

    # Submissions

    def submit(self, now_us: int, event_id: int, order: Order) -> None:
        """Submit a client's transaction; it waits while the process is down."""
        ticket = self.user.wants(order)
        self._offer(now_us, event_id, order, ticket)

    def give_up(self, now_us: int, event_id: int, number: int) -> None:
        """Tell a client that is up to give up a request, which has its party's former key."""
        if self.busy_until_us <= now_us:
            self._work(now_us, KeyLost(self.local(now_us), number))
        elif self.node is not None:
            self._queue_own(now_us, (KeyLost, event_id, (number,)))

    def _offer(self, now_us: int, event_id: int, order: Order, ticket: int) -> None:
        """Hand a transaction to the client now, or queue it if the client is busy. ``ticket`` is
        its serial number. If the client is down, ``_resubmit`` offers it again after the boot."""
        operation, cosigners, via = order
        event = operation, cosigners, ticket, via
        if self.busy_until_us <= now_us:
            self._work(now_us, Submit(self.local(now_us), *event))
        elif self.node is not None:
            self._queue_own(now_us, (Submit, event_id, event))


def _recovered_record(now_us: int, validator: Validator) -> Recovered:
    _, _, executed, stable = validator.status()
    configuration = validator.ledger.configuration
    return Recovered(
        now_us,
        validator.id,
        executed=executed,
        stable=stable,
        epoch=validator.committee.epoch,
        changing=validator.changing,
        halted=bool(validator.halted),
        ledger_epoch=configuration.epoch,
        ledger_changing=configuration.scheduled is not None,
    )
