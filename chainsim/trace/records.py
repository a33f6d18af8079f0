"""The records that a run leaves (``chainsim/trace/recorder.py`` takes them).

Everything that watches (checks, summary, dashboard, report) consumes these records and
nothing else, so watching can't change a run (law 4). Records come in execution order;
``at_us`` is virtual time.
"""

from __future__ import annotations

from typing import Literal, get_args

import msgspec

from consensus.messages import Message, Proposal
from consensus.misbehaviour import Misbehaviour
from consensus.types import Digest, NodeId, Sequence, View
from nodes.block import Block, Header


class Record(msgspec.Struct, frozen=True, tag_field="record"):
    """Base: when, and at which node (empty for the world's own)."""

    at_us: int
    node: NodeId


class Signed(Record, frozen=True, tag="signed"):
    """An own signed message left the node for the network (once per send or broadcast)."""

    type: str
    epoch: int
    view: View
    sequence: Sequence
    digest: Digest
    """The digest voted for; of other types the digest of the message."""


class Reached(Record, frozen=True, tag="reached"):
    """A ``Milestone`` effect: prepared, committed, new-view-entered and so on."""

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
    """A validator took over the state after block ``sequence`` instead of executing up to it:
    fetched from others, or (``replayed``) its own, from its disk. The roots are those of what it
    holds. ``header`` is shared, and left out of files and digest."""

    sequence: Sequence
    header_hash: Digest
    state_root: Digest
    reply_root: Digest
    replayed: bool
    header: Header | None = None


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


class Final(Record, frozen=True, tag="final"):
    """A client (``node``) holds f+1 equal replies."""

    number: int
    code: str
    latency_us: int
    """Since ``Submitted``."""
    result: bytes


class Offered(Record, frozen=True, tag="offered"):
    """The user of a client (``node``) wants something done: the moment that was planned for it.

    A client takes orders in this order, so its ``Submitted`` records come in that of ``ticket``.
    """

    ticket: int
    """The user's number of it, from 1."""


class Refused(Record, frozen=True, tag="refused"):
    """The user of a client (``node``) will have no result for what it wanted. ``reason``:

    - queue-full: the client has too much waiting already, and took no more;
    - window-passed: the ledger has forgotten what came of it;
    - disk-lost: the client has forgotten that it sent it. It may have taken effect all the same;
    - abandoned: an operator gave it up, likewise.
    """

    ticket: int
    """0: told by ``number`` alone."""
    number: int
    """Of the request; 0: it was never sent."""
    reason: str


class Proven(Record, frozen=True, tag="proven"):
    """A light observer (``node``) has had something proven, after block ``sequence``.

    ``what`` is blocks (``digest`` is the header's hash, ``amounts`` how many were proven and how
    many skipped), receipt (of ``account``; ``digest`` is its own), or balance (of ``asset`` in
    ``account``; ``amounts`` are what is free, reserved and frozen).
    """

    what: str
    sequence: Sequence
    digest: Digest = b""
    account: str = ""
    asset: str = ""
    amounts: tuple[int, ...] = ()

    @property
    def subject(self) -> tuple[object, ...]:
        """What it is about: equal in two records if the observer was shown one thing twice."""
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
    """What fault ``index`` has done to the run since it began at ``since_us``: told when it ends,
    and again when the run is over, if more has come of it by then. For subscribers alone."""

    index: int
    kind: str
    since_us: int | None
    """None: it never began."""
    touched: dict[str, int]
    """How much of what (``nodes.touched``); empty: it did nothing."""
    nothing: str = ""
    """Why it did nothing."""


class NodeChanged(Record, frozen=True, tag="node"):
    """A node's process came up or went down: up, down, paused, resumed."""

    state: str


class Accused(Record, frozen=True, tag="accused"):
    """``node`` reports provable misbehaviour of ``culprit``."""

    culprit: NodeId
    kind: str
    evidence: Misbehaviour | None = None


class Proposed(Record, frozen=True, tag="proposed"):
    """A hostile validator's own proposal leaves, as somebody is told it. For subscribers alone:
    its ``Signed`` record is beside it."""

    proposal: Proposal


class CertificatesShown(Record, frozen=True, tag="certificates"):
    """A validator's VIEW-CHANGE leaves: what it says was prepared. Its ``Signed`` record, just
    before, puts all of it under the run's digest; this one is in no file."""

    epoch: int
    view: View
    """That it is for."""
    stable: Sequence
    prepared: tuple[tuple[Sequence, View], ...]
    """(sequence, view) of each certificate."""


class Sent(Record, frozen=True, tag="sent"):
    """A message leaves the node for the network, its own or another's: once per send or broadcast,
    after its ``Signed`` record. For subscribers alone."""

    to: tuple[NodeId, ...]
    message: Message


class Arrived(Record, frozen=True, tag="arrived"):
    """The node starts to process a message, after any wait for its CPU. For subscribers only."""

    message: Message
    clock_us: int = 0
    """The reading of the node's clock."""
    written: int = 0
    """Disk writes that the node has started so far."""
    durable: int = 0
    """Disk writes that an fsync has covered so far."""


class Withheld(Record, frozen=True, tag="withheld"):
    """Something of the node happened now, whose record waits until a power cut can't undo it: the
    oldest that waits is told next; what a crash undoes is never told. For subscribers alone."""


class Hindered(Record, frozen=True, tag="hindered"):
    """What active faults hold from now on; all empty once they healed. For subscribers alone."""

    machines: tuple[NodeId, ...]
    """Nodes whose CPU or disk is slowed down."""
    lines: tuple[tuple[NodeId, NodeId], ...]
    """(sender, receiver) of lines that can't be relied on."""
    latency_us: int
    """The longest that faults make any other line take; 0: as usual."""
    loss_ppm: int
    """The most that faults make any other line lose."""
    cut: tuple[tuple[NodeId, NodeId], ...] = ()
    """Links that carry nothing at all, even if no message has tried them yet."""


Queue = Literal["cpu", "requests", "link", "disk"]
"""``requests`` is the CPU's low-priority queue for messages from clients."""
DELAY_RESOLUTION = 128
"""Delays below the shortest configured time-out divided by this are not recorded."""


class Delayed(Record, frozen=True, tag="delayed"):
    """Work in a queue of the node between the two times waits or runs for up to ``delay_us``.
    Sent to subscribers only."""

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
    """Only with messages traced: ``what`` is sent, delivered or dropped."""

    what: str
    type: str
    peer: NodeId
    view: View
    sequence: Sequence
    size: int
    cause: str = ""
    flight: int = 0
    """Names one sending to one receiver: it is sent once, and each of its copies is delivered or
    dropped under the same number. 0 of what had no line to go over."""
    message: Message | None = None
    """What moved, for those who listen: shared, and left out of files."""


class Worked(Record, frozen=True, tag="work"):
    """A node's CPU is busy from now on. Only for those who listen: neither in files nor in the
    digest. (A process that dies or stands still meanwhile doesn't get that far.)"""

    busy_us: int
    signatures: int
    verifications: int
    transactions: int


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
    | Accused
)
_Note = Offered | Refused | Violation
AnyRecord = _Milestone | _Note | MessageMoved

MILESTONES: tuple[type[Record], ...] = get_args(_Milestone)
"""What the digest is taken over (law 3)."""
NOTES: tuple[type[Record], ...] = get_args(_Note)
"""In files, and not in the digest: what is known of a run beyond what its nodes did."""
