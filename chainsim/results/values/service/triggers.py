"""Names the event that begins or ends a period without service."""

from __future__ import annotations

from typing import Literal

import msgspec

from chainsim.trace.records import FaultChanged, Moved, NodeChanged, Record


class Trigger(msgspec.Struct, frozen=True, omit_defaults=True):
    """The beginning or the repair of a fault, or a node's restart or move to its standby site."""

    at_us: int
    kind: Literal["fault", "repair", "restart", "move"]
    node: str = ""
    fault: int | None = None
    """The fault's index in the scenario."""


def trigger_of(record: Record, last: Trigger | None) -> Trigger | None:
    """The event to which a record is due, given that of the record before. The records of its
    effects follow an event at the same instant. An answer or an election is no such event."""
    at_us = record.at_us
    if isinstance(record, FaultChanged):
        return Trigger(at_us, "fault" if record.active else "repair", fault=record.index)
    if isinstance(record, Moved):
        return Trigger(at_us, "move", record.node)
    current = last if last and last.at_us == at_us else None
    is_boot = isinstance(record, NodeChanged) and record.state == "up"
    if is_boot and (current is None or current.kind == "fault"):
        return Trigger(at_us, "restart", record.node)
    return current
