"""The one model of who can decide blocks, given the state of the validators and their links.

``Reach`` is a pure function of its fields, whose answers are computed on demand:

- ``certain``: a correct protocol must decide blocks. Only then do deadlines apply.
- ``possible``: a new block may be decided. Outputs say "no quorum" only if this is false.
- ``absent``: the validators that can't vote, and why.

Between the first two, progress depends on luck, such as the order in which time-outs expire. A
*cut* link carries nothing, and an *impaired* one is unreliable. With *gossip*, validators relay
each other's messages, so any path is as good as a direct link.
"""

from collections.abc import Collection, Container, Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Final

import msgspec
from msgspec.structs import replace

from chainsim.trace.inability import Inability
from chainsim.trace.link_graph import Link, clique, groups, outside, reached_from, unbridged
from consensus.types import Committee, NodeId

_ALL_TO_ALL: Final = ("pbft", "qbft")
"""The families of protocols in which all validators exchange votes, and take turns to lead."""
_DIVERGED: Final = (Inability.MUTED, Inability.DISPUTING)


class Pattern(msgspec.Struct, frozen=True):
    """The messages with which a protocol decides a block."""

    family: str = ""
    """The built-in protocol whose messages it uses, if any."""
    needed: tuple[str, ...] = ()
    """The types of message that every block needs, if known: the proposal, then the votes."""
    gossip: bool = False


class Reach(msgspec.Struct, frozen=True, dict=True):
    """A validator set with its current faults. Its properties say whether it can decide a block
    (``certain``, ``possible``), and which members are ``absent``."""

    committee: Committee
    pattern: Pattern = Pattern()
    out: Mapping[NodeId, Inability] = {}
    """The members that couldn't vote even if all links worked, such as stopped or silent ones."""
    cut: frozenset[Link] = frozenset()
    dropped: Sequence[tuple[Collection[str], Collection[Link]]] = ()
    """(message types, links) of each rule that drops or holds all messages of these types."""
    unreliable: Collection[NodeId] = ()
    """The members that may vote, but need not, because they are Byzantine or slow."""
    impaired: Collection[Link] = ()

    def without(self, nodes: Iterable[NodeId]) -> Reach:
        """The same faults, with ``nodes`` down too."""
        return replace(self, out={**dict.fromkeys(nodes, Inability.DOWN), **self.out})

    @cached_property
    def alive(self) -> list[NodeId]:
        return [node for node in self.committee.ids if node not in self.out]

    # Certainly

    @cached_property
    def certain(self) -> bool:
        """Whether every correct protocol must decide blocks. A live quorum suffices if leaders take
        turns, as in PBFT and QBFT. If leaders are elected, a validator that reaches only some of
        the others may disrupt the elections for ever."""
        if not self.live_quorum or self.pattern.family in _ALL_TO_ALL:
            return bool(self.live_quorum)
        return len(self.interfering(self.live_quorum)) <= self.committee.max_byzantine

    @cached_property
    def live_quorum(self) -> frozenset[NodeId]:
        """A quorum of reliable members, a leader among them, whose messages all reach each other.
        It is empty if there is none."""
        group = self.clear_group
        if self.pattern.gossip and not self._can_lead_itself(group):
            faulty = frozenset(self._faulty).union(link[::-1] for link in self._faulty)
            group = clique(self._reliable, unbridged(faulty, self._reliable))
        return group if self._can_lead_itself(group) else frozenset()

    @cached_property
    def clear_group(self) -> frozenset[NodeId]:
        """The largest group of reliable members with no faulty link among them."""
        return clique(self._reliable, self._faulty)

    def interfering(self, group: Collection[NodeId]) -> list[NodeId]:
        """The running members outside ``group`` whose messages may reach it."""
        others = sorted(set(self.alive).difference(group))
        return [node for node in others if any((node, to) not in self.cut for to in group)]

    @cached_property
    def _reliable(self) -> set[NodeId]:
        return set(self.alive).difference(self.unreliable)

    @cached_property
    def _faulty(self) -> frozenset[Link]:
        return self.cut.union(self.impaired, *self._lost.values())

    def _can_lead_itself(self, group: frozenset[NodeId]) -> bool:
        return len(group) >= self.committee.quorum and not group.isdisjoint(self.committee.leaders)

    # Possibly

    @cached_property
    def possible(self) -> bool:
        """Whether a new block may be proposed and decided."""
        return bool(self.working) and not self.lost_type

    @cached_property
    def voters(self) -> list[NodeId]:
        """The members whose links let them take part in a decision; empty if there is no quorum.

        Usually each of them exchanges votes with a quorum. Failing that, one-way links may still
        let some validator collect a quorum's votes, and the members that can vote are returned.
        """
        if self._well_linked or self._has_hub or len(self.alive) < self.committee.quorum:
            return self._well_linked
        backers = set().union(*self._backers(self.alive, {}))
        return [node for node in self.alive if node in backers]

    @cached_property
    def working(self) -> list[NodeId]:
        """The ``voters``, or none if no validator that may lead can get its proposals to them."""
        is_led = not self.committee.listed_leaders or any(self._backers(self._leaders, {}))
        return self.voters if is_led else []

    @property
    def lacks_leader(self) -> bool:
        return bool(self.voters) and not self.working

    @cached_property
    def lost_type(self) -> str:
        """The first message type whose dropping by a fault prevents decisions; empty if none."""
        lost: dict[str, frozenset[Link]] = {}
        for name, links in self._lost.items():
            lost[name] = links
            if self.working and not any(self._backers(self._leaders, lost)):
                return name
        return ""

    @cached_property
    def largest_group(self) -> frozenset[NodeId]:
        """The largest group of running members, reliable or not, with no cut link among them."""
        return clique(self.alive, self.dead)

    @cached_property
    def dead(self) -> frozenset[Link]:
        """The cut links that gossip, if the protocol has it, can't bypass."""
        return unbridged(self.cut, self._relays)

    def is_linked_to_quorum(self, node: NodeId) -> bool:
        """Whether ``node``, member or not, would reach a quorum if all members were running."""
        peers = self._two_way_peers(node, self.committee.ids)
        return len(peers) >= self.committee.quorum or node in self._well_linked

    @property
    def _has_hub(self) -> bool:
        """Whether followers talk only to the leader, as crash-tolerant protocols do."""
        return self.committee.fault_model == "crash" and self.pattern.family not in _ALL_TO_ALL

    @cached_property
    def _leaders(self) -> list[NodeId]:
        return [node for node in self.committee.leaders if node not in self.out]

    @cached_property
    def _relays(self) -> set[NodeId]:
        """The members that pass on the others' votes. A wrong ledger state doesn't prevent that."""
        if not self.pattern.gossip:
            return set()
        return {*self.alive, *(node for node, why in self.out.items() if why in _DIVERGED)}

    @cached_property
    def _lost(self) -> dict[str, frozenset[Link]]:
        """The links that lose each needed type of message, for the types that a rule names."""
        lost = {}
        for name in self.pattern.needed:
            if rules := [links for types, links in self.dropped if name in types]:
                lost[name] = self.cut.union(*rules)
        return lost

    @cached_property
    def _well_linked(self) -> list[NodeId]:
        """The largest group in which each member exchanges votes with a quorum of the group. If
        followers talk only to the leader, it suffices that one member, the *hub*, does so."""
        group, quorum = self.alive, self.committee.quorum
        if self.dead and self._has_hub:
            stars = (self._two_way_peers(hub, group) for hub in group)
            linked = {node for star in stars if len(star) >= quorum for node in star}
            return [node for node in group if node in linked]
        # Removing a poorly linked validator may leave others with too few links, so repeat.
        while self.dead and (kept := self._linked_within(group)) != group:
            group = kept
        return group if len(group) >= quorum else []

    def _two_way_peers(self, node: NodeId, group: Iterable[NodeId]) -> list[NodeId]:
        return [peer for peer in group if self.dead.isdisjoint(((node, peer), (peer, node)))]

    def _linked_within(self, group: Sequence[NodeId]) -> list[NodeId]:
        """The members of ``group`` that have working links to and from a quorum in it."""
        dead, quorum = self.dead, self.committee.quorum
        return [
            node
            for node in group
            if sum((other, node) not in dead for other in group) >= quorum
            and sum((node, other) not in dead for other in group) >= quorum
        ]

    def _backers(
        self, leaders: list[NodeId], lost: Mapping[str, frozenset[Link]]
    ) -> Iterator[set[NodeId]]:
        """Play through the protocol for each of ``leaders``. If its proposal can be decided, yield
        the members that get it. ``lost`` has the links that lose each type of message."""
        family, alive, quorum = self.pattern.family, self.alive, self.committee.quorum
        cuts = [unbridged(lost.get(name, self.cut), self._relays) for name in self.pattern.needed]
        proposals, *votes = cuts or [self.dead]

        def receivers(leader: NodeId) -> set[NodeId]:
            return {node for node in alive if (leader, node) not in proposals}

        def hears_quorum(node: NodeId, senders: set[NodeId], cut: frozenset[Link]) -> bool:
            return sum((sender, node) not in cut for sender in senders) >= quorum

        if family == "pbft" and all(len(receivers(leader)) < quorum for leader in leaders):
            return  # a new batch must reach a quorum from the primary itself
        if family not in _ALL_TO_ALL and not self._has_hub:
            # The routes of another protocol are unknown, so allow any, for two rounds of votes.
            if not all(any(hears_quorum(node, set(alive), cut) for node in alive) for cut in votes):
                return
            votes = [unbridged(self.cut, alive)] * 2
        for leader in leaders:
            holders = receivers(leader)
            if self._has_hub:
                if all(hears_quorum(leader, holders, cut) for cut in votes or [self.dead]):
                    yield holders
                continue
            # Validators pass on a proposal that a peer lacks. In PBFT they do so only if it is part
            # of a NEW-VIEW, for which its leader needs the messages of a quorum.
            if family != "pbft":
                holders = reached_from(leader, proposals, alive)
            elif hears_quorum(leader, set(alive), self.dead):
                holders = reached_from(leader, self.dead, alive)
            voting = holders
            for step, cut in enumerate(votes):
                # PBFT's proposal is also its primary's first vote, so all holders have that.
                given = {(leader, node) for node in holders if family == "pbft" and not step}
                missing = cut - given
                voting = {node for node in holders if hears_quorum(node, voting, missing)}
            if voting:
                yield holders

    # Who is absent

    @cached_property
    def sides(self) -> tuple[tuple[NodeId, ...], ...]:
        """The groups of running members that working links or gossip join, largest first."""
        return groups(self.alive, self.dead, self.alive)

    @cached_property
    def absent(self) -> dict[NodeId, Inability]:
        """The members that can't vote, whether their own state or their links are the reason."""
        return {**self.out, **self.unlinked}

    @cached_property
    def unlinked(self) -> dict[NodeId, Inability]:
        """The running members that cut links keep from voting."""
        if self.voters:
            return {node: Inability.CUT_OFF for node in self.alive if node not in self.voters}
        return self.poorly_linked

    @cached_property
    def poorly_linked(self) -> dict[NodeId, Inability]:
        """The running members whose links are to blame if no quorum is well linked. The largest
        side counts as the network, and the others as cut off from it."""
        alive, quorum = self.alive, self.committee.quorum
        if self._well_linked or not (self.cut and alive):
            return {}
        tied = [side for side in self.sides if len(side) == len(self.sides[0])]
        # Among sides of equal size, prefer one that the cut itself doesn't isolate.
        isolated = outside(self.committee.ids, self.cut)
        largest, *rivals = [side for side in tied if not isolated.issuperset(side)] or tied
        apart = Inability.SPLIT if rivals else Inability.CUT_OFF
        reasons = {node: apart for node in alive if node not in largest}
        if len(largest) >= quorum:
            linked = self._linked_within(largest)
            if self._has_hub or len(linked) >= quorum:  # the fault isn't any one member's
                linked = []
            reasons |= {node: Inability.FEW_LINKS for node in largest if node not in linked}
        return reasons


def can_decide(committee: Committee, running: Container[NodeId]) -> bool:
    """Whether the ``running`` nodes could decide a block if all their links worked."""
    return Reach(committee).without(node for node in committee.ids if node not in running).possible
