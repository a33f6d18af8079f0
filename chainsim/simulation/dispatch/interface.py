"""The events that the dispatcher receives, and the effects that it returns.

The dispatcher decides when each *step* (planned transaction) is handed to its client. It does no
I/O: the simulator or a real run feeds it an ``Event``, and carries out each ``Effect`` that it
returns. A *verb* is a scenario's action of several steps, such as a sale. Some events and effects
are plain trace records.
"""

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
    "catch-up", "probe", "grace", "lockout",
]  # fmt: skip
"""What the dispatcher does when an ``Alarm`` fires:

- ``examine``: send the next step that no longer has to wait.
- ``lockout``: give up a request that was signed with a replaced key.
- ``patience``: look for clients that have had no result for too long.
- ``extension``: decide whether a sale whose close was postponed for missing bids can close.
- ``resume``: retry the steps that wait for an offline client to come back.
- ``reply``: stop waiting for the client's reply, since a block shows that the step succeeded.
- ``cut-off``: stop holding the business day open for late payments.
- ``verb``: retry a verb's step that is sent independently of the other planned steps.
- ``deadline``: stop waiting in verbs that are past their deadline.
- ``catch-up``: look for future validators that have not caught up with the chain.
- ``probe``: have a step's client send an empty transaction, to get a new block.
- ``grace``: stop waiting for the money that a purchase needs.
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
    """The clients whose own process or links a fault affects. If one of these gets no answer, the
    network need not be down."""
    offline: frozenset[NodeId] = frozenset()
    """The clients that can get no request to a quorum; all of them if there is none."""
    censored: frozenset[NodeId] = frozenset()
    """The clients whose open requests are all being censored by more than f validators."""
    doubts_receipts: bool = False
    """Whether a node has been Byzantine, so that a client's result may be false."""


class Appended(msgspec.Struct, frozen=True):
    """The ledger has a new block, which every participant can read."""

    at_us: int
    block: Block
    is_full: bool = False
    """Whether it reached a size limit, and so may have left requests waiting."""


class EpochEntered(msgspec.Struct, frozen=True):
    """A node has reached block ``height``, and uses the validator set that is valid after it."""

    at_us: int
    node: NodeId
    height: int


class Followed(msgspec.Struct, frozen=True, gc=False):
    """A candidate, a node that is to become a validator, has reached block ``height``."""

    at_us: int
    node: NodeId
    height: int


class Netted(msgspec.Struct):
    """Replaces ``Appended`` in a stress test's fast runs, which settle payments without blocks."""

    at_us: int
    codes: Mapping[Digest, str]
    """The results of the requests that the dispatcher has sent."""
    is_full: bool
    positions: Mapping[str, int | None] = {}
    """Id of each payment that arrived -> its position in the plan; None if it waits for no step."""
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


class GiveUp(msgspec.Struct, frozen=True):
    """Tell a client to give up its request ``number``, because the party's key was replaced."""

    client: NodeId
    number: int


class Withheld(msgspec.Struct, frozen=True):
    """A step is not sent, because its client is offline. The run notes that the fault had an
    effect, although it dropped no message."""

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
"""A record for the trace. ``AccessChanged`` also tells validators to admit or drop a new node."""

Event = Due | Answer | Conditions | Appended | EpochEntered | Followed | Netted | Alarm
Effect = Submit | GiveUp | Alarm | Withheld | VerbRun | Note
"""A ``VerbRun`` reports the start or end of a verb, or of the clean-up after it."""
