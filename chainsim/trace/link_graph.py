"""Computes which nodes can reach each other when some links have failed.

``cut`` is the set of directed links that carry no messages; all other links work. ``quorums.py``
uses these functions to work out which validators can still decide a block.
"""

from collections import Counter
from collections.abc import Collection, Container, Iterable

from consensus.types import NodeId

Link = tuple[NodeId, NodeId]
"""(sender, receiver)."""


def undirected(one: NodeId, other: NodeId) -> Link:
    """The same key for both directions of a link."""
    return (one, other) if one < other else (other, one)


def groups(
    alive: Iterable[NodeId], cut: Collection[Link], voters: Container[NodeId]
) -> tuple[tuple[NodeId, ...], ...]:
    """Splits the live nodes into connected groups, and puts those with the most voters first. Only
    a link that works in both directions connects two nodes."""
    left = dict.fromkeys(alive)
    order = {id_: index for index, id_ in enumerate(left)}
    components: list[tuple[NodeId, ...]] = []
    while left:
        group = [next(iter(left))]
        del left[group[0]]
        for node in group:  # grows during the iteration
            for other in [o for o in left if (node, o) not in cut and (o, node) not in cut]:
                del left[other]
                group.append(other)
        components.append(tuple(sorted(group, key=order.__getitem__)))
    return tuple(sorted(components, key=lambda group: votes(group, voters), reverse=True))


def votes(group: Iterable[NodeId], voters: Container[NodeId]) -> int:
    """Counts the nodes in ``group`` that may vote in consensus."""
    return sum(id_ in voters for id_ in group)


def reached_from(source: NodeId, cut: Collection[Link], relays: Iterable[NodeId]) -> set[NodeId]:
    """Return ``source``, and the ``relays`` that its message reaches if they all pass it on."""
    reached, left = [source], set(relays) - {source}
    for node in reached:  # grows during the iteration
        neighbours = {to for to in left if (node, to) not in cut}
        left -= neighbours
        reached.extend(neighbours)
    return set(reached)


def unbridged(cut: frozenset[Link], relays: Collection[NodeId]) -> frozenset[Link]:
    """Return the cut links that gossip among ``relays`` can't bypass."""
    sources = {sender for sender, _ in cut if sender in relays}
    return cut - {(source, to) for source in sources for to in reached_from(source, cut, relays)}


def clique(nodes: Iterable[NodeId], bad: Iterable[Link]) -> frozenset[NodeId]:
    """Greedily drop nodes until no two of the remaining ones share a ``bad`` link."""
    remaining = set(nodes)
    links = {undirected(*link) for link in bad if remaining.issuperset(link)}
    while links:
        counts = Counter(node for link in links for node in link)
        worst = max(sorted(counts), key=counts.__getitem__)
        remaining.discard(worst)
        links = {link for link in links if worst not in link}
    return frozenset(remaining)


def outside(nodes: Iterable[NodeId], cut: Iterable[Link]) -> set[NodeId]:
    """Return the nodes that a cut separates from the majority.

    The majority is taken to be the nodes that are cut off from the fewest peers. A node is outside
    if its link to each of those nodes is cut, in either direction.
    """
    lost = {node: set[NodeId]() for node in nodes}
    for sender, receiver in cut:
        if sender in lost and receiver in lost:
            lost[sender].add(receiver)
            lost[receiver].add(sender)
    fewest = min(map(len, lost.values()))
    return set.intersection(*(peers for peers in lost.values() if len(peers) == fewest))
