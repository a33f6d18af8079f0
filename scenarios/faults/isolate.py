"""``isolate``: nodes are cut off from the network."""

from __future__ import annotations

from scenarios.faults.base import NodeFault
from scenarios.faults.primitives import EVERYBODY, Cut, Primitive


class Isolate(NodeFault, frozen=True, kw_only=True, tag="isolate"):
    """Each named node loses all incoming and outgoing messages, even among the named nodes."""

    def primitives(self) -> tuple[Primitive, ...]:
        nodes = self.selectors()
        return (
            Cut(sources=nodes, targets=(EVERYBODY,)),
            Cut(sources=(EVERYBODY,), targets=nodes),
        )
