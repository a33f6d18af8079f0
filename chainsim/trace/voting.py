"""Follows the trace to tell which validators can vote now, and why the others can't.

A *member* is a validator in the current validator set. It is ``out`` if its own state keeps it from
voting, and ``working`` if it can exchange votes with a quorum. A *diverged* validator has a wrong
state because of a fault, and *flapping* links alternate between up and down.

This is the one rule for all outputs. The dashboard reads it directly, and
``chainsim.results.values.service.voters`` records it for the rest. The checks have their own rule.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Mapping
from typing import Final

from chainsim.trace.epochs import Epochs
from chainsim.trace.inability import Inability
from chainsim.trace.quorums import Link, disconnected, outside, unbridged, voters
from chainsim.trace.records import (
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
from chainsim.trace.requested_rounds import RequestedRounds
from consensus.causes import Cause, cause_of
from consensus.declaration import LEADER_ELECTED
from consensus.types import Committee, NodeId, View
from scenarios.faults import Fault
from scenarios.faults.byzantine import ByzantineFault

_STOPS: Final = {"down": Inability.DOWN, "paused": Inability.PAUSED}


class Voting:
    """The validator set, the state of its members and their links, and its leader."""

    def __init__(
        self,
        committee: Committee,
        honest: Collection[NodeId],
        fault: Callable[[int], Fault],
        *,
        gossip: bool,
        rounds: bool,
        writes_votes: bool,
        leader_of: Callable[[Committee, View], NodeId],
    ) -> None:
        """``fault`` looks up a fault by its index. ``gossip`` says that validators relay messages,
        ``rounds`` that views restart at each height, and ``writes_votes`` that a vote needs a
        write to the disk. ``leader_of`` is the protocol's ``Declaration.turn_of``."""
        self.committee = committee
        """The validators that decide the next block."""
        self.honest: Final = honest
        self.gossip: Final = gossip
        self.elects: Final = committee.fault_model == "crash"
        self._fault: Final = fault
        self._rounds: Final = rounds
        self._leader_of: Final = leader_of
        self._writes_votes: Final = writes_votes
        self._epochs: Final = Epochs(committee)
        self._height = 0
        self._view = 0
        """The highest view or term that has had a leader in the current epoch."""
        self._opened = 0
        """The highest such view that its own leader has entered, honest or not."""
        self._elected: NodeId = ""
        self._epoch_of: Final[dict[NodeId, int]] = defaultdict(lambda: committee.epoch)
        """The epoch that each validator has last entered."""
        self.tracks_newcomers = False
        """Whether a new member is a voter only once it has caught up. Measurements set this. Code
        that steers a run doesn't, since that would change the traces of existing scenarios."""
        self._newcomers: Final[dict[NodeId, int]] = {}
        """The members that have not reached their first epoch, each with that epoch."""
        self._entered = committee.epoch
        """The latest epoch that an honest node has entered."""
        self._stopped: Final[dict[NodeId, Inability | None]] = defaultdict(lambda: Inability.DOWN)
        self._halted: Final[set[NodeId]] = set()
        self._diverged: Final[dict[NodeId, Inability | None]] = {}
        self._lost_keys: Final[set[bytes]] = set()
        self.hit: Final[dict[int, tuple[NodeId, ...]]] = {}
        """The nodes that the selectors of each active fault resolved to."""
        self._changing: Final[set[NodeId]] = set()
        self._requested_rounds: Final = RequestedRounds()
        self._asked_for: Final[dict[NodeId, int]] = {}
        """The view to which each validator last began to change."""
        self._left_us: Final[dict[NodeId, int]] = {}
        """When each validator that is between views left its last one, even across restarts."""
        self.untraced: Final[set[NodeId]] = set()
        """Validators that may be running, though no trace shows it, until they next boot."""
        self.links = Hindered(0, "", (), (), 0, 0)
        self.out: Mapping[NodeId, Inability] = dict.fromkeys(committee.ids, Inability.DOWN)
        """The members that couldn't vote even if all links worked."""
        self.relays: Collection[NodeId] = ()
        """All members that gossip, if some of them have diverged and so aren't voters."""
        self.working: frozenset[NodeId] = frozenset()
        """The members that take part while all flapping links are up; empty without a quorum, or
        if no validator that may lead is able to."""
        self.revision = 0
        """Grows whenever the members, their processes or their links change."""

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
    def leader(self) -> NodeId:
        """The leader, in protocols that keep theirs until it fails."""
        return self._elected if self.elects else self._leader_of(self.committee, self._view)

    def can_keep_out(self, censors: Collection[NodeId]) -> bool:
        """Whether no change of the leader overcomes these ``censors``: they are more than f, or
        all the validators that may lead and still work."""
        leaders = self.working.intersection(self.committee.leaders)
        return len(censors) > self.committee.f or (bool(leaders) and leaders.issubset(censors))

    def given_up(self) -> set[NodeId]:
        """The validators that want a later view, and don't just catch up with the current one."""
        return {node for node in self._changing if self._asked_for[node] > self._view}

    def alone(self) -> dict[NodeId, int]:
        """Member -> when it left a view in which the leader and the others stay. Such a member
        votes again only in a later view (PBFT rule 20). Empty if views restart at each height."""
        left = {
            node: at_us
            for node, at_us in self._left_us.items()
            if node in self.working and self._asked_for[node] > self._view
            # An attacker may vote whatever its replica does, but only while the attack lasts.
            if not any(isinstance(fault, ByzantineFault) for fault in self.faults_of(node))
        }
        if not left:
            return {}
        staying = self.working.difference(left)
        # Up to f validators can't force a view change, even if the rest is no quorum without them.
        is_enough = len(staying) >= self.committee.quorum or len(left) <= self.committee.f
        goes_on = self.leader in staying and is_enough
        return left if goes_on and not self._rounds else {}

    def muted(self) -> tuple[NodeId, ...]:
        return tuple(node for node, why in self._diverged.items() if why is Inability.MUTED)

    def excluded(self) -> dict[NodeId, Inability]:
        """All members that can't vote, whether their own state or their links are the reason."""
        members = self.committee.ids
        alive = [node for node in members if node not in self.out]
        rule = self.committee.quorum, self.committee.fault_model
        dead = unbridged(self.links.dead(), self.relays)
        excluded = {**self.out, **disconnected(members, alive, dead, *rule, gossip=self.gossip)}
        if self._flapping_matters():
            flapping = (fault.links for fault in self.links.flapping)
            at_worst = unbridged(self.links.dead().union(*flapping), self.relays)
            for node in disconnected(members, alive, at_worst, *rule, gossip=self.gossip):
                excluded.setdefault(node, Inability.FLAPPING)
        return excluded

    def lost_links(self, at_us: int) -> frozenset[Link]:
        """The dead links that decide who can vote at one instant of the present state."""
        dead = self.links.dead_at(at_us) if self._flapping_matters() else self.links.dead()
        return unbridged(dead, self.relays)

    def _flapping_matters(self) -> bool:
        """Flapping links aren't to blame if there is no quorum even while they are up."""
        if not self.links.flapping:
            return False
        dead = unbridged(self.links.dead(), self.relays)
        return bool(voters(self.committee, self.out, dead, gossip=self.gossip))

    def faults_of(self, node: NodeId) -> list[Fault]:
        return [self._fault(index) for index, nodes in self.hit.items() if node in nodes]

    def failure(self, node: NodeId) -> Inability | None:
        """The reason why a node can't even serve as an entry node."""
        return self._stopped[node] or self._disabled(node)

    def inability(self, node: NodeId) -> Inability | None:
        """The reason why a node couldn't vote even if all its links worked."""
        # A full disk also ends the process, and is the better reason.
        if why := self._disabled(node) or self._stopped[node]:
            return why
        if node in self.committee and self.committee.public_key(node) in self._lost_keys:
            return Inability.KEY_LOST
        if self._is_catching_up(node):
            return Inability.CATCHING_UP
        return self._diverged.get(node)

    def _is_catching_up(self, node: NodeId) -> bool:
        # Until some node has entered the epoch, a newcomer is no later than the other members.
        if node not in self._newcomers or self._newcomers[node] > self._entered:
            return False
        # If it is cut off, its links exclude it, and are the better reason.
        return node not in outside(self.committee.ids, self.links.dead())

    def _disabled(self, node: NodeId) -> Inability | None:
        if node in self._halted:
            return Inability.HALTED
        # A full disk stops a validator at its next write, which may come only after its votes.
        needs_disk = self._writes_votes or self._stopped[node] is Inability.DOWN
        for fault in self.faults_of(node):
            if (code := fault.inability()) and (needs_disk or code != Inability.DISK_FULL):
                return Inability(code)
        return None

    def follow(self, record: Record) -> bool:
        """Apply a record; return False if it has certainly changed nothing."""
        match record:
            case Executed() | Installed():
                return self._on_height(record)
            case Reached() if record.event == LEADER_ELECTED:
                return self._on_election(record)
            case Reached():
                self._on_milestone(record)
            case NodeChanged():
                self._stopped[record.node] = _STOPS.get(record.state)
                (self._changing if record.state == "down" else self.untraced).discard(record.node)
                self._members_changed()
            case Hindered():
                before, self.links = self.links, record
                if (before.dead(), before.flapping) != (record.dead(), record.flapping):
                    self._members_changed()
            case FaultChanged():
                for node in set(record.nodes).difference(self.honest):  # it may just have turned
                    self._changing.discard(node)
                self.hit[record.index] = record.nodes
                if not record.active:
                    del self.hit[record.index]
                if self._fault(record.index).inability() or self._votes_for_all(record.index):
                    self._members_changed()
            case Disqualified():
                self._diverged[record.node] = record.state
                self._members_changed()
            case KeyReplaced():
                self._on_new_key(record)
            case Moved():
                self._on_move(record)
        return True

    def _on_new_key(self, record: KeyReplaced) -> None:
        node = record.node
        self._halted.discard(node)  # that decision was on the old disk
        if node in self.committee and self.committee.public_key(node) != record.public_key:
            self._lost_keys.add(self.committee.public_key(node))

    def _on_move(self, record: Moved) -> None:
        for index, nodes in self.hit.items():
            others = tuple(node for node in nodes if node != record.node)
            self.hit[index] = (*others, record.node) if index in record.faults else others
        self._members_changed()

    def _on_height(self, record: Executed | Installed) -> bool:
        # A real node that is killed may lose the record of entering its first epoch.
        is_voter_now = record.node in self._newcomers and self._reaches(
            record.node, self._epochs.at(record.sequence).epoch
        )
        ends_round = self._rounds and record.node in self._changing and not record.replayed
        if ends_round:
            self._changing.remove(record.node)
        is_new = record.sequence > self._height and record.node in self.honest
        if is_new and isinstance(record, Executed):
            self._height = record.sequence
            if record.block is not None and record.block.system_receipts:
                self._epochs.learn(record.block)
            if (committee := self._epochs.at(record.sequence + 1)) is not self.committee:
                self._note_newcomers(committee)
                self.committee = committee
                self._changing.clear()
                self._left_us.clear()
                self._view = self._opened = 0
                self._members_changed()
                return True
        return ends_round or is_voter_now

    def _note_newcomers(self, successor: Committee) -> None:
        for node in self.committee.ids:
            if node not in successor:
                self._newcomers.pop(node, None)
        for node in successor.ids:
            if self.tracks_newcomers and node not in self.committee:
                self._newcomers[node] = successor.epoch

    def _reaches(self, node: NodeId, epoch: int) -> bool:
        """Note that a node is in ``epoch``; return whether that makes a newcomer a voter."""
        if node not in self._newcomers or epoch < self._newcomers[node]:
            return False
        del self._newcomers[node]
        self._members_changed()
        return True

    def _on_milestone(self, record: Reached) -> None:
        if record.event == "halted":
            # Amnesia may end with a new key, and a diverged validator still serves as entry node.
            if cause_of(record.cause) is not Cause.AMNESIA and not self._diverged.get(record.node):
                self._halted.add(record.node)
                self._members_changed()
        elif record.event in ("new-view-entered", "epoch-entered"):
            self._changing.discard(record.node)
            self._left_us.pop(record.node, None)
            self._on_view(record)
        elif record.event == "view-change-started":
            if record.node in self.honest:
                self._changing.add(record.node)
            self._asked_for[record.node] = record.view
            self._left_us.setdefault(record.node, record.at_us)
        if self._rounds:
            ready = self._requested_rounds.follow(record, self.committee.quorum)
            self._changing.difference_update(ready)

    def _on_view(self, record: Reached) -> None:
        node = record.node
        if record.event == "epoch-entered":
            epoch = self._epoch_of[node] = self._epochs.at(record.sequence + 1).epoch
            self._reaches(node, epoch)
            if node in self.honest and epoch > self._entered:
                self._entered = epoch
                if self._newcomers:
                    self._members_changed()
        elif self._epoch_of[node] == self.committee.epoch:
            signed_for = self._signed_for()
            if node in self.honest:
                self._view = max(self._view, record.view)
            if node == self._leader_of(self.committee, record.view):
                self._opened = max(self._opened, record.view)
            if signed_for != self._signed_for():
                self._members_changed()

    def _votes_for_all(self, index: int) -> bool:
        fault = self._fault(index)
        return isinstance(fault, ByzantineFault) and fault.traits.VOTES_FOR_ALL

    def _signed_for(self) -> set[NodeId]:
        """The stopped Byzantine members in whose name an accomplice votes while it is the
        leader."""
        leader = self._leader_of(self.committee, max(self._view, self._opened))
        leaders = self.committee.leaders if self._rounds else (leader,)
        impersonated: set[NodeId] = set()
        for index in filter(self._votes_for_all, self.hit):
            coalition = self.hit[index]
            if any(node in leaders and not self.inability(node) for node in coalition):
                impersonated.update(filter(self.inability, coalition))
        return impersonated

    def _on_election(self, record: Reached) -> bool:
        if record.view < self._view:
            return False
        self._view, self._elected = record.view, record.node
        return True

    def _members_changed(self) -> None:
        """Recompute ``out``, ``relays`` and ``working``."""
        committee, cut = self.committee, self.links.dead()
        out = {}
        for node in committee.ids:
            why = self.inability(node)
            if why and node not in self.untraced:
                # A wrong state is the reason only if the others can hear the validator.
                is_unheard = why is self._diverged.get(node) and node in outside(committee.ids, cut)
                out[node] = Inability.CUT_OFF if is_unheard else why
        signed_for = self._signed_for()
        if signed_for and not voters(committee, out, cut, gossip=self.gossip):
            # A stopped member is shown as a voter only if its key completes the quorum.
            unsigned = {node: why for node, why in out.items() if node not in signed_for}
            if voters(committee, unsigned, cut, gossip=self.gossip):
                out = unsigned
        self.out = out
        diverged = [node for node, why in out.items() if why is self._diverged.get(node)]
        self.relays = ()
        if self.gossip and diverged:
            self.relays = [node for node in committee.ids if node in diverged or node not in out]
        cut = unbridged(cut, self.relays)
        self.working = frozenset(voters(committee, out, cut, gossip=self.gossip))
        self.revision += 1
