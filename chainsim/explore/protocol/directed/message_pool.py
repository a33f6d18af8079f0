"""Keeps the undelivered messages of a *directed run*, which steers a protocol towards a fork.

The run is a sequence of partitions, in each of which one *group* of validators exchanges messages.
A message is either queued for the current group or held back. One that is held back is not lost: it
can still arrive in a later partition.

The pool also records each node's *statements*. A statement is the meaning of a message, such as
"prepare A at index 1 in round 2", so a resend makes no new one. A ``ValueSet`` is a bit mask of
proposed values. A message *is labelled* if it names a round. *Gossip* is a message that only
forwards requests or asks for a status.
"""

from collections import defaultdict
from collections.abc import Hashable
from typing import Final, NamedTuple

from chainsim.explore.protocol.directed.profile import ProtocolProfile
from chainsim.explore.protocol.directed.value_tracking import Statement, ValueSet, ValueTracker
from chainsim.users_protocols.protocol_run.kernel import Kernel
from chainsim.users_protocols.protocol_run.lies import Lies
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.process import Process

Phase = tuple[int, int, str]
"""The index, round and kind that the messages of one phase share."""


class Envelope(NamedTuple):
    """A message on its way to one of its receivers."""

    message: Message
    receiver: str


def phase_of(message: Message) -> Phase:
    """The phase to which a message belongs."""
    return message.index, message.round, message.kind


class MessagePool:
    """The messages under way. ``Driver`` adds the steps that send and deliver them."""

    def __init__(self, kernel: Kernel, profile: ProtocolProfile) -> None:
        self.kernel: Final = kernel
        self.profile: Final = profile
        self.lies: Final = Lies(kernel)
        """Decodes the protocol's messages, so that Byzantine nodes can alter them."""
        self.tracker: Final = ValueTracker(kernel, self.lies)
        self.active: Final = {id_: kernel.processes[id_] for id_ in kernel.ids}
        """Validator -> the process that runs as it. A Byzantine validator can have a second process
        with the same identity, a *twin*, with which it equivocates."""
        self.group: list[str] = list(kernel.ids)
        """The validators that can exchange messages in the current partition."""
        self.queue: list[Envelope] = []
        """The messages within the group, oldest first."""
        self.held_back: Final[dict[Envelope, None]] = {}
        """The messages that wait for a later partition, as an ordered set, oldest first."""
        self.statements_by: Final[dict[str, set[Statement]]] = defaultdict(set)
        """The statements of each process, across its restarts."""
        self.rounds: Final[dict[str, int]] = defaultdict(int)
        """Process -> the round that its messages name, which may differ from the term it
        reports."""
        self.positions: Final[dict[str, tuple[int, int]]] = {}
        """The highest index and round of each process's new statements since its last boot."""
        self.progress = 0
        """The number of new statements and decisions of honest nodes."""
        self.statements: Final[list[Statement]] = []
        """The statements of honest nodes that support a value, without repeats, oldest first."""

    @property
    def members(self) -> list[Process]:
        """The active processes of the group."""
        return [self.active[id_] for id_ in self.group]

    @property
    def latest_values(self) -> ValueSet:
        return self.statements[-1].values if self.statements else 0

    def is_gossip(self, message: Message) -> bool:
        return message.kind in self.profile.gossip_kinds

    def is_view_change(self, message: Message) -> bool:
        return message.kind in self.profile.view_change_kinds

    def values_of(self, message: Message) -> ValueSet:
        """The values that a message supports. Gossip supports none, even if it carries some."""
        if self.is_gossip(message):
            return 0
        return self.tracker.statement(message).values

    def support(self, process: str, values: ValueSet) -> int:
        """The number of a process's statements that support any of these values."""
        return sum(1 for statement in self.statements_by[process] if statement.values & values)

    def new_statements(
        self, process: Process, sent: list[Message], cause: ValueSet
    ) -> set[Statement]:
        """The statements in ``sent`` that the process has not made before. Nothing is recorded, so
        callers can use this to see what a step would achieve."""
        statements = set()
        for message in sent:
            if message.is_labelled and not self.is_gossip(message):
                statements.add(self.tracker.statement(message, cause))
        return statements - self.statements_by[process.name]

    def begins_round(self, message: Message) -> bool:
        """Whether a message that is yet to be sent is its sender's first of a later round."""
        if not message.is_labelled or message.round <= self.rounds[message.sender]:
            return False
        earlier = self.statements_by[message.sender]
        position = message.index, message.round
        return all((old.log_index, old.round) != position for old in earlier)

    def send(self, message: Message, cause: ValueSet = 0, *, is_resend: bool = False) -> None:
        """Queue a message for the receivers in the group, and hold it back for the others.
        ``cause`` has the values of the event that made the node send it."""
        if not self.is_gossip(message):
            self._note(message, self.tracker.statement(message, cause))
        is_from_group = message.id in self.group
        for receiver in message.to:
            # A Byzantine node receives the group's messages even if it is not a member.
            if is_from_group and (receiver in self.group or receiver in self.kernel.byzantine):
                self.queue.append(Envelope(message, receiver))
            elif not is_resend:
                self.held_back[Envelope(message, receiver)] = None

    def _note(self, message: Message, statement: Statement) -> None:
        """Record a statement, and if it is new, its sender's round and progress."""
        self.tracker.note_sent(message.sender, statement.values)
        earlier = self.statements_by[message.sender]
        if statement in earlier:
            return
        earlier.add(statement)
        position = message.index, message.round
        # A node that forwards a certificate of an earlier round has not gone back to that round.
        if message.is_labelled and position >= self.positions.get(message.sender, position):
            self.positions[message.sender] = position
            self.rounds[message.sender] = message.round
        if message.id not in self.kernel.byzantine:
            self.progress += 1
            if statement.values:
                self.statements.append(statement)

    def hold_back(self, start: int = 0) -> list[Envelope]:
        """Hold back the queued messages from position ``start`` on, and return them."""
        envelopes = self.queue[start:]
        self.held_back.update(dict.fromkeys(envelopes))
        del self.queue[start:]
        return envelopes

    def take_phase(self) -> list[Envelope]:
        """Remove and return the queued messages that are in the same phase as the oldest one. They
        count as held back until they are delivered."""
        phase = phase_of(self.queue[0].message)
        distinct: dict[Hashable, Envelope] = {}
        others = []
        for envelope in self.queue:
            message = envelope.message
            if phase_of(message) != phase:
                others.append(envelope)
                continue
            # Resends pile up behind a phase that is held back, and one copy of each is enough.
            key: Hashable = message.sender, envelope.receiver, self.values_of(message)
            if key in distinct and distinct[key].message.payload != message.payload:
                key = envelope
            distinct.setdefault(key, envelope)
            self.held_back.pop(envelope, None)
        self.queue = others
        self.held_back.update(dict.fromkeys(distinct.values()))
        return list(distinct.values())
