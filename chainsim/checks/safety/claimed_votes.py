"""Remembers which nodes voted for what, so that a check can verify that a quorum really existed.

The checks can't read the messages of a user's own protocol, so its nodes report facts as *claims*,
each a key and a value. A node that votes claims, say, ``vote/4 = "a"``. A node that decides claims
that a quorum voted for "a" under that key, and ``ClaimedVotes.backers`` finds who really did.

Memory is bounded, so old votes are evicted. If a key's votes may be gone, every possible voter is
counted, which avoids false alarms.
"""

from collections import OrderedDict
from collections.abc import Callable, Collection
from typing import Final
from zlib import crc32

from chainsim.trace.records import Claimed
from consensus.effects import Claim
from consensus.types import Committee, NodeId

FILTER_SIZE: Final = 1 << 23
"""The size of the table of checksums that remembers which keys may have been evicted."""


class ClaimedVotes:
    """The latest ``limit`` votes of honest nodes. A vote counts even if its node forgets it."""

    def __init__(self, limit: int) -> None:
        self._free = limit  # the number of votes for which there is still room
        self._votes: Final[OrderedDict[str, list[Claimed]]] = OrderedDict()
        self._evicted = bytearray()
        """A flag for each checksum of an evicted key; empty until the first eviction."""

    def add(self, vote: Claimed) -> None:
        """Store a vote. Beyond the limit, evict all votes for the oldest key."""
        self._votes.setdefault(vote.claim.key, []).append(vote)
        self._free -= 1
        if self._free < 0:
            key, votes = self._votes.popitem(last=False)
            self._free += len(votes)
            self._evicted = self._evicted or bytearray(FILTER_SIZE)
            self._evicted[_filter_index(key)] = True

    def of(self, key: str) -> list[Claimed]:
        """The stored votes for ``key``, oldest first."""
        return self._votes.get(key, [])

    def may_lack(self, key: str) -> bool:
        """Whether votes for ``key`` may have been evicted."""
        return bool(self._evicted and self._evicted[_filter_index(key)])

    def backers(
        self,
        claim: Claim,
        committee: Committee,
        observed: Collection[NodeId],
        matches: Callable[[Claimed], bool],
    ) -> list[NodeId]:
        """The committee members that may have cast a vote for which ``matches`` is true.

        If the claim lists its voters in ``claim.by``, only those are considered. Only the votes of
        the ``observed`` nodes are known, so every other member is assumed to have voted.
        """
        signers = [node for node in committee.ids if claim.by is None or node in claim.by]
        if self.may_lack(claim.key):
            return signers
        voters = {vote.node for vote in self.of(claim.key) if matches(vote)}
        return [node for node in signers if node in voters or node not in observed]


def _filter_index(key: str) -> int:
    return crc32(key.encode(errors="replace")) % FILTER_SIZE
