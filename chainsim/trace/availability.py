"""Follows the trace to tell which clients can be served, and which ones a fault impairs.

A *member* is a validator in the current validator set. It is *working* if it can vote with a
quorum. A client sends its requests to the members, or through *entry nodes* that relay them.

An *outage* stops the service for all clients. An ``Obstacle`` is trouble that a particular client
has: it is down, cut off, badly served by its entry nodes, or *degraded* (slow, or losing messages).

``self.voting`` tracks the members, and ``voting.links`` lists the faulty links by kind: ``cut``
links carry nothing, ``filtered`` ones lose all requests or replies, ``degraded`` ones lose or delay
some of them, and ``lines`` are unreliable. ``links.machines`` are the nodes with a slow CPU or
disk.

The sender of planned transactions, the standby sites and the run's statistics all rely on
``Availability.obstacles``. Each has its own instance, so that measuring a run can't influence it.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Final

from msgspec.structs import replace

from chainsim.trace.entry_access import Access, Health, Loss, Obstacle, access_of, block_sources
from chainsim.trace.inability import Inability
from chainsim.trace.link_graph import Link, outside
from chainsim.trace.quorums import Pattern
from chainsim.trace.recorder import Recorder, Subscriber
from chainsim.trace.records import (
    VIEW_CHANGE_REQUESTED,
    Disqualified,
    Executed,
    FaultChanged,
    Hindered,
    Installed,
    KeyReplaced,
    Moved,
    NodeChanged,
    Reached,
    Record,
)
from chainsim.trace.voting import Voting
from consensus.declaration import LEADER_ELECTED
from consensus.messages import Reply, Request
from consensus.types import Committee, NodeId, View
from nodes.chain_spec import Clients
from scenarios.faults import Fault
from scenarios.faults.byzantine import ByzantineFault

_EVENTS: Final = (
    "halted",
    VIEW_CHANGE_REQUESTED,
    "view-change-started",
    "new-view-entered",
    "epoch-entered",
    LEADER_ELECTED,
)
_CUT_OFF: Final = Obstacle("cut-off")


class Availability:
    """The clients that can be served, given the validators that can vote."""

    def __init__(
        self,
        committee: Committee,
        honest: Collection[NodeId],
        clients: Collection[NodeId],
        client_settings: Clients,
        fault: Callable[[int], Fault],
        *,
        pattern: Pattern,
        rounds: bool,
        writes_votes: bool = True,
        via_leader: bool = False,
        leader_of: Callable[[Committee, View], NodeId] = Committee.primary,
        entry_nodes: Mapping[NodeId, tuple[NodeId, ...]] = {},
    ) -> None:
        """``via_leader`` says that a request must reach one long-lived leader, directly or through
        another validator, as in PBFT and Raft. ``entry_nodes`` maps a client to its entry nodes, if
        it has any. Most other arguments are passed on to ``Voting``, which explains them."""
        self._entry_nodes: Final = entry_nodes
        self._lost: frozenset[Link] = frozenset()
        """The links that carry no requests or replies."""
        self._access = Access()
        """The clients that have trouble with their entry nodes, while a quorum works."""
        self.voting: Final = Voting(
            committee,
            honest,
            fault,
            pattern=pattern,
            rounds=rounds,
            writes_votes=writes_votes,
            leader_of=leader_of,
        )
        self.clients: Final = clients
        """The honest clients."""
        self._client_settings: Final = client_settings
        self._fault: Final = fault
        self._via_leader: Final = via_leader
        self._states: Final[dict[NodeId, str]] = {}
        """The last state of each client that has booted, such as ``paused``."""
        self.down: Final[set[NodeId]] = set()
        """The clients that are down or paused."""
        self.cut_off: frozenset[NodeId] = frozenset()
        """The clients that can't get a request to the leader, or hear too few working members."""
        self.blocked: frozenset[NodeId] = frozenset()
        """The clients that can get no result: they are cut off, or their messages are filtered."""
        self.losses: Mapping[NodeId, frozenset[Loss]] = {}
        """Blocked client -> the (message type, link) pairs whose loss keeps it from a result."""
        self._unlinked: frozenset[NodeId] = frozenset(clients)
        """The clients whose requests reach no working member."""
        self.singled_out: frozenset[NodeId] = frozenset()
        """The clients that are blocked, or whose own links or machines are degraded. Empty if the
        same trouble hits all clients."""
        self.revision = 0
        """A counter that grows whenever the members, their processes or links, or ``blocked``
        change."""

    @staticmethod
    def subscribe(recorder: Recorder, subscriber: Subscriber) -> None:
        """Subscribe ``subscriber`` to all records that it must pass to ``follow``."""
        for kind in (NodeChanged, Hindered, FaultChanged, Moved, Executed, Installed, Disqualified):
            recorder.subscribe(kind, subscriber)
        recorder.subscribe(KeyReplaced, subscriber)
        recorder.subscribe(Reached, subscriber, _EVENTS)

    @property
    def _all_entry_nodes(self) -> list[NodeId]:
        """The entry nodes of all clients. Not cached, because a client may join during the run."""
        return sorted({node for nodes in self._entry_nodes.values() for node in nodes})

    @property
    def blocks_all(self) -> bool:
        """Whether the blocking is a general outage: it hits every client that is not down."""
        return bool(self.blocked) and not self.singled_out

    @property
    def offline(self) -> frozenset[NodeId]:
        """The clients that are down, or whose requests reach no member of a working quorum."""
        return self._unlinked | self.down

    @property
    def lagging(self) -> Collection[NodeId]:
        """The clients whose entry nodes answer late. That is no outage, even if it hits all."""
        return self._access.lagging

    def obstacles(self) -> dict[NodeId, Obstacle]:
        """The obstacle of each client that has trouble of its own. All other clients are served
        whenever the ledger works."""
        voting = self.voting
        access = self._access
        if voting.working:
            obstacles = dict.fromkeys(self.singled_out | access.lagging, Obstacle("degraded"))
            obstacles.update(dict.fromkeys(self.blocked, _CUT_OFF))
            # ``stranded`` clients reach no working member from their own site. Their entry nodes
            # are not blamed below, because better ones would not help.
            spare = len(voting.working) - 1
            stranded = self._clients_on(voting.links.cut if access.losses else (), spare)
        else:
            apart = self._separated(voting.links.cut)
            access, stranded = self._access_without_quorum(apart), frozenset(apart)
            obstacles = dict.fromkeys(self.singled_out, Obstacle("degraded"))
            obstacles.update(dict.fromkeys(stranded.intersection(self.clients), _CUT_OFF))
        for client, obstacle in access.obstacles.items():
            is_affected = client in access.losses or client in obstacles
            if is_affected and client not in stranded:
                obstacles[client] = obstacle
        # A client that a fault keeps down from the start never boots, so no record says "down".
        rebooting = (nodes for index, nodes in voting.hit.items() if self._fault(index).REBOOTS)
        unbooted = {node for nodes in rebooting for node in nodes if node not in self._states}
        for client in self.down | unbooted.intersection(self.clients):
            is_paused = self._states.get(client) == "paused"
            obstacles[client] = Obstacle("paused" if is_paused else "down")
        return obstacles

    def sidelined(self) -> set[NodeId]:
        """The members that can't vote, that the others don't reach, or whose links keep failing."""
        voting = self.voting
        members = set(voting.committee.ids)
        apart = members - voting.working if voting.working else self._separated(voting.links.cut)
        flapping = self._separated(
            [link for fault in voting.links.flapping for link in fault.links]
        )
        return members & (apart | flapping).union(voting.out)

    def _separated(self, cut: Collection[Link]) -> set[NodeId]:
        """The nodes that the ``cut`` links separate from the largest part of the network."""
        return (
            outside({*self.voting.committee.ids, *self.clients, *self._all_entry_nodes}, cut)
            if cut
            else set()
        )

    def impaired(self) -> frozenset[NodeId]:
        """Return the clients whose waiting times reflect their own trouble, not the network's.

        These are down, cut off, or hit by a fault that leaves a quorum working. A fault that also
        breaks the quorum doesn't count, since it may be an outage for all.
        """
        voting = self.voting
        impaired = self.cut_off | self.down | self._access.unreliable
        for index, nodes in voting.hit.items():
            clients = [node for node in nodes if node in self.clients]
            slowed = voting.reach.without(node for node in voting.links.machines if node in nodes)
            links = frozenset(voting.links.by_fault.get(index, ()))
            if clients and replace(slowed, cut=links).working:
                impaired = impaired.union(clients)
        return impaired

    def follow(self, record: Record) -> bool:
        """Apply a record; return False if it has certainly changed nothing."""
        if isinstance(record, NodeChanged) and record.node in self.clients:
            return self._on_client(record)
        revision = self.voting.revision
        if not self.voting.follow(record):
            return False
        if self.voting.revision != revision:
            self._update_access()
            self.revision += 1
        elif isinstance(record, Reached):
            return self._on_leader_change() or record.event != LEADER_ELECTED
        elif isinstance(record, Hindered) or (
            isinstance(record, FaultChanged) and self._entry_nodes
        ):
            self._update_access()
        return True

    def _on_leader_change(self) -> bool:
        """Recompute access after a change of leader; return whether any client's state changed."""
        if not (self._via_leader and (self.voting.links.cut or self.voting.links.filtered)):
            return False
        before = self.cut_off, self.losses
        self._update_access()
        if before == (self.cut_off, self.losses):
            return False
        self.revision += 1
        return True

    def _on_client(self, record: NodeChanged) -> bool:
        """Track a client that boots, stops or resumes; return whether ``down`` has changed."""
        is_stopped, was_stopped = record.state in ("down", "paused"), record.node in self.down
        self._states[record.node] = record.state
        if is_stopped:
            self.down.add(record.node)
        else:
            self.down.discard(record.node)
        if self.blocked:
            self._update_access()
        return is_stopped != was_stopped

    def _update_access(self) -> None:
        """Recompute which clients are cut off, blocked or singled out."""
        voting = self.voting
        committee, clients, links = voting.committee, self.clients, voting.links
        # The number of working members whose replies a client can do without.
        spare = len(voting.working) - self._client_settings.replies_needed(committee)
        lost = (*links.cut, *links.filtered)
        self.cut_off = frozenset(self._losses_by_client(frozenset(links.cut), spare))
        # The links on which a fault drops the requests that other nodes forward to members.
        unforwarded = (
            link
            for types, dropped in links.dropped
            if not types or Request.TYPE in types
            for link in dropped
            if link[1] in committee and link[0] not in clients
        )
        self._lost = frozenset((*lost, *unforwarded))
        entries = self._access = self._judge_entry_nodes(self._entry_nodes)
        self.losses = self._losses_by_client(self._lost, spare) | entries.losses
        self.blocked = frozenset(self.losses)
        self.cut_off = self.cut_off.union(entries.losses)
        outgoing = [link for link in lost if link[0] in clients]
        self._unlinked = (
            self._clients_on(outgoing, len(voting.working) - 1) | entries.unlinked
            if voting.working
            else frozenset(clients)
        )
        slow = (node for node in links.machines if node in clients)
        targeted = self._clients_on(links.degraded, 0).union(slow, self.cut_off, entries.obstacles)
        affected = targeted | self.blocked
        # Trouble that all clients share singles out none of them.
        if self._affects_all_clients(self.blocked, targeted) or self._leaves_none(self.blocked):
            self.singled_out = frozenset()
        elif self._affects_all_clients(affected | self._clients_on(links.lines, spare), targeted):
            self.singled_out = self.blocked
        else:
            self.singled_out = affected

    def _losses_by_client(self, lost: frozenset[Link], spare: int) -> dict[NodeId, frozenset[Loss]]:
        """For each client that gets no result, the ``lost`` links that are to blame. Each member
        sends its own reply, and a client can do without only ``spare`` of them."""
        blocked: dict[NodeId, frozenset[Loss]] = {}
        if not self.voting.working:
            return blocked
        on_lost = {node for link in lost for node in link if node in self.clients}
        for client in sorted(on_lost.difference(self._entry_nodes)):
            losses = {(Request.TYPE, link) for link in self._links_blocking_requests(client, lost)}
            unheard = lost.intersection((member, client) for member in self.voting.working)
            if len(unheard) > spare:
                losses.update((Reply.TYPE, link) for link in unheard)
            if losses:
                blocked[client] = frozenset(losses)
        return blocked

    def has_trouble_via(self, client: NodeId, node: NodeId) -> bool:
        """Whether a request that ``client`` sends through the entry node ``node`` may be lost or
        delayed there, although a quorum works."""
        access = self._judge_entry_nodes({client: (node,)})
        return bool(access.losses or access.unreliable)

    def _judge_entry_nodes(self, routes: Mapping[NodeId, tuple[NodeId, ...]]) -> Access:
        """Return the clients' trouble with entry nodes. ``routes`` maps each client to its
        nodes."""
        voting, lost = self.voting, self._lost
        if not (routes and voting.working):
            return Access()
        used = {node for nodes in routes.values() for node in nodes}
        running = [node for node in {*used, *voting.honest} if not voting.failure(node)]
        leader = voting.leader if voting.elects and voting.leader in voting.working else ""
        sources = block_sources(running, voting.working, voting.links, leader)
        health = {node: self._health(node, lost, sources.get(node)) for node in used}
        return access_of(routes, health, lost, frozenset(voting.links.degraded))

    def _access_without_quorum(self, apart: Collection[NodeId]) -> Access:
        """Judge the entry nodes by their own state and links, since none can get a result now."""
        voting = self.voting
        if not self._entry_nodes:
            return Access()
        health, lost = {}, frozenset((*voting.links.cut, *voting.links.filtered))
        for node in self._all_entry_nodes:
            links = {(node, member) for member in voting.committee.ids if member != node}
            is_cut_off = node in apart or (links and links <= lost)
            why = voting.failure(node) or (Inability.CUT_OFF if is_cut_off else None)
            health[node] = Health(why.words, forwards=False, follows=False) if why else Health()
        return access_of(self._entry_nodes, health, lost, frozenset(voting.links.degraded))

    def _health(self, node: NodeId, lost: frozenset[Link], source: NodeId | None) -> Health:
        """The condition of an entry node that gets its blocks from ``source`` (None: nowhere)."""
        voting = self.voting
        if why := voting.failure(node):
            return Health(why.words, forwards=False, follows=False)
        faults, forwards = voting.faults_of(node), not self._links_blocking_requests(node, lost)
        if not forwards or source is None:
            return Health("cut off", forwards=forwards, follows=source is not None)
        if source not in voting.working:
            return Health("badly connected", lags=True)
        if behaviours := [fault.traits for fault in faults if isinstance(fault, ByzantineFault)]:
            return Health("censoring" if any(kind.CENSORS for kind in behaviours) else "Byzantine")
        if node in voting.links.machines:
            return Health("slow")
        unreliable = {peer for link in voting.links.lines if node in link for peer in link}
        if len(voting.working - (unreliable - {node})) < voting.committee.quorum:
            return Health("badly connected")
        return Health()

    def _links_blocking_requests(self, client: NodeId, lost: frozenset[Link]) -> set[Link]:
        """Return the ``lost`` links that keep a client's requests from being ordered, or an empty
        set if they get through. Reaching one member is enough, if that member can forward them."""
        voting = self.voting
        running = [member for member in voting.committee.ids if member not in voting.out]
        reached = {member for member in running if (client, member) not in lost}
        unreached = {(client, member) for member in running if member not in reached}
        if reached.isdisjoint(voting.working):
            return unreached
        if not (self._via_leader and unreached):
            return set()
        leader = voting.leader
        relays = {(member, leader) for member in reached}
        if leader in running and not relays <= lost:
            reached.add(leader)
        if leader in reached and leader in voting.working:
            return set()
        # The request doesn't reach a working leader, so it gets through only if the leader is
        # replaced. Raft replaces a failed leader by itself. PBFT needs f+1 members to ask for a
        # view change, and a member asks only if a request is waiting at that member.
        if voting.elects:
            is_replaced = leader not in voting.working
        else:
            is_replaced = len(reached | voting.given_up()) > voting.committee.f
        return set() if is_replaced else unreached | (relays & lost)

    def _clients_on(self, links: Iterable[Link], spare: int) -> frozenset[NodeId]:
        """The clients that ``links`` join to more than ``spare`` working members, either way."""
        clients = self.clients
        pairs = {link if link[0] in clients else link[::-1] for link in links}
        counts = Counter(
            node for node, peer in pairs if node in clients and peer in self.voting.working
        )
        return frozenset(node for node, count in counts.items() if count > spare)

    def _leaves_none(self, nodes: frozenset[NodeId]) -> bool:
        """Whether ``nodes`` has at least two clients, and every other client is down."""
        return len(nodes) > 1 and len(nodes | self.down) == len(self.clients)

    def _affects_all_clients(self, nodes: frozenset[NodeId], targeted: frozenset[NodeId]) -> bool:
        """Whether the trouble of ``nodes`` is general, because they include all clients. If there
        is only one client, its trouble is general only if no fault has ``targeted`` it in
        particular."""
        return nodes.issuperset(self.clients) and (len(nodes) > 1 or not targeted)
