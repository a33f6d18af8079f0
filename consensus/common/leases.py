"""Leases: the history that a validator retains for nodes that are fetching it (rule 22).

A validator normally keeps only its last few checkpoints, and fetching a large state may take so
long that the state would be gone before the end. So a node *leases* the checkpoint that it asks
about, for as long as it keeps asking. A node has only one lease, which bounds what a Byzantine node
can make a validator retain.
"""

from typing import Final

from consensus.messages import FetchState, Status
from consensus.types import NodeId, Sequence

LEASE_INTERVALS: Final = 8
"""The status intervals without a request after which a lease ends."""


def asker_of(request: Status | FetchState) -> str:
    """The key under which a request is rate-limited. Unsigned requests may be forged, so they get
    another key than signed ones."""
    return request.sender if request.signature else unsigned_rate_limit_key(request.sender)


def unsigned_rate_limit_key(sender: NodeId) -> str:
    """The key of the unsigned requests in the name of ``sender``."""
    return f"{sender} (unsigned)"


class Leases:
    """Tracks the checkpoint that each lagging node is fetching, so that it is not pruned."""

    def __init__(self, status_interval_us: int) -> None:
        self._length_us: Final = LEASE_INTERVALS * status_interval_us
        self._held: Final[dict[str, tuple[Sequence, int]]] = {}
        """For each node, the leased height and the local time at which the lease ends."""

    def grant(self, asker: str, height: Sequence, now_us: int) -> None:
        """Start or replace a node's lease, so that the checkpoint at ``height`` is retained."""
        self._held[asker] = height, now_us + self._length_us

    def renew(self, asker: str, height: Sequence, now_us: int) -> None:
        """Extend a node's lease. Keep the higher height, as an older request may be replayed."""
        self.grant(asker, max(height, self.height(asker, now_us)), now_us)

    def height(self, asker: str, now_us: int) -> Sequence:
        """The height of the checkpoint that is retained for the node ``asker``; 0 if none is."""
        height, until_us = self._held.get(asker, (0, 0))
        return height if now_us < until_us else 0

    def heights(self, now_us: int) -> tuple[Sequence, ...]:
        """The heights of all checkpoints that are still retained for lagging nodes."""
        return tuple(height for height, until_us in self._held.values() if now_us < until_us)
