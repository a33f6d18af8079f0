"""Queues of unfinished *verbs* (a scenario's actions), in the order in which they became due.

A verb may have to wait for all earlier verbs of some sort, such as all halts of one security. If it
were woken whenever any of them ended, each result would wake the whole rest of the plan. So the
verbs of one sort form a queue, a ``Line``, and a waiting verb watches only the nearest one that
still blocks it. When that one ends, the waiting verb looks further ahead in the line, because verbs
can end out of order: one that is past its deadline may end before earlier ones.
"""

from bisect import bisect_left
from collections.abc import Iterator
from operator import itemgetter
from typing import Final, NamedTuple

_NUMBER: Final = itemgetter(0)


class Line[T]:
    """The unfinished verbs, or steps of verbs, of one sort."""

    def __init__(self) -> None:
        self.members: Final[list[tuple[int, T]]] = []
        """The members with their serial numbers, oldest first."""
        self._joined = 0

    def end(self) -> Position[T]:
        """The position behind all present members."""
        return Position(self, self._joined)

    def join(self, member: T) -> Position[T]:
        """Add a member at the end of the line, and return its position."""
        position = self.end()
        self.members.append((position.number, member))
        self._joined += 1
        return position


class Position[T](NamedTuple):
    """A place in a line, which stays valid while members join and leave."""

    line: Line[T]
    number: int

    def ahead(self) -> Iterator[T]:
        """Yield the members before this position, the nearest first."""
        members = self.line.members
        for index in reversed(range(bisect_left(members, self.number, key=_NUMBER))):
            yield members[index][1]

    def leave(self) -> None:
        """Remove the member that has joined at this position."""
        del self.line.members[bisect_left(self.line.members, self.number, key=_NUMBER)]
