"""Sends decided blocks to peers that lag, faster than the chain grows (rule 17).

A peer reports its height in periodic STATUS messages. Each is answered with the blocks that follow
those already sent, with the certificates that prove them. Until its next STATUS, the peer also gets
one more for each block that is executed here. So it gains on the chain at any block rate. Once it
has caught up, it gets the blocks whose votes it had dropped as too early, and can join the
agreement without a pause in the load. A STATUS without a signature is a non-member's.
"""

from __future__ import annotations

from typing import Final, NamedTuple

from consensus.common.core import Core
from consensus.common.leases import asker_of, unsigned_asker
from consensus.effects import SupplyBlocks
from consensus.messages import FetchState, Status
from consensus.types import NodeId, Sequence

FEED_INTERVALS: Final = 2
"""The number of status intervals after a peer's STATUS for which it is sent new blocks."""


class Feed(NamedTuple):
    """Progress of sending decided blocks to one lagging peer."""

    peer: NodeId
    executed: Sequence
    """The peer's height in its last STATUS."""
    sent: Sequence
    """The last block that was sent to the peer."""
    ceiling: Sequence
    """The last block to send before the next STATUS, so that a slow link is not flooded."""
    until_us: int
    """When the feed ends, unless another STATUS renews it."""


class BlockFeed:
    """Tracks which blocks each lagging peer was sent."""

    def __init__(self, core: Core) -> None:
        self.core: Final = core
        self._feeds: Final[dict[str, Feed]] = {}

    def is_gaining(self, status: Status) -> bool:
        """Whether the peer that sent ``status`` is being sent blocks, and has executed more."""
        feed = self._feeds.get(asker_of(status))
        return feed is not None and status.executed > feed.executed

    def is_unfinished(self, status: Status) -> bool:
        """Whether the peer that sent ``status`` is being sent blocks, and has more to come."""
        feed = self._feeds.get(asker_of(status))
        return feed is not None and max(feed.sent, status.executed) < self.core.executed

    def note(self, status: Status) -> None:
        """Record a lagging peer's height from a STATUS that is not answered with blocks. Stop
        sending blocks to a non-member, because other members serve it next."""
        asker = asker_of(status)
        if (feed := self._feeds.pop(asker, None)) and status.signature:
            sent = max(feed.sent, status.executed)
            self._feeds[asker] = feed._replace(executed=status.executed, sent=sent)

    def answer(
        self, request: Status | FetchState, executed: Sequence, *, must_follow: bool = False
    ) -> None:
        """Send the next blocks to a peer at height ``executed``, resending if it made no progress.
        Keep sending new blocks too, unless the peer is close enough to have buffered their
        votes."""
        core, limits, asker = self.core, self.core.limits, asker_of(request)
        sent, room, before = executed, limits.blocks_per_resend, self._feeds.get(asker)
        # The peer is making progress, so don't repeat blocks, and allow more the faster it
        # executes.
        if before is not None and executed > before.executed:
            sent = max(sent, before.sent)
            room += 2 * (executed - before.executed)
        if not request.signature:
            sent = max(sent, core.membership.newcomers.expected_height(request.sender, executed))
        ceiling = executed + min(room, limits.batches_ahead)
        until_us = core.now_us + FEED_INTERVALS * core.parameters.status_interval_us
        feed = Feed(request.sender, executed, sent, ceiling, until_us)
        feed = self._send(feed, limits.blocks_per_resend)
        buffered = core.catch_up.buffered_heights if request.signature else limits.heights_ahead
        if must_follow or before is not None or core.executed - executed > buffered:
            self._feeds[asker] = feed

    def skip_to_tip(self, newcomer: NodeId) -> Sequence:
        """Leave the blocks executed so far to ``newcomers`` (rule 28). Returns the last block that
        this feed has dealt with, or 0."""
        asker = unsigned_asker(newcomer)
        feed = self._feeds.get(asker)
        if feed is None:
            return 0
        self._feeds[asker] = feed._replace(sent=self.core.executed)
        return feed.sent

    def executed(self) -> None:
        """After executing a block, send one more block to each peer that is catching up."""
        if not self._feeds:
            return
        for asker, feed in list(self._feeds.items()):
            if self.core.now_us < feed.until_us:
                self._feeds[asker] = self._send(feed, 1)
            else:
                del self._feeds[asker]

    def _send(self, feed: Feed, count: int) -> Feed:
        last = min(self.core.executed, feed.ceiling, feed.sent + count)
        if last <= feed.sent:
            return feed
        self.core.out.append(SupplyBlocks(feed.peer, feed.sent + 1, last))
        return feed._replace(sent=last)
