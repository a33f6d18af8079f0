"""The quorum margin: the number of further validator failures that would halt the network.

It asks ``Reach``, the model of who can decide, about ever larger sets of failures. The network also
halts if none of the validators in ``consensus.leaders`` is able to lead.
"""

from itertools import combinations
from math import comb
from typing import Final

import msgspec

from chainsim.trace.link_graph import votes
from chainsim.trace.quorums import Reach
from consensus.types import NodeId

MAX_LINKS_EXAMINED: Final = 400_000
"""Links examined in the search for the fewest failures, before settling for an upper bound."""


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
    lacks_leader: bool = False
    """Whether a quorum is left, but no validator to lead it. ``missing`` then lists the leaders."""
    has_poor_links: bool = False
    """Whether cut links leave a block possible only by chance."""

    @property
    def halted(self) -> bool:
        """Whether no quorum can form, or none can be led."""
        return not self.taking_part


def quorum_margin(reach: Reach) -> Margin:
    """Computes how many more of the running validators can fail before no quorum is left."""
    n, quorum, leaders = reach.committee.n, reach.committee.quorum, reach.committee.leaders
    participants, cut = reach.working, reach.cut
    missing = tuple(id_ for id_ in reach.committee.ids if id_ in reach.absent)
    if reach.lacks_leader:
        return Margin(n, quorum, (), leaders, 0, lacks_leader=True)
    if not participants:
        short = max(1, quorum - max(map(len, reach.sides), default=0))
        return Margin(n, quorum, (), missing, 0, short=short, sides=reach.sides)
    fully_connected = not any(one in participants and other in participants for one, other in cut)
    more = len(participants) - quorum + 1
    # If all links work and anyone may lead, counting is enough. Otherwise, search.
    if fully_connected and len(leaders) == n:
        critical = participants if more == 1 else []
    else:
        # A leader that can send but not receive takes no part, yet the network may depend on it.
        needed = {*participants, *(leaders if len(leaders) < n else ())}
        core = reach.without(id_ for id_ in reach.alive if id_ not in needed)
        more = min(more, votes(core.alive, leaders), _failures_to_halt(core))
        indispensable = (one for one in core.alive if not core.without([one]).working)
        critical = list(indispensable) if more == 1 else []
    return Margin(
        n,
        quorum,
        tuple(participants),
        missing,
        more,
        anyone=more == len(participants) - quorum + 1,
        critical=tuple(critical),
        has_poor_links=bool(reach.poorly_linked) and not reach.certain,
    )


def _failures_to_halt(reach: Reach) -> int:
    """The minimum number of further failures that leaves no working quorum."""
    core = reach.alive
    upper_bound = len(core) - reach.committee.quorum + 1
    examined = 0
    for count in range(1, upper_bound):
        # Each of the subsets to try has up to n² links.
        examined += comb(len(core), count) * len(core) ** 2
        if examined > MAX_LINKS_EXAMINED:
            break
        for gone in combinations(core, count):
            if not reach.without(gone).working:
                return count
    return upper_bound
