"""The trace records that are passed only to subscribers in memory, such as checks and dashboard.

No file holds them, and the run's digest (the hash of its trace) omits them, so they can change
without breaking replays. A *diverged* validator is one that a fault has made miscalculate a
balance. A *twinned* validator is a Byzantine one that runs as two copies with the same key.
"""

from typing import Any, Literal

import msgspec

from chainsim.trace.inability import Inability
from chainsim.trace.records.stored import MessageMoved, Record
from consensus.accountability.rejections import Rejection
from consensus.effects import Claim, Effect
from consensus.events import Event
from consensus.messages import CertifiedState, Message, Proposal
from consensus.outcomes import Reason
from consensus.replica_state.promises import Promises
from consensus.types import Digest, NodeId, Sequence, View
from nodes.block import Block
from nodes.ledger.values.receipts import Posting
from nodes.touched import Deeds


class Diverged(Record, frozen=True, tag="diverged"):
    """A validator has executed a wrong ``block``, because the fault ``diverge`` made it
    miscalculate. Its next ``Executed`` or ``Installed`` record describes the ``correct`` block
    nevertheless."""

    block: Block
    correct: Block
    error: Posting | None
    """The wrong change of a balance, if it happened in this block. No receipt shows it."""
    since: Sequence
    """The height of the validator's first miscalculation."""
    account: str
    """The account of that miscalculation."""


class Disqualified(Record, frozen=True, tag="disqualified"):
    """A diverged validator can no longer help to decide blocks. Either it has stopped voting, or it
    disagrees with a checkpoint that must become stable before the next block."""

    state: Inability | None
    """``MUTED`` or ``DISPUTING`` for these two cases; None once its state is correct again."""


class FaultTouched(Record, frozen=True, tag="touched"):
    """The effects that the scenario's fault number ``index`` has had. Emitted when the fault ends,
    and again at the end of the run if it has had further effects."""

    index: int
    kind: str
    since_us: int | None
    """When the fault started; None if it never did."""
    touched: dict[str, int]
    """Counts of effects, such as dropped messages, by the kinds that ``nodes.touched`` lists."""
    nothing: str = ""
    """The reason why the fault had no effect."""
    deeds: tuple[Deeds, ...] = ()
    """For each validator that the fault made Byzantine, how often and when it misbehaved."""


class VotesLost(Record, frozen=True, tag="votes-lost"):
    """A node boots from a disk whose vote log a fault damaged or erased."""


class KeyReplaced(Record, frozen=True, tag="key-replaced"):
    """A validator is about to boot with an empty disk and only a new key."""

    public_key: bytes


class EpochRestored(Record, frozen=True, tag="epoch-restored"):
    """A validator has booted into ``epoch``, which need not be the last one that its trace shows:
    a crash can fall between the durable change of epoch and the record ``epoch-entered``."""

    epoch: int


class Recovered(Record, frozen=True, tag="recovered"):
    """The state that a validator has rebuilt from its disk."""

    executed: Sequence
    stable: Sequence
    epoch: int
    changing: bool
    """Whether the replica expects a change of the validator set."""
    halted: bool
    """Whether the replica has stopped voting permanently."""
    ledger_epoch: int
    ledger_changing: bool
    """Whether the ledger has scheduled a change of the validator set."""


class Rebooted(Record, frozen=True, tag="rebooted"):
    """A replica's commitments before a crash and after the next boot."""

    before: Promises
    after: Promises


class Inconsistent(Record, frozen=True, tag="inconsistent"):
    """A replica breaks one of its protocol's invariants."""

    what: str


class VariantHandled(Record, frozen=True, tag="variant-handled"):
    """A validator handled an event with a user's subclass that overrides PBFT's or QBFT's
    ``handle`` or ``before_handling``."""

    event: Event
    effects: list[Effect]
    shipped: list[Event | Effect]
    """The events that the built-in ``handle`` got meanwhile, and the effects that it returned."""


class Claimed(Record, frozen=True, tag="claimed"):
    """A node that runs a user's protocol has made a *claim*: it has told the checks of a step, such
    as a vote, that they can't read from its messages."""

    claim: Claim


class Inserted(Record, frozen=True, tag="inserted"):
    """A Byzantine leader (``node``) signed a request as its own party, to add it to its block."""

    digest: Digest


class InvariantTested(Record, frozen=True, tag="invariant"):
    """A ``Node`` class's invariant was tested after an event at ``node``."""

    violation: str
    """The author's message; empty if the invariant held."""


class Proposed(Record, frozen=True, tag="proposed"):
    """A Byzantine validator sent a proposal of its own."""

    proposal: Proposal


class CertificatesShown(Record, frozen=True, tag="certificates"):
    """The prepared certificates in a VIEW-CHANGE that a validator sent."""

    epoch: int
    view: View
    stable: Sequence
    prepared: tuple[tuple[Sequence, View], ...]
    """(sequence, view) of each certificate."""


class Certified(Record, frozen=True, tag="certified"):
    """The signatures that made a checkpoint stable at a node."""

    checkpoint: CertifiedState


class Sent(Record, frozen=True, tag="sent"):
    """A node sends a message, which may be another node's that it relays. Emitted once for each
    send or broadcast, after the message's ``Signed`` record."""

    to: tuple[NodeId, ...]
    message: Message


class Arrived(Record, frozen=True, tag="arrived"):
    """The node starts to process a message, after any wait for its CPU."""

    message: Message
    clock_us: int = 0
    written: int = 0
    """Disk writes that the node has started so far."""
    durable: int = 0
    """Disk writes that an fsync has covered so far."""


class MessageRefused(Record, frozen=True, tag="message-refused"):
    """A validator has refused a message that names ``sender``, and that no link has damaged."""

    sender: NodeId
    type: str
    reason: Reason | Rejection


class MessageHandled(Record, frozen=True, tag="message-handled"):
    """A node has handled the message of a ``MessageMoved.flight``. It is emitted only if a
    subscriber exists before the node boots."""

    flight: int
    reason: Reason
    is_resumed: bool
    """Whether the node has returned to a message that it had kept, or has discarded it."""


class Handled(Record, frozen=True, tag="handled"):
    """A validator handled an event. The effects are those before any Byzantine behaviour changed
    them. It is emitted only if a subscriber exists before the run is built."""

    is_twin: bool
    """Whether the second copy of a twinned validator handled the event."""
    event: Event | None
    """The event that was handled; None at the end of the process."""
    effects: list[Effect]
    exchanges: tuple[Any, ...] | None
    """An external protocol's ``Exchange`` values for this event; None for other protocols."""

    @property
    def lane(self) -> str:
        """The node's name, with a prime mark for the second copy of a twinned validator."""
        return f"{self.node}'" if self.is_twin else self.node


class Withheld(Record, frozen=True, tag="withheld"):
    """One of the node's other records is held back until its next fsync completes. Held records are
    then emitted in order, or discarded if the node crashes first."""


class FlappingLinks(msgspec.Struct, frozen=True):
    """Links that alternate between down and up, starting down at ``since_us``."""

    links: tuple[tuple[NodeId, NodeId], ...]
    since_us: int
    down_us: int
    up_us: int

    def is_down(self, at_us: int) -> bool:
        return self._phase_us(at_us) < self.down_us

    def last_change_us(self, at_us: int) -> int:
        """When the links last went down or came up, at or before ``at_us``."""
        return at_us - self._phase_us(at_us) + (0 if self.is_down(at_us) else self.down_us)

    def next_change_us(self, at_us: int) -> int:
        return self.last_change_us(at_us) + (self.down_us if self.is_down(at_us) else self.up_us)

    def _phase_us(self, at_us: int) -> int:
        return (at_us - self.since_us) % (self.down_us + self.up_us)


class Hindered(Record, frozen=True, tag="hindered"):
    """How the active faults impair machines and links from now on. A link is a pair (sender,
    receiver). The liveness check needs this to know how much progress it may demand."""

    machines: tuple[NodeId, ...]
    """Nodes whose CPU or disk is slowed down."""
    lines: tuple[tuple[NodeId, NodeId], ...]
    """(sender, receiver) of unreliable links."""
    latency_us: int
    """The highest latency that faults cause on any other link; 0 if none."""
    loss_ppm: int
    """The highest loss rate that faults cause on any other link."""
    cut: tuple[tuple[NodeId, NodeId], ...] = ()
    """Links that carry nothing at all, even if no message has tried them yet."""
    flapping: tuple[FlappingLinks, ...] = ()
    by_fault: dict[int, tuple[tuple[NodeId, NodeId], ...]] = msgspec.field(default_factory=dict)
    """Fault index -> the links on which it acts; only for faults that target a client."""
    filtered: tuple[tuple[NodeId, NodeId], ...] = ()
    """Links of clients on which every request or reply is dropped or corrupted."""
    degraded: tuple[tuple[NodeId, NodeId], ...] = ()
    """Links on which a fault that targets their client may lose or delay requests or replies."""
    shared: tuple[int, int] = (0, 0)
    """(``latency_us``, ``loss_ppm``), leaving out the links of clients that faults target."""
    dropped: tuple[tuple[tuple[str, ...], tuple[tuple[NodeId, NodeId], ...]], ...] = ()
    """(message types, links) wherever every message of these types is dropped, or held until
    the fault ends. An empty tuple of types means all types."""
    selective: tuple[tuple[NodeId, NodeId, tuple[str, ...]], ...] = ()
    """(sender, receiver, message types) for each of ``lines`` that impairs only these types."""
    losses: tuple[tuple[int, tuple[str, ...], tuple[tuple[NodeId, NodeId], ...]], ...] = ()
    """(fault's index, message types, links) wherever a fault stops every message of these types,
    even if only while a flapping link is down. An empty tuple of types means all types."""
    delayed: tuple[tuple[tuple[str, ...], tuple[tuple[NodeId, NodeId], ...]], ...] = ()
    """(message types, links) wherever a fault delays only these types, so that others pass them."""

    def dead(self) -> frozenset[tuple[NodeId, NodeId]]:
        """The links that are cut, or on which every message is dropped."""
        return frozenset(self.cut).union(*(links for types, links in self.dropped if not types))

    def dead_at(self, at_us: int) -> frozenset[tuple[NodeId, NodeId]]:
        """The dead links, and the flapping ones that are down at a time."""
        return self.dead().union(*(flap.links for flap in self.flapping if flap.is_down(at_us)))


Queue = Literal["cpu", "requests", "link", "downlink", "disk"]
"""``requests`` is the CPU's low-priority queue for messages from clients."""
DELAY_RESOLUTION = 128
"""Delays below the shortest configured time-out divided by this are not recorded."""


class Delayed(Record, frozen=True, tag="delayed"):
    """From ``since_us`` to ``until_us``, work in one of the node's queues waits up to ``delay_us``.

    If ``node`` is empty, the record is about an ordered (TCP-like) link instead, whose messages
    wait for a retransmission or for earlier messages.
    """

    queue: Queue
    since_us: int
    until_us: int
    delay_us: int


class Lost(Record, frozen=True, tag="lost"):
    """A message was dropped by ``network.loss`` or a full queue."""

    share_ppm: int
    """The share of all messages so far that was lost in this way."""


class Worked(Record, frozen=True, tag="work"):
    """A node's CPU starts work that takes ``busy_us``, unless a crash or pause interrupts it. With
    several cores, ``busy_us`` is the time with the work spread over all of them."""

    busy_us: int
    signatures: int
    verifications: int
    transactions: int


class Agreed(Record, frozen=True, tag="agreed"):
    """All validators vote for the empty block ``sequence``, but the votes are not simulated and
    have no ``Signed`` records."""

    sequence: int


class Repeated(Record, frozen=True, tag="repeated"):
    """The simulator has skipped an idle period that began at ``since_us``, in which ``records``
    would have occurred ``times`` times. Emitted only if something subscribes to their types."""

    since_us: int
    times: int
    records: tuple[MessageMoved | Worked, ...]
