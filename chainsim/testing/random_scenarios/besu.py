"""Makes a randomly generated scenario behave like Hyperledger Besu, an implementation of QBFT.

Under the preset ``besu``, validators relay each other's messages, and make a block in every block
interval (period), even an empty one. The timers are lengthened to keep such a run affordable.
"""

from typing import Final

from msgspec.structs import replace

from chainsim.runs.assembly.settings import world_settings
from chainsim.testing.random_scenarios.faults import end_us, spread
from scenarios.loader import load_text
from scenarios.schema import Scenario
from scenarios.support.rng import Stream
from scenarios.values.units import SECOND_US

MAX_MESSAGES: Final = 6_000
"""Approximate budget of messages for all the blocks of a run."""
MAX_TIMEOUTS: Final = 12
"""Maximum number of a client's request time-outs in one block interval."""
PRESET: Final = """
schema = 2
name = "preset"
duration = "1s"
validators = 4
consensus.protocol = "besu"
"""
"""A minimal scenario, which is loaded only to get the preset's QBFT options."""


def with_besu(stream: Stream, scenario: Scenario) -> Scenario:
    """Apply the preset ``besu``, in half of the cases with a random ``max_build_percent``. The
    block interval is raised until the run stays within its message budget, no node is saturated,
    and every machine can execute a transaction per block."""
    rules, settings = load_text(PRESET).consensus.qbft, scenario.consensus
    assert rules is not None
    if stream.chance(500_000):  # in parts per million
        rules = replace(rules, max_build_percent=spread(stream, 50, 500))
    n, world = len(scenario.validators), world_settings(scenario)
    stops = (getattr(workload, "stop", 0) for workload in scenario.workload)
    run_us = max([SECOND_US, *stops, *map(end_us, scenario.faults)]) + 4 * settings.request_timeout
    execute_us = max(world.machine(node).cpu.execute for node in world.nodes)
    interval_us = max(
        settings.block_interval,
        run_us * 2 * n**3 // MAX_MESSAGES,  # two rounds of n * n votes, each relayed n times
        settings.status_interval * n // 2,
        3 * execute_us,
    )
    consensus = replace(
        settings,
        qbft=rules,
        block_interval=interval_us,
        # While a request waits for the next block, clients resend it and validators send STATUS
        # messages. Lengthen both timers with the interval, to limit that traffic.
        request_timeout=max(settings.request_timeout, interval_us // MAX_TIMEOUTS),
        status_interval=max(settings.status_interval, interval_us // n),
    )
    return replace(scenario, consensus=consensus, duration=min(scenario.duration, run_us))
