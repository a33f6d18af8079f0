"""Tracks which validators form a live quorum, and since when. Liveness deadlines count from then.

A quorum is *live* while its members are honest and running, and no fault impairs their machines or
the links between them. An *impaired* link is unreliable, and a *cut* one carries nothing. With
gossip, a path through other members replaces a link. An *entry node* relays a client's requests.
The methods ``node_changed``, ``disqualified`` and ``impairments_changed`` take the run's trace
records.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from itertools import starmap
from typing import Final, NamedTuple

from chainsim.trace.inability import Inability
from chainsim.trace.quorums import outside, unbridged
from chainsim.trace.records import Disqualified, Hindered, NodeChanged
from consensus.messages import Reply
from consensus.types import Committee, NodeId, View
from nodes.chain_spec import Clients

OWN_ROTATIONS: Final = 16
"""The number of views, per member, that are examined if a user's protocol has its own order of
leaders. Such an order may give a leader several views in a row, and need not repeat."""

_Link = tuple[NodeId, NodeId]


class Quorum(NamedTuple):
    """A set of validators that has been able to work together since ``since_us``."""

    since_us: int
    members: frozenset[NodeId]
    failed_leaders: int
    """The largest number of consecutive leaders that are not members."""
    hops: int = 1
    """An upper bound on the links that a message between two members crosses."""


class Connectivity:
    """Tracks which validators run and which links work, to find those that can form a quorum."""

    def __init__(
        self,
        committee: Committee,
        honest: Collection[NodeId],
        clients: Collection[NodeId] = (),
        client_settings: Clients | None = None,
        *,
        gossip: bool = False,
        own_order: Callable[[Committee, View], NodeId] | None = None,
        entry_nodes: Mapping[NodeId, tuple[NodeId, ...]] = {},
    ) -> None:
        self._entry_nodes: Final = entry_nodes
        self._gossip: Final = gossip
        self._own_order: Final = own_order
        """A user's rule for the leader of each view; None if the leaders rotate as usual."""
        self.committee = committee
        self._clients: Final = clients
        self._client_settings: Final = client_settings or Clients()
        self.running: Final[set[NodeId]] = set()
        self.paused: Final[set[NodeId]] = set()
        self.diverged: Final[dict[NodeId, Inability]] = {}
        """The validators that a wrong state keeps from voting; they may still follow the chain."""
        self._honest: Final = honest
        self._slow: frozenset[NodeId] = frozenset()
        self._impaired: frozenset[_Link] = frozenset()
        self._cut: frozenset[_Link] = frozenset()
        """The cut links as (sender, receiver); ``_impaired`` is undirected."""
        self._unreliable: dict[_Link, tuple[str, ...] | None] = {}
        """The message types that each impaired (sender, receiver) may lose; None means all."""
        self._withheld: dict[_Link, list[tuple[str, ...]]] = {}
        """For each (sender, receiver), the types of each rule that drops or holds all messages of
        its types. An empty tuple means all types."""
        self._node_since: dict[NodeId, int] = {}
        self._link_since: dict[_Link, int] = {}
        """When each link last became impaired or was repaired."""
        self._quorums: tuple[Quorum, ...] | None = None
        self.changed_us = 0
        """Time of the last change to any process or impairment."""
        self.halted_us: int | None = 0
        """Since when ``may_decide`` has been false; None while it is true."""
        self.impaired_us = 0
        """Time of the last record of impairments, even if it only changed the types of message."""

    def node_changed(self, record: NodeChanged) -> None:
        if record.state in ("up", "resumed"):
            self.running.add(record.node)
        else:
            self.running.discard(record.node)
        if record.state == "paused":
            self.paused.add(record.node)
        else:
            self.paused.discard(record.node)
        self._node_since[record.node] = self.changed_us = record.at_us
        self._changed(record.at_us)

    def disqualified(self, record: Disqualified) -> None:
        """Notes that a validator can't vote because its state is wrong, or that it can again."""
        if record.state:
            self.diverged[record.node] = record.state
        else:
            del self.diverged[record.node]
        self._node_since[record.node] = self.changed_us = record.at_us
        self._changed(record.at_us)

    def impairments_changed(self, record: Hindered) -> None:
        slow = frozenset(record.machines)
        # A fault on replies may list all links of their sender, but replies go only to clients.
        unaffected = {
            (sender, to)
            for sender, to, types in record.selective
            if set(types) == {Reply.TYPE} and to not in self._clients
        }
        impaired = frozenset(_link_key(*link) for link in record.lines if link not in unaffected)
        for node in slow ^ self._slow:
            self._node_since[node] = self.changed_us = record.at_us
        for link in impaired ^ self._impaired:
            self._link_since[link] = self.changed_us = record.at_us
        self._slow, self._impaired, self._cut = slow, impaired, frozenset(record.cut)
        self.impaired_us = record.at_us
        self._unreliable = dict.fromkeys(record.lines)
        self._unreliable |= {(sender, to): types for sender, to, types in record.selective}
        self._withheld = {}
        for types, links in record.dropped:
            for link in links:
                self._withheld.setdefault(link, []).append(types)
        self._changed(record.at_us)

    def committee_changed(self, at_us: int, committee: Committee) -> None:
        for node in committee.ids:
            if node not in self.committee:
                self._node_since[node] = max(at_us, self.since_us(node))
        self.committee = committee
        self._changed(at_us)

    def turned(self, _node: NodeId) -> None:
        """Finds the live quorums again, because a validator is no longer honest."""
        self._quorums = None

    def _changed(self, at_us: int) -> None:
        self._quorums = None
        if self.may_decide():
            self.halted_us = None
        elif self.halted_us is None:
            self.halted_us = at_us

    def is_healthy(self, node: NodeId) -> bool:
        """Whether the node is running and no fault slows its machine."""
        return node in self.running and node not in self._slow

    def since_us(self, node: NodeId) -> int:
        """When the node's health last changed, or it joined the validator set."""
        return self._node_since.get(node, 0)

    def _peers_needed(self, node: NodeId) -> int:
        """The number of validators that a node must reach: f+1, or a client's reply threshold."""
        if node in self._clients:
            return self._client_settings.replies_needed(self.committee)
        return self.committee.weak_quorum

    def is_reachable(self, node: NodeId) -> bool:
        """Whether the node is running and has uncut links to enough running members. A client with
        entry nodes needs an honest one that is reachable itself."""
        if node in self._entry_nodes:
            linked = (
                entry for entry in self.honest_entry_nodes(node) if not self.is_cut(node, entry)
            )
            return node in self.running and any(map(self.is_reachable, linked))
        peers = sum(
            peer != node and not self.is_cut(node, peer) for peer in self._running_members()
        )
        needed = min(self._peers_needed(node), self.committee.n - (node in self.committee))
        return node in self.running and peers >= needed

    def honest_entry_nodes(self, client: NodeId) -> list[NodeId]:
        """The honest entry nodes of a client. Only these give a guarantee, because a Byzantine one
        may ignore its clients for ever."""
        return [node for node in self._entry_nodes.get(client, ()) if node in self._honest]

    def is_lost(self, client: NodeId) -> bool:
        """Whether a client is stopped or cut off while the validators are able to serve."""
        enough = len(self._running_members()) >= self._peers_needed(client)
        return enough and not self.is_reachable(client) and self.may_decide()

    def may_decide(self) -> bool:
        """Whether blocks may be decided: a quorum may exist, and a leader can propose to it."""
        committee = self.committee
        if not committee.listed_leaders:
            return self.may_have_quorum()
        running, cut = self._running_members(), self._unbridged()
        return self.may_have_quorum() and any(
            sum((leader, member) not in cut for member in running) >= committee.quorum
            for leader in running.intersection(committee.leaders)
        )

    def may_have_quorum(self) -> bool:
        """Whether enough running members to form a quorum each receive messages from a quorum.

        In a crash-tolerant protocol, followers needn't hear each other. So one member that is
        linked to a quorum is enough.
        """
        running, quorum = self._running_members(), self.committee.quorum
        unheard = Counter(to for sender, to in self._unbridged() if sender in running)
        if self.committee.fault_model == "crash":
            cut = {_link_key(*link) for link in self._cut}
            return any(sum(_link_key(a, b) not in cut for b in running) >= quorum for a in running)
        return sum(len(running) - unheard[node] >= quorum for node in running) >= quorum

    def largest_group(self) -> frozenset[NodeId]:
        """The largest group of running validators, honest or not, with no cut link among them."""
        return _clique(self._running_members(), {_link_key(*link) for link in self._unbridged()})

    def main_group(self) -> frozenset[NodeId]:
        """Like ``largest_group``, but of two equally large groups, prefers the one without the
        validators that a fault isolates."""
        cut = self._unbridged()
        inside = self._running_members() - outside(self.committee.ids, cut)
        return max(_clique(inside, set(starmap(_link_key, cut))), self.largest_group(), key=len)

    def _unbridged(self) -> frozenset[_Link]:
        """The cut links that gossip, if the protocol has it, can't bypass."""
        return unbridged(self._cut, self._running_members()) if self._gossip else self._cut

    def quorums(self) -> tuple[Quorum, ...]:
        """The quorums of honest, running, well-connected validators, the oldest first."""
        if self._quorums is None:
            self._quorums = tuple(self._find_quorums()) or tuple(self._relayed_quorum())
        return self._quorums

    def is_cut(self, one: NodeId, other: NodeId) -> bool:
        """Whether a fault cuts the link between two nodes, in either direction."""
        return not self._cut.isdisjoint(((one, other), (other, one)))

    def is_clear(self, one: NodeId, other: NodeId) -> bool:
        """Whether no fault cuts or impairs the link between two nodes, in either direction."""
        return not self.is_cut(one, other) and _link_key(one, other) not in self._impaired

    def carries(self, one: NodeId, other: NodeId, types: frozenset[str]) -> bool:
        """Whether messages of these types pass between two nodes, whatever happens to others."""
        links = (one, other), (other, one)
        losses = (self._unreliable.get(link, ()) for link in links)
        return self._cut.isdisjoint(links) and all(
            lost is not None and types.isdisjoint(lost) for lost in losses
        )

    def withholds(self, one: NodeId, other: NodeId, types: frozenset[str]) -> bool:
        """Whether a rule drops or holds all messages of one of these types between two nodes, in
        either direction."""
        for link in (one, other), (other, one):
            # On an ordered link, a hold impairs all types, as they wait behind the held message.
            impairs_all = self._unreliable.get(link, ()) is None
            for lost in self._withheld.get(link, ()):
                if impairs_all or not lost or not types.isdisjoint(lost):
                    return True
        return False

    def clear_group(self) -> frozenset[NodeId]:
        """The largest group of honest, healthy validators with no impaired link among them."""
        return _clique(
            self._healthy_members(), self._impaired | {_link_key(*link) for link in self._cut}
        )

    def interfering(self, group: Collection[NodeId]) -> list[NodeId]:
        """The running members outside ``group`` whose messages may reach it."""
        outside = sorted(self._running_members().difference(group))
        return [node for node in outside if any((node, to) not in self._cut for to in group)]

    def best_effort(self) -> Quorum:
        """A stand-in for a live quorum when there is none: the largest connected group of running
        validators, healthy or not, and the validators whose messages reach it."""
        group = self.largest_group()
        failed = self._max_leaderless_views(_clique(self._healthy_members(), self._impaired))
        spare = self.committee.n - self.committee.quorum
        return Quorum(self.changed_us, group.union(self.interfering(group)), min(failed, spare))

    def connected_since(self, node: NodeId, quorum: Quorum) -> int | None:
        """The time since which the node has been healthy and linked to enough members of the
        quorum; None if it is not now. A client with entry nodes is connected through them."""
        if node in self._entry_nodes:
            return self._connected_via_entry_since(node, quorum)
        links = [_link_key(node, member) for member in quorum.members if member != node]
        times = sorted(
            self._link_since.get(link, 0) for link in links if link not in self._impaired
        )
        needed = min(self._peers_needed(node), len(links))
        if not self.is_healthy(node) or len(times) < needed:
            return None
        return max(quorum.since_us, self.since_us(node), *times[:needed])

    def _connected_via_entry_since(self, client: NodeId, quorum: Quorum) -> int | None:
        times = []
        for node in self.honest_entry_nodes(client):
            link, node_us = _link_key(client, node), self.connected_since(node, quorum)
            # Test for cuts too: a cut link is listed as impaired only once it has lost a message.
            is_linked = self.is_clear(client, node) and self.is_reachable(node)
            if node_us is not None and is_linked:
                times.append(max(node_us, self._link_since.get(link, 0), self.since_us(client)))
        return min(times) if times and self.is_healthy(client) else None

    def _running_members(self) -> set[NodeId]:
        return self.running.intersection(self.committee.ids).difference(self.diverged)

    def _healthy_members(self) -> set[NodeId]:
        return self._running_members().intersection(self._honest) - self._slow

    def _find_quorums(self) -> Iterable[Quorum]:
        """Yield ever larger live quorums, each with the time since which it has been live."""
        healthy = self._healthy_members()
        links = {
            link: at_us for link, at_us in self._link_since.items() if healthy.issuperset(link)
        }
        # Go through the times of change, oldest first. At each, take the nodes and links that have
        # been healthy ever since, and yield their largest group if it beats the previous one.
        size = self.committee.quorum - 1
        for at_us in sorted({*map(self.since_us, healthy), *links.values()}):
            nodes = [node for node in healthy if self.since_us(node) <= at_us]
            if len(nodes) <= size:
                continue
            bad = [
                link for link, last_us in links.items() if last_us > at_us or link in self._impaired
            ]
            members = _clique(nodes, bad)
            if len(members) > size and self._has_leader(members):
                size = len(members)
                yield Quorum(at_us, members, self._max_leaderless_views(members))

    def _relayed_quorum(self) -> Iterable[Quorum]:
        """The quorum that only gossip connects, if there is one."""
        if not self._gossip:
            return
        healthy = self._healthy_members()
        impaired = frozenset(link for a, b in self._impaired for link in ((a, b), (b, a)))
        members = _clique(healthy, unbridged(impaired, healthy))
        if len(members) >= self.committee.quorum and self._has_leader(members):
            since_us = max((self.changed_us, *map(self.since_us, members)))
            yield Quorum(since_us, members, self._max_leaderless_views(members), len(members) - 1)

    def _has_leader(self, members: frozenset[NodeId]) -> bool:
        return not members.isdisjoint(self.committee.leaders)

    def _max_leaderless_views(self, members: Collection[NodeId]) -> int:
        """The most consecutive views whose leaders are not among ``members``."""
        turns = self._leader_order()
        longest = run = 0
        for node in turns:
            run = 0 if node in members else run + 1
            longest = max(longest, run)
        return longest if longest < len(turns) else len(self.committee.leaders)

    def _leader_order(self) -> Sequence[NodeId]:
        """The leaders of the first views. The usual order is listed twice, to include the sequences
        of leaders that wrap around its end."""
        committee = self.committee
        if self._own_order is None:
            return committee.leaders * 2
        return [self._own_order(committee, view) for view in range(OWN_ROTATIONS * committee.n)]


def _link_key(one: NodeId, other: NodeId) -> _Link:
    return (one, other) if one < other else (other, one)


def _clique(nodes: Collection[NodeId], bad: Collection[_Link]) -> frozenset[NodeId]:
    """Greedily drop nodes until no two of the remaining ones share a ``bad`` link."""
    remaining = set(nodes)
    links = [link for link in bad if remaining.issuperset(link)]
    while links:
        counts = Counter(node for link in links for node in link)
        worst = max(sorted(counts), key=counts.__getitem__)
        remaining.discard(worst)
        links = [link for link in links if worst not in link]
    return frozenset(remaining)
