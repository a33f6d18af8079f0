"""Restores the order in which a node processed messages and took protocol steps.

The trace shows a step, such as a commit, only once it is durable (PBFT rule 23), but an arriving
message at once. So a vote that arrives between a commit and its fsync precedes the commit in the
trace. The specification check must not let that vote justify the commit.
"""

from collections import deque
from typing import Final

from chainsim.trace.records import Arrived


class ArrivalOrder:
    """Buffers a node's incoming messages until its earlier steps have been emitted."""

    __slots__ = ("waiting",)

    def __init__(self) -> None:
        self.waiting: Final[deque[Arrived | None]] = deque()
        """Buffered messages, with None for each step that awaits its fsync; starts with a None."""

    def withheld(self) -> None:
        """Note a node's step whose trace record is delayed until the next fsync."""
        self.waiting.append(None)

    def published(self) -> list[Arrived]:
        """Note that the oldest delayed step was traced; return the messages buffered behind it."""
        waiting = self.waiting
        due: list[Arrived] = []
        if waiting:
            waiting.popleft()
            while waiting and (arrival := waiting[0]) is not None:
                due.append(arrival)
                waiting.popleft()
        return due

    def ended(self) -> list[Arrived]:
        """After a crash, drop the steps that were never emitted; return all buffered messages."""
        arrived = [arrival for arrival in self.waiting if arrival is not None]
        self.waiting.clear()
        return arrived
