"""A validator's retained blocks: all since genesis, or since its last snapshot."""

from typing import Final

from consensus.types import Digest, Sequence
from nodes.block import Block, Header


class Chain:
    """A validator's consecutive blocks up to the tip; older ones may have been pruned."""

    def __init__(self, genesis_hash: Digest) -> None:
        self._genesis_hash: Final = genesis_hash
        self._blocks: list[Block] = []
        self._tip: Header | None = None
        """The header of the last block, or of a snapshot installed since; None at genesis."""

    @property
    def height(self) -> Sequence:
        return 0 if self._tip is None else self._tip.height

    @property
    def tip_hash(self) -> Digest:
        """Hash of the tip's header; before the first block the genesis hash."""
        return self._genesis_hash if self._tip is None else self._tip.hash

    @property
    def tip_time_us(self) -> int:
        """Block time of the tip; 0 at genesis."""
        return 0 if self._tip is None else self._tip.time_us

    def __len__(self) -> int:
        return len(self._blocks)

    def last(self, most: int) -> list[Block]:
        """Up to ``most`` of the latest blocks, newest first."""
        return self._blocks[: -most - 1 : -1]

    def append(self, block: Block) -> None:
        assert block.header.height == self.height + 1
        self._blocks.append(block)
        self._tip = block.header

    def between(self, first: Sequence, last: Sequence) -> list[Block]:
        """The retained blocks with heights from ``first`` to ``last``, inclusive."""
        if not self._blocks:
            return []
        lowest = self._blocks[0].header.height
        return self._blocks[max(0, first - lowest) : max(0, last - lowest + 1)]

    def start_at(self, base: Header, kept: list[Block]) -> None:
        """Reset the chain so that ``base`` is its tip; ``kept`` are retained blocks up to it."""
        assert not kept or kept[-1].header == base
        self._tip, self._blocks = base, list(kept)

    def forget_below(self, height: Sequence, needed: Sequence = 0, budget: int = 0) -> None:
        """Prune the blocks below ``height``.

        A lagging peer may still need the blocks from ``needed`` on. Of those, the newest are kept,
        as long as their ``weight_of`` fits into ``budget``.
        """
        if height > self.height:
            return
        lowest = height
        for block in reversed(self.between(needed, height - 1)):
            budget -= weight_of([block])
            if budget < 0:
                break
            lowest = block.header.height
        del self._blocks[: len(self.between(0, lowest - 1))]


def weight_of(blocks: list[Block]) -> int:
    """Estimate the memory that blocks take: one unit for each block and for each transaction."""
    return len(blocks) + sum([len(block.batch.requests) for block in blocks])
