"""Simulates how long a node's work takes on a CPU with several cores.

The node handles one event at a time. But idle cores verify the messages that wait in its
queue, and the signatures of one event are spread over all cores. Execution is serial, and the other
cores wait for it. A saturated node therefore needs ``execute + (verify + sign) / cores`` for a
transaction, and a single signature is no faster than on one core.

Utilisation is the share of all cores, with execution counted as using them all.
"""

from heapq import heapreplace
from typing import Final, NamedTuple

from chainsim.simulation.devices.slowdown import Recoveries, finish_us
from chainsim.trace.records import Worked
from scenarios.schema import Cpu
from scenarios.support.rng import PPM


class Scheduled(NamedTuple):
    """The timing of one event's work."""

    end_us: int
    """When the event's effects are ready."""
    load_from_us: int
    """The start of the period of ``load_us`` that this work adds to the utilisation figures."""
    load_us: int
    """The time that the event's work would take if it kept all cores busy."""


class Cores:
    """Tracks when each core is free, and computes when the work for an event is finished."""

    __slots__ = ("_dequeued", "_free_us", "_load_until_us", "_prices", "_remainder")

    def __init__(self, prices: Cpu, count: int) -> None:
        self._prices: Final = prices
        """The microseconds that one verification, signature or execution takes."""
        self._free_us = [0] * count
        """A heap of the times at which the cores are free."""
        self._dequeued = (-1, 0)
        """When the next event left the queue and when it had entered; (-1, 0) if it didn't wait."""
        self._load_until_us = 0
        """The end of the last period that was counted for utilisation. Periods never overlap."""
        self._remainder = 0
        """The microseconds left over from dividing work by the cores, carried to the next event."""

    def stop(self, now_us: int) -> None:
        """Drop the work in progress, because the process has ended."""
        self._free_us = [now_us] * len(self._free_us)
        self._load_until_us = min(self._load_until_us, now_us)

    def dequeued(self, now_us: int, since_us: int) -> None:
        """Note that the event that the node handles next has been queued since ``since_us``."""
        self._dequeued = now_us, since_us

    def schedule(
        self, now_us: int, work: Worked, factor_ppm: int, recoveries: Recoveries = ()
    ) -> Scheduled:
        """Occupy the cores with the work of the current event, slowed by ``factor_ppm``.
        ``recoveries`` gives the end and the factor of each fault that is slowing the CPU."""
        prices, count = self._prices, len(self._free_us)
        verify_us = prices.verify * factor_ppm // PPM
        sign_us = prices.sign * factor_ppm // PPM
        execute_us = work.transactions * prices.execute * factor_ppm // PPM
        # Verification starts in the past if the event waited in the queue.
        since_us = self._dequeued[1] if self._dequeued[0] == now_us else now_us
        self._dequeued = (-1, 0)
        end_us = max(now_us, self._spread_tasks(since_us, work.verifications, verify_us))
        if execute_us:
            end_us += execute_us
            self._free_us = [end_us] * count
        end_us = self._spread_tasks(end_us, work.signatures, sign_us)
        # Work out the load for the utilisation figures.
        shared_us = work.verifications * verify_us + work.signatures * sign_us + self._remainder
        load_us, self._remainder = divmod(shared_us, count)
        from_us = max(now_us, self._load_until_us)
        load_us += execute_us
        if recoveries:  # the work speeds up when a fault ends
            end_us = finish_us(end_us, recoveries)
            load_us = finish_us(now_us + load_us, recoveries) - now_us
            self._free_us = [finish_us(at_us, recoveries) for at_us in self._free_us]
        self._load_until_us = from_us + load_us
        return Scheduled(end_us, from_us, load_us)

    def _spread_tasks(self, from_us: int, count: int, each_us: int) -> int:
        """Give each of ``count`` tasks to the core that is free first; return when all are done."""
        free_us, end_us = self._free_us, from_us
        for _ in range(count if each_us else 0):
            end_us = max(free_us[0], from_us) + each_us
            heapreplace(free_us, end_us)
        return end_us
