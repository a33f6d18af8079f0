"""Warns of evenly spaced requests that always arrive at the same few points of the block interval.

A request's wait for the next block depends on that point, its *phase*. With one request and one
block per second, all requests wait equally long. The measured time to finality then reflects the
load's ``start`` more than the network, and other seeds don't change it.
"""

from collections.abc import Iterator
from itertools import islice, pairwise
from typing import Final

from scenarios.derived_facts import conduct
from scenarios.schema import Scenario
from scenarios.values.units import HOUR_US, show_duration, show_rate
from scenarios.workload.steady import Steady

MIN_ARRIVALS: Final = 10
"""A load with fewer arrivals gets no warning: no spacing could cover the block interval."""
MAX_ARRIVALS: Final = 50_000
"""The number of arrivals that are examined at most."""
NEGLIGIBLE_US: Final = 100_000
"""A distortion of finality below this gets no warning."""


def even_load_warnings(scenario: Scenario) -> Iterator[str]:
    """Warn of each workload whose requests are evenly spaced by default, and in step with the
    blocks. A workload that states ``arrivals`` has made a deliberate choice."""
    interval_us = scenario.consensus.block_interval
    has_empty_blocks = conduct(scenario).empty_block_us is not None
    for index, load in enumerate(scenario.workload):
        if not isinstance(load, Steady) or load.arrivals is not None:
            continue
        missed_us = _widest_gap_us(load, interval_us, has_empty_blocks=has_empty_blocks)
        # Warn only if at least a quarter of the block interval never sees an arrival.
        if missed_us > NEGLIGIBLE_US and 4 * missed_us >= interval_us:
            yield (
                f"workload[{index}] is evenly spaced at {show_rate(load.rate)} and can lock onto "
                f"the block interval of {show_duration(interval_us)}, which distorts finality; "
                'set arrivals = "random", or "even" to confirm it'
            )


def _widest_gap_us(load: Steady, interval_us: int, *, has_empty_blocks: bool) -> int:
    """Return the length of the longest part of the block interval in which no request ever arrives.
    Return 0 if the even spacing makes no difference."""
    gap_us = HOUR_US // load.rate  # The rate is per hour.
    if min(gap_us, interval_us) <= NEGLIGIBLE_US:
        return 0
    phases = sorted(at_us % interval_us for at_us in islice(load.even_times(), MAX_ARRIVALS))
    if len(phases) < MIN_ARRIVALS:
        return 0
    if gap_us > interval_us and not has_empty_blocks:
        # Without empty blocks, a request that finds the network idle is proposed at once. So evenly
        # spaced requests never wait here. That is misleading if they are less than two intervals
        # apart, because about half of as many random arrivals would have to wait.
        return interval_us if gap_us < 2 * interval_us else 0
    missed_us = max(late - early for early, late in pairwise([*phases, phases[0] + interval_us]))
    return min(missed_us, gap_us)
