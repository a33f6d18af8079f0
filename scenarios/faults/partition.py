"""``partition``: the network splits into groups that can't reach each other."""

from __future__ import annotations

from scenarios.faults import primitives
from scenarios.faults.base import Fault, Selector


class Partition(Fault, frozen=True, kw_only=True, tag="partition"):
    """Messages between groups are lost; within a group they arrive.

    Unlisted validators form one more group. An unlisted client joins its institution's validator,
    or reaches all nodes if there is none. ``bridge`` nodes reach every group. With ``asymmetric``,
    the first group still receives from the others but cannot send to them.
    """

    groups: tuple[tuple[Selector, ...], ...]
    """The groups of nodes; messages pass only within a group."""
    asymmetric: bool = False
    """Only messages from the first group to the others are lost."""
    bridge: tuple[Selector, ...] = ()
    """Nodes that reach every group."""

    def check(self) -> None:
        if not self.groups or not all(self.groups):
            raise ValueError("groups needs at least one group, and none may be empty")
        named = self.selectors()
        twice = sorted({name for name in named if named.count(name) > 1})
        if twice:
            raise ValueError(f"named twice: {', '.join(twice)}")

    def selectors(self) -> tuple[str, ...]:
        return (*(name for group in self.groups for name in group), *self.bridge)

    def primitives(self) -> tuple[primitives.Primitive, ...]:
        return (
            primitives.Partition(groups=self.groups, bridge=self.bridge, one_way=self.asymmetric),
        )
