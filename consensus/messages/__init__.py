"""Protocol messages, each an immutable struct (``consensus/pbft/README.md`` lists them).

Every message carries the chain id (the genesis hash), the epoch, its sender and a signature. The
signature covers ``signing_bytes``: the canonical encoding of the type's domain tag and of all other
fields. A PRE-PREPARE's batch is left out, because its digest commits to it. In a simulation, all
receivers share one message object, so derived values such as ``signing_bytes`` are computed once.
"""

from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any, Final, Union

import msgspec

from consensus.crypto import Signer
from consensus.limits import MAX_MESSAGE_BYTES
from consensus.messages.agreement import (
    Commit,
    CommitCertificate,
    FetchViewChange,
    NewView,
    Prepare,
    PreparedCertificate,
    PrePrepare,
    ViewChange,
)
from consensus.messages.catch_up import (
    BatchReply,
    CertifiedBatch,
    FetchBatch,
    FetchProof,
    FetchState,
    SlotStatus,
    State,
    StateProof,
    Status,
)
from consensus.messages.common import (
    NULL_BATCH,
    NULL_DIGEST,
    Batch,
    Certificate,
    CertifiedState,
    Checkpoint,
    CoSignature,
    Message,
    Proposal,
    Reply,
    Request,
    Statement,
    Vote,
)
from consensus.messages.proofs import (
    BalanceProof,
    FetchBalance,
    FetchHeaders,
    FetchReceipts,
    Headers,
    ReceiptEvidence,
    ReceiptProof,
)

__all__ = [
    "MESSAGE_TYPES",
    "NULL_BATCH",
    "NULL_DIGEST",
    "BalanceProof",
    "Batch",
    "BatchReply",
    "Certificate",
    "CertifiedBatch",
    "CertifiedState",
    "Checkpoint",
    "CoSignature",
    "Commit",
    "CommitCertificate",
    "ConsensusMessage",
    "FetchBalance",
    "FetchBatch",
    "FetchHeaders",
    "FetchProof",
    "FetchReceipts",
    "FetchState",
    "FetchViewChange",
    "Headers",
    "Message",
    "NewView",
    "PrePrepare",
    "Prepare",
    "PreparedCertificate",
    "Proposal",
    "ReceiptEvidence",
    "ReceiptProof",
    "Reply",
    "Request",
    "SlotStatus",
    "State",
    "StateProof",
    "Statement",
    "Status",
    "ViewChange",
    "Vote",
    "decode",
    "rewritten",
    "signed",
]

MESSAGE_TYPES: Final[tuple[type[Message], ...]] = (
    Request,
    PrePrepare,
    Prepare,
    Commit,
    Reply,
    Checkpoint,
    ViewChange,
    NewView,
    Status,
    FetchBatch,
    BatchReply,
    FetchViewChange,
    CertifiedBatch,
    StateProof,
    FetchProof,
    FetchState,
    State,
    FetchHeaders,
    Headers,
    FetchReceipts,
    ReceiptProof,
    FetchBalance,
    BalanceProof,
)
"""All built-in message types. Append new ones, never insert: a type's index seeds the simulated
network's random choices, so a shift would change recorded runs."""

SHARED: Final[tuple[type[Message], ...]] = tuple(
    kind for kind in MESSAGE_TYPES if kind.__module__ != "consensus.messages.agreement"
)
"""The message types that every protocol uses."""


def message_union(own: Iterable[type[Message]], certificate: type[Certificate]) -> Any:
    """Build the union type with which a protocol decodes messages: its ``own`` types and the
    ``SHARED`` ones. ``certificate`` is the protocol's proof that a batch was decided.

    msgspec raises ``TypeError`` for this union if two types share a tag.
    """
    shared = (CertifiedBatch[certificate] if kind is CertifiedBatch else kind for kind in SHARED)  # type: ignore[valid-type]
    return Union[(*own, *shared)]


if TYPE_CHECKING:
    ConsensusMessage = Message
else:
    ConsensusMessage = message_union(
        (kind for kind in MESSAGE_TYPES if kind not in SHARED), CommitCertificate
    )
"""Any message of PBFT."""

_DECODER: Final = msgspec.msgpack.Decoder(ConsensusMessage)


def rewritten[M: Message](
    message: M, before_signing: Callable[[Message], Message], name: str = "before_signing"
) -> M:
    """Pass a message through a replica's hook ``before_signing``, which users may override to
    change it. Raises ``TypeError`` if the hook returns another type."""
    result = before_signing(message)
    if not isinstance(result, type(message)):
        raise TypeError(
            f"{name} must return a {type(message).__name__} when it is given one, not "
            f"{type(result).__name__}. To withhold messages, use drop() or a chainsim.Attack"
        )
    return result


def signed[M: Message](message: M, signer: Signer) -> M:
    """``message`` with its signature set."""
    payload = message.signing_bytes
    result = msgspec.structs.replace(message, signature=signer.sign(payload))
    result.__dict__["signing_bytes"] = payload  # fill the cache; signing doesn't change them
    return result


def decode(data: bytes) -> ConsensusMessage:
    """Decode a PBFT message from wire bytes; see ``read``."""
    return read(data, _DECODER)


def read(data: bytes, decoder: msgspec.msgpack.Decoder[Any]) -> Message:
    """Decode a message from wire bytes. Raises ``msgspec.DecodeError`` if they are malformed or
    longer than ``MAX_MESSAGE_BYTES`` (rule 32)."""
    if len(data) > MAX_MESSAGE_BYTES:
        raise msgspec.DecodeError(f"the message exceeds the limit of {MAX_MESSAGE_BYTES:,} bytes")
    try:
        message: Message = decoder.decode(data)
    except (ValueError, OverflowError, RecursionError) as error:
        # msgspec does not wrap the errors for invalid UTF-8 in a tag or for deep nesting.
        raise msgspec.DecodeError(str(error)) from None
    return message
