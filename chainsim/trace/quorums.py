"""Finds the validators that can exchange votes with a quorum although links are cut."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from consensus.types import Committee, NodeId, Tolerance

Link = tuple[NodeId, NodeId]
"""(sender, receiver)."""


def voters(
    committee: Committee, out: Collection[NodeId], cut: frozenset[Link], *, gossip: bool
) -> list[NodeId]:
    """The members that take part while those in ``out`` can't vote; none without a quorum."""
    alive = [node for node in committee.ids if node not in out]
    cut = unbridged(cut, alive) if gossip else cut
    return taking_part(alive, cut, committee.quorum, committee.fault_model)


def taking_part(
    alive: Iterable[NodeId],
    cut: Collection[Link],
    quorum: int,
    fault_model: Tolerance = "byzantine",
) -> list[NodeId]:
    """The running validators that can exchange votes with a quorum despite the ``cut`` links. For
    crash-tolerant protocols, two-way links between a possible leader and a quorum suffice."""
    left = list(alive)
    if cut and fault_model == "crash":
        peers = ([b for b in left if (a, b) not in cut and (b, a) not in cut] for a in left)
        linked = {node for group in peers if len(group) >= quorum for node in group}
        return [node for node in left if node in linked]
    while cut:
        kept = [
            one
            for one in left
            if sum((other, one) not in cut for other in left) >= quorum
            and sum((one, other) not in cut for other in left) >= quorum
        ]
        if len(kept) == len(left):
            break
        left = kept
    return left if len(left) >= quorum else []


def unbridged(cut: frozenset[Link], relays: Collection[NodeId]) -> frozenset[Link]:
    """Return the cut (sender, receiver) links that gossip among ``relays`` can't bypass."""
    bridged: set[Link] = set()
    for source in {sender for sender, _ in cut if sender in relays}:
        reached, left = [source], set(relays) - {source}
        for node in reached:
            found = {to for to in left if (node, to) not in cut}
            left -= found
            reached.extend(found)
        bridged.update((source, to) for to in reached)
    return cut - bridged


def outside(nodes: Iterable[NodeId], cut: Iterable[Link]) -> set[NodeId]:
    """The nodes that are not on the largest side of a cut: that of those that lose fewest links."""
    lost = {node: set[NodeId]() for node in nodes}
    for one, other in cut:
        if one in lost and other in lost:
            lost[one].add(other)
            lost[other].add(one)
    fewest = min(map(len, lost.values()))
    return set.intersection(*(peers for peers in lost.values() if len(peers) == fewest))
