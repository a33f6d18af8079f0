"""The events that the dispatcher receives, and the effects that it returns.

The dispatcher decides when each *step* (planned transaction) is handed to its client. A *verb* is a
scenario's action of several steps. Some events and effects are trace records.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Literal

import msgspec

from chainsim.simulation.dispatch.steps import DispatchStep
from chainsim.simulation.dispatch.verb_run import VerbRun
from chainsim.trace import records
from consensus.types import Digest, NodeId
from nodes.block import Block
from nodes.ledger.plain_payments import PlainPayment

Timer = Literal[
    "examine", "patience", "extension", "resume", "reply", "cut-off", "verb", "deadline",
    "catch-up", "probe", "grace",
]  # fmt: skip
"""The purpose of an alarm:

- ``examine``: send the next step that no longer has to wait.
- ``patience``: look for unresponsive clients.
- ``extension``: review the auctions and offers whose close is held back.
- ``resume``: review the steps that wait for other clients to come back.
- ``reply``: stop waiting for the reply to a step whose success a block shows.
- ``cut-off``: end the day's wait for late payments.
- ``verb``: review a verb's step that is outside the plan's order.
- ``deadline``: end the waits of overdue verbs.
- ``catch-up``: look for new nodes that have not caught up.
- ``probe``: have a step's client send an empty transaction, to get a new block.
- ``grace``: end a purchase's wait for the money to pay with.
"""


class Due(msgspec.Struct, frozen=True, gc=False):
    """The planned time of a step has come. Steps must become due in the order of the plan."""

    at_us: int
    step: DispatchStep


class Conditions(msgspec.Struct, frozen=True):
    """The state of the network from now on (``chainsim.trace.availability``)."""

    at_us: int
    can_serve: bool
    """False in an outage of the whole service: no quorum works, or it can answer no client."""
    impaired: frozenset[NodeId] = frozenset()
    """The clients whose own process or links a fault affects, so that their waits show no
    outage."""
    offline: frozenset[NodeId] = frozenset()
    """The clients that can get no request to a quorum; all of them if there is none."""
    censored: frozenset[NodeId] = frozenset()
    """The clients that wait only for requests which more than f validators keep out."""
    doubts_receipts: bool = False
    """Whether a node has been Byzantine, so that a client's result may be false."""


class Appended(msgspec.Struct, frozen=True):
    """The ledger has a new block, which every participant can read."""

    at_us: int
    block: Block
    is_full: bool = False
    """Whether it reached a size limit, and so may have left requests waiting."""


class EpochEntered(msgspec.Struct, frozen=True):
    """A node has the state of block ``height``, and follows the validators that it names."""

    at_us: int
    node: NodeId
    height: int


class Followed(msgspec.Struct, frozen=True, gc=False):
    """A candidate, a node that is to become a validator, has reached block ``height``."""

    at_us: int
    node: NodeId
    height: int


class Netted(msgspec.Struct):
    """Takes the place of ``Appended`` in a screened run, which settles payments without blocks."""

    at_us: int
    codes: Mapping[Digest, str]
    """The results of the requests that the dispatcher has sent."""
    is_full: bool
    positions: Mapping[str, int | None] = {}
    """The positions in the plan of the payments that arrived, by id; None if unordered."""
    settled: Sequence[PlainPayment] = ()


class Alarm(msgspec.Struct, frozen=True):
    """A timer: returned as an effect, and handed back to the dispatcher as an event at
    ``at_us``."""

    at_us: int
    timer: Timer
    step: DispatchStep | None = None


class Submit(msgspec.Struct, frozen=True, gc=False):
    """Hand a transaction to a client. One event causes at most one such effect."""

    client: NodeId
    operation: bytes
    cosigners: tuple[str, ...]
    via: NodeId = ""


class Withheld(msgspec.Struct, frozen=True):
    """A step stays unsent because its client is offline, so no message meets the fault."""

    client: NodeId


Answer = records.Submitted | records.Final | records.Refused
"""A client has signed a submission, has its result, or has given it up."""
Note = (
    records.Offered
    | records.Held
    | records.Deferred
    | records.Awaited
    | records.Dropped
    | records.SeatDecided
    | records.LaneEnded
    | records.AccessChanged
)
"""A record to add to the trace. ``AccessChanged`` is also an order to the validators' operators."""

Event = Due | Answer | Conditions | Appended | EpochEntered | Followed | Netted | Alarm
Effect = Submit | Alarm | Withheld | VerbRun | Note
"""A ``VerbRun`` reports that a verb has begun or ended, or that its clean-up has."""
