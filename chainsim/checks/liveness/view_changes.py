"""An honest validator leaves a view only for a cause that concerns that view (rules 15, 18 to 20).

The valid causes (PBFT rules 15 and 18 to 20) are: its timer expired after executable work had
waited for a whole time-out in this view; the view's primary misbehaved; or f+1 others have left the
view. So neither invalid requests nor Byzantine clients and non-leaders can force a view change (as
one VIEW-CHANGE could in the blockchain FISCO-BCOS, issue 2211). A scenario's fault ``change-view``,
an operator's request, justifies one change at each validator that it reaches. The fault
``fire-timer`` excuses only that a timer was early: it must still be a timer that ends a view, and
work must have been waiting.

This module follows the trace. The causes are judged in ``view_causes.py`` for PBFT, and in
``round_changes.py`` for QBFT.
"""

from typing import Final

from chainsim.checks.base import Text
from chainsim.checks.context import CheckContext
from chainsim.checks.liveness.cluster import ClusterCheck, ClusterState
from chainsim.checks.liveness.diagnosis import Failure
from chainsim.checks.liveness.pending_work import PendingWork
from chainsim.checks.liveness.profiles import liveness_profile_of
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import (
    VIEW_CHANGE_REQUESTED,
    Accused,
    Executed,
    Installed,
    NodeChanged,
    Reached,
    Record,
    Signed,
    TimerExpired,
)
from consensus.types import NodeId, Sequence, View


class NeedlessViewChanges(ClusterCheck):
    """Checks each view change of an honest validator at the moment when it starts."""

    name = "no-needless-view-change"
    needs = "causes of leader changes"
    names = (
        "request",
        "pre-prepare-accepted",
        "new-view-entered",
        "epoch-entered",
        VIEW_CHANGE_REQUESTED,
    )
    subscribes = (Signed, Executed, Installed, Reached, TimerExpired, Accused, NodeChanged)

    def __init__(self, context: CheckContext, cluster: ClusterState | None = None) -> None:
        super().__init__(context, cluster)
        self._pending = PendingWork(self.cluster)
        self._last: dict[NodeId, Record] = {}
        """Each validator's latest event. A timer justifies a view change only if its expiry is the
        event directly before that change."""
        self._forced: dict[NodeId, View] = {}
        """Validator -> its next view, while a timer that a fault has cut short starts a change."""
        self._changes = 0
        cluster, profile = self.cluster, liveness_profile_of(context.protocol)
        judge, bound = profile.changes, profile.bound(cluster)
        # The judge knows the protocol's valid causes. Without one, this check gives no verdict.
        self._judge: Final = judge(cluster, bound, self._pending) if judge else None
        if self._judge:
            cluster.before_view_change.append(self._on_view_change)
            cluster.before_block.append(self._pending.executed)

    def listen(self, recorder: Recorder) -> None:
        if self._judge:
            super().listen(recorder)
            self._judge.listen(recorder)

    def on_record(self, record: Record) -> None:
        if type(record) is Signed:
            self._pending.request_sent(record)
        elif type(record) is Reached and record.event == VIEW_CHANGE_REQUESTED and record.cause:
            self._forced[record.node] = record.view  # the timer remains the latest event
        elif type(record) is not NodeChanged or record.state == "up":
            self._last[record.node] = record
            if type(record) is Reached and record.event != VIEW_CHANGE_REQUESTED:
                self._pending.reached(record)

    def _on_view_change(self, record: Reached) -> None:
        assert self._judge
        self._changes += 1
        last = self._last.pop(record.node, None)
        # Call the judge even for a change that an operator requested. It must record that this
        # validator left, because f+1 departures justify those of the others.
        is_forced = self._forced.pop(record.node, None) == record.view
        why = self._judge.objection(record, last, is_forced=is_forced)
        if why and not _was_requested(record, last):
            cause = record.cause or "no cause given"
            what = Text("left for view {} ({}) though {}", record.view, cause, why)
            height = self.cluster.validators[record.node].height
            self.fail(record.at_us, record.node, height, what, Failure.SPURIOUS_VIEW_CHANGE)

    def forget(self, last: Sequence) -> None:
        if self._judge:
            self._judge.forget(last)

    def unjudged(self) -> str:
        reason = self.say("views of this protocol end with each block")
        return super().unjudged() if self._judge else reason

    def empty(self) -> str:
        return "" if self.cluster.top or self._changes else "nothing was executed"

    def held(self) -> str:
        if not self._changes:
            return self.say("no validator left a view")
        return self.say("views were left {:,} times, always for a reason", self._changes)


def _was_requested(change: Reached, last: Record | None) -> bool:
    """Whether the validator's previous event was a fault's request for exactly this view."""
    return type(last) is Reached and (last.event, last.view) == (VIEW_CHANGE_REQUESTED, change.view)
