"""``torn-write``: a crash in the middle of writing leaves a part of the data."""

from __future__ import annotations

from scenarios.faults.base import NodeFault
from scenarios.faults.primitives import Primitive, TornDisk


class TornWrite(NodeFault, frozen=True, kw_only=True, tag="torn-write"):
    """A crash during the fault keeps a random prefix of each file's unsynced data, possibly ending
    in a partial record. That data is beyond the durable mark, so the next boot truncates it and
    loses nothing that was acknowledged (rule 25)."""

    def primitives(self) -> tuple[Primitive, ...]:
        return (TornDisk(nodes=self.selectors()),)
