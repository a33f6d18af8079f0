"""Since when a quorum of honest validators has been left alone: only then is progress owed.

A member counts while it is in office, honest and up, and no fault holds its machine; two members
count together while no fault holds the line between them. Clocks within the drift bound don't
matter.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import Final

import msgspec

from chainsim.trace.records import Hindered, NodeChanged
from consensus.types import Committee, NodeId

_Line = tuple[NodeId, NodeId]
"""Two nodes, the smaller name first."""


class Quorum(msgspec.Struct, frozen=True):
    """Members of whom nobody was disturbed since ``since_us``, enough for a quorum."""

    since_us: int
    members: frozenset[NodeId]
    leaders_outside: int
    """The longest row of leaders, by turn, that aren't among them."""


class Steadiness:
    """Follows who and which lines are left alone, and since when."""

    def __init__(self, committee: Committee, honest: Collection[NodeId]) -> None:
        self.committee = committee
        self._honest: Final = honest
        self._up: set[NodeId] = set()
        self._machines: frozenset[NodeId] = frozenset()
        self._lines: frozenset[_Line] = frozenset()
        self._cut: frozenset[_Line] = frozenset()
        self._node_since: dict[NodeId, int] = {}
        """When a node was last disturbed; one that never was isn't here."""
        self._line_since: dict[_Line, int] = {}
        self._quorums: tuple[Quorum, ...] | None = None

    # What happens

    def node_changed(self, record: NodeChanged) -> None:
        """A process came up, went down, stood still or went on."""
        if record.state in ("up", "resumed"):
            self._up.add(record.node)
        else:
            self._up.discard(record.node)
        self._node_since[record.node] = record.at_us
        self._quorums = None

    def hindered(self, record: Hindered) -> None:
        """Faults hold other machines or lines from now on."""
        machines = frozenset(record.machines)
        lines = frozenset(_line(*line) for line in record.lines)
        for node in machines | self._machines:
            self._node_since[node] = record.at_us
        for line in lines | self._lines:
            self._line_since[line] = record.at_us
        self._machines, self._lines = machines, lines
        self._cut = frozenset(_line(*line) for line in record.cut)
        self._quorums = None

    def committee_changed(self, at_us: int, committee: Committee) -> None:
        """Another committee is in office from now on."""
        for node in committee.ids:
            if node not in self.committee:
                self._node_since[node] = max(at_us, self._node_since.get(node, 0))
        self.committee = committee
        self._quorums = None

    # What follows

    def is_free(self, node: NodeId) -> bool:
        """Whether it runs, and no fault holds its machine."""
        return node in self._up and node not in self._machines

    def disturbed_us(self, node: NodeId) -> int:
        """When its process or what holds its machine changed last, or it came into office."""
        return self._node_since.get(node, 0)

    def is_reachable(self, node: NodeId) -> bool:
        """Whether it runs, and anything at all gets through between it and f+1 members that run."""
        others = [member for member in self.committee.ids if member in self._up and member != node]
        heard = sum(_line(node, member) not in self._cut for member in others)
        return node in self._up and heard >= min(self.committee.weak_quorum, self.committee.n - 1)

    def quorums(self) -> tuple[Quorum, ...]:
        """The quorums that are left alone now: the oldest first, then larger ones."""
        if self._quorums is None:
            self._quorums = tuple(self._find_quorums())
        return self._quorums

    def largest_group(self) -> frozenset[NodeId]:
        """The most members, honest or not, that run and hear anything at all of one another now."""
        up = [node for node in self.committee.ids if node in self._up]
        return _apart_from(up, self._cut)

    def leaders_held(self) -> int:
        """The longest row of leaders, by turn, whom faults hold, or who aren't honest; as many as a
        quorum can do without count."""
        free = [n for n in self.committee.ids if n in self._honest and self.is_free(n)]
        outside = self._outside(_apart_from(free, self._lines))
        return min(outside, self.committee.n - self.committee.quorum)

    def reached_since(self, node: NodeId, quorum: Quorum) -> int | None:
        """Since when ``node`` has run and talked with f+1 of a quorum; None: it doesn't now."""
        if not self.is_free(node):
            return None
        since = self._node_since.get(node, 0)
        lines = [_line(node, member) for member in quorum.members if member != node]
        times = sorted(self._line_since.get(line, 0) for line in lines if line not in self._lines)
        wanted = min(self.committee.weak_quorum, len(lines))
        if len(times) < wanted:
            return None
        return max(since, times[wanted - 1]) if wanted else since

    def _find_quorums(self) -> Iterable[Quorum]:
        free = [n for n in self.committee.ids if n in self._honest and self.is_free(n)]
        if len(free) < self.committee.quorum:
            return
        known = set(free)
        disturbed = {
            line: at_us for line, at_us in self._line_since.items() if known.issuperset(line)
        }
        since = {node: self._node_since.get(node, 0) for node in free}
        size = self.committee.quorum - 1
        for at_us in sorted({0, *since.values(), *disturbed.values()}):
            nodes = [node for node in free if since[node] <= at_us]
            if len(nodes) <= size:
                continue
            bad = [
                each
                for each, last_us in disturbed.items()
                if last_us > at_us or each in self._lines
            ]
            members = _apart_from(nodes, bad)
            if len(members) > size:
                size = len(members)
                yield Quorum(at_us, members, self._outside(members))

    def _outside(self, members: Collection[NodeId]) -> int:
        longest = row = 0
        for node in (*self.committee.ids, *self.committee.ids):
            row = 0 if node in members else row + 1
            longest = max(longest, row)
        return min(longest, self.committee.n)


def _line(one: NodeId, other: NodeId) -> _Line:
    return (one, other) if one < other else (other, one)


def _apart_from(nodes: Collection[NodeId], bad: Collection[_Line]) -> frozenset[NodeId]:
    """Nodes that no bad line joins: whoever has the most bad lines is left out first. (The largest
    such set is hard to find; after a partition or an isolation this one is the largest.)"""
    kept = set(nodes)
    lines = [line for line in bad if kept.issuperset(line)]
    while lines:
        counts: dict[NodeId, int] = {}
        for line in lines:
            for node in line:
                counts[node] = counts.get(node, 0) + 1
        worst = max(sorted(counts), key=lambda node: counts[node])
        kept.discard(worst)
        lines = [line for line in lines if worst not in line]
    return frozenset(kept)
