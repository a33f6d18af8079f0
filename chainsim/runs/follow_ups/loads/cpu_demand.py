"""Compares the CPU time that a steady load takes with the time in which its requests arrive.

A load's *demand* is the CPU time for each result times the offered rate, on the busiest node. Above
1, that CPU can't keep up, however the arrivals happen to fall (the utilisation law). The trend of
latency may miss such an overload if it is mild: random arrivals hide the growth, and so do blocks
that grow with the queue.
"""

from collections.abc import Sequence
from fractions import Fraction
from typing import Final

from chainsim.results.history.request_log import RequestRow
from chainsim.simulation.meter import ResourceUse
from chainsim.simulation.world import World
from scenarios.support.rng import PPM
from scenarios.values.units import HOUR_US

MAX_DEMAND: Final = Fraction(102, 100)
"""The highest demand that is no overload. It exceeds 1, because small blocks can fill a CPU's spare
time from the first arrival until the last result, which comes after the load's end."""


def may_saturate_cpu(
    world: World, rows: Sequence[RequestRow], per_hour: int, since_us: int
) -> bool:
    """Whether a finished run allows that the load with these arrivals exceeded ``MAX_DEMAND`` after
    ``since_us``. The run's meters have coarse intervals, so other work near the load may count."""
    results_us = [row.final_us for row in rows if row.final_us and row.final_us > since_us]
    if not (results_us and per_hour):
        return False
    until_us = max(results_us)
    cpus = (use for use in world.resources() if use.resource == "cpu")
    busy_us = max((_max_busy_us(use, since_us, until_us) for use in cpus), default=0)
    return busy_us > MAX_DEMAND * _arrival_time_us(len(results_us), per_hour)


class DemandMeter:
    """Measures the demand of a load exactly, from the present time of ``world`` on."""

    def __init__(self, world: World) -> None:
        self._world: Final = world
        self._since_us: Final = world.now_us
        self._before_us: Final = self._busy_us()

    def read(self, rows: Sequence[RequestRow], per_hour: int, stop_us: int) -> Fraction:
        """The demand of the load with these arrivals, which ended at ``stop_us``. Call it once they
        all have results."""
        after_us = self._busy_us()
        busy_us = max(after_us[node] - before_us for node, before_us in self._before_us.items())
        results = sum((row.final_us or 0) > self._since_us for row in rows)
        # The results may include a fault's backlog, which had more time. If they are few by chance,
        # the work of other loads must not be charged to them.
        length_us = Fraction(stop_us - self._since_us)
        return busy_us / max(_arrival_time_us(results, per_hour), length_us)

    def _busy_us(self) -> dict[int, int]:
        """The busy time of each validator's CPU so far, by the number of its host."""
        validators = (host for host in self._world.hosts[1:] if host.kind == "validator")
        return {host.instance: host.cpu_meter.busy_us for host in validators}


def _arrival_time_us(count: int, per_hour: int) -> Fraction:
    """The mean time in which ``count`` requests arrive."""
    return Fraction(count * HOUR_US, per_hour)


def _max_busy_us(use: ResourceUse, since_us: int, until_us: int) -> int:
    """An upper bound on the time for which a resource was busy in a period."""
    total_us = 0
    for index, share_ppm in enumerate(use.busy_series_ppm):
        start_us = index * use.window_us
        overlap_us = min(until_us, start_us + use.window_us) - max(since_us, start_us)
        total_us += max(0, min(overlap_us, share_ppm * use.window_us // PPM))
    return total_us
