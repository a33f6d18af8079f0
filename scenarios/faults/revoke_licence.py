"""``revoke-licence``: the regulator revokes an exchange's licence (LICENCE_SET to REVOKED)."""

from __future__ import annotations

from scenarios.faults.base import NodeFault, Selector
from scenarios.faults.membership import MOMENT_US
from scenarios.faults.primitives import Primitive
from scenarios.units import Duration


class RevokeLicence(NodeFault, frozen=True, kw_only=True, tag="revoke-licence"):
    """The regulator suspends an exchange's licence, then revokes it ``at`` the given time.

    After that the exchange can only let its clients leave. If it is a validator, the ledger queues
    its removal.
    """

    by: Selector | None = None
    """The party that revokes the licence. Left out: the first licensor in genesis."""
    notice: Duration = 1_000_000
    """The time from suspension to revocation; "0s" if the exchange is already suspended."""

    def length_us(self) -> int | None:
        return MOMENT_US

    def check(self) -> None:
        if self.at is None or self.for_ is not None or self.until is not None:
            raise ValueError("revoke-licence requires at and takes no other timing field")
        if self.every is not None:
            raise ValueError("revoke-licence cannot repeat: remove every")
        if self.node is None:
            raise ValueError("revoke-licence takes one node, not nodes")
        if self.notice > self.at:
            raise ValueError("the suspension would come before the run: at is less than notice")

    @property
    def firm(self) -> str:
        """The party whose licence is revoked."""
        assert self.node is not None
        return self.node.removesuffix(".desk")

    def primitives(self) -> tuple[Primitive, ...]:
        return ()
