"""No honest validator leaves a view without a reason that concerns that view (rules 15, 18 to 20).

So neither requests that nobody can execute nor hostile clients and backups cost a view: only a
primary that fails does, or whoever holds it up. (FISCO-BCOS#2211: one VIEW-CHANGE was enough, and
views changed for ever.)
"""

from __future__ import annotations

from chainsim.checks.base import Check
from chainsim.checks.context import CheckContext
from chainsim.checks.liveness.circumstances import Circumstances
from chainsim.checks.liveness.view_causes import ViewCauses
from chainsim.checks.liveness.waiting import Waiting
from chainsim.trace.records import (
    Accused,
    Executed,
    FaultChanged,
    Hindered,
    Installed,
    NodeChanged,
    Reached,
    Record,
    Refused,
    Signed,
    Submitted,
    TimerExpired,
)


class NeedlessViewChanges(Check):
    """Judges each view change of an honest validator at the moment when it starts."""

    name = "no-needless-view-change"
    kind = "liveness"
    subscribes = (
        Submitted,
        Refused,
        Signed,
        Executed,
        Installed,
        Reached,
        TimerExpired,
        Accused,
        FaultChanged,
        NodeChanged,
        Hindered,
    )
    names = ("request", "pre-prepare-accepted", *Circumstances.EVENTS)

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        self._circumstances = Circumstances(context)
        self._waiting = Waiting(context, self._circumstances)
        self._causes = ViewCauses(context, self._circumstances, self._waiting)
        self._changes = 0

    def on_record(self, record: Record) -> None:
        if self.context.protocol.rounds:
            return
        if record.node in self.context.honest:
            self._on_honest(record)
        match record:
            case Submitted():
                self._waiting.submitted(record)
            case Refused():
                self._waiting.refused(record)
            case Signed():
                self._waiting.sent(record)
            case FaultChanged():
                self._causes.clock_changed(record)
            case Hindered():
                self._circumstances.follow(record)
            case NodeChanged():
                self._circumstances.follow(record)
                if record.state == "up" and record.node in self.context.honest:
                    self._causes.booted(record.node, record.at_us)

    def _on_honest(self, record: Record) -> None:
        match record:
            case TimerExpired() | Accused():
                self._causes.happened(record)
            case Executed() | Installed():
                self._causes.happened(record)
                if self._circumstances.follow(record) and isinstance(record, Executed):
                    self._waiting.executed(record)
            case Reached(event="pre-prepare-accepted"):
                self._causes.happened(record)
                self._waiting.accepted(record)
            case Reached(event="view-change-started"):
                self._judge(record)
                self._circumstances.follow(record)
            case Reached():
                self._causes.happened(record)
                self._causes.entered(record)
                self._waiting.view_entered(record.node)
                self._circumstances.follow(record)

    def _judge(self, record: Reached) -> None:
        self._changes += 1
        why = self._causes.groundless(record)
        if why:
            height = self._circumstances.heights[record.node]
            what = f"left for view {record.view} ({record.cause or 'no cause given'}) though {why}"
            self.fail(record.at_us, record.node, height, what, "groundless-view-change")

    def unjudged(self) -> str:
        if self.context.protocol.rounds:
            return "views of this protocol end with each block"
        return super().unjudged()

    def empty(self) -> str:
        if self._causes.doubtful:
            return (
                "an honest primary was left, but request_timeout may be too short for these "
                "lines, disks and CPUs"
            )
        return "" if self._circumstances.top or self._changes else "nothing was executed"

    def held(self) -> str:
        if not self._changes:
            return "nobody left a view"
        return f"views were left {self._changes} times, always for a reason"
