"""Fetches the blocks that were decided during a state transfer (rule 22 in
``consensus/pbft/README.md``).

The chain keeps growing while a lagging replica fetches a state, so the replica still lags once it
has installed it. Its *sources*, the peers that it fetched from, have retained the later blocks. The
replica requests each block from only one source, to save bandwidth. Once it is near the *tip* (the
newest block), it asks f+1 members to send the remaining blocks and the next new ones. Only if this
fails does it fetch another state.

Blocks are requested with the same FETCH-STATE message as pieces of state; its *path* names the
item.
"""

from typing import Final

from consensus.common.core import Core
from consensus.common.sources import Sources
from consensus.types import NodeId, Sequence

BLOCK: Final = "block/"
"""The path of a FETCH-STATE for one block, followed by its height."""
TIP: Final = "tip"
"""The path of a FETCH-STATE that asks for all blocks after the requester's height."""
WAIT_INTERVALS: Final = 4
"""The status intervals without a fetched block after which a replica stops fetching blocks."""


def asks_for_blocks(path: str) -> bool:
    """Whether a FETCH-STATE with this path asks for blocks, and not for a piece of a state."""
    return path == TIP or path.startswith(BLOCK)


class Backlog:
    """Fetches the blocks between a state installed by state transfer and the tip of the chain."""

    def __init__(self, core: Core, sources: Sources, newest: Sequence, transfer_us: int) -> None:
        """``newest`` is the highest checkpoint that peers attest. ``transfer_us`` is the duration
        of the state transfer that has just ended."""
        self.core: Final = core
        self._sources: Final = sources
        self._transfer_us: Final = transfer_us
        self._goal = newest
        """The highest checkpoint that peers had attested when the timer last expired."""
        self._min_lag, self._min_lag_us = newest - core.executed, core.now_us
        """The smallest lag behind the tip so far, and when it was reached."""
        self._tip_requests = 0

    def proceed(self, newest: Sequence) -> None:
        """Request the next missing blocks."""
        core = self.core
        heights = range(
            core.executed + 1, min(newest, core.executed + core.limits.batches_ahead) + 1
        )
        # Forget the overdue requests (asked, but no longer open) for blocks that aren't needed.
        for path in self._sources.asked.keys() - self._sources.open.keys():
            height = int(path.removeprefix(BLOCK)) if path.startswith(BLOCK) else 0
            if height not in heights or core.catch_up.has(height):
                self._sources.close(path)
        # A generator, because this runs after each block, and ``ask`` stops once all sources are
        # busy.
        missing = (f"{BLOCK}{height}" for height in heights if not core.catch_up.has(height))
        self._sources.ask(core.executed, missing)

    def arrived(self, height: Sequence, source: NodeId) -> None:
        """Mark the request for block ``height`` as answered by ``source``."""
        self._sources.answered(f"{BLOCK}{height}", source)
        self.core.transfer.due = True  # makes ``proceed`` run at the end of this event

    def goes_on(self, newest: Sequence) -> bool:
        """Whether to keep fetching blocks; called once per status interval. Fetching ends when
        blocks stop arriving, or when the lag has not shrunk for the duration of a state
        transfer."""
        core, lag = self.core, newest - self.core.executed
        if lag < self._min_lag:
            self._min_lag, self._min_lag_us = lag, core.now_us
        if core.executed >= self._goal and (lag > 0 or not self._tip_requests):
            self._ask_for_tip()
        self._goal = newest
        wait_us = WAIT_INTERVALS * core.parameters.status_interval_us
        is_gaining = core.now_us - self._min_lag_us <= wait_us + self._transfer_us
        return is_gaining and self._sources.quiet < WAIT_INTERVALS

    def _ask_for_tip(self) -> None:
        """Ask f+1 members, so that one is honest, for all remaining blocks. Members take turns."""
        core, members = self.core, self._sources.usable
        for _ in members[: core.configurations.newest.weak_quorum]:
            self._sources.send(members[self._tip_requests % len(members)], core.executed, TIP)
            self._tip_requests += 1
