"""Finds the roles, cities or owners that together can halt or fork the network.

Of n validators with quorum Q, ``n - Q + 1`` silent ones leave no quorum, and ``2Q - n`` Byzantine
ones fill the overlap of two quorums. Both numbers depend on the epoch. If only crashes are
tolerated, one Byzantine leader is enough for a fork, because followers believe it.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from itertools import combinations
from typing import Final

import msgspec

from consensus.types import Committee, Tolerance, quorum_size
from scenarios.faults.membership import CommitteeChange
from scenarios.schema import Scenario, Validator, ledger_nodes, seats

MAX_GROUPS: Final = 4
"""Larger coalitions aren't listed: there would be thousands among many cities."""


class Coalition(msgspec.Struct, frozen=True):
    """Roles, cities or owners that together have enough validators to halt or fork the network."""

    groups: tuple[str, ...]
    members: int


class Share(msgspec.Struct, frozen=True):
    """A role's validator count in one epoch, and the count needed to halt the network."""

    epoch: int
    n: int
    have: int
    needed: int

    @property
    def spare(self) -> int:
        """The further validators that the role needs to halt the network; zero or less if none."""
        return self.needed - self.have


class Sitting(msgspec.Struct, frozen=True):
    """The validator set after a membership change that is requested at ``from_us``."""

    from_us: int
    change: str
    """A description of the change; empty for the initial set."""
    members: tuple[Validator, ...]


def to_halt(n: int, fault_model: Tolerance = "byzantine") -> int:
    """The number of silent validators that halts a network of ``n``."""
    return n - quorum_size(n, fault_model) + 1


def to_fork(n: int, fault_model: Tolerance = "byzantine") -> int:
    """The number of Byzantine validators that can fork a network of ``n``."""
    return 1 if fault_model == "crash" else 2 * quorum_size(n) - n


def smallest(groups: Iterable[str], needed: int) -> tuple[Coalition, ...]:
    """The sets of groups (such as cities) that control ``needed`` validators with none to spare.

    ``groups`` names each validator's group. Sorted by number of groups, then of validators.
    """
    counts = Counter(groups)
    found: list[Coalition] = []
    for size in range(1, min(len(counts), needed, MAX_GROUPS) + 1):
        if sum(count for _, count in counts.most_common(size)) < needed:
            continue
        for chosen in combinations(sorted(counts), size):
            members = sum(counts[group] for group in chosen)
            if needed <= members < needed + min(counts[group] for group in chosen):
                found.append(Coalition(chosen, members))
    return tuple(sorted(found, key=lambda c: (len(c.groups), c.members, c.groups)))


def closest(role: str, committees: Iterable[Committee], roles: Mapping[str, str]) -> Share:
    """The role's share in the first epoch in which it comes closest to halting the network."""
    shares = [
        Share(
            epoch=committee.epoch,
            n=committee.n,
            have=sum(roles.get(id_) == role for id_ in committee.ids),
            needed=to_halt(committee.n, committee.fault_model),
        )
        for committee in committees
    ]
    return min(shares, key=lambda share: (share.spare, share.epoch))


def roles_of(scenario: Scenario) -> dict[str, str]:
    """The role of each current or potential validator."""
    return {node.id: node.role for node in ledger_nodes(scenario)}


def sittings(scenario: Scenario) -> Iterator[Sitting]:
    """The committee at the start, and after each change of members that the faults plan."""
    known = {node.id: node for node in ledger_nodes(scenario)}
    members = [seat.id for seat in seats(scenario)]
    yield Sitting(0, "", tuple(known[id_] for id_ in members))
    changes = [fault for fault in scenario.faults if isinstance(fault, CommitteeChange)]
    for fault in sorted(changes, key=lambda each: each.at or 0):
        about, leaves = fault.about, fault.CHANGE == "remove"
        if about in members and leaves:
            members.remove(about)
            change = f"without {about}"
        elif about not in members and not leaves:
            members.append(about)
            change = f"with {about}"
        else:
            continue
        sitting = tuple(known.get(id_) or Validator(id=id_, city="") for id_ in members)
        yield Sitting(fault.at or 0, change, sitting)
