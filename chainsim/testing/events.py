"""The trace events that ``Cluster.run_until`` can wait for."""

from __future__ import annotations

from typing import Final

import msgspec

from chainsim.testing.untested import warn_untested
from chainsim.trace.records import Executed, NodeChanged, Persisted, Reached, Record, TimerExpired
from chainsim.trace.records import Final as FinalRecord
from consensus.types import NodeId, Sequence, View
from scenarios.tables.expect_spec import MILESTONES

EVENTS: Final = (
    *MILESTONES,
    "executed",
    "state-transferred",
    "height",
    "final",
    "timer-fired",
    "persisted",
    "up",
    "down",
)
"""Event names for ``run_until``, besides the milestones that a protocol declares. ``final`` means
that a client has its result, and ``up`` and ``down`` that a process starts or stops.

A validator's event is seen only once it is durable. To inject a fault before the fsync, use
``when``.
"""


def warn_of_ignored_filters(
    event: object, node: NodeId | None, view: View | None, sequence: Sequence | None, count: int
) -> None:
    """Warn of each filter that can't apply to an event, or to a predicate."""
    is_predicate = callable(event)
    has_slot = not is_predicate and event not in ("timer-fired", "persisted", "up", "down")
    ignored = {
        "node": node is not None and is_predicate,
        "view": view is not None and (not has_slot or event in ("final", "height")),
        "sequence": sequence is not None and not has_slot,
        "count": count != 1 and is_predicate,
    }
    subject = "a predicate" if is_predicate else f'the event "{event}"'
    for name, is_ignored in ignored.items():
        if is_ignored:
            warn_untested(f"`{name}` is ignored for {subject}: leave it out")
    if count < 1 and not is_predicate:
        warn_untested(f"count={count} doesn't wait for {subject}: count from 1")


class Watch(msgspec.Struct):
    """A predicate on trace records that becomes true after ``left`` matching records."""

    event: str
    node: NodeId | None
    view: View | None
    sequence: Sequence | None
    left: int

    def __call__(self, record: Record) -> bool:
        if self._matches(record):
            self.left -= 1
        return self.left <= 0

    def _matches(self, record: Record) -> bool:
        if self.node is not None and record.node != self.node:
            return False
        event = self.event
        match record:
            case Reached():
                return record.event == event and self._slot(record.view, record.sequence)
            case Executed(replayed=False):
                if event == "height":
                    return self.sequence is None or record.sequence >= self.sequence
                view = record.block.certificate.view if record.block is not None else 0
                return event == "executed" and self._slot(view, record.sequence)
            case FinalRecord():
                return event == "final" and self.sequence in (None, record.number)
            case TimerExpired():
                return event == "timer-fired"
            case Persisted():
                return event == "persisted"
            case NodeChanged(state=state):
                return event == state
            case _:
                return False

    def _slot(self, view: View, sequence: Sequence) -> bool:
        return self.view in (None, view) and self.sequence in (None, sequence)

    def __str__(self) -> str:
        parts = [f'"{self.event}"']
        if self.node is not None:
            parts.append(f"at {self.node}")
        if self.view is not None:
            parts.append(f"in view {self.view}")
        if self.sequence is not None:
            parts.append(f"for sequence {self.sequence}")
        if self.left > 1:
            parts.append(f"({self.left} times more)")
        return " ".join(parts)
