"""Builds the model of who can decide, for validators whose names are single letters."""

from collections.abc import Iterable

from chainsim.trace.quorums import Pattern, Reach
from consensus.declaring.lookup import declaration_of
from consensus.types import Committee, Member


def reach_of(
    ids: str, protocol: str, cut: Iterable = (), *, leaders: str = "", gossip: bool = False
) -> Reach:
    """``cut`` has pairs such as "ab", the link from a to b. An empty ``protocol`` is unknown."""
    members = (Member(id_, b"") for id_ in ids)
    committee = Committee(0, members, "crash" if protocol == "raft" else "byzantine", leaders)
    pattern = Pattern(protocol, declaration_of(protocol).needed if protocol else (), gossip)
    return Reach(committee, pattern, cut=frozenset(map(tuple, cut)))
