"""Stores the votes that nodes claim to have cast, so that the check ``claims`` can count them.

A *claim* is a key and a value that a user's protocol states for the checks. A node claims its vote,
such as ``vote/4 = "a"``. Another claim, with the rule ``backed`` or ``covers``, then says that a
quorum voted for that value, or for at least that value. ``ClaimedVotes.backers`` finds who did.

Memory is bounded, so old votes are evicted. A claim whose votes may be gone always passes.
"""

from __future__ import annotations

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
    """The latest ``limit`` votes of honest nodes. A vote stays cast if its node loses the disk."""

    def __init__(self, limit: int) -> None:
        self._free = limit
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
            self._evicted[_checksum(key)] = True

    def of(self, key: str) -> list[Claimed]:
        """The stored votes for ``key``, oldest first."""
        return self._votes.get(key, [])

    def may_lack(self, key: str) -> bool:
        """Whether votes for ``key`` may have been evicted."""
        return bool(self._evicted and self._evicted[_checksum(key)])

    def backers(
        self,
        claim: Claim,
        committee: Committee,
        observed: Collection[NodeId],
        matches: Callable[[Claimed], bool],
    ) -> list[NodeId]:
        """The members among a claim's signers (``claim.by``, or all) that may have cast a vote for
        which ``matches`` is true.

        Only the votes of the ``observed`` nodes are known, so all other members count.
        """
        signers = [node for node in committee.ids if claim.by is None or node in claim.by]
        if self.may_lack(claim.key):
            return signers
        voters = {vote.node for vote in self.of(claim.key) if matches(vote)}
        return [node for node in signers if node in voters or node not in observed]


def _checksum(key: str) -> int:
    return crc32(key.encode(errors="replace")) % FILTER_SIZE
