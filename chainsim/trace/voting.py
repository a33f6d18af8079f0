"""Follows the trace to tell which validators can vote now, and why the others can't.

``Voting.follow`` takes each record of the trace. It keeps the inputs of ``Reach``, the model of who
can decide, up to date for the dashboard, the run's results, the standby sites and the test kit.

A *member* is a validator in the current validator set, and an *epoch* is a period with one such
set. A member is ``out`` if its own state keeps it from voting, and ``working`` if it can exchange
votes with a quorum. A *diverged* validator has a wrong ledger state because of a fault. *Dead*
links carry nothing, and *flapping* links alternate between up and down.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Mapping
from typing import Final

from msgspec.structs import replace

from chainsim.trace.epochs import Epochs
from chainsim.trace.inability import Inability
from chainsim.trace.link_graph import outside
from chainsim.trace.quorums import Pattern, Reach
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
from consensus.causes import Cause, parse_cause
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
        pattern: Pattern,
        rounds: bool,
        writes_votes: bool,
        leader_of: Callable[[Committee, View], NodeId],
    ) -> None:
        """``fault`` looks up a fault by its index. ``rounds`` says that views restart at each
        height, and ``writes_votes`` that a vote needs a write to the disk. ``leader_of`` gives the
        leader of a view."""
        self.committee = committee
        """The validators that decide the next block."""
        self.honest: Final = honest
        self.elects: Final = committee.fault_model == "crash"
        """Whether leaders are elected, as in Raft, instead of following from the view's number."""
        self._fault: Final = fault
        self._rounds: Final = rounds
        self._leader_of: Final = leader_of
        self._writes_votes: Final = writes_votes
        self._epochs: Final = Epochs(committee)
        self._height = 0
        self._view = 0
        """The highest view or term that has had a leader in the current epoch."""
        self._opened = 0
        """The highest view of this epoch that its own leader has entered, honest or not."""
        self._elected: NodeId = ""
        self._epoch_of: Final[dict[NodeId, int]] = defaultdict(lambda: committee.epoch)
        """The epoch that each validator has last entered."""
        self.tracks_newcomers = False
        """Whether a new member counts as a voter only once it has caught up. It is set for
        measurements. Code that steers a run leaves it off, to keep existing traces unchanged."""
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
        """The honest validators that have left a view, and not yet entered the next."""
        self._requested_rounds: Final = RequestedRounds()
        self._asked_for: Final[dict[NodeId, int]] = {}
        """The view to which each validator last began to change."""
        self._left_us: Final[dict[NodeId, int]] = {}
        """When each validator that is between views left its last one, even across restarts."""
        self.untraced: Final[set[NodeId]] = set()
        """Deployed validators that may be running, although their trace is missing."""
        self.links = Hindered(0, "", (), (), 0, 0)
        """The latest record of the links that faults have cut or impaired."""
        self.out: Mapping[NodeId, Inability] = dict.fromkeys(committee.ids, Inability.DOWN)
        """The members that couldn't vote even if all links worked."""
        self.reach = Reach(committee, pattern, self.out)
        """Whether the validators can decide a block, assuming that every link which keeps going up
        and down (a *flapping* link) is up."""
        self.working: frozenset[NodeId] = frozenset()
        """The members that can vote while all flapping links are up. It is empty if they are no
        quorum, or if none of the validators that may lead can do so."""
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
        """Whether these ``censors`` can keep a request out for good, despite view changes. They can
        if they are more than f, or include every working validator that may lead."""
        leaders = self.working.intersection(self.committee.leaders)
        return len(censors) > self.committee.f or (bool(leaders) and leaders.issubset(censors))

    def given_up(self) -> set[NodeId]:
        """The validators that have given up on the current view, and ask for a later one."""
        return {node for node in self._changing if self._asked_for[node] > self._view}

    def alone(self) -> dict[NodeId, int]:
        """Map each member that has left the current view on its own to the time when it did.

        The leader and the others go on in that view, and the member can't vote until they follow
        it (PBFT rule 20). The result is empty if views restart at each height.
        """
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
        """The diverged validators that have noticed their wrong state, and stopped voting."""
        return tuple(node for node, why in self._diverged.items() if why is Inability.MUTED)

    def excluded(self) -> dict[NodeId, Inability]:
        """All members that can't vote, whether their own state or their links are the reason."""
        excluded = dict(self.reach.absent)
        if self.links.flapping and self.working:
            at_worst = self.reach.cut.union(*(fault.links for fault in self.links.flapping))
            for node in replace(self.reach, cut=at_worst).unlinked:
                excluded.setdefault(node, Inability.FLAPPING)
        return excluded

    def reach_at(self, at_us: int) -> Reach:
        """Like ``reach``, but the flapping links that are down at ``at_us`` count as cut. If no
        quorum works even with these links, they are not to blame, and ``reach`` is returned."""
        if self.links.flapping and self.working:
            return replace(self.reach, cut=self.links.dead_at(at_us))
        return self.reach

    def faults_of(self, node: NodeId) -> list[Fault]:
        return [self._fault(index) for index, nodes in self.hit.items() if node in nodes]

    def failure(self, node: NodeId) -> Inability | None:
        """The reason why a node can't even relay a client's requests; None if it can."""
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
        # A newcomer lags only once some other node has entered the epoch in which it joins.
        if node not in self._newcomers or self._newcomers[node] > self._entered:
            return False
        # If it is cut off, its links exclude it, and are the better reason.
        return node not in outside(self.committee.ids, self.links.dead())

    def _disabled(self, node: NodeId) -> Inability | None:
        """The reason why a halt or an active fault disables a node, whether or not it runs."""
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
                elif before.dropped != record.dropped:
                    self.reach = replace(self.reach, dropped=record.dropped)
            case FaultChanged():
                for node in set(record.nodes).difference(self.honest):  # perhaps Byzantine just now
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
        """Handle a node that starts over with an empty disk and a new key."""
        node = record.node
        self._halted.discard(node)  # it halted over a block on its old disk
        if node in self.committee and self.committee.public_key(node) != record.public_key:
            self._lost_keys.add(self.committee.public_key(node))

    def _on_move(self, record: Moved) -> None:
        """Handle a node's switch to its other site, where other faults may apply to it."""
        for index, nodes in self.hit.items():
            others = tuple(node for node in nodes if node != record.node)
            self.hit[index] = (*others, record.node) if index in record.faults else others
        self._members_changed()

    def _on_height(self, record: Executed | Installed) -> bool:
        """Handle a node's new block or snapshot, which may end a view change or begin an epoch."""
        # A block also shows a newcomer's epoch; a killed process may have lost the usual record.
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
            # A halt is final, with two exceptions. A node that lost its disk (amnesia) may get a
            # new key, and a diverged one still relays clients' requests.
            if parse_cause(record.cause) is not Cause.AMNESIA and not self._diverged.get(
                record.node
            ):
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
        """The Byzantine members that can't vote themselves, but whose votes are cast all the same:
        an accomplice that has their keys signs for them while it is the leader."""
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
        """Recompute ``out``, ``reach`` and ``working``."""
        committee, cut = self.committee, self.links.dead()
        out = {}
        for node in committee.ids:
            why = self.inability(node)
            if why and node not in self.untraced:
                # A wrong state is the reason only if the others can hear the validator.
                is_unheard = why is self._diverged.get(node) and node in outside(committee.ids, cut)
                out[node] = Inability.CUT_OFF if is_unheard else why
        reach = Reach(committee, self.reach.pattern, out, cut, self.links.dropped)
        signed_for = self._signed_for()
        if signed_for and not reach.working:
            # A stopped member is shown as a voter only if its key completes the quorum.
            unsigned = {node: why for node, why in out.items() if node not in signed_for}
            if (completed := replace(reach, out=unsigned)).working:
                reach = completed
        self.reach, self.out, self.working = reach, reach.out, frozenset(reach.working)
        self.revision += 1
