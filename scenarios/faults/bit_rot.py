"""``bit-rot``: durable data is damaged on the disk."""

from __future__ import annotations

from typing import Annotated, Literal

import msgspec

from scenarios.faults.base import NodeFault
from scenarios.faults.primitives import Primitive, Rot


class BitRot(NodeFault, frozen=True, kw_only=True, tag="bit-rot"):
    """When the fault begins, one bit flips in each of some records on the disk. The checksum
    reveals it at the next boot, unless the records were rewritten by then.

    Damage in the vote log is amnesia: the validator stays down and says why (rule 25), and counts
    as Byzantine. Damaged blocks, and those after them, are fetched from peers; such a validator
    keeps its key and counts as honest. But a block that is damaged at every validator that held it
    is lost.
    """

    area: Literal["log", "blocks"] = "log"
    """Which file is damaged: the vote log, or the chain of blocks."""
    records: Annotated[int, msgspec.Meta(ge=1, le=1000)] = 1
    """The number of damaged records. Records and bits are chosen at random."""

    def makes_hostile(self) -> bool:
        return self.area == "log"

    def primitives(self) -> tuple[Primitive, ...]:
        return (Rot(nodes=self.selectors(), area=self.area, records=self.records),)
