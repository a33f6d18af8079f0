"""Adds random stress to the clients' side of a scenario, for the search that ``explore`` runs.

The search's other link faults affect only validators, and the shipped scenarios send small requests
directly. So each ``with_…`` function here sometimes adds what would otherwise go untested. An
*entry node* relays a client's requests to the validators. An *observer* follows the chain without
voting.

A ``Draw`` holds the random ``stream``, the allowed faults (``model``), and the validators with
their protocol and time-out (``cast``). ``can_add_traffic`` says whether a run may be given more
load.
"""

from typing import Final

from msgspec.structs import replace

from chainsim.explore.generate.faults.draw import Draw
from chainsim.explore.generate.faults.other_nodes import honest_clients
from chainsim.explore.generate.faults.single_faults import drawn_kinds, link_changes
from chainsim.explore.generate.limits import can_add_traffic
from consensus.common.pacing import LARGE_LOAD
from consensus.limits import MAX_PAYLOAD_BYTES
from scenarios.derived_facts import conduct, full_observers
from scenarios.faults.network import Link
from scenarios.schema import ClientSettings, Scenario
from scenarios.support.rng import PPM
from scenarios.values.units import HOUR_US, SECOND_US
from scenarios.workload.transfers import Transfers

ENTRY_CHANCE: Final = 150_000
"""Probability (ppm) that clients send through entry nodes; doubled if an observer can be one."""
DAMAGE_CHANCE: Final = 150_000
"""Probability (ppm) that links of clients and observers damage messages. It is doubled with entry
nodes, because a client then relies on a single answer."""
PAYLOAD_CHANCE: Final = 40_000
"""Probability (ppm) that requests are large."""
BACKLOG_CHANCE: Final = 60_000
"""Probability (ppm) of a burst of ``BACKLOG`` transfers, which doubles the cost of a run."""
BACKLOG: Final = 2 * LARGE_LOAD
"""The number of transfers in a burst: twice what flow control treats as a large load."""
LOADED_BLOCK_TXS: Final = 8
"""The block size under large requests or a burst."""
LARGE_PER_BLOCK: Final = 3
"""The number of large requests that fit the default limit on a block's bytes."""
MAX_LOADED: Final = 5
"""The largest validator set that gets a burst; a larger one costs more, and tests nothing new."""


def with_entry_nodes(draw: Draw, scenario: Scenario) -> Scenario:
    """Sometimes let clients send through entry nodes: observers first, then the validators."""
    if scenario.clients is not None or not can_add_traffic(scenario, draw.model):
        return scenario
    stream, observers = draw.stream, [node.id for node in full_observers(scenario)]
    if not stream.chance(ENTRY_CHANCE * (2 if observers else 1)):
        return scenario
    via = (*observers, *stream.sample(draw.cast.ids, len(draw.cast.ids)))
    return replace(scenario, clients=ClientSettings(via=via))


def with_damaged_links(draw: Draw, scenario: Scenario) -> Scenario:
    """Sometimes corrupt, repeat and delay the messages of observers and two clients for a while."""
    stream, tolerated = draw.stream, link_changes(draw.cast.protocol)
    if "corrupt" not in tolerated:
        return scenario
    duplicates = (None, PPM // 2) if "duplicate" in tolerated else (None,)
    has_entry_nodes = scenario.clients is not None and scenario.clients.via is not None
    chance = DAMAGE_CHANCE * (2 if has_entry_nodes else 1)
    if "link" not in drawn_kinds(draw.model) or not stream.chance(chance):
        return scenario
    clients = honest_clients(scenario)
    nodes = [*(node.id for node in scenario.observers), *stream.sample(clients, 2)]
    links = [
        Link(
            node=node,
            corrupt=stream.pick((PPM // 4, PPM // 2)),
            duplicate=stream.pick(duplicates),
            latency=stream.pick((None, draw.cast.timeout_us // 2)),
            at=1 + stream.below(draw.begin_us),
            for_=draw.cast.timeout_us * stream.between(2, 8),
        )
        for node in nodes
    ]
    return replace(scenario, faults=(*scenario.faults, *links))


def with_large_requests(draw: Draw, scenario: Scenario) -> Scenario:
    """Occasionally pad the requests, so that blocks reach their limit on bytes."""
    clients = scenario.clients or ClientSettings()
    if clients.payload_bytes or not _carries_large_blocks(draw, scenario):
        return scenario
    if not can_add_traffic(scenario, draw.model) or not draw.stream.chance(PAYLOAD_CHANCE):
        return scenario
    max_txs = max(scenario.consensus.block_max_txs, LOADED_BLOCK_TXS)
    return replace(
        scenario,
        clients=replace(clients, payload_bytes=MAX_PAYLOAD_BYTES),
        consensus=replace(scenario.consensus, block_max_txs=max_txs),
    )


def _carries_large_blocks(draw: Draw, scenario: Scenario) -> bool:
    """Whether every validator can send a full block to the others in a quarter of a time-out."""
    if conduct(scenario).relays:  # every validator forwards every block, which is too much traffic
        return False
    slowest_bps = min(node.bandwidth or scenario.network.bandwidth for node in scenario.validators)
    bits = 8 * LARGE_PER_BLOCK * MAX_PAYLOAD_BYTES * (len(draw.cast.ids) - 1)
    return bits * SECOND_US // slowest_bps <= draw.cast.timeout_us // 4


def with_backlog(draw: Draw, scenario: Scenario) -> Scenario:
    """Occasionally add a burst of transfers that is large enough for flow control to act."""
    consensus, timeout_us = scenario.consensus, draw.cast.timeout_us
    # Random ``limits`` on buffers suit only the original load; a burst could stall the network.
    if consensus.limits or scenario.clients or not can_add_traffic(scenario, draw.model):
        return scenario
    if len(draw.cast.ids) > MAX_LOADED:
        return scenario
    if not draw.stream.chance(BACKLOG_CHANCE):
        return scenario
    start_us, length_us = draw.moment_us(), max(1, timeout_us // 16)
    burst = Transfers(
        rate=BACKLOG * HOUR_US // length_us,
        start=start_us,
        stop=start_us + length_us,
        arrivals="even",
    )
    max_txs = max(consensus.block_max_txs, LOADED_BLOCK_TXS)
    return replace(
        scenario,
        consensus=replace(consensus, block_max_txs=max_txs),
        workload=(*scenario.workload, burst),
    )
