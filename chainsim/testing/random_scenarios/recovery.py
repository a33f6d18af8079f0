"""Makes a randomly generated test scenario harder, in two ways.

One validator may get slow links. And one may miss so many blocks that it must fetch the state from
its peers, while a steady load goes on. Time-outs and the load are fitted to the machines, so a
correct protocol must still be safe and live.

``conduct(scenario)`` describes the scenario's protocol, and ``Usage`` counts the validators that
are faulty already. Probabilities are in parts per million, and ``spread`` draws log-uniformly.
"""

from typing import Any, Final

from msgspec.structs import replace

from chainsim.explore.generate.budget import Usage
from chainsim.runs.assembly.settings import world_settings
from chainsim.testing.random_scenarios.faults import end_us, spread
from chainsim.testing.random_scenarios.machines import MESSAGE_BITS
from consensus.parameters import DEFAULT_LIMITS
from scenarios.derived_facts import conduct, protocol_declaration
from scenarios.faults import FAULTS
from scenarios.loading.cross_field_rules.latencies import largest_round_trip_us
from scenarios.schema import ConsensusLimits, Scenario
from scenarios.support.rng import Stream
from scenarios.tables.genesis_spec import CrowdSpec
from scenarios.values.units import HOUR_US, MILLISECOND_US, SECOND_US
from scenarios.workload.transfers import Transfers

MAX_MESSAGES: Final = 20_000
"""The approximate number of messages that the load may cause, which keeps the test fast."""
LOAD_INTERVALS: Final = 20
"""How many status intervals the load continues after the validator returns. This is longer than the
liveness check allows for catching up."""


def with_harder_recovery(stream: Stream, scenario: Scenario) -> Scenario:
    """Randomly add either or both difficulties. A protocol with a maximum time-out gets neither."""
    if len(scenario.validators) < 4 or conduct(scenario).max_timeout_us:
        return scenario
    faulty = Usage(scenario).faulty
    ids = [validator.id for validator in scenario.validators]
    node = stream.pick([id_ for id_ in ids if id_ not in faulty] or ids)
    if stream.chance(200_000):
        scenario = _with_distant_node(stream, scenario, node)
    return _with_state_transfer_load(stream, scenario, node) if stream.chance(250_000) else scenario


def _with_distant_node(stream: Stream, scenario: Scenario, node: str) -> Scenario:
    """Give the links of ``node`` a latency of up to 600 ms, in one direction or in both."""
    latency_us = max(
        largest_round_trip_us(scenario), spread(stream, 50 * MILLISECOND_US, 600 * MILLISECOND_US)
    )
    ends = stream.pick((("from_",), ("to",), ("from_", "to"), ("from_", "to")))
    fields: list[dict[str, Any]] = [{end: (node,), "at": 1, "latency": latency_us} for end in ends]
    status_us = max(scenario.consensus.status_interval, 8 * latency_us)
    return replace(
        scenario,
        consensus=replace(scenario.consensus, status_interval=status_us),
        faults=(*scenario.faults, *(FAULTS["link"](**link) for link in fields)),
    )


def _with_state_transfer_load(stream: Stream, scenario: Scenario, node: str) -> Scenario:
    """Add many accounts and, after all other events, a steady load during which ``node`` is down or
    isolated for so many blocks that it needs a state transfer."""
    n, consensus = len(scenario.validators), scenario.consensus
    # A block costs about three all-to-all rounds, and n times that if nodes relay each message.
    copies = n if conduct(scenario).relays else 1
    blocks = MAX_MESSAGES // (3 * n * n * copies)
    # Leave the load out if it would be too short, or if the quorum can't spare a validator.
    if blocks < 4 * LOAD_INTERVALS or Usage(scenario).quorum_margin < 1:
        return scenario
    per_block = min(consensus.block_max_txs, spread(stream, 1, 4))
    block_us, piece_us = _costs_us(scenario, per_block, copies)
    status_us = max(consensus.status_interval, 4 * piece_us)
    # The block interval must be long enough for the slowest machine, and long enough for the
    # ``blocks`` that the budget allows to last for the whole load.
    period_us = max(
        consensus.block_interval, 8 * block_us, status_us * 2 * LOAD_INTERVALS // blocks
    )
    status_us = max(status_us, period_us)
    checkpoint_blocks = spread(stream, 1, 5)
    consensus = replace(
        consensus,
        block_interval=period_us,
        checkpoint_interval=checkpoint_blocks,
        window=2 * checkpoint_blocks,
        status_interval=status_us,
        request_timeout=max(consensus.request_timeout, 4 * period_us, status_us),
        limits=ConsensusLimits(
            piece_bytes=spread(stream, 512, DEFAULT_LIMITS.piece_bytes),
            pieces_per_source=spread(stream, 1, DEFAULT_LIMITS.pieces_per_source),
        ),
    )
    stops = (burst.stop for burst in scenario.workload if isinstance(burst, Transfers))
    start = max([SECOND_US, *stops, *map(end_us, scenario.faults)])
    # The validator misses at least two windows of blocks.
    away_us = period_us * stream.between(4 * checkpoint_blocks, blocks // 2)
    stop = start + away_us + LOAD_INTERVALS * status_us
    rate = 10 * max(1, per_block * HOUR_US // period_us // 10)  # per hour, a multiple of ten
    load = Transfers(rate=rate, start=start, stop=stop, arrivals="even")
    # A validator that forgets its votes in a crash would count as Byzantine.
    forgets = not (conduct(scenario).remembers_votes and protocol_declaration(scenario).has_disk)
    away: dict[str, Any] = {"node": node, "at": start, "for_": away_us}
    outage = FAULTS["isolate" if forgets else stream.pick(("crash", "isolate"))](**away)
    # A crowd is a set of similar accounts. It makes the state to transfer large.
    count = spread(stream, 100, 20_000)
    crowd = CrowdSpec(id="branch", owner="dealer-0", count=count, balance=("100000000.00 PKR",))
    return replace(
        scenario,
        consensus=consensus,
        genesis=replace(scenario.genesis, crowds=(crowd,)),
        workload=(*scenario.workload, load),
        faults=(*scenario.faults, outage),
        duration=max(scenario.duration, stop + status_us),
    )


def _costs_us(scenario: Scenario, transfers: int, copies: int) -> tuple[int, int]:
    """The slowest machine's times to process a block and to send one piece of a state transfer."""
    world, n = world_settings(scenario), len(scenario.validators)
    machines = [world, *map(world.machine, world.nodes)]
    bps = min(
        bps
        for machine in machines
        for bps in (machine.network.bandwidth, machine.network.downlink)
        if bps
    )
    payload_bits = 8 * scenario.clients.payload_bytes if scenario.clients else 0
    messages = n * copies * (2 + transfers)
    cpu_us = max(
        messages * max(machine.cpu.sign, machine.cpu.verify) + transfers * machine.cpu.execute
        for machine in machines
    )
    link_us = messages * (2 * MESSAGE_BITS + payload_bits) * SECOND_US // bps
    disk_us = max(machine.disk.fsync for machine in machines)
    return cpu_us + link_us + disk_us, 8 * DEFAULT_LIMITS.piece_bytes * SECOND_US // bps
