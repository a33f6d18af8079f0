"""Messages for catching up: STATUS, fetch requests and their responses.

A replica reports its progress in a STATUS, and peers send what it lacks: votes, decided batches, or
a whole state in pieces. Each response can be verified without trusting its sender. Rule numbers are
those of ``consensus/pbft/README.md``.
"""

from functools import cached_property
from typing import Any, ClassVar

import msgspec

from consensus.encoding import digest_of
from consensus.messages.common import Batch, Certificate, CertifiedState, Message
from consensus.types import Digest, NodeId, Sequence, View


class SlotStatus(msgspec.Struct, frozen=True):
    """The proposal and votes (as bit masks) that a replica has for one unexecuted slot.

    Masks travel as bytes, little-endian: MessagePack's integers end at 64 bits, committees don't.
    """

    sequence: Sequence
    has_pre_prepare: bool
    prepares: bytes
    commits: bytes


class Status(Message, frozen=True, dict=True, tag="status"):
    """The sender's progress, from which peers infer the messages to resend (rule 17).

    ``view`` is the pending view while ``active`` is false. ``view_changes`` and ``checkpoints`` are
    bit masks of the members whose VIEW-CHANGE for that view, or next CHECKPOINT, has arrived.
    ``slots`` covers (executed, highest known].
    """

    TYPE: ClassVar[str] = "status"

    view: View
    active: bool
    stable: Sequence
    executed: Sequence
    checkpoints: bytes
    view_changes: bytes
    slots: tuple[SlotStatus, ...]
    signature: bytes = b""

    def body(self) -> tuple[Any, ...]:
        return (
            self.view,
            self.active,
            self.stable,
            self.executed,
            self.checkpoints,
            self.view_changes,
            self.slots,
        )

    def slot(self) -> tuple[View, Sequence]:
        return self.view, self.executed

    @cached_property
    def longest_mask(self) -> int:
        """The length in bytes of the longest bit mask."""
        masks = [self.checkpoints, self.view_changes]
        for slot in self.slots:
            masks += slot.prepares, slot.commits
        return max(map(len, masks))


class FetchBatch(Message, frozen=True, dict=True, tag="fetch-batch"):
    """Asks for the batch with ``digest`` at ``sequence`` (rule 15)."""

    TYPE: ClassVar[str] = "fetch-batch"

    sequence: Sequence
    digest: Digest
    signature: bytes = b""

    def body(self) -> tuple[Any, ...]:
        return self.sequence, self.digest

    def slot(self) -> tuple[View, Sequence]:
        return 0, self.sequence


class BatchReply(Message, frozen=True, dict=True, tag="batch"):
    """The response to ``FetchBatch``. The signature covers the batch through its digest."""

    TYPE: ClassVar[str] = "batch"

    sequence: Sequence
    batch: Batch
    signature: bytes = b""

    def body(self) -> tuple[Any, ...]:
        return self.sequence, self.batch.digest

    def slot(self) -> tuple[View, Sequence]:
        return 0, self.sequence


class CertifiedBatch[C: Certificate = Certificate](
    Message, frozen=True, dict=True, tag="certified-batch"
):
    """A decided batch with its certificate, for a replica that fell behind (rule 17).

    The certificate proves it; the signature only says who sent it.
    """

    TYPE: ClassVar[str] = "certified-batch"

    sequence: Sequence
    batch: Batch
    certificate: C
    signature: bytes = b""

    def body(self) -> tuple[Any, ...]:
        return self.sequence, self.batch.digest, self.certificate.view

    def slot(self) -> tuple[View, Sequence]:
        return self.certificate.view, self.sequence


class StateProof(Message, frozen=True, dict=True, tag="state-proof"):
    """A chain of stable checkpoints: the last of each epoch since the requester's, then the newest
    (rules 22 and 29).

    Each is signed by the committee that its predecessor names, so the sender need not be trusted.
    """

    TYPE: ClassVar[str] = "state-proof"

    states: tuple[CertifiedState, ...]
    signature: bytes = b""

    def body(self) -> tuple[Any, ...]:
        return (tuple((c.sequence, c.state.digest) for c in self.states),)

    def slot(self) -> tuple[View, Sequence]:
        return 0, self.states[-1].sequence if self.states else 0


class FetchProof(Message, frozen=True, dict=True, tag="fetch-proof"):
    """A client's or observer's request for the committees after ``epoch``. The response is a
    STATE-PROOF to the node ``reply_to`` (rule 29).

    ``sender`` is a party, which may run a validator and a client under names of their own.
    """

    TYPE: ClassVar[str] = "fetch-proof"

    reply_to: NodeId
    signature: bytes = b""

    def body(self) -> tuple[Any, ...]:
        return (self.reply_to,)


class FetchState(Message, frozen=True, dict=True, tag="fetch-state"):
    """Requests one piece of the stable state at ``sequence`` (rule 22).

    The state machine defines ``path``; the empty path denotes the ``CheckpointState``. The paths
    of ``consensus.common.backlog`` ask for the blocks after a state.
    """

    TYPE: ClassVar[str] = "fetch-state"

    sequence: Sequence
    path: str
    signature: bytes = b""

    def body(self) -> tuple[Any, ...]:
        return self.sequence, self.path

    def slot(self) -> tuple[View, Sequence]:
        return 0, self.sequence


class State(Message, frozen=True, dict=True, tag="state"):
    """The response to ``FetchState``; ``piece`` is empty if the sender does not have it.

    The piece is checked against what a quorum signed; the signature says whom to blame.
    """

    TYPE: ClassVar[str] = "state"

    sequence: Sequence
    path: str
    piece: bytes
    signature: bytes = b""

    def body(self) -> tuple[Any, ...]:
        return self.sequence, self.path, digest_of("piece", self.piece)

    def slot(self) -> tuple[View, Sequence]:
        return 0, self.sequence
