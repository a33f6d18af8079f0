"""Light observers' queries and the responses: headers, receipts and balances.

A *light observer* keeps no ledger. It asks validators for single facts, each with a Merkle proof
that leads to a block header, and from there to a checkpoint that a quorum has signed. "Rule 29" of
consensus/pbft/README.md describes the exchange.

As in every ``Message``, ``body`` returns the fields that the signature covers, and ``slot`` the
view and sequence that the message is about. These messages belong to no view, so theirs is 0.
"""

from typing import Any, ClassVar

import msgspec

from consensus.encoding import digest_of
from consensus.messages.common import Message, Request
from consensus.types import Digest, Sequence, View


class FetchHeaders(Message, frozen=True, dict=True, tag="fetch-headers"):
    """A light observer's request for the headers of blocks ``first`` to ``last`` (rule 29).

    All observer queries are unsigned. Responses are public, self-certifying and rate-limited.
    """

    TYPE: ClassVar[str] = "fetch-headers"

    first: Sequence
    last: Sequence
    signature: bytes = b""

    def body(self) -> tuple[Any, ...]:
        return self.first, self.last

    def slot(self) -> tuple[View, Sequence]:
        return 0, self.last


class Headers(Message, frozen=True, dict=True, tag="headers"):
    """The requested headers that the sender still has, in order and ending at ``last``.

    The state machine defines their encoding. Each is proven by its successor's parent hash, the
    last by a stable checkpoint. The signature makes the sender accountable.
    """

    TYPE: ClassVar[str] = "headers"

    last: Sequence
    headers: tuple[bytes, ...]
    signature: bytes = b""

    def body(self) -> tuple[Any, ...]:
        return self.last, tuple(digest_of("piece", header) for header in self.headers)

    def slot(self) -> tuple[View, Sequence]:
        return 0, self.last


class FetchReceipts(Message, frozen=True, dict=True, tag="fetch-receipts"):
    """A light observer's request for the receipts that concern ``subject`` (an account or party) in
    blocks ``first`` to ``last`` (rule 29)."""

    TYPE: ClassVar[str] = "fetch-receipts"

    first: Sequence
    last: Sequence
    subject: str
    signature: bytes = b""

    def body(self) -> tuple[Any, ...]:
        return self.first, self.last, self.subject

    def slot(self) -> tuple[View, Sequence]:
        return 0, self.last


class ReceiptEvidence(msgspec.Struct, frozen=True, dict=True):
    """A receipt with its inclusion proof under the block's receipts root (RFC 9162, 2.1.3).

    ``request`` is proven under the transactions root; it is None for the state machine's own
    actions.
    """

    height: Sequence
    receipt: bytes
    leaf: int
    """The receipt's index among the ``size`` leaves of the block's tree of receipts."""
    size: int
    path: tuple[Digest, ...]
    """The sibling hashes between that leaf and the root."""
    request: Request | None = None
    transactions: int = 0
    """Size of the tree of transactions; the request's place in it is ``leaf``."""
    request_path: tuple[Digest, ...] = ()


class ReceiptProof(Message, frozen=True, dict=True, tag="receipt-proof"):
    """The receipts asked for, up to and including block ``through``, in order."""

    TYPE: ClassVar[str] = "receipt-proof"

    first: Sequence
    through: Sequence
    subject: str
    receipts: tuple[ReceiptEvidence, ...]
    signature: bytes = b""

    def body(self) -> tuple[Any, ...]:
        # Sign the paths too, so that corruption in transit cannot incriminate an honest server.
        return self.first, self.through, self.subject, digest_of("evidence", self.receipts)

    def slot(self) -> tuple[View, Sequence]:
        return 0, self.through


class FetchBalance(Message, frozen=True, dict=True, tag="fetch-balance"):
    """A light observer asks what ``account`` holds of ``asset`` after block ``sequence``, a
    stable checkpoint (rule 29)."""

    TYPE: ClassVar[str] = "fetch-balance"

    sequence: Sequence
    account: str
    asset: str
    signature: bytes = b""

    def body(self) -> tuple[Any, ...]:
        return self.sequence, self.account, self.asset

    def slot(self) -> tuple[View, Sequence]:
        return 0, self.sequence


class BalanceProof(Message, frozen=True, dict=True, tag="balance-proof"):
    """The requested balance (empty if absent) with its Merkle proof under the state root.

    ``levels`` are the branches from the root down, each as (mask of children, sibling hashes). In a
    proof of absence, ``neighbour`` is (path, value hash) of the leaf found instead.
    """

    TYPE: ClassVar[str] = "balance-proof"

    sequence: Sequence
    account: str
    asset: str
    value: bytes
    levels: tuple[tuple[int, tuple[Digest, ...]], ...]
    neighbour: tuple[str, Digest] | None = None
    signature: bytes = b""

    def body(self) -> tuple[Any, ...]:
        return self.sequence, self.account, self.asset, self.value, self.levels, self.neighbour

    def slot(self) -> tuple[View, Sequence]:
        return 0, self.sequence
