"""Tells checks and results who takes part in a run, and who is still honest.

Nodes and clients join while the run goes on, and a validator is honest until a fault *turns* it
Byzantine. The roster changes its collections in place, so a reader keeps a reference and never a
copy. A reader that derives state from them registers a callback.
"""

from collections.abc import Callable, Iterable
from typing import Final

from consensus.types import NodeId


class Roster:
    """The only writer of a ``CheckContext``'s ``honest``, ``clients`` and ``entry_nodes``."""

    def __init__(
        self,
        honest: set[NodeId],
        clients: dict[NodeId, str],
        entry_nodes: dict[NodeId, tuple[NodeId, ...]],
    ) -> None:
        self._honest: Final = honest
        self.parties: Final = set(clients.values())
        """The parties that have an honest client."""
        self._clients: Final = clients
        self._entry_nodes: Final = entry_nodes
        self._byzantine: Final[set[NodeId]] = set()
        self.before_turn: Final[list[Callable[[int], None]]] = []
        """Called with the time before a node turns, to judge its past as that of an honest one."""
        self.on_turn: Final[list[Callable[[NodeId], None]]] = []
        """Called with each node that is no longer honest."""
        self.on_join: Final[list[Callable[[NodeId], None]]] = []
        """Called with each honest node that keeps a ledger and joins during the run."""

    def add_node(self, node: NodeId) -> None:
        """Adds a node that keeps a ledger, before it boots. A Byzantine one stays Byzantine."""
        if node in self._honest or node in self._byzantine:
            return
        self._honest.add(node)
        for callback in self.on_join:
            callback(node)

    def add_client(self, node: NodeId, party: str, entry_nodes: tuple[NodeId, ...] = ()) -> None:
        """Adds the honest client of ``party``, before it boots."""
        self._clients[node] = party
        self.parties.add(party)
        if entry_nodes:
            self._entry_nodes[node] = entry_nodes

    def turn(self, at_us: int, nodes: Iterable[NodeId]) -> None:
        """Counts ``nodes`` as Byzantine for the rest of the run, even those that join later."""
        self._byzantine.update(nodes)
        for node in sorted(self._honest & self._byzantine):
            for prepare in self.before_turn:
                prepare(at_us)
            self._honest.remove(node)
            for callback in self.on_turn:
                callback(node)
