"""Keeps the events that can begin or end a period without service."""

from __future__ import annotations

from collections import defaultdict
from typing import Final, Literal

import msgspec

from chainsim.trace.records import FaultChanged, Moved, NodeChanged, Record


class Trigger(msgspec.Struct, frozen=True, omit_defaults=True):
    """The beginning or the repair of a fault, or a node's restart or move to its standby site."""

    at_us: int
    kind: Literal["fault", "repair", "restart", "move"]
    node: str = ""
    fault: int | None = None
    """The fault's index in the scenario."""


class Triggers:
    """The triggers of a run. An answer, an election or a link that flaps is none."""

    def __init__(self) -> None:
        self._events: Final = defaultdict[int, list[Trigger]](list)

    def follow(self, record: Record) -> None:
        at_us = record.at_us
        if isinstance(record, FaultChanged) and record.kind != "restart":
            kind: Literal["fault", "repair"] = "fault" if record.active else "repair"
            self._events[at_us].append(Trigger(at_us, kind, fault=record.index))
        elif isinstance(record, Moved):
            self._events[at_us].append(Trigger(at_us, "move", record.node))
        elif isinstance(record, NodeChanged) and record.state == "up" and not self._remedies(at_us):
            self._events[at_us].append(Trigger(at_us, "restart", record.node))

    def last(self, at_us: int) -> Trigger | None:
        """The last trigger of an instant."""
        return self._events[at_us][-1] if at_us in self._events else None

    def remedy(self, at_us: int) -> Trigger | None:
        """The last repair, restart or move of an instant, or else a fault that began then."""
        return next(reversed(self._remedies(at_us)), self.last(at_us))

    def _remedies(self, at_us: int) -> list[Trigger]:
        return [event for event in self._events.get(at_us, ()) if event.kind != "fault"]
