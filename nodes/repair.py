"""Repairs the disk of a validator that ran an earlier release while the ledger's rules were
upgraded.

Releases up to 0.4.0 refuse an upgrade that they don't know as malformed, and go on under the old
rules. The order of their batches is still right, because votes cover batches and not results. So
the validator executes its stored batches again, replaces the blocks, and corrects its vote log.

A node that missed an upgrade logs ``blocks-repaired``. It may also be *muted*: it stopped voting
when its state differed from a checkpoint. It then votes again (``voting-resumed``), provided that
its ``trace/`` folder shows that an earlier release muted it.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

from consensus.messages import Checkpoint
from consensus.records import CheckpointRecord, ExecutedBlock, MutedRecord
from nodes.block import Block
from nodes.ledger.values.receipts import Receipt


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
        self, log: Sequence[Any], blocks: Sequence[ExecutedBlock[Any]]
    ) -> tuple[Any, ...]:
        """The vote log of an upgraded chain, without the records that would block the validator.

        A muted validator has seen a quorum for the right state. Otherwise more than f validators
        may have signed a wrong one, and no checkpoint becomes stable until they sign again. That
        contradicts their earlier CHECKPOINTs, but never a vote on the order of batches.
        """
        if any(isinstance(record, MutedRecord) for record in log):
            self.votes_again = self._is_muted_by_earlier_release
            return tuple(r for r in log if not (self.votes_again and isinstance(r, MutedRecord)))
        right_states = {block.sequence: block.state for block in blocks}

        def is_wrong(vote: Checkpoint) -> bool:
            return (
                vote.sequence in right_states and right_states[vote.sequence].digest != vote.digest
            )

        return tuple(
            r for r in log if not (isinstance(r, CheckpointRecord) and is_wrong(r.checkpoint))
        )
