"""Time-outs that stay too short for the network although they expire (rule 20)."""

from __future__ import annotations

from typing import Final

import msgspec

from chainsim.checks.base import seconds
from chainsim.checks.context import CheckContext, RunEnd
from chainsim.checks.liveness.block_times import BlockTime, floor_doublings
from chainsim.trace.records import Executed, Reached
from consensus.types import NodeId, Sequence

EXPIRED: Final = "in time"
"""The cause of a view change ends with these words if the validator's own timer started it. (The
record of a timer doesn't show that: the request timer also fires when no deadline has passed.)"""
TRUSTED_PERCENT: Final = 75
"""The share of a block's time that counts. The rest is a margin for clocks and queues."""


class _Growth(msgspec.Struct):
    """What is known of one validator's time-outs from the blocks since ``since_us``."""

    since_us: int
    height: Sequence = 0
    took_us: int = 0
    floor: int = 0
    """The doublings that its last block calls for, at least."""
    doublings: int = 0
    """The doublings that it must have by now, at least."""


class ShortTimeouts:
    """Keeps a lower bound of each honest validator's time-outs.

    Each expiry below the floor doubles them, and no block takes them below its floor.
    """

    def __init__(self, context: CheckContext) -> None:
        self._context: Final = context
        self._growth: dict[NodeId, _Growth] = {}

    def executed(self, record: Executed, time: BlockTime | None, disturbed_us: int) -> None:
        """A validator executed a block. Faults distort times, so only later blocks count."""
        growth = self._growth.get(record.node)
        if time is not None:
            if growth is None or growth.since_us <= disturbed_us:
                growth = self._growth[record.node] = _Growth(time.accepted_us)
            least_us = max(0, time.took_us * TRUSTED_PERCENT // 100 - time.error_us)
            growth.took_us = time.took_us
            growth.floor = floor_doublings(self._context.parameters, least_us)
            growth.doublings = min(growth.doublings, growth.floor)
        if growth is not None:
            growth.height = record.sequence

    def view_left(self, record: Reached) -> None:
        """A validator started a view change. One that follows others doubles nothing."""
        growth = self._growth.get(record.node)
        if growth is not None and record.cause.endswith(EXPIRED):
            growth.doublings = min(growth.doublings + 1, growth.floor)

    def epoch_entered(self, node: NodeId) -> None:
        """A validator begins again with the configured time-outs."""
        self._growth.pop(node, None)

    def at_end(self, end: RunEnd, disturbed_us: int) -> str:
        """Names a validator whose time-outs are below their lower bound; "" if there is none."""
        for node, growth in self._growth.items():
            status = end.nodes[node]
            least_us = self._context.parameters.request_timeout_us << growth.doublings
            is_current = disturbed_us < growth.since_us and status.executed == growth.height
            if is_current and 0 < status.request_timeout_us < least_us:
                return (
                    f"{node} gives a request {seconds(status.request_timeout_us)}, but a block "
                    f"takes {seconds(growth.took_us)} and its time-outs expired often enough to "
                    f"double to {seconds(least_us)} (rule 20)"
                )
        return ""
