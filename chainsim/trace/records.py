"""The trace records of a run, in execution order; ``at_us`` is virtual time.

Checks, summary, dashboard and report consume these records, so observing can't change a run.
"""

from __future__ import annotations

from typing import Any, Literal, get_args

import msgspec

from chainsim.trace.inability import Inability
from consensus.effects import Claim, Effect
from consensus.events import Event
from consensus.messages import CertifiedState, Message, Proposal
from consensus.misbehaviour import Misbehaviour
from consensus.promises import Promises
from consensus.types import Digest, NodeId, Sequence, View
from nodes.block import Block, Header
from nodes.ledger.values.receipts import Posting
from nodes.touched import Deeds
from scenarios.verbs.spec import Leftover, Seat


class Record(msgspec.Struct, frozen=True, tag_field="record"):
    """Base of all trace records: a time and a node (empty for global events)."""

    at_us: int
    node: NodeId


class Signed(Record, frozen=True, tag="signed"):
    """A node sent a message that it signed; recorded once per send or broadcast."""

    type: str
    epoch: int
    view: View
    sequence: Sequence
    digest: Digest
    """The digest that the message votes for or, if it isn't a vote, its own digest."""


VIEW_CHANGE_REQUESTED = "view-change-requested"
"""The milestone of a validator that the fault ``change-view`` tells to call for ``view``. Its host
records it, so that the checks need not trust the cause that the replica gives."""


class Reached(Record, frozen=True, tag="reached"):
    """A validator reached a protocol step: prepared, committed, new-view-entered and so on."""

    event: str
    view: View
    sequence: Sequence
    digest: Digest
    cause: str = ""


class Executed(Record, frozen=True, tag="executed"):
    """A validator executed a block. ``block`` is shared, and left out of files and digest."""

    sequence: Sequence
    header_hash: Digest
    state_root: Digest
    reply_root: Digest
    batch_digest: Digest
    transactions: int
    replayed: bool
    block: Block | None = None


class Installed(Record, frozen=True, tag="installed"):
    """A validator installed a snapshot of the state after block ``sequence``, from peers or (if
    ``replayed``) from its disk. ``header`` is left out of files and digest."""

    sequence: Sequence
    header_hash: Digest
    state_root: Digest
    reply_root: Digest
    replayed: bool
    header: Header | None = None


DIVERGED = "diverged"
STILL_DIVERGED = "still-diverged"
"""The events of the ``Reached`` records that give the hashes of a validator's first and further
``Diverged`` blocks in files."""


class Diverged(Record, frozen=True, tag="diverged"):
    """A validator holds a wrong ``block`` that the fault ``diverge`` explains. Its next record,
    ``Executed`` or ``Installed``, is of the ``correct`` one. For subscribers only."""

    block: Block
    correct: Block
    error: Posting | None
    """The miscalculation in this very block, which no receipt shows."""
    since: Sequence
    account: str
    """The height and the account of the ledger's first miscalculation."""


class Disqualified(Record, frozen=True, tag="disqualified"):
    """A diverged validator can't help to decide further blocks: it has stopped voting, or no block
    can follow without a checkpoint that it disputes. For subscribers only."""

    state: Inability | None
    """``MUTED`` or ``DISPUTING``; None once a fetched state or a new disk has ended that."""


class TimerExpired(Record, frozen=True, tag="timer"):
    """A timer fired at a node."""

    key: str


class Persisted(Record, frozen=True, tag="persisted"):
    """An fsync completed; ``records`` more records are durable at the node."""

    records: int


class Submitted(Record, frozen=True, tag="submitted"):
    """A client (``node``) signed a request and sends it for the first time."""

    number: int
    digest: Digest
    via: NodeId | msgspec.UnsetType = msgspec.UNSET
    """The request's own entry node, if its step names one."""


class Final(Record, frozen=True, tag="final"):
    """A request became final: its client (``node``) has f+1 equal replies."""

    number: int
    code: str
    latency_us: int
    """The time since the request's ``Submitted`` record."""
    result: bytes
    via: NodeId | msgspec.UnsetType = msgspec.UNSET
    """The entry node whose single reply the client has accepted, if it sends through one."""


class Routed(Record, frozen=True, tag="routed"):
    """A client (``node``) sends through the entry node ``via`` from now on."""

    via: NodeId


class Offered(Record, frozen=True, tag="offered"):
    """A request is handed to a client (``node``), which sends in order of ``ticket``."""

    ticket: int
    """The request's position among those offered to the client, from 1."""
    step: int | msgspec.UnsetType = msgspec.UNSET
    """The request's position in the plan, from 0. A step that is sent again has two requests."""
    planned_us: int | msgspec.UnsetType = msgspec.UNSET
    """The request's planned time, if it had to wait for earlier steps."""
    waited_for: int | msgspec.UnsetType = msgspec.UNSET
    """The position of the last step that it waited for."""
    is_probe: bool | msgspec.UnsetType = msgspec.UNSET
    """Set for the NOOP with which a central bank tests the network; it is no user's request."""
    cleans_up: int | msgspec.UnsetType = msgspec.UNSET
    """For the clean-up of a verb: the position of the step at which that verb failed."""


class Held(Record, frozen=True, tag="held"):
    """A planned transaction of the client ``node`` is due, but waits for earlier ones."""

    step: int
    """The step's position in the plan."""
    waited_for: int | msgspec.UnsetType = msgspec.UNSET
    """The position of the step that blocks it now."""


class Awaited(Record, frozen=True, tag="awaited"):
    """The client ``node`` is or was unresponsive, but its step is not skipped: later steps can't do
    without it, or none waited for it."""

    step: int
    """The step's position in the plan."""


class Deferred(Record, frozen=True, tag="deferred"):
    """Later planned transactions stop waiting for this one, because the client ``node`` is
    unresponsive. The transaction is that client's, or depends on one of that client's."""

    step: int
    """The step's position in the plan."""


class Dropped(Record, frozen=True, tag="dropped"):
    """A verb or a random trade has ended, so the client ``node`` will not get this step, or its
    result is ignored."""

    step: int | msgspec.UnsetType
    """The step's position in the plan; unset for a verb that a test has added."""
    code: str
    """Why the verb ended: a refusal's code, a client's reason for giving up, or REPEAT. With
    NEEDLESS, the verb goes on; the vote of a withdrawn admission has that code too."""
    is_cause: bool = False
    """Whether the verb ended here: by its deadline, a taken reference or a failed onboarding."""


class SeatDecided(Record, frozen=True, tag="seat"):
    """An ``admit``, ``expel`` or ``revoke`` of the client ``node`` has taken effect, or an
    ``admit`` has ended without a seat."""

    step: int | msgspec.UnsetType
    """The position of its last step in the plan; unset for a verb that a test has added."""
    seat: Seat


class LaneEnded(Record, frozen=True, tag="lane-ended"):
    """A ``move`` to the custodian ``node`` has ended for one customer."""

    step: int | msgspec.UnsetType
    """The position of that customer's first step; unset for a verb that a test has added."""
    leftovers: tuple[Leftover, ...]


class AccessChanged(Record, frozen=True, tag="access"):
    """An ``admit`` lets ``node`` follow the chain as a candidate, or has ended. A node that has or
    had a seat, or is an observer, may follow the chain in any case."""

    granted: bool


class Refused(Record, frozen=True, tag="refused"):
    """A request of a client (``node``) will never get a result. ``reason`` is one of:

    - queue-full: the client's queue had no space;
    - window-passed: the ledger no longer stores the result;
    - disk-lost: the client lost its record of the request, which may still have executed;
    - abandoned: an operator gave up the request, which may still have executed;
    - not-recorded: the request was executed, but the client's trace ends before a result.
    """

    ticket: int
    """The request's ticket; 0 if only ``number`` identifies it."""
    number: int
    """The request number; 0 if it was never sent."""
    reason: str


class Proven(Record, frozen=True, tag="proven"):
    """A light observer (``node``) verified a proof for height ``sequence``.

    ``what`` is blocks (``digest`` is the header's hash, ``amounts`` how many were proven and how
    many skipped), receipt (of ``account``; ``digest`` is its own), or balance (of ``asset`` in
    ``account``; ``amounts`` are what is free, reserved and frozen, and any pledged amount).
    """

    what: str
    sequence: Sequence
    digest: Digest = b""
    account: str = ""
    asset: str = ""
    amounts: tuple[int, ...] = ()

    @property
    def subject(self) -> tuple[object, ...]:
        """A key that is equal for repeated proofs of one fact."""
        if self.what == "receipt":
            return (self.digest,)
        return self.sequence, self.account, self.asset


class FaultChanged(Record, frozen=True, tag="fault"):
    """Fault ``index`` of the scenario began or ended."""

    index: int
    kind: str
    active: bool
    nodes: tuple[NodeId, ...] = ()


class FaultTouched(Record, frozen=True, tag="touched"):
    """The effects of fault ``index`` since ``since_us``. Sent to subscribers only, when the fault
    ends, and again at the end of the run if there were more."""

    index: int
    kind: str
    since_us: int | None
    """When the fault started; None if it never did."""
    touched: dict[str, int]
    """Counts of effects by kind (``nodes.touched``)."""
    nothing: str = ""
    """The reason why the fault had no effect."""
    deeds: tuple[Deeds, ...] = ()
    """The number and times of the acts of each validator that the fault made Byzantine."""


class NodeChanged(Record, frozen=True, tag="node"):
    """A node's process came up or went down: up, down, paused, resumed."""

    state: str


class Moved(Record, frozen=True, tag="moved"):
    """A node has switched to its other site, in ``city``, and is about to boot there."""

    city: str
    faults: tuple[int, ...] = ()
    """The indexes of the active faults that apply to the node at that site."""


class VotesLost(Record, frozen=True, tag="votes-lost"):
    """A node boots from a disk whose vote log a fault damaged or erased. For subscribers only."""


class KeyReplaced(Record, frozen=True, tag="key-replaced"):
    """A validator is about to boot with an empty disk and only a new key. For subscribers only."""

    public_key: bytes


class Recovered(Record, frozen=True, tag="recovered"):
    """The state that a validator has rebuilt from its disk. For subscribers only."""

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
    """A replica's commitments before a crash and after the next boot. For subscribers only."""

    before: Promises
    after: Promises


class Inconsistent(Record, frozen=True, tag="inconsistent"):
    """A replica breaks one of its protocol's invariants. For subscribers only."""

    what: str


class Claimed(Record, frozen=True, tag="claimed"):
    """A value that a node's protocol stated (a claim) took effect. For subscribers only."""

    claim: Claim


class InvariantTested(Record, frozen=True, tag="invariant"):
    """A ``Node`` class's invariant was tested after an event at ``node``. For subscribers only."""

    violation: str
    """The author's message; empty if the invariant held."""


class Accused(Record, frozen=True, tag="accused"):
    """``node`` reports provable misbehaviour of ``culprit``."""

    culprit: NodeId
    kind: str
    evidence: Misbehaviour | None = None


class Proposed(Record, frozen=True, tag="proposed"):
    """A Byzantine validator sent a proposal of its own. For subscribers only."""

    proposal: Proposal


class CertificatesShown(Record, frozen=True, tag="certificates"):
    """The prepared certificates in a VIEW-CHANGE that a validator sent. For subscribers only."""

    epoch: int
    view: View
    stable: Sequence
    prepared: tuple[tuple[Sequence, View], ...]
    """(sequence, view) of each certificate."""


class Certified(Record, frozen=True, tag="certified"):
    """The signatures that made a checkpoint stable at a node. For subscribers only."""

    checkpoint: CertifiedState


class Sent(Record, frozen=True, tag="sent"):
    """A message leaves the node for the network, its own or another's: once per send or broadcast,
    after its ``Signed`` record. For subscribers alone."""

    to: tuple[NodeId, ...]
    message: Message


class Arrived(Record, frozen=True, tag="arrived"):
    """The node starts to process a message, after any wait for its CPU. For subscribers only."""

    message: Message
    clock_us: int = 0
    written: int = 0
    """Disk writes that the node has started so far."""
    durable: int = 0
    """Disk writes that an fsync has covered so far."""


class Handled(Record, frozen=True, tag="handled"):
    """A validator handled an event, before any Byzantine behaviour changed its effects. For
    subscribers only, and only for those that subscribe before the run is built."""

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
        return self.node + "'" * self.is_twin


class Withheld(Record, frozen=True, tag="withheld"):
    """A record of the node is buffered until its fsync. Buffered records are emitted in order, or
    discarded by a crash. For subscribers only."""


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
    """The impairments that active faults cause from now on. For subscribers only."""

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
    by_fault: dict[int, tuple[tuple[NodeId, NodeId], ...]] = {}
    """The links on which each fault acts, by its index; only for faults that select a client."""
    filtered: tuple[tuple[NodeId, NodeId], ...] = ()
    """Links of clients on which every request or reply is dropped or corrupted."""
    degraded: tuple[tuple[NodeId, NodeId], ...] = ()
    """Links on which a fault that selects their client may lose or delay requests or replies."""
    shared: tuple[int, int] = (0, 0)
    """``latency_us`` and ``loss_ppm`` without the links of clients that the faults select."""
    dropped: tuple[tuple[tuple[str, ...], tuple[tuple[NodeId, NodeId], ...]], ...] = ()
    """(message types, links) wherever every message of these types is dropped, or held until
    the fault ends; none means all."""
    selective: tuple[tuple[NodeId, NodeId, tuple[str, ...]], ...] = ()
    """(sender, receiver, message types) of the ``lines`` that are reliable for all other types."""
    losses: tuple[tuple[int, tuple[str, ...], tuple[tuple[NodeId, NodeId], ...]], ...] = ()
    """(fault's index, message types, links) wherever a fault stops every message of these types,
    if only while it flaps; none means all."""

    def dead(self) -> frozenset[tuple[NodeId, NodeId]]:
        """The links that are cut, or on which every message is dropped."""
        return frozenset(self.cut).union(*(links for types, links in self.dropped if not types))

    def dead_at(self, at_us: int) -> frozenset[tuple[NodeId, NodeId]]:
        """The dead links, and the flapping ones that are down at a time."""
        return self.dead().union(*(each.links for each in self.flapping if each.is_down(at_us)))


Queue = Literal["cpu", "requests", "link", "downlink", "disk"]
"""``requests`` is the CPU's low-priority queue for messages from clients."""
DELAY_RESOLUTION = 128
"""Delays below the shortest configured time-out divided by this are not recorded."""


class Delayed(Record, frozen=True, tag="delayed"):
    """Between the two times, work in one of the node's queues is delayed by up to ``delay_us``.
    Without a node, the delay is that of messages on some ordered link, which wait for a
    retransmission or for earlier messages. For subscribers only."""

    queue: Queue
    since_us: int
    until_us: int
    delay_us: int


class Lost(Record, frozen=True, tag="lost"):
    """A message was dropped by ``network.loss`` or a full queue. Sent to subscribers only."""

    share_ppm: int
    """The share of all messages so far that was lost in this way."""


class Violation(Record, frozen=True, tag="violation"):
    """A check found a broken property."""

    check: str
    detail: str


class MessageMoved(Record, frozen=True, tag="message"):
    """A message was sent, delivered or dropped (``what``); only if messages are traced."""

    what: str
    type: str
    peer: NodeId
    view: View
    sequence: Sequence
    size: int
    cause: str = ""
    flight: int = 0
    """Identifies one send to one receiver, including its duplicates; 0 if there was no link."""
    message: Message | None = None
    """The message itself, for subscribers; left out of files."""
    data: str = ""
    """In files: the beginning of an external protocol's message, as JSON text."""


class Worked(Record, frozen=True, tag="work"):
    """A node's CPU starts work of ``busy_us``, barring a crash or pause. With several cores, that
    is the time if all were busy. For subscribers only."""

    busy_us: int
    signatures: int
    verifications: int
    transactions: int


class Skipped(Record, frozen=True, tag="skipped"):
    """The time since ``since_us`` was idle, and its timers and messages were not simulated. If
    ``node`` names a client, only its retransmissions were left out."""

    since_us: int


class Agreed(Record, frozen=True, tag="agreed"):
    """All validators vote for the empty block ``sequence``, but the votes are not simulated and
    have no ``Signed`` records. For subscribers only."""

    sequence: int


class Repeated(Record, frozen=True, tag="repeated"):
    """In the skipped time since ``since_us``, the messages and work of ``records`` would have
    occurred ``times`` times. For subscribers to those record types only."""

    since_us: int
    times: int
    records: tuple[MessageMoved | Worked, ...]


_Milestone = (
    Signed
    | Reached
    | Executed
    | Installed
    | TimerExpired
    | Persisted
    | Submitted
    | Final
    | Proven
    | FaultChanged
    | NodeChanged
    | Moved
    | Accused
)
_Note = (
    Offered
    | Held
    | Awaited
    | Deferred
    | Dropped
    | SeatDecided
    | LaneEnded
    | AccessChanged
    | Refused
    | Violation
    | Skipped
    | Routed
)
AnyRecord = _Milestone | _Note | MessageMoved

MILESTONES: tuple[type[Record], ...] = get_args(_Milestone)
"""The record types that the run digest covers."""
NOTES: tuple[type[Record], ...] = get_args(_Note)
"""The record types that are written to the trace but not hashed."""
