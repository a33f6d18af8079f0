"""Repairs the disk of a validator whose software was too old for an upgrade of the ledger's rules.

Releases of chainsim up to 0.4.0 refuse an unknown upgrade as malformed, and go on under the old
rules, so their blocks have wrong results. The order of their batches is still right, because votes
cover batches and not results. When the validator boots with newer software, it therefore executes
its stored batches again, replaces the blocks, and corrects its *vote log* (what it has signed).

The validator may also have been *muted*: it stopped voting when its state differed from a quorum's
checkpoint. It votes again after the repair, but only if an earlier release had muted it.
"""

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
        """Whether the repair has lifted the muting."""

    def replace(self, stored: Block, block: Block) -> None:
        """Record that ``block`` takes the place of ``stored``."""
        self.heights.append(block.header.height)
        pairs = zip(stored.receipts, block.receipts, strict=True)
        self.changed.extend((old, new) for old, new in pairs if old.code != new.code)

    def corrected(
        self, log: Sequence[Any], blocks: Sequence[ExecutedBlock[Any]]
    ) -> tuple[Any, ...]:
        """Return the vote log without the records that would keep the repaired validator stuck."""
        # A muted validator has seen a quorum sign the right state, so only the muting must go.
        if any(isinstance(record, MutedRecord) for record in log):
            self.votes_again = self._is_muted_by_earlier_release
            return tuple(r for r in log if not (self.votes_again and isinstance(r, MutedRecord)))
        # Otherwise, more than f validators may have signed the wrong state, and no checkpoint can
        # become stable until they sign the right one. So forget the wrong CHECKPOINTs. Signing
        # again contradicts them, but never a vote on the order of batches.
        right_states = {block.sequence: block.state for block in blocks}

        def is_wrong(vote: Checkpoint) -> bool:
            return (
                vote.sequence in right_states and right_states[vote.sequence].digest != vote.digest
            )

        return tuple(
            r for r in log if not (isinstance(r, CheckpointRecord) and is_wrong(r.checkpoint))
        )
