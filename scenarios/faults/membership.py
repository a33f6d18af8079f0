"""Changes of the committee: ``add-validator``, ``remove-validator``, ``rotate-key`` (PBFT rule 27).

Each is an ordered transaction, VALIDATOR_UPDATE. One validator proposes it, and all others
countersign except the one concerned. It takes effect at the end of the epoch.
"""

from __future__ import annotations

from typing import ClassVar, Final, Literal

from scenarios.faults.base import NodeFault, Selector
from scenarios.faults.primitives import NewKey, Primitive

Change = Literal["add", "remove", "rotate"]

MOMENT_US = 1
LASTING: Final = frozenset(
    {"add-validator", "remove-validator", "rotate-key", "proactive-recovery", "revoke-licence"}
)
"""Fault kinds that permanently change the committee or a licence and must be planned up front."""


class MembershipFault(NodeFault, frozen=True, kw_only=True):
    """Base class of faults that change one node's membership or key at a given time."""

    CHANGE: ClassVar[Change]

    proposer: Selector | None = None
    """The validator whose party sends the transaction. Left out: the first other validator."""

    def length_us(self) -> int | None:
        return MOMENT_US

    def check(self) -> None:
        if self.at is None or self.for_ is not None or self.until is not None:
            raise ValueError("a reconfiguration requires at and takes no other timing field")
        if self.every is not None:
            raise ValueError("a reconfiguration cannot repeat: remove every")
        if self.node is None:
            raise ValueError("a reconfiguration takes one node, not nodes")

    @property
    def about(self) -> str:
        """The node that is added, removed or given a key."""
        assert self.node is not None
        return self.node

    def primitives(self) -> tuple[Primitive, ...]:
        return ()


class AddValidator(MembershipFault, frozen=True, kw_only=True, tag="add-validator"):
    """An observer becomes a validator, last in the order of primaries.

    It follows the chain before, so that it can vote from its first slot on (PBFT rule 28).
    """

    CHANGE: ClassVar[Change] = "add"


class RemoveValidator(MembershipFault, frozen=True, kw_only=True, tag="remove-validator"):
    """A validator leaves the validator set and becomes an observer; its voting key is erased."""

    CHANGE: ClassVar[Change] = "remove"


class RotateKey(MembershipFault, frozen=True, kw_only=True, tag="rotate-key"):
    """A validator gets a new key and keeps its place in the order of primaries.

    Its process restarts at once and holds both keys until the change is in force. A validator that
    lost its disk, and its key with it, starts with the new key, and votes again once the committee
    has it (PBFT rule 25).
    """

    CHANGE: ClassVar[Change] = "rotate"

    def primitives(self) -> tuple[Primitive, ...]:
        return (NewKey(nodes=self.selectors()),)
