"""The order in which events reached a node.

The trace reports what a node reached only once it is durable (rule 23), but arriving messages at
once. So a vote that arrived after a decision, but before its fsync, precedes the decision in the
trace. A check that asks whether the node was entitled to decide needs to know what it had received
by *then*.
"""

from __future__ import annotations

from collections import deque
from typing import Final

from chainsim.trace.records import Arrived


class ArrivalOrder:
    """Puts what arrives at one node behind what the node has reached before.

    What is withheld is never read before it is told: what a crash undoes never was.
    """

    __slots__ = ("waiting",)

    def __init__(self) -> None:
        self.waiting: Final[deque[Arrived | None]] = deque()
        """What arrived, and None in the place of each step that is withheld; a step is the first.
        While it is empty, what arrives is read at once; else it belongs to its end."""

    def withheld(self) -> None:
        """The node reached something, and the trace tells it later."""
        self.waiting.append(None)

    def published(self) -> list[Arrived]:
        """A step is told, and read: returns what is to be read after it."""
        waiting = self.waiting
        due: list[Arrived] = []
        if waiting:
            waiting.popleft()
            while waiting and (arrival := waiting[0]) is not None:
                due.append(arrival)
                waiting.popleft()
        return due

    def ended(self) -> list[Arrived]:
        """The process ends. It forgets, but what had reached it stays true: returns that."""
        arrived = [arrival for arrival in self.waiting if arrival is not None]
        self.waiting.clear()
        return arrived
