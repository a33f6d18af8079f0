"""Tells when a QBFT-style round begins that a fault, such as ``change-view``, has asked for.

A replica records that it has entered a round only when it accepts a proposal. After a time-out, a
proposal follows at once, because work waits. After a requested change, there may be nothing to
propose for hours. So such a round counts as begun once a quorum has called for it.
"""

from typing import Final

from chainsim.trace.records import VIEW_CHANGE_REQUESTED, Reached
from consensus.types import NodeId, Sequence, View


class RequestedRounds:
    """Counts the calls for requested rounds."""

    def __init__(self) -> None:
        self._requested: Final[set[tuple[Sequence, View]]] = set()
        self._calls: Final[dict[NodeId, tuple[Sequence, View]]] = {}

    def follow(self, record: Reached, quorum: int) -> list[NodeId]:
        """Apply a validator's protocol event. Once a quorum has called for a requested round,
        return those validators; otherwise nothing."""
        place = record.sequence, record.view
        if record.event == VIEW_CHANGE_REQUESTED:
            self._requested.add(place)
        elif record.event == "view-change-started" and place in self._requested:
            self._calls[record.node] = place
            callers = [node for node, call in self._calls.items() if call == place]
            if len(callers) >= quorum:
                return callers
        else:
            self._calls.pop(record.node, None)
        return []
