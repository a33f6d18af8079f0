"""Sends a future member the end of the epoch unasked, so that it can vote at once (rule 28).

A non-member asks for blocks only once per status interval, and the null blocks that end an epoch
take far less. So the newcomer would enter its epoch late, when a quorum may already need its vote.
All that it is sent here is self-certifying, and a loss is repaired by its next STATUS.
"""

from __future__ import annotations

from typing import Final

from consensus.common.core import Core
from consensus.effects import SupplyBlocks
from consensus.messages import Status
from consensus.types import Committee, NodeId, Sequence


class Newcomers:
    """Keeps the nodes that join with the next epoch at the tip of the chain."""

    def __init__(self, core: Core) -> None:
        self.core: Final = core
        self._heights: Final[dict[NodeId, Sequence]] = {}
        """For each known non-member, the last block that it has reported or was sent."""

    def note(self, status: Status) -> None:
        """Record the height in a non-member's STATUS. As that may be forged, the record never
        falls, so that no block is sent twice, and never passes the local height."""
        height = min(status.executed, self.core.executed)
        self._heights[status.sender] = max(height, self._heights.get(status.sender, 0))

    def send_blocks(self, coming: Committee) -> None:
        """After executing a block, send the newcomers of ``coming`` the blocks that they lack."""
        core = self.core
        for newcomer in self._following(core.committee, coming):
            for height in range(self._heights[newcomer] + 1, core.executed + 1):
                if self._is_sender(core.committee, height):
                    core.out.append(SupplyBlocks(newcomer, height, height))
            self._heights[newcomer] = core.executed

    def send_proof(self, ended: Committee) -> None:
        """On entering an epoch, send its newcomers the last checkpoint of the committee before."""
        core = self.core
        if self._is_sender(ended, core.stable):
            for newcomer in self._following(ended, core.committee):
                core.membership.prove(newcomer, ended.epoch)

    def _following(self, old: Committee, new: Committee) -> list[NodeId]:
        """The newcomers that follow the chain closely. The others catch up by rules 17 and 22."""
        lowest = max(0, self.core.executed - self.core.limits.blocks_per_resend)
        return [id_ for id_ in new.ids if id_ not in old and self._heights.get(id_, -1) >= lowest]

    def _is_sender(self, committee: Committee, height: Sequence) -> bool:
        """Whether this replica sends the block at ``height``. The members take turns, to spread the
        load over their links. Each block has one sender more than may fail."""
        position = committee.position(self.core.id)
        may_fail = committee.n - committee.quorum
        return position >= 0 and (position - height) % committee.n <= may_fail
