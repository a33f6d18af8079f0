"""Tracks which validators form a live quorum, and since when. Liveness deadlines count from then.

A quorum is *live* while its members are honest and running, and no fault impairs their machines or
the links between them. An *impaired* link is unreliable, and a *cut* one carries nothing. The class
``Reach`` says who can decide blocks in one state of the network; this module adds since when.

The *committee* is the validator set. An *entry node* relays a client's requests. With *gossip*,
validators relay each other's messages.
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import Final, NamedTuple

from msgspec.structs import replace

from chainsim.trace.inability import Inability
from chainsim.trace.link_graph import Link, undirected
from chainsim.trace.quorums import Pattern, Reach
from chainsim.trace.records import Disqualified, Hindered, NodeChanged
from consensus.messages import Reply
from consensus.types import Committee, NodeId, View
from nodes.chain_spec import Clients

OWN_ROTATIONS: Final = 16
"""The number of views, per member, that are examined if a user's protocol has its own order of
leaders. Such an order may give a leader several views in a row, and need not repeat."""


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
        pattern: Pattern,
        own_order: Callable[[Committee, View], NodeId] | None = None,
        entry_nodes: Mapping[NodeId, tuple[NodeId, ...]] = {},
    ) -> None:
        self._entry_nodes: Final = entry_nodes
        self._pattern: Final = pattern
        self._own_order: Final = own_order
        """A user's rule for the leader of each view; None if the leaders rotate as usual."""
        self.committee = committee
        self._clients: Final = clients
        self._client_settings: Final = client_settings or Clients()
        self.running: Final[set[NodeId]] = set()
        self.paused: Final[set[NodeId]] = set()
        self.diverged: Final[dict[NodeId, Inability]] = {}
        """The validators that a wrong state keeps from voting; they may still follow the chain."""
        self._silent: Collection[NodeId] = ()
        self._honest: Final = honest
        self._links = Hindered(0, "", (), (), 0, 0)
        self._slow: frozenset[NodeId] = frozenset()
        self._impaired: frozenset[Link] = frozenset()
        self._cut: frozenset[Link] = frozenset()
        """The cut links as (sender, receiver); ``_impaired`` is undirected."""
        self._unreliable: dict[Link, tuple[str, ...] | None] = {}
        """The message types that each impaired (sender, receiver) may lose; None means all."""
        self._node_since: dict[NodeId, int] = {}
        self._link_since: dict[Link, int] = {}
        """When each link last became impaired or was repaired."""
        self._quorums: tuple[Quorum, ...] | None = None
        self.reach = self._current_reach()
        """Whether the validators can decide a block under the present faults, and which of them are
        absent."""
        self.changed_us = 0
        """Time of the last change to any process or impairment."""
        self.halted_us: int | None = 0
        """Since when no block has been possible; None while one is."""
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
        impaired = frozenset(undirected(*link) for link in record.lines if link not in unaffected)
        for node in slow ^ self._slow:
            self._node_since[node] = self.changed_us = record.at_us
        for link in impaired ^ self._impaired:
            self._link_since[link] = self.changed_us = record.at_us
        self._slow, self._impaired, self._cut = slow, impaired, frozenset(record.cut)
        self._links, self.impaired_us = record, record.at_us
        self._unreliable = dict.fromkeys(record.lines)
        self._unreliable |= {(sender, to): types for sender, to, types in record.selective}
        self._changed(record.at_us)

    def committee_changed(self, at_us: int, committee: Committee) -> None:
        for node in committee.ids:
            if node not in self.committee:
                self._node_since[node] = max(at_us, self.since_us(node))
        self.committee = committee
        self._changed(at_us)

    def silenced(self, at_us: int, nodes: Collection[NodeId]) -> None:
        """Notes the validators that send no messages from now on."""
        self._silent = nodes
        self._changed(at_us)

    def turned(self, _node: NodeId) -> None:
        """Notes that a validator has turned Byzantine, and so recomputes the live quorums."""
        self._quorums, self.reach = None, self._current_reach()

    def _changed(self, at_us: int) -> None:
        self._quorums, self.reach = None, self._current_reach()
        if self.reach.possible:
            self.halted_us = None
        elif self.halted_us is None:
            self.halted_us = at_us

    def _current_reach(self) -> Reach:
        ids, links = self.committee.ids, self._links
        out = {node: Inability.SILENT for node in ids if node in self._silent}
        out |= {node: self.diverged[node] for node in ids if node in self.diverged}
        out |= {node: Inability.DOWN for node in ids if node not in self.running}
        unreliable = self._slow.union(node for node in ids if node not in self._honest)
        reach = Reach(self.committee, self._pattern, out, links.dead(), links.dropped)
        return replace(reach, unreliable=unreliable, impaired=self._impaired)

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
        peers = sum(peer != node and not self.is_cut(node, peer) for peer in self.reach.alive)
        needed = min(self._peers_needed(node), self.committee.n - (node in self.committee))
        return node in self.running and peers >= needed

    def honest_entry_nodes(self, client: NodeId) -> list[NodeId]:
        """The honest entry nodes of a client. Only these give a guarantee, because a Byzantine one
        may ignore its clients for ever."""
        return [node for node in self._entry_nodes.get(client, ()) if node in self._honest]

    def is_lost(self, client: NodeId) -> bool:
        """Whether a client is stopped or cut off while the validators are able to serve."""
        enough = len(self.reach.alive) >= self._peers_needed(client)
        return enough and not self.is_reachable(client) and self.reach.possible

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
        return not self.is_cut(one, other) and undirected(one, other) not in self._impaired

    def carries(self, one: NodeId, other: NodeId, types: frozenset[str]) -> bool:
        """Whether messages of these types pass between two nodes, whatever happens to others."""
        links = (one, other), (other, one)
        losses = (self._unreliable.get(link, ()) for link in links)
        return self._cut.isdisjoint(links) and all(
            lost is not None and types.isdisjoint(lost) for lost in losses
        )

    def best_effort(self) -> Quorum:
        """A stand-in for a live quorum when there is none: the largest connected group of running
        validators, healthy or not, and the validators whose messages reach it."""
        group = self.reach.largest_group
        failed = self._max_leaderless_views(self._felt().clear_group)
        spare = self.committee.n - self.committee.quorum
        members = group.union(self.reach.interfering(group))
        return Quorum(self.changed_us, members, min(failed, spare))

    def connected_since(self, node: NodeId, quorum: Quorum) -> int | None:
        """The time since which the node has been healthy and linked to enough members of the
        quorum; None if it is not now. A client with entry nodes is connected through them."""
        if node in self._entry_nodes:
            return self._connected_via_entry_since(node, quorum)
        links = [undirected(node, member) for member in quorum.members if member != node]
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
            link, node_us = undirected(client, node), self.connected_since(node, quorum)
            # Test for cuts too: a cut link is listed as impaired only once it has lost a message.
            is_linked = self.is_clear(client, node) and self.is_reachable(node)
            if node_us is not None and is_linked:
                times.append(max(node_us, self._link_since.get(link, 0), self.since_us(client)))
        return min(times) if times and self.is_healthy(client) else None

    def _felt(self) -> Reach:
        """``reach`` without the faults of links that have not yet touched a message. Such a fault
        can't excuse a stall, since the protocol has not even tried the link."""
        return replace(self.reach, cut=frozenset(), dropped=())

    def _find_quorums(self) -> Iterable[Quorum]:
        """Yield ever larger live quorums, each with the time since which it has been live."""
        direct = replace(self._felt(), pattern=replace(self._pattern, gossip=False))
        healthy = set(direct.alive).difference(direct.unreliable)
        links = {
            link: at_us for link, at_us in self._link_since.items() if healthy.issuperset(link)
        }
        # Go through the times of change, oldest first. At each, take the nodes and links that have
        # been healthy ever since, and yield their largest group if it beats the previous one.
        size = self.committee.quorum - 1
        for at_us in sorted({*map(self.since_us, healthy), *links.values()}):
            newer = [node for node in healthy if self.since_us(node) > at_us]
            if len(healthy) - len(newer) <= size:
                continue
            bad = [
                link for link, last_us in links.items() if last_us > at_us or link in self._impaired
            ]
            members = replace(direct.without(newer), impaired=bad).live_quorum
            if len(members) > size:
                size = len(members)
                yield Quorum(at_us, members, self._max_leaderless_views(members))

    def _relayed_quorum(self) -> Iterable[Quorum]:
        """The quorum that only gossip connects, if there is one."""
        if self._pattern.gossip and (members := self._felt().live_quorum):
            since_us = max((self.changed_us, *map(self.since_us, members)))
            yield Quorum(since_us, members, self._max_leaderless_views(members), len(members) - 1)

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
