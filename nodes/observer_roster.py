"""Whom a light observer asks next."""

from __future__ import annotations

from typing import Final

from consensus.types import NodeId


class Roster:
    """The members of the committee take turns, past liars. After all of them come strangers."""

    def __init__(self) -> None:
        self.liars: Final[set[NodeId]] = set()
        """Validators of this committee that signed something wrong."""
        self.tries = 0
        """Validators that had no good answer to the question at hand."""
        self.turn = 0
        """Whose turn it is, by place in the committee."""
        self._stranger = 0

    def choose(self, members: tuple[NodeId, ...], strangers: tuple[NodeId, ...]) -> NodeId:
        """Who gets the question at hand."""
        if self.tries >= len(members):
            chosen = strangers[self._stranger % len(strangers)]
            self._stranger += 1
            return chosen
        self.turn %= len(members)
        ring = (*members[self.turn :], *members[: self.turn])
        chosen = next((id_ for id_ in ring if id_ not in self.liars), ring[0])
        self.turn = members.index(chosen)
        return chosen
