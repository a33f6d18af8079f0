"""Types that all protocols share: requests, batches, votes, certificates, checkpoints, replies.

A *slot* is a sequence number, for which the validators agree on one batch of requests. An *epoch*
is the period in which one set of validators is in force. *Faults* are the failures that a scenario
injects, which select messages by type. Rule numbers are those of ``consensus/pbft/README.md``.
"""

from collections.abc import Callable, Container, Iterable
from functools import cached_property
from hashlib import sha256
from typing import Any, ClassVar, Final, Self

import msgspec

from consensus.checkpoint_state import CheckpointState
from consensus.encoding import canonical, digest_of, encode
from consensus.types import Digest, NodeId, Sequence, View

NULL_DIGEST: Final[Digest] = digest_of("null-batch")
"""The digest of the empty batch that fills a slot without requests (rules 3 and 6)."""


class CoSignature(msgspec.Struct, frozen=True):
    """A further party's signature over the same request payload."""

    party: str
    public_key: bytes
    signature: bytes


class Message(msgspec.Struct, frozen=True, dict=True):
    """Base class of messages, with chain id, epoch and sender."""

    TYPE: ClassVar[str] = "message"
    KIND: ClassVar[str] = ""
    """An external protocol's own name for the message; outputs show it instead of ``TYPE``."""
    WAITS_FOR_DISK: ClassVar[bool] = True
    """Whether a host delays the message until all earlier writes are durable."""

    chain: bytes
    epoch: int
    sender: NodeId

    def body(self) -> tuple[Any, ...]:
        """The signed fields beyond chain, epoch and sender."""
        raise NotImplementedError

    def slot(self) -> tuple[View, Sequence]:
        """The (view, sequence or request number) that identifies the message in traces and seeds
        the network's random choices for it. A part that the message lacks is 0."""
        return 0, 0

    @property
    def fault_type(self) -> str:
        """The name under which faults select this message: ``TYPE:KIND``, or else ``TYPE``."""
        return f"{self.TYPE}:{self.KIND.rpartition(':')[2]}" if self.KIND else self.TYPE

    @property
    def type(self) -> str:
        """The name of the message's type, such as ``"commit"``, as a fault's ``type`` takes it."""
        return self.fault_type

    def is_of(self, types: Container[str]) -> bool:
        """Whether a fault's filter names this message, as ``TYPE`` or as ``TYPE:KIND``."""
        return self.TYPE in types or (self.KIND != "" and self.fault_type in types)

    @property
    def uncovered(self) -> str:
        """A description of any unsigned content, which a relay could have added; else empty."""
        return ""

    @cached_property
    def signing_bytes(self) -> bytes:
        """The canonical bytes that the signature covers."""
        return canonical(self.TYPE, self.chain, self.epoch, self.sender, *self.body())

    @cached_property
    def digest_bytes(self) -> Digest:
        """Tagged SHA-256 of ``signing_bytes``; identifies the message in NEW-VIEWs and fetches."""
        return digest_of("message", self.signing_bytes)

    @cached_property
    def wire_size(self) -> int:
        """Bytes on the wire."""
        return len(encode(self))

    def sign_in_place(self, sign: Callable[[bytes], bytes]) -> None:
        """Sign this message by mutating it, and fill its cached values; call it before sharing the
        message. This takes half the time of ``signed``, which matters for replies and packets."""
        payload = canonical(self.TYPE, self.chain, self.epoch, self.sender, *self.body())
        msgspec.structs.force_setattr(self, "signature", sign(payload))
        cached = self.__dict__
        cached["signing_bytes"], cached["digest_bytes"] = payload, digest_of("message", payload)
        cached["wire_size"] = len(encode(self))


def uncovered_in(messages: Iterable[Message]) -> str:
    """Describe unsigned content in any of ``messages``, independently of their order."""
    return min((words for message in messages if (words := message.uncovered)), default="")


class Request(Message, frozen=True, dict=True, tag="request"):
    """A client's operation. ``sender`` is the client, ``epoch`` is 0, ``number`` is its nonce.

    It verifies under the public key that it carries; the state machine checks that this key belongs
    to the client (rule 3).
    """

    TYPE: ClassVar[str] = "request"

    number: int
    operation: bytes
    public_key: bytes
    signature: bytes = b""
    cosignatures: tuple[CoSignature, ...] = ()
    padding: bytes | msgspec.UnsetType = msgspec.UNSET
    """A payload that is sent and stored, but means nothing to the state machine."""

    def body(self) -> tuple[Any, ...]:
        # Every signature covers the list of cosigners, so none can be removed, added or swapped.
        cosigners = tuple([(c.party, c.public_key) for c in self.cosignatures])
        body = self.number, self.operation, self.public_key, cosigners
        return body if self.padding is msgspec.UNSET else (*body, sha256(self.padding).digest())

    def slot(self) -> tuple[View, Sequence]:
        return 0, self.number

    @cached_property
    def digest(self) -> Digest:
        """Hash of the payload and all signatures, including co-signatures."""
        return digest_of(
            "request-digest",
            self.signing_bytes,
            self.signature,
            tuple([(c.party, c.public_key, c.signature) for c in self.cosignatures]),
        )


class Batch(msgspec.Struct, frozen=True, dict=True, omit_defaults=True):
    """The content of a slot: a proposed block time and requests. A null batch has no requests."""

    time_us: int
    requests: tuple[Request, ...]
    proposer: NodeId = ""
    """The original proposer, where it determines the next leader: in every batch of QBFT, and in a
    batch of PBFT that may end an epoch."""

    @cached_property
    def digest(self) -> Digest:
        """H(block time, ordered request digests, proposer if any), or the null digest (rule 3)."""
        return batch_digest(self.time_us, tuple(r.digest for r in self.requests), self.proposer)


def batch_digest(time_us: int, requests: tuple[Digest, ...], proposer: NodeId) -> Digest:
    """The digest of a batch whose requests have these digests."""
    if proposer:
        return digest_of("batch", time_us, requests, proposer)
    return digest_of("batch", time_us, requests) if requests else NULL_DIGEST


NULL_BATCH: Final = Batch(0, ())


class Statement(Message, frozen=True, dict=True):
    """Base class of proposals and votes for ``digest`` at (view, sequence)."""

    view: View
    sequence: Sequence
    digest: Digest
    signature: bytes = b""

    def body(self) -> tuple[Any, ...]:
        return self.view, self.sequence, self.digest

    def slot(self) -> tuple[View, Sequence]:
        return self.view, self.sequence


class Vote(Statement, frozen=True, dict=True):
    """Base of the votes on a proposal."""


class Proposal(Statement, frozen=True, dict=True):
    """Base class of proposals of ``digest``; ``batch`` may be omitted and sent separately."""

    batch: Batch | None = None

    @property
    def uncovered(self) -> str:
        return "" if self.batch is None else "a batch, which no signature covers"

    def with_batch(self, batch: Batch | None) -> Self:
        """A copy of this signed proposal with ``batch`` attached, or removed if None."""
        return msgspec.structs.replace(self, batch=batch)


class Reply(Message, frozen=True, dict=True, tag="reply"):
    """The result of a client's request, after its block is durable (rules 23 and 31)."""

    TYPE: ClassVar[str] = "reply"

    view: View
    client: NodeId
    number: int
    result: bytes
    signature: bytes = b""
    padding: bytes | msgspec.UnsetType = msgspec.UNSET
    """A payload that is sent, but means nothing to the client."""

    def body(self) -> tuple[Any, ...]:
        body = self.view, self.client, self.number, self.result
        return body if self.padding is msgspec.UNSET else (*body, sha256(self.padding).digest())

    def slot(self) -> tuple[View, Sequence]:
        return self.view, self.number


class Checkpoint(Message, frozen=True, dict=True, tag="checkpoint"):
    """A replica's signed digest of its state after executing ``sequence`` (rule 9)."""

    TYPE: ClassVar[str] = "checkpoint"

    sequence: Sequence
    digest: Digest
    signature: bytes = b""

    def body(self) -> tuple[Any, ...]:
        return self.sequence, self.digest

    def slot(self) -> tuple[View, Sequence]:
        return 0, self.sequence


class Certificate(msgspec.Struct, frozen=True, dict=True):
    """Base of the proofs that ``digest`` is decided at ``sequence``."""

    epoch: int
    view: View
    sequence: Sequence
    digest: Digest

    @property
    def votes(self) -> tuple[Vote, ...]:
        """The signed votes that prove the decision."""
        raise NotImplementedError


class CertifiedState(msgspec.Struct, frozen=True, dict=True):
    """A state and the Q matching CHECKPOINTs that make it stable (rule 10)."""

    state: CheckpointState
    proof: tuple[Checkpoint, ...]

    @cached_property
    def sequence(self) -> Sequence:
        return self.state.sequence
