"""Whom a light observer asks next."""

from __future__ import annotations

from typing import Final

from consensus.types import NodeId


class Roster:
    """Picks the node to query: members in turn, skipping Byzantine ones, then non-members."""

    def __init__(self) -> None:
        self.byzantine: Final[set[NodeId]] = set()
        """Members of the current committee that signed an invalid response."""
        self.tries = 0
        """The number of nodes that failed to answer the current query."""
        self.turn = 0
        """The committee position of the member to query."""
        self._next_non_member = 0

    def choose(self, members: tuple[NodeId, ...], non_members: tuple[NodeId, ...]) -> NodeId:
        """Return the recipient of the current query."""
        if self.tries >= len(members):
            chosen = non_members[self._next_non_member % len(non_members)]
            self._next_non_member += 1
            return chosen
        self.turn %= len(members)
        ring = (*members[self.turn :], *members[: self.turn])
        chosen = next((id_ for id_ in ring if id_ not in self.byzantine), ring[0])
        self.turn = members.index(chosen)
        return chosen
