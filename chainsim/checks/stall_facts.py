"""The data types of the report on a *stall*: a run that made no progress for too long.

For a built-in protocol, the liveness check can name the cause. It can't interpret the messages of
other (*opaque*) protocols, such as a user's own, so it reports what it observed instead: timers,
messages and faults. ``StallFacts`` is the root of that report, which appears in ``--json``.

A *claim* is a value that such a protocol reports to the checks, such as its vote. A *token* is a
string that stands for a batch of requests. A *working* validator is honest and running. Times are
virtual microseconds, and *recent* means from ``StallFacts.recent_us`` on.
"""

from typing import Literal

from msgspec import Struct

from consensus.types import NodeId, Sequence, View

Nodes = tuple[NodeId, ...]
TimerState = Literal["firing", "postponed", "renewed", "pending", "fired", "cancelled", "lost"]
Trend = Literal["constant", "growing", "varying"]


class Section(Struct, frozen=True):
    """A part of the report as text: a heading and its sentences."""

    title: str
    lines: tuple[str, ...]


class FaultPeriod(Struct, frozen=True):
    """A period in which fault ``index`` was active; ``until_us`` is None if it still is."""

    index: int
    kind: str
    behaviour: str
    nodes: Nodes
    from_us: int
    until_us: int | None = None


class ByzantineActs(Struct, frozen=True):
    """The messages of one kind that a Byzantine validator altered or replayed. ``last`` describes
    the latest such act. ``kind`` and ``receivers`` are empty for acts that send nothing."""

    node: NodeId
    kind: str
    receivers: Nodes
    count: int
    first_us: int
    last_us: int
    last: str


class TimerFacts(Struct, frozen=True, kw_only=True):
    """One timer of a validator. Timers whose names differ only in numbers count as one."""

    name: str
    state: TimerState
    """``firing``: it expired recently. ``postponed``: it keeps being restarted, in the same view
    and height. ``renewed``: the same, but view or height changes. ``pending``: it is simply
    running. A timer that is over has ``fired``, was ``cancelled``, or was ``lost`` in a restart."""
    is_pending: bool
    at_us: int
    """When a running timer is due, or when any other ended."""
    set_us: int | None
    """When it was last set; None if that is unknown."""
    trigger: str = ""
    """The event on which the timer was most often set again, or on which it was cancelled."""
    sender: NodeId = ""
    """The sender of the message ``trigger``, if it was always the same."""
    lengths_us: tuple[int, ...] = ()
    """The shortest and longest recent length, or else the last one; empty if unknown."""
    trend: Trend = "constant"


class NodeFacts(Struct, frozen=True, kw_only=True):
    """The state of a working validator."""

    node: NodeId
    height: Sequence
    view: View
    leader: NodeId
    """The last leader that the validator named; empty if it named none."""
    restarts_us: tuple[int, ...]
    claims: tuple[tuple[str, str], ...] = ()
    """(key, JSON value) of its last claim for each prefix of keys, such as ``vote/…``."""
    timers: tuple[TimerFacts, ...] = ()


class LastMessage(Struct, frozen=True):
    """The last message of one kind that a validator sent, to one peer or several at once."""

    sender: NodeId
    at_us: int
    view: View
    sequence: Sequence
    missed: Nodes
    """The receivers at which the message has not arrived."""
    content: str
    """An abbreviation of its data."""


class OngoingKind(Struct, frozen=True, kw_only=True):
    """A kind of message that is still being sent. Honest and Byzantine senders are listed apart."""

    kind: str
    is_byzantine: bool
    senders: Nodes
    receivers: Nodes
    count: int
    """The number of recent messages, counted once for each receiver."""
    answered: int
    """The number of those messages to which the receiver reacted by sending something."""
    answered_us: int | None
    """When the last message that got a reaction arrived, even if not recently; None if none did."""
    is_one_way: bool
    """Whether none got a reaction, although most working validators sent this kind while the
    network was still making progress."""
    is_repeated: bool
    """Whether most of these messages equal an earlier one on the same link."""
    reactions: tuple[tuple[NodeId, tuple[str, ...]], ...]
    """For each working validator that received some: the usual kinds that it sent in response."""
    lapsed: tuple[tuple[NodeId, int | None], ...]
    """The validators that have stopped sending this kind while most others still send it, each with
    the time of its last such message."""
    last: tuple[LastMessage, ...]
    """The last message of each sender, the latest first."""


class StoppedKind(Struct, frozen=True):
    """A kind of message that no honest validator has sent recently."""

    kind: str
    last: tuple[LastMessage, ...]
    """The last message of each honest sender, the latest first."""


class Conflict(Struct, frozen=True):
    """A claim, such as a vote, on which validators differ; each value lists who claimed it."""

    key: str
    values: tuple[tuple[str, Nodes], ...]


class RequestFacts(Struct, frozen=True):
    """How far the overdue request got in an external protocol. If no block was decided recently,
    this covers all undecided requests."""

    count: int
    submitted_to: Nodes
    carried_by: tuple[tuple[str, Nodes, int], ...] | None
    """(kind, senders, last time) of the messages that contained these requests' tokens. None if
    the protocol's messages show no tokens at all."""


class StallFacts(Struct, frozen=True, kw_only=True):
    """Everything that was observed between the last progress and ``Stall.seen_us``."""

    height: Sequence
    decided_us: int
    """When the highest block, ``height``, was first decided."""
    from_us: int
    """When the stuck validator's last block was decided. For a client: ``decided_us``, or
    the submission of its request if that was earlier."""
    recent_us: int
    """The start of the last three quarters of the wait, or ``observed_us`` if that is later."""
    observed_us: int
    """Messages, timers and claims before this time are unknown."""
    quorum: int
    faults: tuple[FaultPeriod, ...]
    nodes: tuple[NodeFacts, ...]
    byzantine: Nodes
    """The validators that don't count as honest, even while none of their faults is active."""
    loss_ppm: int
    mostly_copies: bool
    """Whether blocks are still decided, and most of their requests had been decided before."""
    acts: tuple[ByzantineActs, ...] = ()
    leaders: Nodes = ()
    """The validators that recently became leader."""
    ongoing: tuple[OngoingKind, ...] = ()
    stopped: tuple[StoppedKind, ...] = ()
    conflicts: tuple[Conflict, ...] = ()
    request: RequestFacts | None = None
    delay_us: tuple[int, int] | None = None
    """The median and the longest time from sending a recent message to handling it."""
    sync_us: int = 0
    """The longest recent wait of a working validator for its disk."""
