"""How long blocks take at each validator, and which time-outs rule 20 derives from that."""

from __future__ import annotations

from typing import Final, NamedTuple

from chainsim.checks.context import CheckContext
from chainsim.checks.liveness.patience import FSYNCS
from chainsim.trace.records import Executed, Reached
from consensus.protocol import Parameters
from consensus.types import NodeId, Sequence

BLOCK_TIMES: Final = 4
"""The floor of a time-out is the block interval plus this many times what a block took."""


class BlockTime(NamedTuple):
    """When a validator accepted a proposal, and how much later it executed the block."""

    accepted_us: int
    took_us: int
    error_us: int
    """How far the validator's own measurement may differ: records wait for the CPU and the disk."""


class BlockTimes:
    """Times the blocks that a validator decides by the votes of the view that proposed them."""

    EVENTS: Final = ("pre-prepare-accepted", "committed")
    """The events to hand to ``agreed``."""

    def __init__(self, context: CheckContext) -> None:
        self._context: Final = context
        self._accepted: dict[tuple[NodeId, Sequence], int] = {}
        self._decided: dict[tuple[NodeId, Sequence], int] = {}

    def agreed(self, record: Reached) -> None:
        """A validator accepted a proposal, or decided it."""
        slot = record.node, record.sequence
        if record.event != "committed":
            self._accepted[slot] = record.at_us
            self._decided.pop(slot, None)
        elif slot in self._accepted:
            self._decided[slot] = self._accepted.pop(slot)

    def executed(self, record: Executed) -> BlockTime | None:
        """The time of this block; None if others decided it, or an earlier view did."""
        slot = record.node, record.sequence
        self._accepted.pop(slot, None)
        accepted_us = self._decided.pop(slot, None)
        if accepted_us is None:
            return None
        step_us = self._context.fsync_us + self._context.cpu_us * max(1, record.transactions)
        return BlockTime(accepted_us, record.at_us - accepted_us, FSYNCS * step_us)

    def forget(self, last: Sequence) -> None:
        """Drops proposals up to ``last``: a validator may skip blocks, or vote on them again."""
        for table in (self._accepted, self._decided):
            for slot in [slot for slot in table if slot[1] <= last]:
                del table[slot]


def floor_doublings(parameters: Parameters, took_us: int) -> int:
    """How often the configured time-outs must double for blocks that take so long."""
    shortest_us = min(parameters.request_timeout_us, parameters.view_change_timeout_us)
    needed_us = parameters.block_interval_us + BLOCK_TIMES * took_us
    return (needed_us // max(1, shortest_us)).bit_length()
