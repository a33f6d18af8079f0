"""Records when each client and validator was away: down, or cut off from the rest of the network.

Only the effect counts, and not the fault: a partition takes away its smaller side alone.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from chainsim.results.spans import Membership, Spans
from chainsim.trace.availability import Availability
from chainsim.trace.quorums import Link
from chainsim.trace.records import Record
from consensus.types import NodeId


class AwayLog:
    """The times at which nodes left and returned. ``Availability.subscribe`` feeds ``follow``."""

    def __init__(self, availability: Availability) -> None:
        self._availability: Final = availability
        self._away: Final = Membership()

    def follow(self, record: Record) -> None:
        now = self._availability
        if now.follow(record):
            self._away.update(record.at_us, (*now.down, *now.out, *_cut_off(now)))

    def spans(self) -> dict[NodeId, Spans]:
        """The intervals in which each node was away."""
        return {node: self._away.spans(node) for node in self._away.ever}


def _cut_off(now: Availability) -> set[NodeId]:
    """The nodes that the working quorum doesn't reach, or that flapping links keep cutting off."""
    flapping = _outside(now, [link for fault in now.links.flapping for link in fault.links])
    if now.working:
        return flapping | ({*now.blocked, *now.committee.ids} - now.working)
    return flapping | _outside(now, now.links.cut)


def _outside(now: Availability, cut: Sequence[Link]) -> set[NodeId]:
    """The nodes that are not on the largest side of a cut: that of those that lose fewest links."""
    if not cut:
        return set()
    lost = {node: set[NodeId]() for node in (*now.committee.ids, *now.clients)}
    for one, other in cut:
        if one in lost and other in lost:
            lost[one].add(other)
            lost[other].add(one)
    fewest = min(map(len, lost.values()))
    return set.intersection(*(peers for peers in lost.values() if len(peers) == fewest))
