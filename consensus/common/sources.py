"""Spreads the requests of a lagging replica over the other members (consensus/pbft/README.md, rule
22).

A *source* is a member that is asked for data, and a *path* names one piece of a state or one block.
A distant source needs many open requests to fill its link, and a narrow link only a few. As in TCP
Vegas, their number (the *depth*) grows while a source's answers take about as long as its fastest
one, and shrinks once they wait in a queue.
"""

from collections import Counter
from collections.abc import Iterable
from typing import Final

from consensus.common.core import Core
from consensus.messages import FetchState
from consensus.types import NodeId, Sequence

FIRST_DEPTH: Final = 4
"""The number of requests that may be pending at a member that has not answered yet."""
SILENT_INTERVALS: Final = 4
"""A source that leaves a request unanswered is avoided for this many status intervals. A status
interval is the period of the replica's timer for STATUS messages."""


class Sources:
    """Chooses the member to ask for each state piece or block, and tracks pending requests."""

    def __init__(self, core: Core) -> None:
        self.core: Final = core
        self.asked: Final[dict[str, dict[NodeId, int]]] = {}
        """For each missing path, the members asked and when."""
        self.open: Final[dict[str, NodeId]] = {}
        """For each path whose last request is not overdue, the member asked."""
        self.refused: Final[dict[NodeId, None]] = {}
        """Members that sent an invalid piece."""
        self.without: Final[dict[NodeId, None]] = {}
        """Members that reported not having the target state."""
        self._silent: Final[dict[NodeId, int]] = {}
        """Members that have sent nothing since a request was overdue, and when that was."""
        self._paces: Final[dict[NodeId, tuple[int, int]]] = {}
        """Member -> (its depth, its shortest response time)."""
        self.quiet = 0
        """The number of timer expiries since the last valid answer or change of target."""
        self._answered_us = 0
        """The send time of the newest request that has been answered."""
        self._heard_us = 0
        """The arrival time of the last answer."""
        self._turn = 0  # for choosing among the members round-robin

    @property
    def usable(self) -> list[NodeId]:
        """The members worth asking: all that sent no bad piece and may have the state."""
        members = self.core.configurations.newest.others(self.core.id)
        return [peer for peer in members if peer not in self.refused and peer not in self.without]

    def ask(self, sequence: Sequence, paths: Iterable[str]) -> None:
        """Request each piece or block in ``paths`` not yet pending, until all members are busy."""
        core, usable, load = self.core, self.usable, Counter(self.open.values())
        usable = [source for source in usable if source not in self._silent] or usable
        for path in paths:
            if path in self.open:
                continue
            free = [source for source in usable if load[source] < self._depth(source)]
            if not free:
                return
            asked_at_us = self.asked.setdefault(path, {})
            # For a repeated request, prefer a member that has not been asked for this path yet.
            free = [source for source in free if source not in asked_at_us] or free
            self._turn += 1
            source = self.open[path] = free[self._turn % len(free)]
            asked_at_us[source] = core.now_us
            load[source] += 1
            self.send(source, sequence, path)

    def send(self, source: NodeId, sequence: Sequence, path: str) -> None:
        message = self.core.sign(FetchState(*self.core.origin, sequence, path))
        assert message is not None
        self.core.send(source, message)

    def _depth(self, source: NodeId) -> int:
        """The number of requests that may be pending at ``source``."""
        return min(self.core.limits.pieces_per_source, self._paces.get(source, (FIRST_DEPTH,))[0])

    def answered(self, path: str, source: NodeId) -> None:
        """Mark ``path`` as received, because ``source`` has sent a valid answer."""
        asked_us = self.asked.get(path, {}).get(source)
        self.close(path)
        if asked_us is None:
            return
        took_us = self.core.now_us - asked_us
        fastest_us = min(took_us, self._paces.get(source, (0, took_us))[1])
        # An answer that is clearly slower than the fastest one has waited in a queue.
        has_queued = took_us > fastest_us + self.core.parameters.status_interval_us // 4
        self._paces[source] = max(1, self._depth(source) + (-1 if has_queued else 1)), fastest_us
        self._silent.pop(source, None)
        self.quiet, self._heard_us = 0, self.core.now_us
        self._answered_us = max(self._answered_us, asked_us)

    def close(self, path: str) -> None:
        self.asked.pop(path, None)
        self.open.pop(path, None)

    def withdraw(self, source: NodeId) -> None:
        """Cancel the requests pending at the member ``source``, so that others are asked."""
        for path in [path for path, asked in self.open.items() if asked == source]:
            del self.open[path]

    def expire(self) -> None:
        """Cancel overdue requests; called once per status interval. While answers keep arriving, a
        request is overdue only if a later one has been answered."""
        now_us, interval_us = self.core.now_us, self.core.parameters.status_interval_us
        for source, since_us in list(self._silent.items()):
            if now_us - since_us >= SILENT_INTERVALS * interval_us:
                del self._silent[source]
        is_flowing = now_us - self._heard_us < 3 * interval_us // 4
        for path, source in list(self.open.items()):
            asked_us = self.asked[path][source]
            is_overtaken = asked_us + interval_us // 4 < self._answered_us
            if now_us - asked_us >= interval_us and (is_overtaken or not is_flowing):
                del self.open[path]
                self._silent[source] = now_us
        self.quiet += 1

    def restart(self) -> None:
        """Forget the pending requests, because the transfer now fetches a different state."""
        for table in (self.asked, self.open, self.without):
            table.clear()
        self.quiet = 0

    def clear(self) -> None:
        """Forget all requests, and all that was learnt about the members that were asked."""
        self.restart()
        for table in (self.refused, self._silent, self._paces):
            table.clear()
