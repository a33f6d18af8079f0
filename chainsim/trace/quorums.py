"""Finds the validators that can exchange votes with a quorum although links are cut.

These are pure graph functions, which tell whether the network could decide blocks during a fault.
``cut`` is a set of directed links that carry nothing, and ``alive`` lists the running validators.
With ``gossip``, validators relay each other's messages, so any path is as good as a direct link.
"""

from __future__ import annotations

from collections.abc import Collection, Container, Iterable, Sequence

from chainsim.trace.inability import Inability
from consensus.types import Committee, NodeId, Tolerance

Link = tuple[NodeId, NodeId]
"""(sender, receiver)."""


def voters(
    committee: Committee, out: Collection[NodeId], cut: frozenset[Link], *, gossip: bool
) -> list[NodeId]:
    """Return the members that can take part in consensus while those in ``out`` can't vote. The
    list is empty if they have no quorum, or no leader can reach them."""
    alive = [node for node in committee.ids if node not in out]
    members = taking_part(alive, cut, committee.quorum, committee.fault_model, gossip=gossip)
    is_led = can_be_led(members, committee.leaders, alive, cut, committee.quorum, gossip=gossip)
    return members if is_led else []


def can_be_led(
    members: Collection[NodeId],
    leaders: Collection[NodeId],
    alive: Collection[NodeId],
    cut: Collection[Link],
    quorum: int,
    *,
    gossip: bool,
) -> bool:
    """Whether one of the ``leaders`` can propose to a quorum of the ``members`` that take part.
    Such a leader need not be in ``members``: it suffices that its proposals arrive."""
    if any(leader in members for leader in leaders):
        return True
    if gossip:
        cut = unbridged(frozenset(cut), alive)
    return any(
        leader in alive and sum((leader, member) not in cut for member in members) >= quorum
        for leader in leaders
    )


def can_decide(committee: Committee, running: Container[NodeId]) -> bool:
    """Whether the ``running`` nodes include a quorum and a leader, whatever their links do."""
    has_leader = any(leader in running for leader in committee.leaders)
    return has_leader and votes(committee.ids, running) >= committee.quorum


def taking_part(
    alive: Iterable[NodeId],
    cut: Collection[Link],
    quorum: int,
    fault_model: Tolerance = "byzantine",
    *,
    gossip: bool = False,
) -> list[NodeId]:
    """The running validators that can exchange votes with a quorum despite the ``cut`` links. For
    crash-tolerant protocols, two-way links between a possible leader and a quorum suffice."""
    left = running = list(alive)
    if gossip:
        cut = unbridged(frozenset(cut), running)
    if cut and fault_model == "crash":
        peers = ([b for b in left if (a, b) not in cut and (b, a) not in cut] for a in left)
        linked = {node for group in peers if len(group) >= quorum for node in group}
        return [node for node in left if node in linked]
    # Removing a poorly linked validator may leave others with too few links, so repeat.
    while cut:
        kept = _linked_to_quorum(left, cut, quorum)
        if len(kept) == len(left):
            break
        left = kept
    return left if len(left) >= quorum else _deciding_validators(running, cut, quorum)


def _deciding_validators(alive: list[NodeId], cut: Collection[Link], quorum: int) -> list[NodeId]:
    """Return the validators that can vote for a block that gets decided, by playing through PBFT's
    three phases for each leader. This can succeed although no quorum is fully linked, because only
    one validator has to collect the commits."""
    if len(alive) < quorum:
        return []
    hears = {to: {sender for sender in alive if (sender, to) not in cut} for to in alive}
    voting: set[NodeId] = set()
    for leader in alive:
        preparing = {node for node in alive if leader in hears[node]}
        committing = {node for node in preparing if len(hears[node] & preparing) >= quorum}
        if any(len(hears[node] & committing) >= quorum for node in alive):
            voting |= preparing
    return [node for node in alive if node in voting]


def disconnected(
    members: Iterable[NodeId],
    alive: Sequence[NodeId],
    cut: Collection[Link],
    quorum: int,
    fault_model: Tolerance,
    *,
    gossip: bool,
) -> dict[NodeId, Inability]:
    """Return why each running validator is kept from voting by the ``cut`` links. If no quorum is
    left, the largest connected group counts as the network, and the others as cut off from it."""
    if not (cut and alive):
        return {}
    if working := taking_part(alive, cut, quorum, fault_model, gossip=gossip):
        return {node: Inability.CUT_OFF for node in alive if node not in working}
    sides = connected_groups(alive, cut, gossip=gossip)
    tied = [side for side in sides if len(side) == len(sides[0])]
    # Among groups of equal size, prefer one that the cut itself doesn't isolate from the majority.
    isolated = outside(members, cut)
    largest, *rivals = [side for side in tied if not isolated.issuperset(side)] or tied
    apart = Inability.SPLIT if rivals else Inability.CUT_OFF
    reasons = {node: apart for node in alive if node not in largest}
    if len(largest) >= quorum:
        linked = _linked_to_quorum(largest, cut, quorum)
        if fault_model == "crash" or len(linked) >= quorum:  # no member is to blame, so list all
            linked = []
        reasons |= {node: Inability.FEW_LINKS for node in largest if node not in linked}
    return reasons


def _linked_to_quorum(group: Sequence[NodeId], cut: Collection[Link], quorum: int) -> list[NodeId]:
    """The members of ``group`` that have working links to and from a quorum in it."""
    return [
        node
        for node in group
        if sum((other, node) not in cut for other in group) >= quorum
        and sum((node, other) not in cut for other in group) >= quorum
    ]


def connected_groups(
    alive: Sequence[NodeId], cut: Collection[Link], *, gossip: bool
) -> tuple[tuple[NodeId, ...], ...]:
    """The groups of running validators that working links or gossip join, largest first."""
    return groups(alive, unbridged(frozenset(cut), alive) if gossip else cut, alive)


def groups(
    alive: Iterable[NodeId], cut: Collection[Link], voters: Container[NodeId]
) -> tuple[tuple[NodeId, ...], ...]:
    """Splits the live nodes into groups joined by working links, those with most voters first."""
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


def unbridged(cut: frozenset[Link], relays: Collection[NodeId]) -> frozenset[Link]:
    """Return the cut (sender, receiver) links that gossip among ``relays`` can't bypass."""
    bridged: set[Link] = set()
    for source in {sender for sender, _ in cut if sender in relays}:
        reached, left = [source], set(relays) - {source}
        for node in reached:
            neighbours = {to for to in left if (node, to) not in cut}
            left -= neighbours
            reached.extend(neighbours)
        bridged.update((source, to) for to in reached)
    return cut - bridged


def outside(nodes: Iterable[NodeId], cut: Iterable[Link]) -> set[NodeId]:
    """Return the nodes that a cut separates from the majority. The majority is taken to be the
    nodes that lose the fewest peers; a node is outside if all of these have lost it."""
    lost = {node: set[NodeId]() for node in nodes}
    for sender, receiver in cut:
        if sender in lost and receiver in lost:
            lost[sender].add(receiver)
            lost[receiver].add(sender)
    fewest = min(map(len, lost.values()))
    return set.intersection(*(peers for peers in lost.values() if len(peers) == fewest))
