"""Repairs the disk of a validator that ran an earlier release while the rules were upgraded.

Releases up to 0.4.0 refuse an upgrade that they don't know as malformed, and go on under the old
rules. The order of their batches is still right, because votes cover batches and not results. So
the validator executes its stored batches again, replaces the blocks, and corrects its vote log.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

from consensus.records import CheckpointRecord, ExecutedBlock, MutedRecord
from nodes.block import Block
from nodes.ledger.receipts import Receipt


class ReplayDiffers(Exception):
    """A stored block gives another header when it is executed again, and can't be repaired."""

    def __init__(self, height: int) -> None:
        super().__init__(f"block {height} on the disk differs from this release's result for it")


class Repair:
    """The corrections that one boot makes to a validator's disk."""

    def __init__(self, *, is_muted_by_earlier_release: bool = False) -> None:
        self._is_muted_by_earlier_release: Final = is_muted_by_earlier_release
        self.heights: Final[list[int]] = []
        """The heights of the replaced blocks."""
        self.changed: Final[list[tuple[Receipt, Receipt]]] = []
        """The stored and the right receipt of each request whose result code has changed."""
        self.votes_again = False
        """Whether the validator had stopped voting because its state diverged (PBFT rule 11)."""

    def replace(self, stored: Block, block: Block) -> None:
        """Record that ``block`` takes the place of ``stored``."""
        self.heights.append(block.header.height)
        pairs = zip(stored.receipts, block.receipts, strict=True)
        self.changed.extend((old, new) for old, new in pairs if old.code != new.code)

    def corrected(
        self, log: Sequence[Any], blocks: Sequence[ExecutedBlock[Any]], last_checkpoint: int
    ) -> tuple[Any, ...]:
        """The vote log of an upgraded chain, without the records that would block the validator.

        A CHECKPOINT for a wrong state stays binding, because a later one can become stable in its
        place. That is not so for ``last_checkpoint``, the last one of the window or the epoch: if
        more than f validators signed it wrongly, the chain continues only if they sign it again.
        """
        is_muted = any(isinstance(record, MutedRecord) for record in log)
        if is_muted:  # a quorum has signed the right checkpoint
            self.votes_again = self._is_muted_by_earlier_release
            return tuple(r for r in log if not (self.votes_again and isinstance(r, MutedRecord)))
        right = {it.state.digest for it in blocks if it.sequence == last_checkpoint}
        return tuple(
            record
            for record in log
            if not isinstance(record, CheckpointRecord)
            or record.checkpoint.sequence != last_checkpoint
            or right <= {record.checkpoint.digest}
        )
