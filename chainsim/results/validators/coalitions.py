"""Finds the roles, cities or owners that together can halt or fork the network.

Of n validators with quorum Q, ``n - Q + 1`` silent ones leave no quorum, and ``2Q - n`` Byzantine
ones fill the overlap of two quorums. Both numbers depend on the epoch. If only crashes are
tolerated, one Byzantine leader is enough for a fork, because followers believe it.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from itertools import combinations
from typing import Final

import msgspec

from consensus.types import Bound, Committee, FaultBound, max_byzantine, quorum_size
from scenarios.expect_spec import Group
from scenarios.faults.membership import CommitteeChange
from scenarios.plan.owners import owner_of
from scenarios.schema import Scenario, Validator, ledger_nodes, seats
from scenarios.table import ROLES

MAX_GROUPS: Final = 4
"""Larger coalitions aren't listed: there would be thousands among many cities."""


class Coalition(msgspec.Struct, frozen=True):
    """Roles, cities or owners that together have enough validators to halt or fork the network."""

    groups: tuple[str, ...]
    members: int


class Share(msgspec.Struct, frozen=True):
    """The validators of a role, or of each city or owner, in one epoch, and the number needed to
    halt or fork the network."""

    epoch: int
    n: int
    counts: Counter[str]
    needed: int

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


def to_halt(n: int, fault_model: Bound = "byzantine") -> int:
    """The number of silent validators that halts a network of ``n``."""
    return n - quorum_size(n, fault_model) + 1


def to_fork(n: int, fault_model: Bound = "byzantine") -> int:
    """The number of Byzantine validators that can fork a network of ``n``."""
    bound = FaultBound.of(fault_model)
    if bound == FaultBound():
        return 2 * quorum_size(n) - n
    return max_byzantine(n, bound) + 1  # the protocol promises no more


def cities_needed(n: int, fault_model: Bound = "byzantine") -> int | None:
    """The fewest cities in which ``n`` validators keep a quorum after the loss of any one city;
    None if the quorum needs every validator."""
    spare = to_halt(n, fault_model) - 1
    return -(-n // spare) if spare else None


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


def closest(
    scenario: Scenario,
    group: Group,
    committees: Iterable[Committee],
    needed: Callable[[int, Bound], int],
) -> Share:
    """Count the validators of a role, or per city or owner (``group``), in the epoch in which they
    come closest to ``needed``, the threshold for halting or forking the network."""
    nodes = {node.id: node for node in ledger_nodes(scenario)}

    def counts(ids: Iterable[str]) -> Counter[str]:
        # A script can add a validator that runs no node.
        members = [nodes.get(id_) or Validator(id=id_, city="") for id_ in ids]
        if group in ROLES:
            return Counter(it.role for it in members if it.role == group and it.id in nodes)
        if group == "owner":
            return Counter(map(owner_of, members))
        return Counter(it.city or f"{it.id} (no city)" for it in members)

    shares = (
        Share(it.epoch, it.n, counts(it.ids), needed(it.n, it.fault_bound)) for it in committees
    )
    return min(shares, key=lambda share: (share.spare, share.epoch))


def sittings(scenario: Scenario) -> Iterator[Sitting]:
    """The validator set at the start, and after each membership change in the scenario's faults."""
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
