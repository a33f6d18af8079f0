"""``flapping``: lines go down and come up again, over and over."""

from __future__ import annotations

from msgspec.structs import replace

from scenarios.faults.base import LineFault
from scenarios.faults.primitives import Flap, Primitive
from scenarios.units import Duration


class Flapping(LineFault, frozen=True, kw_only=True, tag="flapping"):
    """The lines, in both directions, are down for ``down``, up for ``up``, and so on. A message
    sent while a line is down is lost."""

    down: Duration
    """How long it is down each time. It begins down."""
    up: Duration
    """How long it is up each time."""
    one_way: bool = False
    """Only messages ``from`` ``to`` are affected."""

    def check(self) -> None:
        if not self.down or not self.up:
            raise ValueError("down and up must be above zero")

    def primitives(self) -> tuple[Primitive, ...]:
        there = Flap(
            sources=self.sources(), targets=self.targets(), down_us=self.down, up_us=self.up
        )
        back = replace(there, sources=there.targets, targets=there.sources)
        return (there,) if self.one_way else (there, back)
