"""Sends decided blocks to peers that lag, faster than the chain grows (PBFT rule 17).

A peer reports its height in periodic STATUS messages. This node answers each with the next few
blocks and their certificates. Until the next STATUS, it also sends one more block whenever it
executes a block itself. So the peer gains on the chain, however fast blocks are produced.

A peer that lagged far has dropped the votes for the newest blocks, so the feed supplies those
blocks too. The peer can then rejoin the agreement even under continuous load.

Nodes outside the validator set (*non-members*) send their STATUS without a signature.
"""

from typing import Final, NamedTuple

from consensus.common.core import Core
from consensus.common.leases import asker_of, unsigned_rate_limit_key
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
        """The feeds by peer. Unsigned requests may be forged, so they have separate keys."""

    def is_gaining(self, status: Status) -> bool:
        """Whether the peer is being sent blocks, and has advanced since its previous STATUS."""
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

        Also start a feed, unless the peer is so close that it still has the votes for the missing
        blocks in its buffer. ``must_follow`` starts a feed in any case.
        """
        core, limits, asker = self.core, self.core.limits, asker_of(request)
        sent, allowance, previous = executed, limits.blocks_per_resend, self._feeds.get(asker)
        # If the peer makes progress, don't repeat blocks, and allow more the faster it executes.
        if previous is not None and executed > previous.executed:
            sent = max(sent, previous.sent)
            allowance += 2 * (executed - previous.executed)
        if not request.signature:
            sent = max(sent, core.membership.newcomers.expected_height(request.sender, executed))
        ceiling = executed + min(allowance, limits.batches_ahead)
        until_us = core.now_us + FEED_INTERVALS * core.parameters.status_interval_us
        feed = Feed(request.sender, executed, sent, ceiling, until_us)
        feed = self._send(feed, limits.blocks_per_resend)
        buffered = core.catch_up.buffered_heights if request.signature else limits.heights_ahead
        if must_follow or previous is not None or core.executed - executed > buffered:
            self._feeds[asker] = feed

    def skip_to_tip(self, newcomer: NodeId) -> Sequence:
        """Mark all executed blocks as sent to a node that is about to join the validator set, since
        ``newcomers.py`` sends them instead (rule 28). Returns the last block sent before, or 0."""
        asker = unsigned_rate_limit_key(newcomer)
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
