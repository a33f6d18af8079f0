"""The orders of authorities that stop settlements, and the value that escaped them.

An order is a freeze, seizure, bar or pause, or a change of a licence, claim, key or limit. Faults
can delay an order, so that a payment settles which the order would have stopped in the run without
faults. That payment *escapes* the order. This also counts if the payer first changed custodian (the
action ``move``), but the transfer to the new custodian is no escape by itself.
"""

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
    """The count and value of the settlements in one asset that escaped an order."""

    order: AuthorityOrder
    asset: str
    count: int
    value: int
    buyers: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET
    """If the order restricts who may hold a series: the parties that got the series anyway."""


def merge_orders(orders: Iterable[AuthorityOrder]) -> AuthorityOrder:
    """Merge orders of the same type and authority into one value, to keep a summary short."""
    first, *others = set(orders)
    return first.family if others else first
