"""Computes how many colluding validators (a *coalition*) it takes to halt, censor or fork a
network, and which roles, cities or owners control that many.

With n validators and quorum Q:

- ``n - Q + 1`` validators halt the network by staying silent, because the rest are no quorum.
- ``2Q - n`` Byzantine validators can fork it, because two quorums may have only them in common. If
  the protocol tolerates only crashes, one Byzantine leader is enough, because followers believe it.
- ``f + 1`` can make one of themselves the leader. They all ask for a view that a member leads, and
  honest validators must join a view change that ``f + 1`` ask for.

A leader can *keep a request out* (censor it) by never proposing it. If ``consensus.leaders``
restricts who may lead, a coalition with all the leaders alone decides what is proposed. One with no
leader can only withhold votes and depose leaders.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from enum import Enum
from itertools import combinations
from operator import attrgetter
from typing import Final

import msgspec
from msgspec.structs import replace

from chainsim.support.exit_codes import Refused
from consensus.settings import UNCHANGED
from consensus.types import Bound, Committee, FaultBound, max_byzantine, quorum_size
from nodes.chain_spec import Clients
from nodes.ledger.governance.validators import FEWEST
from scenarios.derived_facts import conduct, configured_fault_bound, seats
from scenarios.market.committee import keyless_committee
from scenarios.market.node_groups import owner_of
from scenarios.plan.newcomers import all_ledger_nodes
from scenarios.plan.seats import planned_committees
from scenarios.schema import Scenario, Validator
from scenarios.tables.expect_spec import Group
from scenarios.tables.table import ROLES

MAX_GROUPS: Final = 4
"""The most roles, cities or owners in a listed coalition. Larger ones could number thousands."""
GROUPINGS: Final[dict[str, Callable[[Validator], str]]] = {
    "role": attrgetter("role"),
    "city": attrgetter("city"),
    "owner": owner_of,
}
ANALYSED: Final = ("pbft", "qbft")
"""The protocols whose behaviour with more than f Byzantine validators is known."""


class Goal(Enum):
    """What a coalition of validators tries to achieve."""

    HALT_BY_SILENCE = "halt_by_silence"
    HALT = "halt"
    """Keep all requests out, by silence or by holding the lead."""
    VETO = "veto"
    """Keep one request out for good, such as a freeze or a bid."""
    DELAY = "delay"
    """Keep one request out for a while."""
    SPEND_TWICE = "spend_twice"
    """Make two honest validators execute different payments of the same money."""
    FAKE_PAYMENT = "fake_payment"
    """Make a client accept the confirmation of a payment that never ran."""
    SURVIVE_BY_NOT_SIGNING = "survive_by_not_signing"
    """Prevent a member's removal, by withholding the signatures that it needs."""
    SURVIVE_VOTE = "survive_vote"
    """Prevent a member's removal, by not signing it or by keeping it out."""
    SURVIVE_REVOCATION = "survive_revocation"
    """Keep a member in the validator set although its licensor revokes its licence."""
    EXPEL = "expel"
    """Remove an honest validator."""
    FORGE = "forge"
    """Make honest nodes accept the effect of a transaction that its party never signed."""


KEEPING_OUT: Final = (
    Goal.HALT_BY_SILENCE,
    Goal.HALT,
    Goal.VETO,
    Goal.DELAY,
    Goal.SURVIVE_VOTE,
    Goal.SURVIVE_REVOCATION,
)
"""The goals that a coalition reaches if no leader proposes a certain request."""


class Prospect(Enum):
    """Whether a coalition reaches a goal, if no other validator fails."""

    CERTAIN = "certain"
    POSSIBLE = "possible"
    """It depends on timing, or the protocol doesn't exclude it."""
    IMPOSSIBLE = "impossible"


class Threshold(msgspec.Struct, frozen=True):
    """The fewest members with which a goal is possible, and certain; None if no number is."""

    possible: int | None
    """The fewest members with which the goal is possible."""
    certain: int | None
    """The fewest members with which the goal is certain."""
    max_members: int | None = None
    """The largest coalition for which the goal makes sense, if it needs honest victims. A double
    spend, for example, needs two honest validators that disagree."""

    def at_most(self, members: int) -> Threshold:
        """The threshold, lowered because ``members`` validators can certainly reach the goal in
        another way."""
        possible = min(self.possible or members, members)
        return replace(self, possible=possible, certain=min(self.certain or members, members))

    def prospect(self, members: int) -> Prospect:
        """Whether a coalition of ``members`` validators reaches the goal."""
        if self.possible is None or members < self.possible:
            return Prospect.IMPOSSIBLE
        if self.max_members is not None and members > self.max_members:
            return Prospect.IMPOSSIBLE
        if self.certain is None or members < self.certain:
            return Prospect.POSSIBLE
        return Prospect.CERTAIN


class Coalition(msgspec.Struct, frozen=True):
    """Roles, cities or owners that together have enough validators to halt or fork the network."""

    groups: tuple[str, ...]
    members: int


class Share(msgspec.Struct, frozen=True):
    """How close one role, city or owner comes to halting or forking the network in one epoch."""

    epoch: int
    n: int
    counts: Counter[str]
    """The role, or each city or owner -> its number of validators, out of all ``n``."""
    needed: int
    """The number of validators that it takes to halt or fork the network."""
    of_leaders: bool = False
    """Whether only the validators that may lead are counted, all of which are needed."""

    @property
    def have(self) -> int:
        """The number of validators of the role, or of the city or owner that has the most."""
        return max(self.counts.values(), default=0)

    @property
    def spare(self) -> int:
        """The number of validators that the largest group lacks to halt or fork the network."""
        return self.needed - self.have


class Sitting(msgspec.Struct, frozen=True):
    """The validator set after a membership change that is requested at ``from_us``."""

    from_us: int
    change: str
    """A description of the change; empty for the initial set."""
    members: tuple[Validator, ...]


def require_correct_quorum(scenario: Scenario, command: str) -> None:
    """Raises ``Refused`` if the scenario overrides the quorum size, which the analysis ignores."""
    if scenario.consensus.quorum is not None:
        raise Refused(
            f"{command} assumes the protocol's own quorum: remove consensus.quorum, or try it "
            "with run or explore"
        )


def leaders_among(scenario: Scenario, ids: Iterable[str]) -> tuple[str, ...]:
    """The validators among ``ids`` that ``consensus.leaders`` lets lead, in the order of their
    turns. For the time after a ``configure``, pass one of ``retuned_scenarios``."""
    return keyless_committee(scenario).keyless_successor(0, ids, UNCHANGED).leaders


def to_halt(n: int, fault_model: Bound = "byzantine") -> int:
    """The number of silent validators that halts a network of ``n``."""
    return n - quorum_size(n, fault_model) + 1


def to_fork(n: int, fault_model: Bound = "byzantine") -> int:
    """The number of Byzantine validators that can fork a network of ``n``."""
    bound = FaultBound.of(fault_model)
    shared = max(0, 2 * quorum_size(n, bound) - n)  # the fewest members that two quorums share
    if bound == FaultBound(quorum=bound.quorum):  # the usual Byzantine bound, n >= 3f + 1
        return shared
    # Under any other bound, the protocol guarantees nothing against more than f Byzantine nodes.
    return min(shared, max_byzantine(n, bound) + 1)


def to_hold_lead(scenario: Scenario, n: int) -> int:
    """The fewest of ``n`` validators that may keep requests out for good. If they are too few to
    halt by silence, they must depose each honest leader before it commits a block: a race."""
    bound = configured_fault_bound(scenario)
    if conduct(scenario).joins_early:  # honest validators join a view change of f + 1
        return max_byzantine(n, bound) + 1
    # Only a quorum ends a view early, so an honest leader fails only if it lacks votes.
    return to_halt(n, bound)


def attack_thresholds(scenario: Scenario, n: int) -> dict[Goal, Threshold]:
    """Returns the threshold of each goal among ``n`` validators, assuming that all may lead. The
    threshold for ``FAKE_PAYMENT`` assumes that clients talk to the validators directly.

    A goal is often possible with fewer members than make it certain. With two members of six, for
    example, the honest validators are still a quorum. The coalition keeps a request out only if it
    deposes each honest leader before that leader commits a block.

    Without QBFT's ``early_round_change``, a coalition can't force a view change: it needs n - Q + 1
    members to keep a request out, and can fork only when it is a member's turn to lead. With
    ``gossip``, one side of a fork may get the other side's block first.
    """
    bound = configured_fault_bound(scenario)
    silence = to_halt(n, bound)
    fork = to_fork(n, bound)
    lead = to_hold_lead(scenario, n)
    committee = keyless_committee(scenario).keyless_successor(0, map(str, range(n)), UNCHANGED)
    replies = (scenario.clients or Clients()).replies_needed(committee)
    # Under every protocol, the ledger wants a Byzantine quorum to sign a change of membership.
    signatures = quorum_size(n)
    refusals = n - signatures + 1
    # A fork is certain only on two conditions. The coalition must be able to force a view change,
    # since a member's own turn to lead may come too late. And honest validators must not relay
    # blocks, or one side of the fork may see the other side's block first.
    honest = conduct(scenario)
    certain_fork = fork if honest.joins_early and not honest.relays else None
    needed = {
        Goal.HALT_BY_SILENCE: Threshold(silence, silence),
        Goal.HALT: Threshold(lead, silence),
        Goal.VETO: Threshold(lead, silence),
        Goal.DELAY: Threshold(1, silence),  # one member suffices while it leads
        Goal.SPEND_TWICE: Threshold(fork, certain_fork, max_members=n - 2),
        # The coalition forges enough replies. If the payment is valid, it must also censor it.
        Goal.FAKE_PAYMENT: Threshold(replies, max(replies, silence)),
        Goal.SURVIVE_BY_NOT_SIGNING: Threshold(refusals, refusals),
        Goal.SURVIVE_VOTE: Threshold(min(refusals, lead), min(refusals, silence)),
        Goal.SURVIVE_REVOCATION: Threshold(lead, silence),
        Goal.EXPEL: Threshold(signatures, signatures, max_members=n - 1),
        # Honest nodes check what they execute, but install any state that a quorum certifies.
        Goal.FORGE: Threshold(committee.quorum, None),
    }
    if n <= FEWEST:  # the ledger refuses every removal
        for goal in (Goal.SURVIVE_BY_NOT_SIGNING, Goal.SURVIVE_VOTE, Goal.SURVIVE_REVOCATION):
            needed[goal] = Threshold(1, 1)
        needed[Goal.EXPEL] = Threshold(None, None)
    if scenario.consensus.protocol not in ANALYSED:
        # Beyond its bound, the protocol promises nothing, and no attack is known to succeed.
        for goal in (Goal.SPEND_TWICE, Goal.FAKE_PAYMENT, Goal.EXPEL, Goal.FORGE):
            needed[goal] = Threshold(committee.weak_quorum, None, needed[goal].max_members)
    return needed


def attack_thresholds_for(
    scenario: Scenario, ids: Sequence[str], members: Collection[str]
) -> dict[Goal, Threshold]:
    """The thresholds among the validators ``ids``, for a coalition that is drawn from ``members``.
    They differ from ``attack_thresholds`` if it has all of the leaders, or none. With none, it
    needs as many seats to delay a request as to veto it, and is never certain to spend twice."""
    needed = attack_thresholds(scenario, len(ids))
    leaders = set(leaders_among(scenario, ids))
    if leaders.isdisjoint(members):
        # To delay a request, they must depose honest leaders or deny them a quorum, as for a veto.
        needed[Goal.DELAY] = needed[Goal.VETO]
        # They can hide a prepared block from the next leader, but can't propose a conflicting one.
        needed[Goal.SPEND_TWICE] = replace(needed[Goal.SPEND_TWICE], certain=None)
    elif leaders.issubset(members):
        for goal in KEEPING_OUT:
            needed[goal] = needed[goal].at_most(len(leaders))
    return needed


def cities_needed(n: int, fault_model: Bound = "byzantine") -> int | None:
    """The fewest cities in which ``n`` validators keep a quorum after the loss of any one city;
    None if the quorum needs every validator."""
    spare = to_halt(n, fault_model) - 1
    return -(-n // spare) if spare else None  # rounded up


def smallest(
    groups: Iterable[str], needed: int, leading: Collection[str] = ()
) -> tuple[Coalition, ...]:
    """Returns the minimal sets of groups (such as cities) that control ``needed`` validators.
    Minimal means that no group can be left out. Sorted by number of groups, then of validators.

    ``groups`` has one entry for each validator: the name of its group. If controlling all leaders
    also reaches the goal, ``leading`` has the leaders' groups, which then form one more such set.
    """
    counts = Counter(groups)
    coalitions: list[Coalition] = []
    for size in range(1, min(len(counts), needed, MAX_GROUPS) + 1):
        if sum(count for _, count in counts.most_common(size)) < needed:
            continue
        for chosen in combinations(sorted(counts), size):
            members = sum(counts[group] for group in chosen)
            if needed <= members < needed + min(counts[group] for group in chosen):
                coalitions.append(Coalition(chosen, members))
    sufficient = set(leading)
    if sufficient and not any(sufficient.issuperset(coalition.groups) for coalition in coalitions):
        coalitions = [
            coalition for coalition in coalitions if not sufficient.issubset(coalition.groups)
        ]
        members = sum(counts[group] for group in sufficient)
        coalitions.append(Coalition(tuple(sorted(sufficient)), members))
    return tuple(sorted(coalitions, key=lambda c: (len(c.groups), c.members, c.groups)))


def closest(
    scenario: Scenario,
    group: Group,
    committees: Iterable[Committee],
    needed: Callable[[int, Bound], int],
    *,
    leaders_suffice: bool = False,
) -> Share:
    """Count the validators of a role, or per city or owner (``group``), in the epoch in which they
    come closest to ``needed``, the threshold for halting or forking the network. If
    ``leaders_suffice``, a group that has all leaders reaches it with those alone."""
    nodes = {node.id: node for node in all_ledger_nodes(scenario)}

    def counts(ids: Iterable[str]) -> Counter[str]:
        # A script can add a validator that runs no node.
        members = [nodes.get(id_) or Validator(id=id_, city="") for id_ in ids]
        if group in ROLES:
            return Counter(
                member.role for member in members if member.role == group and member.id in nodes
            )
        if group == "owner":
            return Counter(map(owner_of, members))
        return Counter(member.city or f"{member.id} (no city)" for member in members)

    shares = []
    for committee in committees:
        epoch, n, leaders = committee.epoch, committee.n, committee.leaders
        shares.append(Share(epoch, n, counts(committee.ids), needed(n, committee.fault_bound)))
        leading = Share(epoch, n, counts(leaders), len(leaders), of_leaders=True)
        if leaders_suffice and leading.spare == 0:
            shares.append(leading)
    return min(shares, key=lambda share: (share.spare, share.epoch))


def members_at(scenario: Scenario, at_us: int) -> tuple[Validator, ...]:
    """The validators after all changes that are ordered until ``at_us``."""
    return [each.members for each in sittings(scenario) if each.from_us <= at_us][-1]


def sittings(scenario: Scenario) -> Iterator[Sitting]:
    """The validator set at the start, and after each change that faults and verbs plan."""
    known = {node.id: node for node in all_ledger_nodes(scenario)}
    before = tuple(seat.id for seat in seats(scenario))
    for members, change in planned_committees(scenario):
        words = [f"with {id_}" for id_ in members if id_ not in before]
        words += [f"without {id_}" for id_ in before if id_ not in members]
        sitting = tuple(known.get(id_) or Validator(id=id_, city="") for id_ in members)
        yield Sitting(change.at_us if change else 0, " and ".join(words), sitting)
        before = members
