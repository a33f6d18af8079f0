"""The orders of authorities that stop settlements, and the value that escaped them.

An order is a freeze, seizure, bar or pause, or a change of a licence, claim, key or limit. A
payment *escapes* an order if it settles, although the order stops it in the same run without
faults. That includes a payer who first changed custodian (the action ``move``). Holdings that only
moved to another custodian are not counted, and the run says so.
"""

from __future__ import annotations

from collections.abc import Iterable

import msgspec
from msgspec.structs import replace

from nodes.ledger import transactions as tx


class AuthorityOrder(msgspec.Struct, frozen=True):
    """An order that the ledger has executed."""

    type: str
    """A key of ``RESTRAINTS`` in ``nodes.ledger.transactions``."""
    authority: str
    reference: str = ""
    """The order's own reference or, for a restriction or a halt, its series. Empty if the order has
    none, or if this value stands for several orders."""

    @property
    def family(self) -> AuthorityOrder:
        """The value that stands for all orders of this type and authority."""
        return replace(self, reference="")

    def __str__(self) -> str:
        noun = tx.NOUNS[self.type]
        words = f"a {noun} that {self.authority} ordered"
        return words if self.reference in ("", noun) else f"{words} ({self.reference})"


class Escape(msgspec.Struct, frozen=True):
    """The rows in one asset that settled, although an order stops them without the faults."""

    order: AuthorityOrder
    asset: str
    count: int
    value: int
    buyers: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    """For a restriction: the parties that got the series."""


def joint_order(orders: Iterable[AuthorityOrder]) -> AuthorityOrder:
    """One value for orders of the same family, so that a summary doesn't grow with their number."""
    first, *others = set(orders)
    return first.family if others else first
