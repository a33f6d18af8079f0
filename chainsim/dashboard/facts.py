"""What the view model knows, piece by piece: the cast, slots, blocks, view changes, faults."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

import msgspec

from consensus.declaration import Declaration
from consensus.types import Committee, Digest, NodeId, Sequence, View
from scenarios.schema import Validator

MILESTONES: Final = ("pre-prepare-accepted", "prepared", "committed")
"""``Reached`` events of a slot, in order."""


class Cast(msgspec.Struct, frozen=True, kw_only=True):
    """What is known before the first event."""

    scenario: str
    seed: int
    duration_us: int
    seats: tuple[Validator, ...]
    """All who keep the ledger: the first committee in proposer order, then observers."""
    committee: Committee
    """The first one; whose turn it is later, ``ViewModel`` knows."""
    protocol: Declaration
    faults: tuple[PlannedFault, ...] = ()
    opening: Mapping[tuple[str, str, str], int] = {}
    """(account, asset, partition) -> minor units at genesis."""

    @property
    def ids(self) -> tuple[NodeId, ...]:
        """The validators in proposer order, then observers."""
        return tuple(seat.id for seat in self.seats)


class PlannedFault(msgspec.Struct, frozen=True, kw_only=True):
    """A fault of the scenario as its file says; ``from_us`` None: when something happens."""

    kind: str
    what: str
    """Whom it hits, in words."""
    from_us: int | None
    until_us: int | None
    live: bool = False
    """Somebody at the dashboard did it."""


class Slot(msgspec.Struct):
    """One sequence number on its way to a block."""

    view: View
    digest: Digest
    leader: NodeId
    rivals: dict[Digest, None] = {}
    """Other digests that somebody signed for it in this view: somebody lies."""
    prepares: int = 0
    """Who signed a PREPARE for ``digest``: bits by position."""
    commits: int = 0
    stage: dict[str, int] = msgspec.field(default_factory=lambda: dict.fromkeys(MILESTONES, 0))
    """Who got as far as each milestone, as bits."""
    executed: int = 0


class BlockRow(msgspec.Struct):
    """A block of the chain, and who executed it (bits by position)."""

    height: Sequence
    at_us: int
    view: View
    hash: Digest
    transactions: int
    refused: int
    executed: int = 0


class ViewChange(msgspec.Struct):
    """One move to a higher view."""

    committee: Committee
    """Whose view it is: each committee starts in view 0."""
    view: View
    started_us: int
    node: NodeId
    """Who called for it first."""
    cause: str
    """Why that one did, in its own words."""
    trouble: str
    """What faults did to the primary before it: ``is down``, ``is hostile``; ``amid partition``
    or ``after partition`` where only lines were hit; empty if nothing."""
    primary: NodeId
    """Who leads the new view."""
    before: NodeId
    """Who led the view before it."""
    callers: int = 0
    entered: int = 0
    entered_us: int | None = None
    """When the first one entered the view."""

    def why(self, *, past: bool = False) -> str:
        """What was wrong with the primary before; empty if faults did nothing to it."""
        if not self.trouble or self.trouble.startswith(("amid", "after")):
            return self.trouble
        words = f"{self.before} {self.trouble}"
        return words.replace(" is ", " was ").replace(" has ", " had ") if past else words

    def causes(self, *, past: bool = False) -> str:
        """The same, and what the first caller says."""
        return "; ".join(filter(None, (self.why(past=past), f"{self.node} says: {self.cause}")))


class FaultRow(msgspec.Struct):
    """One window of a fault as it acts."""

    index: int
    kind: str
    nodes: tuple[NodeId, ...]
    from_us: int
    until_us: int | None = None
