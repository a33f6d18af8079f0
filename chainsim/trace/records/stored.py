"""The records that a trace file can hold, and the base class of all records.

A run's *trace* is the sequence of these records, and its *digest* is a hash of the main ones
(``MILESTONES``). Several records describe the *plan*, the scenario's list of transactions. Each
planned transaction is a *step*, and a *verb* is an action of several steps, such as ``pay``,
``admit`` (add a validator) or ``move`` (take customers to another custodian).
"""

from typing import get_args

import msgspec

from consensus.messages import Message
from consensus.misbehaviour import Misbehaviour
from consensus.types import Digest, NodeId, Sequence, View
from nodes.block import Block, Header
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
"""The event of a ``Reached`` record when the fault ``change-view`` makes a validator ask for a new
view. The simulator records it, so that the checks need not trust the replica's stated cause. If
``fire-timer`` has that effect, it is recorded too, with the timer's key as its ``cause``."""


class Reached(Record, frozen=True, tag="reached"):
    """A validator reached a protocol step, and has it durably on disk: prepared, committed,
    checkpoint-stable, new-view-entered and so on."""

    event: str
    view: View
    sequence: Sequence
    digest: Digest
    cause: str = ""


class Executed(Record, frozen=True, tag="executed"):
    """A validator executed a block, and has its log durably on disk. ``block`` is
    shared, and left out of files and digest."""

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
"""The events of the ``Reached`` records that store the hash of a miscalculated block: one for a
validator's first such block, and one for its later ones."""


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
    """A request became final: its client (``node``) has f+1 equal replies, and the receipt's
    ``code``."""

    number: int
    code: str
    latency_us: int
    """The time since the request's record ``submitted``."""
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
    """An ``admit``, ``expel``, ``revoke`` or ``configure`` of the client ``node`` has taken effect,
    or an ``admit`` has ended without a seat."""

    step: int | msgspec.UnsetType
    """The position of its last step in the plan; unset for a verb that a test has added."""
    seat: Seat
    """What became of the party's place among the validators: ``taken``, ``unused`` (its node has
    not caught up), ``lost``, ``kept`` (despite the verb), ``untouched`` (only a certificate lapsed)
    or ``none``."""


class LaneEnded(Record, frozen=True, tag="lane-ended"):
    """A ``move`` to the custodian ``node`` has ended for one customer."""

    step: int | msgspec.UnsetType
    """The position of that customer's first step; unset for a verb that a test has added."""
    leftovers: tuple[Leftover, ...]
    """What stayed behind. Each entry has an old ``account``, an ``asset``, an ``amount``, a
    ``kind`` (``free``, ``reserved``, ``frozen`` or ``coupon``), and the result of its transfer as
    ``code``."""


class AccessChanged(Record, frozen=True, tag="access"):
    """An ``admit`` lets ``node`` follow the chain as a candidate, or has ended. A node that has or
    had a seat, or is an observer, may follow the chain in any case."""

    granted: bool


class Refused(Record, frozen=True, tag="refused"):
    """A request of a client (``node``) will never get a result.

    The ``reason`` is ``queue-full`` (the client's queue had no space), ``window-passed`` (the
    ledger no longer stores the result), ``disk-lost`` (the client lost its record of the request),
    ``key-replaced`` (KEY_RECOVER gave its party another key), ``abandoned`` (an operator gave it
    up) or ``not-recorded`` (it was executed, but the client's trace ends before a result). A
    request that was lost or given up may still have executed.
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


class NodeChanged(Record, frozen=True, tag="node"):
    """A node's process came up or went down: up, down, paused, resumed."""

    state: str


class Moved(Record, frozen=True, tag="moved"):
    """A node has switched to its other site, in ``city``, and is about to boot there."""

    city: str
    faults: tuple[int, ...] = ()
    """The indexes of the active faults that apply to the node at that site."""


class Accused(Record, frozen=True, tag="accused"):
    """``node`` reports provable misbehaviour of ``culprit``."""

    culprit: NodeId
    kind: str
    evidence: Misbehaviour | None = None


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


class Skipped(Record, frozen=True, tag="skipped"):
    """The time since ``since_us`` was idle, and its timers and messages were not simulated. If
    ``node`` names a client, only its retransmissions were left out."""

    since_us: int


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
