"""Draws the delays of disk and network for a random search, relative to the protocol's time-outs.

Which events can overtake one another depends on ratios: of an fsync to a message, and of a message
to a time-out. Fixed delays would leave most of these orders untried.
"""

from typing import Final

from msgspec.structs import replace

from chainsim.explore.generate.model import FaultModel, cast_of
from chainsim.simulation import latency
from scenarios.schema import Scenario, UniformLatency
from scenarios.support.rng import PPM, Stream

STEPS_PER_TIMEOUT: Final = 8
"""No drawn delay exceeds a time-out divided by this, so that even a protocol whose time-outs don't
grow can make progress."""
SLOWNESS: Final = (1, 2, 4, 8)
"""The choices for the longest latency of a slow network, in halves of a time-out. A view needs at
least six latencies to execute a request, so the time-out must double two to four times."""


def with_relative_fsync(scenario: Scenario, model: FaultModel) -> Scenario:
    """In half of the seeds, let an fsync take 1/8 to 8 round trips. The disk stays as it is if the
    scenario chooses its own ``explore.fsyncs``, or expects results ``within`` some time."""
    stream = Stream(scenario.seed, "explore/fsync")
    may_change = model.fsyncs == FaultModel().fsyncs and scenario.expect.within is None
    if not may_change or stream.chance(PPM // 2):
        return scenario
    cities = {validator.city for validator in scenario.validators}
    trip_us = 2 * latency.model_of(scenario.network.latency).longest_us(cities, 0)
    fsync_us = min(trip_us * 8 >> stream.below(7), _longest_step_us(scenario))
    return replace(scenario, disk=replace(scenario.disk, fsync=fsync_us))


def with_relative_latency(scenario: Scenario) -> Scenario:
    """In half of the seeds, set the maximum message latency to 1/64 to 1/8 of a time-out."""
    stream = Stream(scenario.seed, "explore/latency")
    if stream.chance(PPM // 2):
        return scenario
    high_us = _longest_step_us(scenario) >> stream.below(4)
    return _with_latency(scenario, high_us // stream.pick((2, 16)), high_us)


def with_slow_network(scenario: Scenario, chance_ppm: int) -> Scenario:
    """With probability ``chance_ppm``, make messages take 0.5 to 4 time-outs for the whole run."""
    stream = Stream(scenario.seed, "explore/slow")
    if not stream.chance(chance_ppm):
        return scenario
    high_us = cast_of(scenario).timeout_us * stream.pick(SLOWNESS) // 2
    # Validators poll each other with STATUS messages. With a shorter interval, the answers overlap.
    status_us = max(scenario.consensus.status_interval, 5 * high_us)
    consensus = replace(scenario.consensus, status_interval=status_us)
    return _with_latency(replace(scenario, consensus=consensus), high_us * 3 // 4, high_us)


def _longest_step_us(scenario: Scenario) -> int:
    """The longest delay that may be drawn for one message or fsync on a fast network."""
    consensus = scenario.consensus
    return min(consensus.request_timeout, consensus.view_change_timeout) // STEPS_PER_TIMEOUT


def _with_latency(scenario: Scenario, low_us: int, high_us: int) -> Scenario:
    network = replace(scenario.network, latency=UniformLatency(low=low_us, high=high_us))
    consensus = scenario.consensus
    # The loader refuses a status interval of two round trips or less. Keep the scenario valid, so
    # that a failing run can be saved and loaded again.
    round_trip_us = 2 * high_us * (PPM + network.jitter) // PPM
    if consensus.status_interval <= 2 * round_trip_us:
        consensus = replace(consensus, status_interval=3 * round_trip_us)
    return replace(scenario, network=network, consensus=consensus)
