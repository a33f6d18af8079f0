"""``crash``: a process dies; it boots again when the fault ends, if it ends."""

from __future__ import annotations

from typing import Literal

from scenarios.faults.base import NodeFault
from scenarios.faults.primitives import Down, Primitive


class Crash(NodeFault, frozen=True, kw_only=True, tag="crash"):
    """A crash loses all memory, unstarted work and unsent effects.

    A validator that finds its disk empty, without even the superblock from its first boot, knows
    that it has forgotten what it signed. It stays down and reports that (PBFT rule 25).
    """

    mode: Literal["durable", "amnesia"] = "durable"
    """``durable`` keeps the disk up to the last fsync. ``amnesia`` loses all of it, and the
    validator counts as Byzantine."""
    rejoins: bool = False
    """With amnesia: an operator breaks rule 25 and gives the validator a new disk under its old
    key. The validator can't notice."""

    def check(self) -> None:
        if self.rejoins and self.mode != "amnesia":
            raise ValueError("rejoins requires mode = amnesia")

    def makes_hostile(self) -> bool:
        return self.mode == "amnesia"

    def primitives(self) -> tuple[Primitive, ...]:
        return (Down(nodes=self.selectors(), mode="rejoins" if self.rejoins else self.mode),)
