"""The quorum margin: the number of further validator failures that would halt the network.

It is a pure function of the running validators and the cut links. A validator *takes part* if it
exchanges votes with a quorum of validators that also take part, counting itself. The network also
halts if none of the validators in ``consensus.leaders`` is able to lead.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from itertools import combinations
from math import comb
from typing import Final

import msgspec

from chainsim.trace.inability import Inability
from chainsim.trace.quorums import can_be_led, connected_groups, disconnected, taking_part, votes
from consensus.types import Bound, FaultBound, NodeId, quorum_size

MAX_LINKS_EXAMINED: Final = 400_000
"""Links examined in the search for the fewest failures, before settling for an upper bound."""

Working = Callable[[list[NodeId]], list[NodeId]]
"""Maps the running validators to those that take part."""


class Margin(msgspec.Struct, frozen=True):
    """The number of further validator failures that halt the network."""

    n: int
    quorum: int
    taking_part: tuple[NodeId, ...]
    """The validators connected to a quorum; empty if the network is halted."""
    missing: tuple[NodeId, ...]
    """The validators that don't take part. While halted: those outside the largest connected group
    and, if that group has the size of a quorum, its members with too few working links."""
    more: int
    """Number of further failures that halt the network; 0 if it is halted."""
    anyone: bool = False
    """Whether the failure of any ``more`` participating validators halts the network."""
    critical: tuple[NodeId, ...] = ()
    """The validators whose failure alone halts the network."""
    needs_byzantine: bool = False
    """Whether a quorum can form only with the votes of Byzantine or diverged validators."""
    short: int = 0
    """While halted: the number of validators by which the largest group misses a quorum."""
    sides: tuple[tuple[NodeId, ...], ...] = ()
    """While halted: the running validators in groups joined by working links, largest first."""
    unlinked: Mapping[NodeId, Inability] = {}
    """The validators that are missing only because of their links."""
    lacks_leader: bool = False
    """Whether a quorum is left, but no validator to lead it. ``missing`` then lists the leaders."""

    @property
    def halted(self) -> bool:
        """Whether no quorum can form, or none can be led."""
        return not self.taking_part


def quorum_margin(
    validators: Collection[NodeId],
    running: Collection[NodeId],
    cut: Collection[tuple[NodeId, NodeId]],
    bound: Bound = "byzantine",
    *,
    gossip: bool = False,
    leaders: Collection[NodeId] = (),
) -> Margin:
    """Computes how many more of the ``running`` validators can fail before no quorum is left.
    ``validators`` are in proposer order; ``cut`` lists dead links as (from, to).
    ``leaders`` are the members that may lead, if not all may."""
    n, quorum = len(validators), quorum_size(len(validators), bound)
    fault_model = FaultBound.of(bound).fault_model
    leaders = leaders or validators

    def working(left: list[NodeId]) -> list[NodeId]:
        members = taking_part(left, cut, quorum, fault_model, gossip=gossip)
        return members if can_be_led(members, leaders, left, cut, quorum, gossip=gossip) else []

    alive = [id_ for id_ in validators if id_ in running]
    participants = working(alive)
    unlinked = disconnected(validators, alive, cut, quorum, fault_model, gossip=gossip)
    missing = tuple(id_ for id_ in validators if id_ not in alive or id_ in unlinked)
    # The network is halted: either a quorum is left that nobody can lead, or no quorum is left.
    if not participants and taking_part(alive, cut, quorum, fault_model, gossip=gossip):
        return Margin(n, quorum, (), tuple(leaders), 0, unlinked=unlinked, lacks_leader=True)
    if not participants:
        sides = connected_groups(alive, cut, gossip=gossip)
        short = max(1, quorum - max(map(len, sides), default=0))
        return Margin(n, quorum, (), missing, 0, short=short, sides=sides, unlinked=unlinked)
    fully_connected = not any(one in participants and other in participants for one, other in cut)
    more = len(participants) - quorum + 1
    # If all links work and anyone may lead, counting is enough. Otherwise, search.
    if fully_connected and len(leaders) == n:
        critical = participants if more == 1 else []
    else:
        # A leader that can send but not receive takes no part, yet the network may depend on it.
        needed = [
            id_ for id_ in alive if id_ in participants or (len(leaders) < n and id_ in leaders)
        ]
        more = min(more, votes(needed, leaders), _failures_to_halt(needed, working, quorum))
        indispensable = (one for one in needed if not working([o for o in needed if o != one]))
        critical = list(indispensable) if more == 1 else []
    return Margin(
        n,
        quorum,
        tuple(participants),
        missing,
        more,
        anyone=more == len(participants) - quorum + 1,
        critical=tuple(critical),
        unlinked=unlinked,
    )


def _failures_to_halt(core: list[NodeId], working: Working, quorum: int) -> int:
    """The minimum number of failures among ``core`` that leaves no connected quorum."""
    upper_bound = len(core) - quorum + 1
    examined = 0
    for count in range(1, upper_bound):
        # Each of the subsets to try has up to n² links.
        examined += comb(len(core), count) * len(core) ** 2
        if examined > MAX_LINKS_EXAMINED:
            break
        for gone in combinations(core, count):
            if not working([one for one in core if one not in gone]):
                return count
    return upper_bound
