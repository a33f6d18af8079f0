"""Suspends random message loss (``network.loss``) while a long run is idle.

``skipping`` jumps over idle time once it has seen a sample period without any loss, and among many
validators there is hardly one. The pause never helps a transaction: it begins only while no client
waits, and any disk write or fault ends it.
"""

from typing import Final

from chainsim.simulation.cluster import Cluster
from chainsim.simulation.faults.scheduler import FaultScheduler


class LossPause:
    """Decides when the network loses no message at random."""

    def __init__(self, world: Cluster, faults: FaultScheduler) -> None:
        self._world: Final = world
        self._faults: Final = faults
        self._reviewed: tuple[int, ...] = ()
        """The result of ``_activity_counters`` at the last review."""
        self._has_begun = False

    def review(self, *, may_skip: bool) -> None:
        """Pause losses if nothing has changed since the last review, and no client waits."""
        before, self._reviewed = self._reviewed, self._activity_counters()
        waits = any(host.timers.ids for host in self._world.hosts[1:] if host.kind == "client")
        self._has_begun = may_skip and before == self._reviewed and not waits

    def is_active(self) -> bool:
        """Whether a message that the network would lose now is delivered instead."""
        # A client writes each request before it sends it, so even its first copy can be lost.
        return self._has_begun and self._activity_counters() == self._reviewed

    def end(self) -> None:
        self._has_begun = False

    def _activity_counters(self) -> tuple[int, ...]:
        """Counters that stay the same as long as nothing is written and no fault acts."""
        writes = sum(host.disk.appended for host in self._world.hosts[1:])
        return writes, self._faults.changes, self._faults.irregularities()
