"""What honest validators may rely on: who is in office and left alone, and for how long to wait."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from chainsim.checks.context import CheckContext
from chainsim.checks.epochs import Epochs
from chainsim.checks.liveness.patience import Patience
from chainsim.checks.liveness.steadiness import Quorum, Steadiness
from chainsim.trace.records import Executed, Hindered, Installed, NodeChanged, Reached, Record
from consensus.types import Committee, NodeId, Sequence, View


class Circumstances:
    """Follows committees, disturbances and time-outs for checks that judge honest validators."""

    FOLLOWS: Final = (Executed, Installed, Reached, NodeChanged, Hindered)
    """The records to hand to ``follow``."""
    EVENTS: Final = ("view-change-started", "new-view-entered", "epoch-entered")
    """Of ``Reached`` these events."""

    def __init__(self, context: CheckContext) -> None:
        self._honest: Final = context.honest
        self._leader: Final = context.protocol.leader
        self.epochs: Final = Epochs(context.committee)
        self.steadiness: Final = Steadiness(context.committee, context.honest)
        self.patience: Final = Patience(context)
        self.heights: Final[dict[NodeId, Sequence]] = dict.fromkeys(sorted(context.honest), 0)
        """How far each honest validator is."""
        self.top: Sequence = 0
        """The highest block that any of them executed."""

    @property
    def committee(self) -> Committee:
        """The newest that is in office."""
        return self.steadiness.committee

    def leader(self, epoch: int, view: View) -> NodeId:
        """Who leads in a view, if no block decides that."""
        return self._leader(self.epochs.of(epoch), view, "")

    def led(self, node: NodeId, epoch: int, view: View) -> Iterator[Quorum]:
        """The quorums, left alone now, that hold both ``node`` and the primary of its view. A
        hostile primary may pass anybody over, and so may one whom faults hold up."""
        leader = self.leader(epoch, view)
        for quorum in self.steadiness.quorums():
            if {leader, node} <= quorum.members:
                yield quorum

    def follow(self, record: Record) -> bool:
        """Takes one record, in trace order; whether a block was executed for the first time."""
        match record:
            case Executed() | Installed() if record.node in self._honest:
                return self._on_step(record)
            case Reached(event="view-change-started") if record.node in self._honest:
                self.patience.view_change_started(record)
            case Reached(event="new-view-entered" | "epoch-entered"):
                self.patience.view_entered(record)
            case NodeChanged():
                self.steadiness.node_changed(record)
            case Hindered():
                self.steadiness.hindered(record)
                self.patience.hindered(record)
        return False

    def _on_step(self, record: Executed | Installed) -> bool:
        self.heights[record.node] = record.sequence
        if isinstance(record, Installed):
            return False
        self.patience.executed(record)
        if record.sequence <= self.top:
            return False
        self.top = record.sequence
        if record.block is not None and record.block.system_receipts:
            self.epochs.learn(record.block)
            committee = self.epochs.at(record.sequence + 1)
            if committee.epoch != self.committee.epoch:
                self.steadiness.committee_changed(record.at_us, committee)
        return True
