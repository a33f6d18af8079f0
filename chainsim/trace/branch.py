"""Follows one branch of the chain through the trace, and sets aside blocks that conflict with it.

After a fork, honest nodes execute different blocks at the same height. Code that needs a single
chain passes each record here, to learn whether its block belongs to that chain.
"""

from typing import Final

from chainsim.trace.records import Executed, Installed
from consensus.types import Digest, Sequence
from nodes.block import Block


class FollowedBranch:
    """A chain that grows by the first block that extends it. Give it only honest nodes' records.

    A *rival* is a block at a height that is already taken, or a descendant of such a block. A run
    without a fork has no rivals.
    """

    def __init__(self) -> None:
        self.hashes: Final[dict[Sequence, Digest]] = {}
        self.rivals: Final[dict[Digest, Block | None]] = {}
        """The rivals by hash; None for one that is known only from a snapshot."""

    def take(self, record: Executed | Installed) -> bool:
        """Classifies the record's block, and returns whether it has just joined the branch."""
        hash_, known = record.header_hash, self.hashes.get(record.sequence)
        if known == hash_:
            return False
        block = record.block if isinstance(record, Executed) else None
        if known is not None or hash_ in self.rivals or self._has_rival_parent(block):
            self.rivals[hash_] = self.rivals.get(hash_) or block
            return False
        if isinstance(record, Installed):
            return False  # the height stays free until a node executes its block
        self.hashes[record.sequence] = hash_
        return True

    def _has_rival_parent(self, block: Block | None) -> bool:
        return block is not None and block.header.parent in self.rivals

    def adopt(self, other: FollowedBranch) -> None:
        """Follows the branch of ``other`` from now on."""
        self.hashes.clear()
        self.hashes.update(other.hashes)
        self.rivals.clear()
        self.rivals.update(other.rivals)
