"""``flapping``: links repeatedly fail and recover."""

from __future__ import annotations

from msgspec.structs import replace

from scenarios.faults.base import LineFault
from scenarios.faults.primitives import Flap, Primitive
from scenarios.units import Duration


class Flapping(LineFault, frozen=True, kw_only=True, tag="flapping"):
    """Links alternate between down and up in both directions, losing messages while down."""

    down: Duration
    """The duration of each outage. The fault begins with an outage."""
    up: Duration
    """The time between outages."""
    one_way: bool = False
    """Whether only the direction from ``from`` to ``to`` is affected."""

    def check(self) -> None:
        if not self.down or not self.up:
            raise ValueError("down and up must be above zero")

    def primitives(self) -> tuple[Primitive, ...]:
        there = Flap(
            sources=self.sources(), targets=self.targets(), down_us=self.down, up_us=self.up
        )
        back = replace(there, sources=there.targets, targets=there.sources)
        return (there,) if self.one_way else (there, back)
