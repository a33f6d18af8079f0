"""View changes that never end, or lead nowhere."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from chainsim.checks.base import Finding, seconds
from chainsim.checks.context import CheckContext, RunEnd
from chainsim.checks.liveness.patience import Patience
from chainsim.checks.liveness.short_timeouts import ShortTimeouts
from chainsim.checks.liveness.stall import Stall, names
from chainsim.checks.liveness.steadiness import Steadiness
from chainsim.trace.records import Reached
from consensus.types import NodeId, Sequence

PAUSE_PERCENT: Final = 25
"""A pause of the traffic matters if it is longer than this share of the shortest bound."""


class RestlessViews:
    """Follows the view changes of honest validators."""

    def __init__(
        self, context: CheckContext, steadiness: Steadiness, patience: Patience, stall: Stall
    ) -> None:
        self._context: Final = context
        self._steadiness: Final = steadiness
        self._patience: Final = patience
        self._stall: Final = stall
        self.timeouts: Final = ShortTimeouts(context)
        self._last: dict[NodeId, tuple[Reached, Sequence]] = {}
        """Each validator's last view change, and the height at which it began."""
        self._afresh_us = 0
        """When the bound last began again, though no fault occurred."""

    def traffic_resumed(self, at_us: int, idle_since_us: int) -> None:
        """Only a request shows that a primary has failed, so the bound begins again after a pause
        that would use up much of it."""
        if at_us - idle_since_us > self._patience.shortest_us * PAUSE_PERCENT // 100:
            self._afresh_us = at_us

    def epoch_entered(self, record: Reached) -> None:
        """A validator begins again with the configured time-outs, which may have to grow."""
        self._afresh_us = record.at_us
        self.timeouts.epoch_entered(record.node)

    def started(self, record: Reached, height: Sequence) -> None:
        """A view change began."""
        self._last[record.node] = (record, height)
        self.timeouts.view_left(record)

    def at_end(self, end: RunEnd, healed_us: int, bound_us: int) -> Iterator[Finding]:
        """What went on for longer than the bound after the last fault had healed."""
        yield from self._still_changing(end, healed_us, bound_us)
        yield from self._left_alone(end, healed_us, bound_us)

    def _still_changing(self, end: RunEnd, healed_us: int, bound_us: int) -> Iterator[Finding]:
        """Time-outs grow when they expire, not as time passes. So on a network that is too slow for
        them, a request may cost a view at any time. That is a violation only if they don't grow."""
        rounds, cause = self._context.protocol.rounds, ""
        if not rounds and self._patience.is_slow(healed_us):
            cause = self.timeouts.at_end(end, healed_us)
            if not cause:
                return
        begun_us = healed_us if cause else max(healed_us, self._afresh_us)
        for node, (record, height) in self._last.items():
            if rounds and end.nodes[node].executed > height:
                continue  # it led to a block; a hostile proposer may cost a round at each turn
            if record.at_us > begun_us + bound_us:
                what = f"still changing views (to {record.view}: {_why(record)}) "
                what += f"{seconds(record.at_us - healed_us)} after the last disturbance"
                what += f": {cause}" if cause else ""
                yield Finding(record.at_us, node, height, what, "livelock")

    def _left_alone(self, end: RunEnd, healed_us: int, bound_us: int) -> Iterator[Finding]:
        """Rule 19: where f+1 honest validators want to leave a view, all follow, and so the wait
        ends. Else one more crash would leave no quorum in any view."""
        nodes = self._context.honest & self._steadiness.largest_group()
        waiting = [node for node in sorted(nodes) if not end.nodes[node].active]
        if len(waiting) <= self._steadiness.committee.f:
            return
        left_us = [self._last[node][0].at_us for node in waiting if node in self._last]
        waited_us = end.at_us - max(healed_us, *left_us, 0)
        if waited_us > bound_us:
            what = f"{self._stall.waits(end)}. So {names(waiting)} have been between views for "
            what += f"{seconds(waited_us)}, longer than the bound of {seconds(bound_us)}"
            height = end.nodes[waiting[0]].executed
            yield Finding(end.at_us, waiting[0], height, what, "deadlock")


def _why(record: Reached) -> str:
    return record.cause or "no cause given"
