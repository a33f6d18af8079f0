"""Converts the effects of nodes to records of the run's trace, in simulations and real processes.

A node does no I/O itself. It returns *effects*, which say what to do or what has happened, such as
``BlockExecuted``. The host that runs the node looks up the record's builder in ``RECORDS``.

If an effect depends on a disk write, the host records it only after the fsync. So the trace never
shows a decision that a crash has erased.
"""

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
        """The type of the view-change message, if it carries prepared certificates."""
        self._prepared: Final = protocol.prepared
        """Extracts (stable checkpoint, prepared certificates) from a view-change message."""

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


def _timer_expired_record(now_us: int, node: NodeId, key: TimerKey) -> TimerExpired:
    return TimerExpired(now_us, node, ":".join(key))


def _reached_record(now_us: int, node: NodeId, effect: Milestone) -> Reached:
    event = effect.event
    return Reached(now_us, node, event, effect.view, effect.sequence, effect.digest, effect.cause)


def _executed_record(now_us: int, node: NodeId, effect: BlockExecuted) -> Executed:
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


def _installed_record(now_us: int, node: NodeId, effect: StateInstalled) -> Installed:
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


def _accused_record(now_us: int, node: NodeId, effect: Report) -> Accused:
    misbehaviour = effect.misbehaviour
    return Accused(now_us, node, misbehaviour.culprit, misbehaviour.kind, misbehaviour)


def _blocks_record(now_us: int, node: NodeId, effect: BlocksProven) -> Proven:
    header = effect.header
    amounts = effect.proven, effect.skipped
    return Proven(now_us, node, "blocks", header.height, header.hash, amounts=amounts)


def _receipt_record(now_us: int, node: NodeId, effect: ReceiptProven) -> Proven:
    receipt = effect.receipt
    return Proven(now_us, node, "receipt", receipt.height, receipt.digest, effect.subject)


def _balance_record(now_us: int, node: NodeId, effect: BalanceProven) -> Proven:
    balance = effect.balance
    return Proven(
        now_us,
        node,
        "balance",
        effect.height,
        account=effect.account,
        asset=effect.asset,
        # The last part is the pledged amount. It is left out if it is 0, so that runs without
        # pledges keep the trace hashes that earlier releases gave them.
        amounts=balance.parts if balance.pledged else balance.parts[:-1],
    )


RecordBuilder = Callable[[int, NodeId, Any], Record]
"""Called with (now_us, node, effect)."""

PROVEN: Final[dict[type, RecordBuilder]] = {
    BlocksProven: _blocks_record,
    ReceiptProven: _receipt_record,
    BalanceProven: _balance_record,
}
"""The builders for the effects of light observers, which only verify proofs and have no disk."""
RECORDS: Final[dict[type, RecordBuilder]] = {
    tuple: _timer_expired_record,
    str: TimerExpired,
    Milestone: _reached_record,
    BlockExecuted: _executed_record,
    StateInstalled: _installed_record,
    Report: _accused_record,
    **PROVEN,
}
"""The record builder for each effect type. An expired timer comes as its key: a tuple, or a string
in a user's variant of a protocol."""
