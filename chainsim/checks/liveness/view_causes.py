"""What entitles an honest validator to leave a view, and whether it concerns that view.

There are three reasons (rules 15, 18 to 20). Its own timer expired, and something that could be
executed had waited in this view for as long as the time-out. The view's own primary lied. Or f+1
others have left, so that at least one of them is honest. Everything else is none: a timer or lie
of an earlier view, and a request that nobody could execute.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

import msgspec

from chainsim.checks.base import seconds
from chainsim.checks.context import CheckContext
from chainsim.checks.liveness.circumstances import Circumstances
from chainsim.checks.liveness.patience import FSYNCS
from chainsim.checks.liveness.steadiness import Quorum
from chainsim.checks.liveness.waiting import Waiting
from chainsim.trace.records import Accused, Executed, FaultChanged, Installed, Reached, TimerExpired
from consensus.types import NodeId, View

NO_REASON: Final = ("status", "batch", "held", "forward", "transfer")
"""Timers that say nothing of a view; any other one, of whatever protocol, may be why it is left."""
CLOCKS: Final = ("skew", "drift", "jump")
"""Faults after which a node's timers don't run as long as they should."""

_Event = TimerExpired | Accused | Reached | Executed | Installed


class _Stay(msgspec.Struct):
    """The view that a validator is in, or on its way to."""

    view: View = 0
    since_us: int = 0
    """When it set out for it."""
    entered_us: int | None = 0
    """None: not yet."""
    booted: bool = False
    """Its process began since. Its disk may know of a NEW-VIEW that the trace doesn't."""
    told_us: tuple[int, int] = (0, 0)
    """When something durable was last told of it before it set out, and before it entered."""


class ViewCauses:
    """Follows what happens to each honest validator; only of them it is told."""

    def __init__(
        self, context: CheckContext, circumstances: Circumstances, waiting: Waiting
    ) -> None:
        self._context: Final = context
        self._circumstances: Final = circumstances
        self._waiting: Final = waiting
        self._stays: dict[NodeId, _Stay] = {}
        self._epochs: dict[NodeId, int] = {}
        self._last: dict[NodeId, _Event] = {}
        """What happened to it last: a timer is a reason only in that moment."""
        self._left_for: dict[int, dict[NodeId, View]] = {}
        """By epoch: the highest view for which each has left another."""
        self._lies: dict[tuple[NodeId, int, View], None] = {}
        """(who saw it, epoch, view) of lies by the primary of that view. A lie is reported once,
        and may come before its view is the pending one."""
        self._told: dict[NodeId, tuple[int, int]] = {}
        """When something durable was told of each last, and at the moment before."""
        self._clocks: set[NodeId] = set()
        """Whose clock was ever touched."""
        self.doubtful = False
        """Whether an honest primary was left where the time-outs may have been too short."""

    # What happens

    def happened(self, record: _Event) -> None:
        """Something happened to a validator that may be a reason, or ends one."""
        self._last[record.node] = record
        if not isinstance(record, TimerExpired):
            self._tell(record.node, record.at_us)
        if isinstance(record, Accused):
            self._accused(record)

    def _tell(self, node: NodeId, at_us: int) -> int:
        """Something durable is told; returns at which earlier moment that was so last."""
        last_us, before_us = self._told.get(node, (0, 0))
        if at_us > last_us:
            last_us, before_us = at_us, last_us
        self._told[node] = last_us, before_us
        return before_us

    def _accused(self, record: Accused) -> None:
        epoch, view = self._epochs.get(record.node, 0), self._stay(record.node).view
        if record.evidence is not None:
            first = record.evidence.first
            epoch, (view, _) = first.epoch, first.slot()
            if self._circumstances.leader(epoch, view) != record.culprit:
                return
        self._lies[record.node, epoch, view] = None

    def entered(self, record: Reached) -> None:
        """A validator is in a view, or in the first one of an epoch."""
        node = record.node
        before_us = self._tell(node, record.at_us)
        told_us = before_us, before_us
        if record.event == "epoch-entered":
            self._epochs[node] = self._circumstances.epochs.at(record.sequence + 1).epoch
            self._stays[node] = _Stay(record.view, record.at_us, record.at_us, told_us=told_us)
            return
        stay = self._stay(node)
        if stay.view != record.view or stay.entered_us is not None:
            stay = self._stays[node] = _Stay(record.view, record.at_us, told_us=told_us)
        stay.entered_us, stay.told_us = record.at_us, (stay.told_us[0], before_us)

    def booted(self, node: NodeId, at_us: int) -> None:
        """A process starts: all its timers begin anew."""
        stay = self._stay(node)
        self._last.pop(node, None)
        entered_us = None if stay.entered_us is None else at_us
        self._stays[node] = _Stay(stay.view, at_us, entered_us, booted=True)

    def clock_changed(self, record: FaultChanged) -> None:
        """A fault began or ended; one of clocks makes time-outs shorter or longer."""
        if record.kind in CLOCKS:
            self._clocks.update(record.nodes)

    # What follows

    def groundless(self, record: Reached) -> str:
        """Why there was no reason for this start of a view change; "" if there was one."""
        node, view, now_us = record.node, record.view, record.at_us
        epoch, stay = self._epochs.get(node, 0), self._stay(node)
        last = self._last.pop(node, None)
        joined = self._joined(node, epoch, view)
        left_for = self._left_for.setdefault(epoch, {})
        left_for[node] = max(view, left_for.get(node, 0))
        before_us = self._tell(node, now_us)
        self._stays[node] = _Stay(view, now_us, None, told_us=(before_us, before_us))
        if joined or (node, epoch, view - 1) in self._lies:
            return ""
        if isinstance(last, TimerExpired) and not last.key.startswith(NO_REASON):
            return self._of_timer(last, stay)
        if isinstance(last, Accused):
            return f"it accused {last.culprit} of {last.kind}, which isn't about view {view - 1}"
        return (
            "no timer of it had expired, it had seen no lie of that view's primary, and fewer than "
            "f+1 others had left (rules 15, 18 to 20)"
        )

    def _joined(self, node: NodeId, epoch: int, view: View) -> bool:
        """Rule 19: whether f+1 others may have left for this view or a higher one. What hostile
        ones said to whom isn't known."""
        committee = self._circumstances.epochs.of(epoch)
        hostile = sum(id_ not in self._context.honest for id_ in committee.ids)
        others = sum(
            other != node and left_for >= view
            for other, left_for in self._left_for.get(epoch, {}).items()
        )
        return others >= max(1, committee.weak_quorum - hostile)

    def _of_timer(self, timer: TimerExpired, stay: _Stay) -> str:
        """Whether a timer concerns this stay, and whether anything was to be waited for. Timers of
        other protocols are taken at their word."""
        parameters, node = self._context.parameters, timer.node
        if timer.key == "new-view":
            begun_us, timeout_us = stay.since_us, parameters.view_change_timeout_us
            told_us = stay.told_us[0]
            waited_us = timer.at_us
        elif timer.key == "request":
            if stay.entered_us is None and not stay.booted:
                return f"its request timer is of a view before {stay.view} (rule 18)"
            begun_us, timeout_us = stay.entered_us or stay.since_us, parameters.request_timeout_us
            told_us = stay.told_us[1]
            waited_us = timer.at_us - timeout_us
        else:
            return ""
        ran_us = timer.at_us - begun_us
        steadiness = self._circumstances.steadiness
        late_us = max(timeout_us // 4, FSYNCS * self._context.fsync_us)
        # Records of timers don't wait for an fsync, all others do. One that a fault made slow may
        # outlast the fault: it is over once something was told before the view began.
        disturbed_us = steadiness.disturbed_us(node) if steadiness.is_free(node) else timer.at_us
        is_calm = disturbed_us <= max(0, begun_us - timeout_us) and disturbed_us <= told_us
        if is_calm and node not in self._clocks and ran_us < timeout_us - late_us:
            return (
                f"its {timer.key} timer of {seconds(timeout_us)} expired {seconds(ran_us)} after "
                f"view {stay.view} began for it: it was of an earlier view (rules 18 and 20)"
            )
        if node in self._clocks:
            waited_us = timer.at_us
        if stay.entered_us is None:
            return ""
        if not self._waiting.waits(node, waited_us, served=self._is_served(timer, stay)):
            return (
                f"its {timer.key} timer expired, but nothing that anybody could execute had waited "
                "for so long (rule 18: a request that is refused or executed has no deadline)"
            )
        return self._of_leader(timer, stay)

    def _of_leader(self, timer: TimerExpired, stay: _Stay) -> str:
        """Once all have caught up, an honest primary meets the deadlines, unless the network loses
        messages or is too slow for them."""
        patience = self._circumstances.patience
        for quorum in self._common_quorums(timer, stay):
            begun_us = max(quorum.since_us, stay.entered_us or 0)
            bound_us = patience.returned_us(begun_us)
            if self._context.lossless and timer.at_us - begun_us > bound_us:
                if patience.is_slow(begun_us):
                    self.doubtful = True
                    break
                leader = self._circumstances.leader(self._epochs.get(timer.node, 0), stay.view)
                return (
                    f"{leader}, which is honest, had led it for {seconds(timer.at_us - begun_us)}, "
                    f"and no fault touched them (bound {seconds(bound_us)}, rule 20)"
                )
        return ""

    def _is_served(self, timer: TimerExpired, stay: _Stay) -> bool:
        """Whether nothing that can be executed is left waiting for a whole time-out: the primary is
        honest and lacks no block, and no fault has touched it, the validator, and a quorum with
        them since all had caught up with what they had missed."""
        circumstances, patience = self._circumstances, self._circumstances.patience
        since_us = min((q.since_us for q in self._common_quorums(timer, stay)), default=None)
        if since_us is None:
            return False
        leader = circumstances.leader(self._epochs.get(timer.node, 0), stay.view)
        level_us = since_us and since_us + patience.returned_us(since_us)
        return (
            circumstances.heights[leader] == circumstances.top
            and level_us <= timer.at_us - patience.request_timeout_us
            and patience.in_time(since_us)
        )

    def _common_quorums(self, timer: TimerExpired, stay: _Stay) -> Iterator[Quorum]:
        """None once that primary has left the view itself: it proposes nothing there any more."""
        epoch = self._epochs.get(timer.node, 0)
        leader = self._circumstances.leader(epoch, stay.view)
        place = (self._epochs.get(leader, 0), self._stay(leader).view)
        if leader != timer.node and place > (epoch, stay.view):
            return iter(())
        return self._circumstances.led(timer.node, epoch, stay.view)

    def _stay(self, node: NodeId) -> _Stay:
        return self._stays.setdefault(node, _Stay())
