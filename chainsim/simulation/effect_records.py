"""Converts the effects that nodes return to trace records, for simulated and real processes alike.

An effect that depends on the disk is recorded once all earlier writes are durable, just before the
messages that wait for the same fsync (PBFT rule 23). So a decision that a crash erased is never
recorded. ``PROVEN`` covers light observers, which only verify proofs and have no disk.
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
    """Builds the trace records of a node's own outgoing messages, for one protocol."""

    def __init__(self, protocol: Declaration) -> None:
        self._votes: Final = frozenset((protocol.proposal, *protocol.votes, Checkpoint))
        """The message types that are votes; their trace records name the digest voted for."""
        self.view_change: Final = protocol.changes[0] if protocol.prepared else None
        self._prepared: Final = protocol.prepared

    def record(self, now_us: int, node: NodeId, message: Message) -> Signed:
        """The ``Signed`` record of a message that ``node`` authored."""
        view, sequence = message.slot()
        digest = message.digest if type(message) in self._votes else message.digest_bytes  # type: ignore[attr-defined]
        return Signed(now_us, node, message.TYPE, message.epoch, view, sequence, digest)

    def shown(self, now_us: int, node: NodeId, message: Message) -> CertificatesShown | None:
        """The prepared certificates that a view-change message claims; None for other messages."""
        if type(message) is not self.view_change or self._prepared is None:
            return None
        stable, certificates = self._prepared(message)
        return CertificatesShown(
            now_us, node, message.epoch, message.slot()[0], stable, certificates
        )


def _timer_expired(now_us: int, node: NodeId, key: TimerKey) -> TimerExpired:
    return TimerExpired(now_us, node, ":".join(key))


def _reached(now_us: int, node: NodeId, effect: Milestone) -> Reached:
    event = effect.event
    return Reached(now_us, node, event, effect.view, effect.sequence, effect.digest, effect.cause)


def _executed(now_us: int, node: NodeId, effect: BlockExecuted) -> Executed:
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


def _installed(now_us: int, node: NodeId, effect: StateInstalled) -> Installed:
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


def _accused(now_us: int, node: NodeId, effect: Report) -> Accused:
    misbehaviour = effect.misbehaviour
    return Accused(now_us, node, misbehaviour.culprit, misbehaviour.kind, misbehaviour)


def _blocks(now_us: int, node: NodeId, effect: BlocksProven) -> Proven:
    header = effect.header
    amounts = effect.proven, effect.skipped
    return Proven(now_us, node, "blocks", header.height, header.hash, amounts=amounts)


def _receipt(now_us: int, node: NodeId, effect: ReceiptProven) -> Proven:
    receipt = effect.receipt
    return Proven(now_us, node, "receipt", receipt.height, receipt.digest, effect.subject)


def _balance(now_us: int, node: NodeId, effect: BalanceProven) -> Proven:
    balance = effect.balance
    return Proven(
        now_us,
        node,
        "balance",
        effect.height,
        account=effect.account,
        asset=effect.asset,
        # Traces of runs without pledges keep their three amounts, and so their digests.
        amounts=balance.parts if balance.pledged else balance.parts[:-1],
    )


RecordBuilder = Callable[[int, NodeId, Any], Record]
"""Called with (now_us, node, effect)."""

PROVEN: Final[dict[type, RecordBuilder]] = {
    BlocksProven: _blocks,
    ReceiptProven: _receipt,
    BalanceProven: _balance,
}
RECORDS: Final[dict[type, RecordBuilder]] = {
    tuple: _timer_expired,
    str: TimerExpired,
    Milestone: _reached,
    BlockExecuted: _executed,
    StateInstalled: _installed,
    Report: _accused,
    **PROVEN,
}
"""The record builder for each effect type. An expired timer comes as its key: a tuple, or a string
in a user's variant of a protocol."""
