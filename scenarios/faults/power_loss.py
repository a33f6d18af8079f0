"""``power-loss``: several machines lose power at once, right at a write or an fsync."""

from __future__ import annotations

from typing import Literal

from scenarios.faults.base import NodeFault
from scenarios.faults.primitives import PowerCut, Primitive


class PowerLoss(NodeFault, frozen=True, kw_only=True, tag="power-loss"):
    """As soon as one of the nodes reaches a boundary of ``Persist`` after the fault began, all of
    them lose power and everything that wasn't synced. They boot when the fault ends."""

    boundary: Literal["written", "synced"] = "synced"
    """The moment of the power loss: ``written``, when a record is buffered but not yet on disk;
    ``synced``, after an fsync but before the messages that waited for it are sent."""

    def primitives(self) -> tuple[Primitive, ...]:
        return (PowerCut(nodes=self.selectors(), boundary=self.boundary),)
