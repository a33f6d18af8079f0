"""Names the event, such as a fault or its repair, that begins or ends a period without service.

The event is found by following the *records* of a run's trace in their order.
"""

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
    """The event that caused a trace record; None if no such event did.

    ``last`` is the result for the record before. The records of an event's effects follow it at the
    same instant, and so inherit it. A reply or an election is no such event.
    """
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
