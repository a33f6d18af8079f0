"""Helpers for checks that read replies, receipts and the executed chain.

Every validator executes each block, but most checks want to see it only once; ``Chain`` arranges
that. After a fork, one *branch* counts as the run's chain, and the blocks of others are *rivals*.
The *trace* is the stream of all the run's events, such as a node's execution of a block.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING, Final

import msgspec

from chainsim.checks.base import Check
from chainsim.trace.branch import FollowedBranch
from chainsim.trace.records import Diverged, Executed, Installed, Record
from consensus.messages import Request
from consensus.types import Digest, NodeId, Sequence
from nodes.block import Block
from nodes.ledger.request_checks.references import REPEAT, shown_code
from nodes.ledger.transactions import Body, decode
from nodes.ledger.values.receipts import CYCLE_TYPES, Receipt

if TYPE_CHECKING:
    from chainsim.checks.context import CheckContext

ENVELOPE_CODES = frozenset({"E_SIG", "E_NONCE", "E_CHAIN", "E_EXPIRED", "E_SCHEMA"})
"""Error codes for a transaction that is invalid whatever its content asks for, such as one with a
bad signature. The sender may use its request number again (nodes/ledger/README.md)."""


class Outcome(msgspec.Struct, frozen=True, array_like=True):
    """A client's view of a request's result: the receipt's code and its position in the chain."""

    code: str
    height: Sequence
    index: int
    detail: str


_DECODER = msgspec.msgpack.Decoder(Outcome)


def outcome_of(result: bytes) -> Outcome | None:
    """The decoded ``Reply.result``, or None when it isn't one."""
    try:
        return _DECODER.decode(result)
    except ValueError, RecursionError:  # msgspec's own errors are ValueErrors too
        return None


class Numbers:
    """An add-only set of integers that stores the contiguous range from 1 in constant memory."""

    __slots__ = ("_beyond_gap", "_next")

    def __init__(self) -> None:
        self._next = 1
        """The smallest positive number that is not in the set."""
        self._beyond_gap: set[int] = set()

    def __contains__(self, number: int) -> bool:
        return 0 < number < self._next or number in self._beyond_gap

    def __len__(self) -> int:
        return self._next - 1 + len(self._beyond_gap)

    def add(self, number: int) -> bool:
        """Add ``number``, and return whether it was new."""
        if number in self:
            return False
        if number != self._next:
            self._beyond_gap.add(number)
            return True
        self._next += 1
        while self._beyond_gap and self._next in self._beyond_gap:
            self._beyond_gap.remove(self._next)
            self._next += 1
        return True


class ChainProperty(Check):
    """Base class of checks that receive each block of the run's chain once.

    After a fork, another branch may become the run's chain. The check is then replaced by the
    result of ``restarted``, which receives the new branch from genesis. ``at_end`` gets only the
    ledgers of the nodes that are on the run's chain.
    """

    subscribes: tuple[type[Record], ...] = ()

    def restarted(self) -> ChainProperty:
        """Returns a check in its initial state. A check that subscribes to the trace must override
        this to reset and return itself, because the subscriptions refer to this object."""
        return type(self)(self.context)

    def on_block(self, record: Executed, block: Block) -> None:
        """Check a block at its first execution by an honest validator."""
        raise NotImplementedError


class BlockProperty(Check):
    """Base class of checks that compare blocks with other records of the trace.

    Those records can't be replayed, so such a check can't start again when another branch becomes
    the run's chain. Instead, it receives each block of every branch once."""

    branch: FollowedBranch
    """Tells the run's chain from rivals; set by ``Chain``. It may change until ``at_end``."""

    def on_block(self, record: Executed, block: Block) -> None:
        """Check a block at its first execution by an honest validator."""
        raise NotImplementedError


class Chain:
    """Passes each block to the checks when an honest validator first executes it."""

    def __init__(self, context: CheckContext, checks: Iterable[Check]) -> None:
        self._context: Final = context
        self._honest: Final = context.honest
        self._only_byzantine: Final[dict[Digest, Executed]] = {}
        """The blocks that no honest validator has executed so far, by hash."""
        self.branch: Final = FollowedBranch()
        self.followers: Iterable[Callable[[Executed, Block], None]] = []
        """Callbacks that get each block of the run's chain once, and no rivals."""
        self._tips: Final[dict[NodeId, Digest]] = {}
        self._on_all_branches: Final = [
            check for check in checks if isinstance(check, BlockProperty)
        ]
        for check in self._on_all_branches:
            check.branch = self.branch

    def on_executed(self, record: Executed) -> None:
        if record.block is None:
            return
        if record.node not in self._honest:
            if record.sequence not in self.branch.hashes:
                self._only_byzantine[record.header_hash] = record
            return
        hash_ = self._tips[record.node] = record.header_hash
        if hash_ in self._only_byzantine:
            del self._only_byzantine[hash_]
        if self.branch.rivals.get(hash_) is not None:
            return  # another validator has executed this rival before
        extends_chain = self.branch.take(record)
        if extends_chain:
            self.follow(record, record.block)
        if extends_chain or hash_ in self.branch.rivals:
            for check in self._on_all_branches:
                check.on_block(record, record.block)

    def on_installed(self, record: Installed) -> None:
        """Note a block that a node reached by installing a snapshot, without executing it."""
        if record.node in self._honest:
            self._tips[record.node] = record.header_hash
            if record.header_hash in self._only_byzantine:
                self._follow_byzantine(record.header_hash)
            self.branch.take(record)

    def _follow_byzantine(self, tip: Digest) -> None:
        """Follow the blocks behind a snapshot that only Byzantine validators have executed. More
        than f of them can decide blocks alone, and the audit would then miss those postings."""
        committee = self._context.committee
        if len(set(committee.ids) - self._honest) <= committee.f:
            return  # an honest validator has executed them, and its records are still to come
        skipped: list[tuple[Executed, Block]] = []
        while (record := self._only_byzantine.pop(tip, None)) and record.block is not None:
            skipped.append((record, record.block))
            tip = record.block.header.parent
        for record, block in reversed(skipped):
            if self.branch.take(record):
                self.follow(record, block)

    def follow(self, record: Executed, block: Block) -> None:
        for follower in self.followers:
            follower(record, block)

    def left_out(self) -> frozenset[NodeId]:
        """The honest nodes whose last block is on another branch."""
        return frozenset(node for node, tip in self._tips.items() if tip in self.branch.rivals)


class ReportedReceipt(Receipt, frozen=True, dict=True):
    """A receipt as users get it, which is true only if the ledger accepted the transaction."""

    def __bool__(self) -> bool:
        return self.code == "OK"


def reported(receipts: Iterable[Receipt]) -> tuple[Receipt, ...]:
    """Prepares receipts for a user's check or test."""
    return tuple(ReportedReceipt(*msgspec.structs.astuple(receipt)) for receipt in receipts)


def all_receipts(block: Block) -> tuple[Receipt, ...]:
    """Returns all receipts of a block in the order of execution. Those of the ledger's own actions
    precede those of the requests, except for the settlement of queues at the block's end."""
    if not block.system_receipts:
        return block.receipts
    before = (receipt for receipt in block.system_receipts if receipt.type not in CYCLE_TYPES)
    after = (receipt for receipt in block.system_receipts if receipt.type in CYCLE_TYPES)
    return (*before, *block.receipts, *after)


def miscalculated(record: Diverged) -> Iterator[Outcome]:
    """The results that differ from the correct ones in a block that a validator miscalculated."""
    for wrong, correct in zip(record.block.receipts, record.correct.receipts, strict=True):
        if (wrong.code, wrong.detail) != (correct.code, correct.detail):
            yield Outcome(wrong.code, wrong.height, wrong.index, wrong.detail)


def transaction_body_of(request: Request) -> Body | None:
    """The transaction body of a request, or None if it is malformed."""
    transaction = decode(request.operation)
    return None if transaction is None else transaction.body


def is_resubmitted(receipt: Receipt) -> bool:
    """Whether a receipt only repeats the result of an earlier transaction that had the same
    reference (idempotency key)."""
    return shown_code(receipt.code, receipt.detail) == REPEAT


def label(receipt: Receipt) -> str:
    """Name a receipt's transaction for a finding's text: ``TRANSFER 7 of bank-a``."""
    return f"{receipt.type} {receipt.number} of {receipt.client}"
