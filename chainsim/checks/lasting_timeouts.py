"""Time-outs that stay long once what they were doubled for is over (rule 20)."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from chainsim.checks.base import Finding, seconds
from chainsim.checks.context import CheckContext, RunEnd
from chainsim.checks.patience import FSYNCS
from chainsim.checks.steadiness import Steadiness
from chainsim.trace.records import Executed, Reached
from consensus.types import NodeId, Sequence

BLOCK_TIMES: Final = 4
"""So many times what a block took, after a block interval, are no longer than a time-out needs to
be."""


class LastingTimeouts:
    """Follows how long each honest validator's last block took, from proposal to execution."""

    EVENTS: Final = ("pre-prepare-accepted", "committed")
    """The events to hand to ``agreed``."""

    def __init__(self, context: CheckContext, steadiness: Steadiness) -> None:
        self._context: Final = context
        self._steadiness: Final = steadiness
        self._accepted: dict[NodeId, dict[Sequence, int]] = {}
        self._decided: dict[NodeId, dict[Sequence, int]] = {}
        """When each accepted the proposals that it then decided by the votes of that very view."""
        self._took: dict[NodeId, tuple[int, int]] = {}
        """(when its last block was proposed, how long that took), if nobody left a view since."""

    def agreed(self, record: Reached) -> None:
        """A validator accepted a proposal, or decided it."""
        accepted = self._accepted.setdefault(record.node, {})
        decided = self._decided.setdefault(record.node, {})
        if record.event != "committed":
            accepted[record.sequence] = record.at_us
            decided.pop(record.sequence, None)
        elif record.sequence in accepted:
            decided[record.sequence] = accepted.pop(record.sequence)

    def executed(self, record: Executed) -> None:
        """A validator executed a block. One that others decided, or an earlier view, tells nothing
        of time-outs."""
        self._accepted.get(record.node, {}).pop(record.sequence, None)
        accepted_us = self._decided.get(record.node, {}).pop(record.sequence, None)
        if accepted_us is None:
            self._took.pop(record.node, None)
        else:
            self._took[record.node] = accepted_us, record.at_us - accepted_us

    def view_left(self, node: NodeId) -> None:
        """Time-outs may double, until the next block."""
        self._took.pop(node, None)
        self._accepted.pop(node, None)
        self._decided.pop(node, None)

    def at_end(self, end: RunEnd) -> Iterator[Finding]:
        """Whose time-outs are longer than its last block gave reason for, though nothing waits."""
        configured_us = self._context.parameters.request_timeout_us
        for node, (accepted_us, took_us) in self._took.items():
            status = end.nodes[node]
            calm = self._steadiness.disturbed_us(node) < accepted_us
            if not calm or not status.active or status.requests is None or status.requests:
                continue
            # The record of its proposal may have waited for the disk, and that of its end not.
            longest_us = configured_us << self._doublings(took_us + FSYNCS * self._context.fsync_us)
            if status.request_timeout_us > longest_us:
                what = (
                    f"a request would wait {seconds(status.request_timeout_us)} here before it "
                    f"costs the next primary that fails its view: time-outs were doubled and "
                    f"don't fall back, though nothing waits any more and a block takes "
                    f"{seconds(took_us)} (rule 20)"
                )
                yield Finding(end.at_us, node, status.executed, what, "long-timeouts")

    def _doublings(self, took_us: int) -> int:
        """How often the configured time-outs must double for blocks that take so long."""
        parameters = self._context.parameters
        shortest_us = min(parameters.request_timeout_us, parameters.view_change_timeout_us)
        needed_us = parameters.block_interval_us + BLOCK_TIMES * took_us
        return (needed_us // max(1, shortest_us)).bit_length()
