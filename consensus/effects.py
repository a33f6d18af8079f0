"""Effects: the actions that a node asks its host to perform, in order.

A node does no input or output itself. It returns effects, and its *host* (the simulator or a real
process) carries them out. The order matters: if a vote left before the record of it was on disk,
the node could forget the vote in a crash and then contradict it.

So a host keeps one queue of effects per node, across events:

- ``Persist`` and ``Compact`` write at once. One fsync covers all that was written before it starts.
- ``Send``, ``Broadcast`` and ``Claim`` wait until every ``Persist`` before them is durable.
- Timers are set at once, and input goes on being handled during an fsync.
- A crash may fall between any two effects, and loses what was not synced.

``Deliver``, ``SupplyBlocks``, ``Settle`` and ``Install`` are addressed to the validator that wraps
the replica and owns the ledger. They never reach the host.
"""

from typing import Any, Literal

import msgspec

from consensus.claims import RULES, SCOPES, Rule, Scope, frozen, signers_of
from consensus.errors import InvalidClaim
from consensus.messages import Batch, Certificate, CertifiedState, Message
from consensus.misbehaviour import Misbehaviour
from consensus.types import Digest, NodeId, Sequence, View

TimerKey = tuple[str, ...]
"""Names a timer within its node: ``("status",)``, ``("new-view",)``."""

Area = Literal["log", "blocks"]
"""The two files of a validator's disk: its vote log, and its append-only chain of blocks."""


class Effect(msgspec.Struct, frozen=True):
    """Base class of the actions that a node asks its host to perform, such as sending."""


def timer_name(key: TimerKey | str) -> str:
    """A timer's key as text. A user's variant of a protocol may have a plain string as a key."""
    return key if isinstance(key, str) else ":".join(map(str, key))


class Send(Effect, frozen=True):
    """Send ``message`` to one node."""

    to: NodeId
    message: Message


class Broadcast(Effect, frozen=True):
    """Send ``message`` to each of ``to`` (never includes the sender)."""

    to: tuple[NodeId, ...]
    message: Message


class Persist(Effect, frozen=True):
    """Append ``record`` to a file of the node's disk; durable at the next fsync."""

    area: Area
    record: Any


class Compact(Effect, frozen=True):
    """Replace a file by ``records`` atomically; durable at the next fsync (rule 23)."""

    records: tuple[Any, ...]
    area: Area = "log"


class Buffer(Effect, frozen=True):
    """Announce a write that is buffered, and not synced until ``write`` follows as an effect. In a
    simulation, a torn write at a crash may still leave it on the disk."""

    write: Persist | Compact


class SetTimer(Effect, frozen=True):
    """(Re)arm the timer ``key`` to fire after ``delay_us`` of the node's local clock."""

    key: TimerKey
    delay_us: int


class AwaitSync(SetTimer, frozen=True):
    """Arm the timer ``key`` once all earlier writes are durable."""


class CancelTimer(Effect, frozen=True):
    """Disarm ``key``; no-op when it isn't armed."""

    key: TimerKey


class Deliver(Effect, frozen=True):
    """Execute ``batch`` as block ``sequence``; answered by ``events.Executed``, one at a time."""

    sequence: Sequence
    view: View
    batch: Batch
    certificate: Certificate


class SupplyBlocks(Effect, frozen=True):
    """Send blocks ``first`` to ``last`` from the block store to ``to`` as CertifiedBatch."""

    to: NodeId
    first: Sequence
    last: Sequence


class Settle(Effect, frozen=True):
    """Mark the state ``certified`` as stable, so earlier history may be pruned (rule 10).

    ``epochs`` are the final checkpoints of all earlier epochs, which prove it from genesis.
    ``leased`` are the heights from which lagging peers fetch a state or blocks, or 0 for a peer
    that has yet to choose one (rule 22).
    """

    certified: CertifiedState
    epochs: tuple[CertifiedState, ...]
    leased: tuple[Sequence, ...] = ()


class Install(Effect, frozen=True):
    """Replace the local state with the completely fetched one; answered by ``events.Installed``
    (rule 22). ``epochs`` is as in ``Settle``."""

    certified: CertifiedState
    epochs: tuple[CertifiedState, ...]


class Milestone(Effect, frozen=True):
    """Announces a protocol step; used only by traces, fault triggers and checks.

    ``event``: pre-prepare-accepted, prepared, committed, checkpoint-stable,
    view-change-started, new-view-entered, epoch-entered, halted, state-transfer-started,
    state-pieces-fetched, state-piece-refused, state-transferred, leader-elected. External protocols
    add note, parent and invalid-decision.
    """

    event: str
    view: View
    sequence: Sequence = 0
    digest: Digest = b""
    cause: str = ""
    certified: CertifiedState | None = None
    """With checkpoint-stable: the signed state, which a run then stores with its chain."""


class Claim(Effect, frozen=True):
    """State an invariant for the check ``claims``; nothing else depends on it.

    Like a message, a claim waits until earlier writes are durable, and is lost if the node crashes
    first. ``value`` is a ``consensus.claims.Value``. Raises ``InvalidClaim``.
    """

    key: str
    value: Any
    rule: Rule = "same"
    scope: Scope = "node"
    waits_for_disk: bool = True
    """If false, the claim counts at once, like a message whose ``WAITS_FOR_DISK`` is false."""
    by: tuple[NodeId, ...] | None = None
    """For ``backed`` and ``covers``: the signers that the node counted; None if it can't tell."""

    def __post_init__(self) -> None:
        if not isinstance(self.key, str):
            raise InvalidClaim(
                f"the key {self.key!r} is not a string. Join its parts, as in vote/4"
            )
        if self.rule not in RULES:
            raise InvalidClaim(f"unknown rule {self.rule!r}. Use one of {', '.join(RULES)}")
        if self.scope not in SCOPES:
            raise InvalidClaim(f"unknown scope {self.scope!r}. Use {' or '.join(SCOPES)}")
        msgspec.structs.force_setattr(self, "value", frozen(self.value))
        if self.by is not None:
            msgspec.structs.force_setattr(self, "by", signers_of(self.by, self.rule))


class Report(Effect, frozen=True):
    """Report a validator's provable misbehaviour (rule 33)."""

    misbehaviour: Misbehaviour


class Compute(Effect, frozen=True):
    """Reports the CPU operations used for an event; the host converts them to time."""

    signatures: int = 0
    verifications: int = 0
    transactions: int = 0
