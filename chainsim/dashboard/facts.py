"""The view model's data types: run information, slots, blocks, view changes and faults."""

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
    """The participants, settings and planned faults of a run, known before its first event."""

    scenario: str
    seed: int
    duration_us: int
    seats: tuple[Validator, ...]
    """All nodes that keep the ledger: the genesis committee in proposer order, then observers."""
    committee: Committee
    """The genesis committee; ``ViewModel`` tracks later ones."""
    protocol: Declaration
    faults: tuple[PlannedFault, ...] = ()
    opening: Mapping[tuple[str, str, str], int] = {}
    """(account, asset, partition) -> minor units at genesis."""

    @property
    def ids(self) -> tuple[NodeId, ...]:
        """The validators in proposer order, then observers."""
        return tuple(seat.id for seat in self.seats)


class PlannedFault(msgspec.Struct, frozen=True, kw_only=True):
    """A fault as scheduled in the scenario; ``from_us`` is None if an event triggers it."""

    kind: str
    what: str
    """Description of the fault's targets."""
    from_us: int | None
    until_us: int | None
    live: bool = False
    """Whether the fault was injected from the dashboard."""


class Slot(msgspec.Struct):
    """The consensus progress of one sequence number."""

    view: View
    digest: Digest
    leader: NodeId
    rivals: dict[Digest, None] = {}
    """Conflicting digests signed for this slot in the same view, which indicate equivocation."""
    prepares: int = 0
    """Bitmask of the nodes that signed a PREPARE for ``digest``."""
    commits: int = 0
    stage: dict[str, int] = msgspec.field(default_factory=lambda: dict.fromkeys(MILESTONES, 0))
    """Milestone -> bitmask of the nodes that reached it."""
    executed: int = 0


class BlockRow(msgspec.Struct):
    """A block in the chain panel; ``executed`` is a bitmask of the nodes that executed it."""

    height: Sequence
    at_us: int
    view: View
    hash: Digest
    transactions: int
    refused: int
    executed: int = 0


class ViewChange(msgspec.Struct):
    """The cause and progress of one view change."""

    committee: Committee
    """The committee that changes view; each committee starts in view 0."""
    view: View
    started_us: int
    node: NodeId
    """The first node to request the view change."""
    cause: str
    """The reason reported by the first node to request the change."""
    trouble: str
    """The fault affecting the old primary (``is down``, ``during partition``); empty if none."""
    primary: NodeId
    """The primary of the new view."""
    before: NodeId
    """The primary of the previous view."""
    callers: int = 0
    entered: int = 0
    entered_us: int | None = None
    """Time at which the first node entered the new view."""

    def why(self, *, past: bool = False) -> str:
        """Describes the fault affecting the old primary; empty if there was none."""
        if not self.trouble or self.trouble.startswith(("amid", "after")):
            return self.trouble
        words = f"{self.before} {self.trouble}"
        return words.replace(" is ", " was ").replace(" has ", " had ") if past else words

    def causes(self, *, past: bool = False) -> str:
        """Describes the old primary's fault and the reason given by the first requester."""
        return "; ".join(filter(None, (self.why(past=past), f"{self.node} says: {self.cause}")))


class FaultRow(msgspec.Struct):
    """One interval during which a fault is active."""

    index: int
    kind: str
    nodes: tuple[NodeId, ...]
    from_us: int
    until_us: int | None = None
