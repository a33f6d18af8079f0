"""Time-outs that stay long once what they were doubled for is over (rule 20)."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from chainsim.checks.base import Finding, seconds
from chainsim.checks.context import CheckContext, RunEnd
from chainsim.checks.liveness.block_times import BlockTime, floor_doublings
from chainsim.checks.liveness.steadiness import Steadiness
from chainsim.trace.records import Reached
from consensus.types import NodeId


class LastingTimeouts:
    """Compares each honest validator's time-outs with the time of its last block."""

    def __init__(self, context: CheckContext, steadiness: Steadiness) -> None:
        self._context: Final = context
        self._steadiness: Final = steadiness
        self._left_us: dict[NodeId, int] = {}
        self._took: dict[NodeId, BlockTime] = {}
        """The time of each one's last block, if it has left no view since the proposal."""

    def executed(self, node: NodeId, time: BlockTime | None) -> None:
        """A validator executed a block. One without a time tells nothing of time-outs."""
        if time is None or time.accepted_us <= self._left_us.get(node, -1):
            self._took.pop(node, None)
        else:
            self._took[node] = time

    def view_left(self, record: Reached) -> None:
        """Time-outs may double, until the next block."""
        self._took.pop(record.node, None)
        self._left_us[record.node] = record.at_us

    def at_end(self, end: RunEnd) -> Iterator[Finding]:
        """Whose time-outs are longer than its last block gave reason for, though nothing waits."""
        parameters = self._context.parameters
        for node, (accepted_us, took_us, error_us) in self._took.items():
            status = end.nodes[node]
            calm = self._steadiness.disturbed_us(node) < accepted_us
            if not calm or not status.active or status.requests is None or status.requests:
                continue
            doublings = floor_doublings(parameters, took_us + error_us)
            if status.request_timeout_us > parameters.request_timeout_us << doublings:
                what = (
                    f"a request would wait {seconds(status.request_timeout_us)} here before it "
                    f"costs the next primary that fails its view: time-outs were doubled and "
                    f"don't fall back, though nothing waits any more and a block takes "
                    f"{seconds(took_us)} (rule 20)"
                )
                yield Finding(end.at_us, node, status.executed, what, "long-timeouts")
