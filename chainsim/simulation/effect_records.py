"""What trace records say of the effects of nodes, whichever world the nodes live in.

What a node did on the ground of its disk is told once everything is durable
that the node had written before, just before the messages leave that wait for the same (rule 23).
So a decision that a crash erased, and that nobody heard of, is never told. ``PROVEN`` is what light
observers believe, who have no disk to lose it from.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from chainsim.trace.records import (
    Accused,
    CertificatesShown,
    Executed,
    Installed,
    Proven,
    Reached,
    Record,
    Signed,
    TimerExpired,
)
from consensus.declaration import Declaration
from consensus.effects import Milestone, Report, TimerKey
from consensus.messages import Checkpoint, Message
from consensus.types import NodeId
from nodes.effects import BalanceProven, BlockExecuted, BlocksProven, ReceiptProven, StateInstalled


class SignedMessages:
    """What is told of messages when they leave their author, in the terms of one protocol."""

    def __init__(self, protocol: Declaration) -> None:
        self._votes: Final = frozenset((protocol.proposal, *protocol.votes, Checkpoint))
        """Types whose record names the digest that is voted for."""
        self._leaves: Final = protocol.changes[0] if protocol.prepared else None
        self._prepared: Final = protocol.prepared

    def record(self, now_us: int, node: NodeId, message: Message) -> Signed:
        """``node`` sends ``message``, its own."""
        view, sequence = message.slot()
        digest = message.digest if type(message) in self._votes else message.digest_bytes  # type: ignore[attr-defined]
        return Signed(now_us, node, message.TYPE, message.epoch, view, sequence, digest)

    def shown(self, now_us: int, node: NodeId, message: Message) -> CertificatesShown | None:
        """If it leaves a view with it: what it says was prepared."""
        if type(message) is not self._leaves or self._prepared is None:
            return None
        stable, held = self._prepared(message)
        return CertificatesShown(now_us, node, message.epoch, message.slot()[0], stable, held)


def timer_expired(now_us: int, node: NodeId, key: TimerKey) -> TimerExpired:
    """A timer of the node ran out."""
    return TimerExpired(now_us, node, ":".join(key))


def reached(now_us: int, node: NodeId, effect: Milestone) -> Reached:
    """The protocol got somewhere."""
    where = effect.view, effect.sequence
    return Reached(now_us, node, effect.event, *where, effect.digest, effect.cause)


def executed(now_us: int, node: NodeId, effect: BlockExecuted) -> Executed:
    """A block was executed."""
    block = effect.block
    header = block.header
    return Executed(
        now_us,
        node,
        header.height,
        header.hash,
        header.state_root,
        block.reply_root,
        header.batch_digest,
        len(block.batch.requests),
        effect.replayed,
        block,
    )


def installed(now_us: int, node: NodeId, effect: StateInstalled) -> Installed:
    """A state was taken over."""
    header = effect.header
    return Installed(
        now_us,
        node,
        header.height,
        header.hash,
        effect.state_root,
        effect.reply_root,
        effect.replayed,
        header,
    )


def accused(now_us: int, node: NodeId, effect: Report) -> Accused:
    """Misbehaviour is proven."""
    found = effect.misbehaviour
    return Accused(now_us, node, found.culprit, found.kind, found)


def _blocks(now_us: int, node: NodeId, effect: BlocksProven) -> Proven:
    header = effect.header
    amounts = effect.proven, effect.skipped
    return Proven(now_us, node, "blocks", header.height, header.hash, amounts=amounts)


def _receipt(now_us: int, node: NodeId, effect: ReceiptProven) -> Proven:
    receipt = effect.receipt
    return Proven(now_us, node, "receipt", receipt.height, receipt.digest, effect.subject)


def _balance(now_us: int, node: NodeId, effect: BalanceProven) -> Proven:
    held = effect.balance
    return Proven(
        now_us,
        node,
        "balance",
        effect.height,
        account=effect.account,
        asset=effect.asset,
        amounts=(held.free, held.reserved, held.frozen),
    )


Words = Callable[[int, NodeId, Any], Record]
"""Called with (now_us, node, effect)."""

PROVEN: Final[dict[type, Words]] = {
    BlocksProven: _blocks,
    ReceiptProven: _receipt,
    BalanceProven: _balance,
}
RECORDS: Final[dict[type, Words]] = {
    tuple: timer_expired,
    Milestone: reached,
    BlockExecuted: executed,
    StateInstalled: installed,
    Report: accused,
    **PROVEN,
}
"""By the type of an effect; the key of a timer is a tuple."""
