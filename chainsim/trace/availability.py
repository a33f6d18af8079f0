"""Follows the trace to tell whether a quorum works, and which clients a fault impairs.

``Availability.obstacles`` is the one rule for whether a party can be served. The dispatcher, the
standby sites and the measurement each have an instance, so that measuring a run can't steer it.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Final

from chainsim.trace.entry_access import Access, Health, Loss, Obstacle, access_of, block_sources
from chainsim.trace.epochs import Epochs
from chainsim.trace.quorums import Link, outside, voters
from chainsim.trace.recorder import Recorder, Subscriber
from chainsim.trace.records import (
    Disqualified,
    Executed,
    FaultChanged,
    Hindered,
    Installed,
    Moved,
    NodeChanged,
    Reached,
    Record,
)
from consensus.causes import Cause, cause_of
from consensus.declaration import LEADER_ELECTED
from consensus.messages import Reply, Request
from consensus.types import Committee, NodeId
from nodes.chain_spec import Clients
from scenarios.faults import Fault
from scenarios.faults.byzantine import ByzantineFault

_EVENTS: Final = (
    "halted",
    "view-change-started",
    "new-view-entered",
    "epoch-entered",
    LEADER_ELECTED,
)
_CUT_OFF: Final = Obstacle("cut-off")


class Availability:
    """The validators that can vote, and the clients that can be served, according to the trace."""

    def __init__(
        self,
        committee: Committee,
        honest: Collection[NodeId],
        clients: Collection[NodeId],
        client_settings: Clients,
        fault: Callable[[int], Fault],
        *,
        gossip: bool,
        rounds: bool,
        via_leader: bool = False,
        entry_nodes: Mapping[NodeId, tuple[NodeId, ...]] = {},
    ) -> None:
        """``fault`` looks up a fault by its index. ``gossip`` says that validators relay messages,
        and ``rounds`` that views restart at each height. ``via_leader`` says that validators
        forward a request only to a leader that stays until it fails, as in PBFT and Raft.
        ``entry_nodes`` has the nodes of each client that sends through any."""
        self._entry_nodes: Final = entry_nodes
        self._used: Final = sorted({node for nodes in entry_nodes.values() for node in nodes})
        self._access = Access()
        """The access through entry nodes while a quorum works."""
        self.committee = committee
        """The validators that decide the next block."""
        self.honest: Final = honest
        self.clients: Final = clients
        """The honest clients."""
        self._client_settings: Final = client_settings
        self._fault: Final = fault
        self._gossip: Final = gossip
        self._rounds: Final = rounds
        self._epochs: Final = Epochs(committee)
        self._height = 0
        self._via_leader: Final = via_leader
        self._elects: Final = committee.fault_model == "crash"
        self._view = 0
        """The highest view or term that has had a leader in the current epoch."""
        self._elected: NodeId = ""
        self._epoch_of: Final[dict[NodeId, int]] = defaultdict(lambda: committee.epoch)
        """The epoch that each validator has last entered."""
        self._stopped: Final[dict[NodeId, str]] = {}
        """For each node that has booted: "down", "paused", or nothing while it runs."""
        self._halted: Final[set[NodeId]] = set()
        self._diverged: Final[dict[NodeId, str]] = {}
        self._hit: Final[dict[int, tuple[NodeId, ...]]] = {}
        """The nodes that the selectors of each active fault resolved to."""
        self._changing: Final[set[NodeId]] = set()
        self._asked_for: Final[dict[NodeId, int]] = {}
        """The view to which each validator last began to change."""
        self.untraced: Final[set[NodeId]] = set()
        """Validators that may be running, though no trace shows it, until they next boot."""
        self.links = Hindered(0, "", (), (), 0, 0)
        self.out: Mapping[NodeId, str] = {}
        """The members that can't vote, each with the reason."""
        self.working: frozenset[NodeId] = frozenset()
        """The members that take part while all flapping links are up; empty without a quorum."""
        self.down: Final[set[NodeId]] = set()
        """The clients that are down or paused."""
        self.cut_off: frozenset[NodeId] = frozenset()
        """The clients that can't get a request to the leader, or hear too few working members."""
        self.blocked: frozenset[NodeId] = frozenset()
        """The clients that can get no result: they are cut off, or their messages are filtered."""
        self.losses: Mapping[NodeId, frozenset[Loss]] = {}
        """For each blocked client, the losses that keep it from a result."""
        self._unlinked: frozenset[NodeId] = frozenset(clients)
        """The clients whose requests reach no working member."""
        self.singled_out: frozenset[NodeId] = frozenset()
        """The clients that are blocked, or whose own links or machines are degraded. What happens
        to all clients singles out none."""
        self.revision = 0
        """Grows whenever the members, their processes or their links change, or who is blocked."""

    @staticmethod
    def subscribe(recorder: Recorder, subscriber: Subscriber) -> None:
        """Subscribe ``subscriber`` to all records that it must pass to ``follow``."""
        for kind in (NodeChanged, Hindered, FaultChanged, Moved, Executed, Installed, Disqualified):
            recorder.subscribe(kind, subscriber)
        recorder.subscribe(Reached, subscriber, _EVENTS)

    @property
    def is_changing(self) -> bool:
        """Whether the leader is being replaced: more than f honest members are between views, and
        the others are no quorum. While a quorum works, members outside it don't count."""
        committee = self.committee
        if len(self._changing) <= committee.f:
            return False
        members = self.working or frozenset(committee.ids)
        changing = len(members & self._changing)
        return changing > committee.f and len(members) - changing < committee.quorum

    @property
    def quorum_works(self) -> bool:
        """Whether a quorum can exchange votes, and is not replacing its leader."""
        return bool(self.working) and not self.is_changing

    @property
    def blocks_all(self) -> bool:
        """Whether clients are blocked, none by itself, and any others are down."""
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
        """The clients that can't count on the service for a reason of their own. All others are
        served whenever the ledger works."""
        access = self._access
        if self.working:
            obstacles = dict.fromkeys(self.singled_out | access.lagging, Obstacle("degraded"))
            obstacles.update(dict.fromkeys(self.blocked, _CUT_OFF))
            # Better entry nodes would not help a client whose own site reaches no validator.
            spare = len(self.working) - 1
            stranded = self._clients_on(self.links.cut if access.losses else (), spare)
        else:
            apart = self._apart(self.links.cut)
            access, stranded = self._access_without_quorum(apart), frozenset(apart)
            obstacles = dict.fromkeys(self.singled_out, Obstacle("degraded"))
            obstacles.update(dict.fromkeys(stranded.intersection(self.clients), _CUT_OFF))
        for client, obstacle in access.obstacles.items():
            is_affected = client in access.losses or client in obstacles
            if is_affected and client not in stranded:
                obstacles[client] = obstacle
        # A client that a fault keeps down from the start has left no record of its own.
        rebooting = (nodes for index, nodes in self._hit.items() if self._fault(index).REBOOTS)
        unbooted = {node for nodes in rebooting for node in nodes if node not in self._stopped}
        for client in self.down | unbooted.intersection(self.clients):
            is_paused = self._stopped.get(client) == "paused"
            obstacles[client] = Obstacle("paused" if is_paused else "down")
        return obstacles

    def sidelined(self) -> set[NodeId]:
        """The members that can't vote, that the others don't reach, or whose links keep failing."""
        members = set(self.committee.ids)
        apart = members - self.working if self.working else self._apart(self.links.cut)
        flapping = self._apart([link for fault in self.links.flapping for link in fault.links])
        return members & (apart | flapping).union(self.out)

    def _apart(self, cut: Collection[Link]) -> set[NodeId]:
        return outside({*self.committee.ids, *self.clients, *self._used}, cut) if cut else set()

    def impaired(self) -> frozenset[NodeId]:
        """The clients whose wait says nothing of the network: those that are down, cut off, or hit
        by a fault that spares a quorum. Any other fault may be an outage for all."""
        found = self.cut_off | self.down | self._access.unreliable
        for index, nodes in self._hit.items():
            clients = [node for node in nodes if node in self.clients]
            out = {*self.out, *(node for node in self.links.machines if node in nodes)}
            links = self.links.by_fault.get(index, ())
            if clients and voters(self.committee, out, frozenset(links), gossip=self._gossip):
                found = found.union(clients)
        return found

    def follow(self, record: Record) -> bool:
        """Apply a record; return False if it has certainly changed nothing."""
        match record:
            case Executed() | Installed():
                return self._on_height(record)
            case Reached() if record.event == LEADER_ELECTED:
                return self._on_election(record)
            case Reached():
                self._on_milestone(record)
                self._leadership_changed()
            case NodeChanged():
                return self._on_process(record)
            case Hindered():
                before, self.links = self.links, record
                if (before.cut, before.flapping) != (record.cut, record.flapping):
                    self._members_changed()
                else:
                    self._access_changed()
            case FaultChanged():
                self._hit[record.index] = record.nodes
                if not record.active:
                    del self._hit[record.index]
                if self._fault(record.index).inability():
                    self._members_changed()
                elif self._entry_nodes:
                    self._access_changed()
            case Disqualified():
                self._diverged[record.node] = record.state
                self._members_changed()
            case Moved():
                self._on_move(record)
        return True

    def _on_move(self, record: Moved) -> None:
        for index, nodes in self._hit.items():
            others = tuple(node for node in nodes if node != record.node)
            self._hit[index] = (*others, record.node) if index in record.faults else others
        self._members_changed()

    def _on_height(self, record: Executed | Installed) -> bool:
        ends_round = self._rounds and record.node in self._changing and not record.replayed
        if ends_round:
            self._changing.remove(record.node)
        is_new = record.sequence > self._height and record.node in self.honest
        if is_new and isinstance(record, Executed):
            self._height = record.sequence
            if record.block is not None and record.block.system_receipts:
                self._epochs.learn(record.block)
            if (committee := self._epochs.at(record.sequence + 1)) is not self.committee:
                self.committee = committee
                self._changing.clear()
                self._view = 0
                self._members_changed()
                return True
        return ends_round

    def _on_milestone(self, record: Reached) -> None:
        if record.event == "halted":
            # Amnesia may end with a new key, and a diverged validator still serves as entry node.
            if cause_of(record.cause) is not Cause.AMNESIA and not self._diverged.get(record.node):
                self._halted.add(record.node)
                self._members_changed()
        elif record.event != "view-change-started":
            self._changing.discard(record.node)
            self._on_view(record)
        elif record.node in self.honest:
            self._changing.add(record.node)
            self._asked_for[record.node] = record.view

    def _on_view(self, record: Reached) -> None:
        node = record.node
        if record.event == "epoch-entered":
            self._epoch_of[node] = self._epochs.at(record.sequence + 1).epoch
        elif node in self.honest and self._epoch_of[node] == self.committee.epoch:
            self._view = max(self._view, record.view)

    def _on_election(self, record: Reached) -> bool:
        if record.view < self._view:
            return False
        self._view, self._elected = record.view, record.node
        return self._leadership_changed()

    def _leadership_changed(self) -> bool:
        """Judge the paths to the leader again; return whether that has changed any obstacle."""
        if not (self._via_leader and (self.links.cut or self.links.filtered)):
            return False
        before = self.cut_off, self.losses
        self._access_changed()
        if before == (self.cut_off, self.losses):
            return False
        self.revision += 1
        return True

    def _on_process(self, record: NodeChanged) -> bool:
        node, is_stopped = record.node, record.state in ("down", "paused")
        self._stopped[node] = record.state if is_stopped else ""
        if node in self.clients:
            was_stopped = node in self.down
            (self.down.add if is_stopped else self.down.discard)(node)
            if self.blocked:
                self._access_changed()
            return is_stopped != was_stopped
        (self._changing if record.state == "down" else self.untraced).discard(node)
        self._members_changed()
        return True

    def _members_changed(self) -> None:
        committee = self.committee
        reasons = ((self._fault(index).inability(), nodes) for index, nodes in self._hit.items())
        unable = {node: why for why, nodes in reasons if why for node in nodes}
        unable |= dict.fromkeys(self._halted, "halted")
        # A wrong state is the reason only if the validator runs, and the others can hear it.
        diverged = {node: state for node, state in self._diverged.items() if state}
        if diverged:
            diverged |= dict.fromkeys(self._apart(self.links.cut) & diverged.keys(), "cut off")
        self.out = {
            node: why
            for node in committee.ids
            if (why := unable.get(node) or self._stopped.get(node, "down") or diverged.get(node))
            and node not in self.untraced
        }
        cut = frozenset(self.links.cut)
        self.working = frozenset(voters(committee, self.out, cut, gossip=self._gossip))
        self._access_changed()
        self.revision += 1

    def _access_changed(self) -> None:
        committee, clients, links = self.committee, self.clients, self.links
        spare = len(self.working) - self._client_settings.replies_needed(committee)
        lost = (*links.cut, *links.filtered)
        self.cut_off = frozenset(self._losses(frozenset(links.cut), spare))
        unforwarded = (
            link
            for types, dropped in links.dropped
            if not types or Request.TYPE in types
            for link in dropped
            if link[1] in committee and (link[0] in committee or link[0] in self._used)
        )
        all_lost = frozenset((*lost, *unforwarded))
        entries = self._access = self._judge_entry_nodes(all_lost)
        self.losses = self._losses(all_lost, spare) | entries.losses
        self.blocked = frozenset(self.losses)
        self.cut_off = self.cut_off.union(entries.losses)
        outgoing = [link for link in lost if link[0] in clients]
        self._unlinked = (
            self._clients_on(outgoing, len(self.working) - 1) | entries.unlinked
            if self.working
            else frozenset(clients)
        )
        slow = (node for node in links.machines if node in clients)
        selected = self._clients_on(links.degraded, 0).union(slow, self.cut_off, entries.obstacles)
        affected = selected | self.blocked
        if self._is_shared(self.blocked, selected) or self._leaves_none(self.blocked):
            self.singled_out = frozenset()
        elif self._is_shared(affected | self._clients_on(links.lines, spare), selected):
            self.singled_out = self.blocked
        else:
            self.singled_out = affected

    def _losses(self, lost: frozenset[Link], spare: int) -> dict[NodeId, frozenset[Loss]]:
        """For each client that gets no result, the ``lost`` links that are to blame. Each member
        sends its own reply, and a client can do without only ``spare`` of them."""
        blocked: dict[NodeId, frozenset[Loss]] = {}
        if not self.working:
            return blocked
        on_lost = {node for link in lost for node in link if node in self.clients}
        for client in sorted(on_lost.difference(self._entry_nodes)):
            losses = {(Request.TYPE, link) for link in self._stopping_requests(client, lost)}
            unheard = lost.intersection((member, client) for member in self.working)
            if len(unheard) > spare:
                losses.update((Reply.TYPE, link) for link in unheard)
            if losses:
                blocked[client] = frozenset(losses)
        return blocked

    def _judge_entry_nodes(self, lost: frozenset[Link]) -> Access:
        if not (self._entry_nodes and self.working):
            return Access()
        running = [node for node in {*self._used, *self.honest} if not self._inability(node)]
        leader = self._elected if self._elects and self._elected in self.working else ""
        sources = block_sources(running, self.working, self.links, leader)
        health = {node: self._health(node, lost, sources.get(node)) for node in self._used}
        return access_of(self._entry_nodes, health, lost, frozenset(self.links.degraded))

    def _access_without_quorum(self, apart: Collection[NodeId]) -> Access:
        """Judge the entry nodes by their own state and links, since none can get a result now."""
        if not self._entry_nodes:
            return Access()
        health, lost = {}, frozenset((*self.links.cut, *self.links.filtered))
        for node in self._used:
            links = {(node, member) for member in self.committee.ids if member != node}
            is_cut_off = node in apart or (links and links <= lost)
            state = self._inability(node) or ("cut off" if is_cut_off else "")
            health[node] = Health(state, forwards=not state, follows=not state)
        return access_of(self._entry_nodes, health, lost, frozenset(self.links.degraded))

    def _faults_of(self, node: NodeId) -> list[Fault]:
        return [self._fault(index) for index, nodes in self._hit.items() if node in nodes]

    def _inability(self, node: NodeId) -> str:
        """The reason why a node can do nothing, such as ``down``; empty if it works."""
        state = self._stopped.get(node, "down") or ("halted" if node in self._halted else "")
        return state or next(filter(None, (it.inability() for it in self._faults_of(node))), "")

    def _health(self, node: NodeId, lost: frozenset[Link], source: NodeId | None) -> Health:
        if state := self._inability(node):
            return Health(state, forwards=False, follows=False)
        faults, forwards = self._faults_of(node), not self._stopping_requests(node, lost)
        if not forwards or source is None:
            return Health("cut off", forwards=forwards, follows=source is not None)
        if source not in self.working:
            return Health("badly connected", lags=True)
        if behaviours := [it.traits for it in faults if isinstance(it, ByzantineFault)]:
            return Health("censoring" if any(kind.CENSORS for kind in behaviours) else "Byzantine")
        if node in self.links.machines:
            return Health("slow")
        unreliable = {peer for link in self.links.lines if node in link for peer in link}
        if len(self.working - (unreliable - {node})) < self.committee.quorum:
            return Health("badly connected")
        return Health()

    def _stopping_requests(self, client: NodeId, lost: frozenset[Link]) -> set[Link]:
        """The ``lost`` links that keep a client's requests from being ordered; none if they can
        be. One member is enough, provided that it can forward them."""
        running = [member for member in self.committee.ids if member not in self.out]
        reached = {member for member in running if (client, member) not in lost}
        unreached = {(client, member) for member in running if member not in reached}
        if reached.isdisjoint(self.working):
            return unreached
        if not (self._via_leader and unreached):
            return set()
        leader = self._elected if self._elects else self.committee.primary(self._view)
        relays = {(member, leader) for member in reached}
        if leader in running and not relays <= lost:
            reached.add(leader)
        if leader in reached and leader in self.working:
            return set()
        # Raft replaces a failed leader unasked. PBFT needs f+1 members that give up on it, and a
        # member does so only if a request waits there (rules 18 and 19).
        if self._elects:
            is_replaced = leader not in self.working
        else:
            # A member that only catches up with the current view has not given up on its leader.
            given_up = {node for node in self._changing if self._asked_for[node] > self._view}
            is_replaced = len(reached | given_up) > self.committee.f
        return set() if is_replaced else unreached | (relays & lost)

    def _clients_on(self, links: Iterable[Link], spare: int) -> frozenset[NodeId]:
        """The clients that ``links`` join to more than ``spare`` working members, either way."""
        clients = self.clients
        pairs = {link if link[0] in clients else link[::-1] for link in links}
        counts = Counter(node for node, peer in pairs if node in clients and peer in self.working)
        return frozenset(node for node, count in counts.items() if count > spare)

    def _leaves_none(self, nodes: frozenset[NodeId]) -> bool:
        """Whether ``nodes`` are several clients, and include all that are not down."""
        return len(nodes) > 1 and len(nodes | self.down) == len(self.clients)

    def _is_shared(self, nodes: frozenset[NodeId], selected: frozenset[NodeId]) -> bool:
        """Whether ``nodes`` are all clients, and not a sole client that a fault ``selected``."""
        return nodes.issuperset(self.clients) and (len(nodes) > 1 or not selected)
