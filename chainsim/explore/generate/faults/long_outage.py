"""Draws a loss of the quorum that lasts hundreds of time-outs, for a random search.

Other random faults end after a few time-outs. A long outage tests two things that they miss: every
exponential back-off reaches its maximum, and the simulator skips idle time while requests are
waiting. Skipping shifts the timers and time stamps of every node, which could hide or cause bugs.
"""

from typing import Any, Final

from msgspec.structs import replace

from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.faults.single_faults import drawn_kinds
from chainsim.explore.generate.limits import can_add_traffic
from chainsim.explore.generate.model import BYZANTINE
from consensus.declaring.lookup import PROTOCOLS
from consensus.types import quorum_size
from scenarios.derived_facts import conduct, is_long_run, protocol_declaration
from scenarios.faults import FAULTS
from scenarios.schema import Scenario

CHANCE: Final = 100_000
"""Probability (ppm) of such an outage, in the few runs whose idle time can be skipped."""
TIMEOUTS: Final = 512
"""The length of the outage, in time-outs. Skipping begins after about 200."""


def with_long_outage(draw: Draw, scenario: Scenario) -> Scenario:
    """Sometimes stop just enough validators to lose the quorum, and lengthen the run for that."""
    stream, cast = draw.stream, draw.cast
    kinds = [kind for kind in ("isolate", "crash") if kind in drawn_kinds(draw.model)]
    if not kinds or not can_add_traffic(scenario, draw.model) or not _may_be_skipped(scenario):
        return scenario
    if not stream.chance(CHANCE):
        return scenario
    n, length_us = len(cast.ids), TIMEOUTS * cast.timeout_us
    count = n - quorum_size(n, cast.protocol.fault_bound) + 1
    target: dict[str, Any] = {"nodes": draw.ordered(stream.sample(cast.ids, count))}
    outage = FAULTS[stream.pick(kinds)](at=draw.moment_us(), for_=length_us, **target)
    # Time-outs double, so recovery may take twice as long as the outage. The run must last long
    # enough for the liveness check to see it.
    duration_us = scenario.duration + 4 * length_us
    longer = replace(scenario, duration=duration_us, faults=(*scenario.faults, outage))
    # Runs that count as long get their faults from the module ``bursts`` instead, so the outage is
    # dropped if it would make this run a long one.
    return scenario if is_long_run(longer) else longer


def _may_be_skipped(scenario: Scenario) -> bool:
    """Whether all nodes become idle in an outage, so that the simulator can skip most of it."""
    is_shipped = (
        scenario.consensus.protocol in PROTOCOLS
        or protocol_declaration(scenario).speaks_pbft_or_qbft
    )
    if not is_shipped:  # a user's protocol need not say when it is idle
        return False
    if conduct(scenario).empty_block_us is not None:
        return False
    # Time can't be skipped while a fault waits for a triggering event (``when``), or while a
    # Byzantine validator acts at random.
    return not any(fault.when or fault.kind == BYZANTINE for fault in scenario.faults)
