"""Writes what the simulated nodes do to the run's trace, and tells the fault scheduler of it.

A node reports its actions as *effects*, such as "block executed". A fault may wait for one, as in
"crash v2 when it executes block 5", and is triggered at once. The trace record, however, must not
describe something that a crash then undoes. So it waits in ``host.outbox`` until the node's disk
writes are durable, and only then comes back to ``emit`` (see ``effect_records``).
"""

from collections.abc import Callable
from typing import Any, get_args

from chainsim.simulation.cluster import Cluster
from chainsim.simulation.effect_records import PROVEN, RECORDS, SignedMessages
from chainsim.simulation.host import SimHost
from chainsim.simulation.user import Answer
from chainsim.trace.records import Certified, Proposed, Record, Routed
from consensus.declaration import LEADER_ELECTED, Declaration
from consensus.effects import Effect, Milestone, Report, TimerKey
from consensus.messages import Message, Reply, Request
from nodes.effects import BlockExecuted, EntryChosen, StateInstalled
from scenarios.faults.base import SENT


class TraceEmitter:
    """Writes the trace records for the effects of all hosts."""

    def __init__(
        self, world: Cluster, protocol: Declaration, record: Callable[[Record], None]
    ) -> None:
        """``record`` writes a record to the trace. It goes through the fault ``diverge``, which
        makes a validator miscalculate and may have to adjust that validator's records."""
        self._world = world
        self._recorder = world.recorder
        self._highest_stable = self._highest_term = 0
        self.elected: SimHost | None = None
        """The winner of the highest term, in protocols that report elections."""
        self._awaited = world.faults.awaited
        """The names of the events that some fault is waiting for."""
        self._record = record
        self._proposal = protocol.proposal
        self._messages = SignedMessages(protocol)
        self.kept_messages: list[Message] | None = None
        """The messages that nodes have signed and sent, except replies, for the fault
        ``send-message``. None if they aren't kept."""
        self.effects: dict[type[Effect], Callable[[int, SimHost, Any], None]] = {
            Milestone: self._record_milestone,
            BlockExecuted: self._record_block,
            StateInstalled: self._record_once_durable,
            Report: self._record_once_durable,
            EntryChosen: self._record_routed,
            **dict.fromkeys(get_args(Answer), self.answered),
            **dict.fromkeys(PROVEN, self.emit),
        }
        """The handler for each type of effect, called with (time, host, effect)."""

    def keep_messages(self) -> list[Message]:
        """Fill ``kept_messages`` from now on, and return that list."""
        if self.kept_messages is None:
            self.kept_messages = []
        return self.kept_messages

    def signed(self, now_us: int, host: SimHost, message: Message) -> None:
        """Tell the faults of an outgoing message, and record it."""
        if SENT in self._awaited:
            self._world.faults.sent(now_us, host, message)
        self.record_signed(now_us, host, message)

    def record_signed(self, now_us: int, host: SimHost, message: Message) -> None:
        """Record an outgoing message, unless the node only relays it."""
        kind = type(message)
        # A validator only relays requests, even those of a client that has the same name.
        if message.sender != host.signs_as or (
            host.kind != "client" and isinstance(message, Request)
        ):
            return  # relayed
        self._recorder.record(self._messages.record(now_us, host.id, message))
        if self.kept_messages is not None and kind is not Reply:
            self.kept_messages += (message,)
        if kind is self._proposal:
            self._world.last_proposal = message  # type: ignore[assignment]
            if self._world.faults.is_hostile(host):
                self._recorder.detail(Proposed(now_us, host.id, message))  # type: ignore[arg-type]
        elif kind is self._messages.view_change:
            shown = self._messages.shown(now_us, host.id, message)
            if shown is not None:
                self._recorder.detail(shown)

    def record_crafted(self, now_us: int, message: Message) -> None:
        """Record a message that the fault ``send-message`` has signed with its sender's key."""
        self._recorder.record(self._messages.record(now_us, message.sender, message))
        if isinstance(message, self._proposal):
            self._recorder.detail(Proposed(now_us, message.sender, message))
        elif (shown := self._messages.shown(now_us, message.sender, message)) is not None:
            self._recorder.detail(shown)

    def emit(self, now_us: int, host: SimHost, what: Effect | TimerKey) -> None:
        """Record an effect or a timer expiry that a crash can no longer undo."""
        self._record(RECORDS[type(what)](now_us, host.id, what))
        if type(what) is Report:
            self._world.accused(now_us, what.misbehaviour)

    def answered(self, now_us: int, host: SimHost, effect: Answer) -> None:
        """Record that a client signed, finalised or refused a submission."""
        record = host.user.record(now_us, host.id, effect)
        if record is not None:
            self._recorder.take(record)
            self._world.answered(record)

    def _record_routed(self, now_us: int, host: SimHost, effect: EntryChosen) -> None:
        self._recorder.note(Routed(now_us, host.id, effect.node))

    def _record_milestone(self, now_us: int, host: SimHost, effect: Milestone) -> None:
        """Record a step of the protocol, such as a stable checkpoint, and tell the faults of it."""
        host.outbox.emit(now_us, effect)
        event, view, sequence = effect.event, effect.view, effect.sequence
        if event == "checkpoint-stable":
            if effect.certified is not None:
                self._recorder.detail(Certified(now_us, host.id, effect.certified))
            # ``occurrences`` counts a host's sent messages, and is pruned at each checkpoint.
            # Clients and observers have no checkpoints, so prune theirs when the first validator
            # gets there.
            host.occurrences.stable(sequence)
            if sequence > self._highest_stable:
                self._highest_stable = sequence
                for other in self._world.hosts[self._world.seats + 1 :]:  # skips the committee
                    if other.kind != "validator":
                        other.occurrences.stable(sequence)
        elif event == "new-view-entered":
            host.occurrences.entered(view)
        elif event == LEADER_ELECTED and view >= self._highest_term:
            self._highest_term, self.elected = view, host
        faults = self._world.faults
        if event == "epoch-entered":
            faults.in_force(sequence)
            self._world.epoch_entered()
        if event in faults.awaited:
            faults.happened(now_us, event, host, view, sequence)

    def _record_block(self, now_us: int, host: SimHost, effect: BlockExecuted) -> None:
        host.outbox.emit(now_us, effect)
        if effect.replayed:
            return
        faults = self._world.faults
        incarnation = host.incarnation  # changes if a fault that is triggered below stops the host
        block = effect.block
        faults.executed(block)
        for event in ("executed", "height"):
            if event in faults.awaited and host.incarnation == incarnation:
                faults.happened(now_us, event, host, block.certificate.view, block.header.height)

    def _record_once_durable(self, now_us: int, host: SimHost, effect: Effect) -> None:
        host.outbox.emit(now_us, effect)
