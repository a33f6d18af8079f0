"""Generates random scenarios for which the correct verdict is known from their faults alone.

Tests run them, and compare the checks' verdict with the known one. Every scenario must be safe,
because at most f validators are Byzantine. Only crashes, high latency and Byzantine behaviour may
be permanent. They leave one of two cases: the honest validators still form a quorum with a leader,
and the run must be live; or the crashes alone leave no quorum.

Quantities are chosen independently and log-uniformly (``spread``). To keep runs cheap, each
scenario gets a random *budget*, a rough number of messages. It caps the number of transfers, and
keeps periodic timers from firing too often, such as that of each validator's STATUS heartbeat.

Probabilities are in parts per million, and rates are per hour. ``Usage`` tells how much of the
protocol's fault tolerance a scenario uses up: a negative ``safety_margin`` means too many faults.
"""

from typing import Final, Literal

import msgspec

from chainsim.explore.generate.budget import Usage
from chainsim.explore.generate.leaders import with_drawn_leaders
from chainsim.simulation.network.congestion import HEADER_BYTES
from chainsim.testing.random_scenarios.besu import with_besu
from chainsim.testing.random_scenarios.faults import FaultDraws, end_us, spread
from chainsim.testing.random_scenarios.machines import MESSAGE_BITS, with_random_machines
from chainsim.testing.random_scenarios.participants import with_participants
from chainsim.testing.random_scenarios.recovery import with_harder_recovery
from consensus.declaring.lookup import declaration_of
from consensus.types import quorum_size
from nodes.ledger.values.records import CENTRAL_BANK
from scenarios import derived_facts, schema
from scenarios.loader import load_text, resolved_toml
from scenarios.loading.cross_field_rules.latencies import largest_round_trip_us
from scenarios.market.committee import keyless_committee
from scenarios.places.cities import city_matrix
from scenarios.schema import Scenario
from scenarios.support.rng import Stream
from scenarios.tables.genesis_spec import AccountSpec, GenesisSpec, PartySpec
from scenarios.tables.qbft_spec import Qbft, canonical_protocol_name
from scenarios.values.units import HOUR_US, MILLISECOND_US, MINUTE_US, SECOND_US
from scenarios.workload.transfers import Transfers

PROTOCOLS: Final = ("pbft", "qbft")
SIZES: Final = (*[4] * 12, 5, 5, 5, 6, 6, 7, 7, 7, 7, 1, 2, 3, 10, 10, 16)
"""The numbers of validators to draw from; a repeated number is more likely."""
TRANSPORTS: Final[tuple[Literal["ordered", "tcp"] | None, ...]] = (
    *[None] * 4,
    "ordered",
    "tcp",
    "tcp",
    "tcp",
)
LONG_FAULT_US: Final = 10 * MINUTE_US
OVERLOAD_TRANSFERS: Final = 20
"""A shorter burst doesn't count as overload, whatever its rate."""
MAX_GOSSIPING: Final = 7
"""The most validators with which gossip is turned on, since each then relays every message."""
_MATRIX: Final = "pakistan-gulf"
"""The built-in table of latencies between cities."""


def generate(seed: int, *, additions: bool = True, besu: bool = False) -> Scenario:
    """Return the validated scenario for ``seed``, which is the same on every machine.

    ``additions=False`` leaves out observers, reconfiguration, markets, attacks, distant validators,
    steady load and lists of leaders. ``besu`` configures QBFT to behave like the Besu client.
    """
    stream = Stream(seed, "generator")
    scenario = _draw_for_besu(stream) if besu else draw_scenario(stream)
    # Each aspect has a random stream of its own, so its draws don't shift those of the others.
    scenario = with_random_machines(Stream(seed, "generator/machines"), scenario)
    scenario = with_transport(Stream(seed, "generator/transport"), scenario)
    if besu:
        scenario = with_besu(Stream(seed, "generator/besu"), scenario)
    if additions:
        scenario = with_harder_recovery(Stream(seed, "generator/recovery"), scenario)
        with_leader_list = with_drawn_leaders(scenario)
        if not besu and Usage(with_leader_list).keeps_leader:
            scenario = with_leader_list
        scenario = with_participants(Stream(seed, "generator/participants"), scenario)
    return validated(scenario)


def _draw_for_besu(stream: Stream) -> Scenario:
    """Generate a QBFT scenario that is small enough for gossip, and in which at most f validators
    are faulty even if restarts make them forget their votes."""
    while True:
        scenario = draw_scenario(stream, ("qbft",))
        forgetful = _with_qbft(scenario, Qbft(remember_round=False))
        if len(scenario.validators) <= MAX_GOSSIPING and Usage(forgetful).safety_margin >= 0:
            return scenario


def _with_qbft(scenario: Scenario, rules: Qbft) -> Scenario:
    consensus = msgspec.structs.replace(scenario.consensus, qbft=rules)
    return msgspec.structs.replace(scenario, consensus=consensus)


def validated(scenario: Scenario) -> Scenario:
    """Pass a scenario through the loader, as if read from a file. Raises ``ScenarioErrors``."""
    return load_text(resolved_toml(scenario), scenario.name)


def ends_without_quorum(scenario: Scenario) -> bool:
    """Whether the permanent crashes of a generated scenario leave less than a quorum running."""
    crashes = [fault for fault in scenario.faults if fault.kind == "crash" and fault.for_ is None]
    dead = {id_ for crash in crashes for id_ in crash.selectors()}
    quorum = quorum_size(
        len(scenario.validators), derived_facts.protocol_declaration(scenario).fault_bound
    )
    return sum(validator.id not in dead for validator in scenario.validators) < quorum


def is_overloaded(scenario: Scenario) -> bool:
    """Whether a burst of transfers arrives faster than the leader's CPU or link can serve it."""
    return any(
        _count(burst) >= OVERLOAD_TRANSFERS and burst.rate * _service_us(scenario) > HOUR_US
        for burst in scenario.workload
        if isinstance(burst, Transfers)
    )


def draw_scenario(stream: Stream, protocols: tuple[str, ...] = PROTOCOLS) -> Scenario:
    """Generate a scenario from the random ``stream``, without validating it."""
    protocol = canonical_protocol_name(stream.pick(protocols))
    budget = spread(stream, 4_000, 64_000)
    overload = stream.chance(100_000)
    cluster = _draw_cluster(stream, overload)
    if declaration_of(protocol).links == "ordered":
        network = msgspec.structs.replace(cluster.network, duplicate=0, reorder=0)
        cluster = msgspec.structs.replace(cluster, network=network)
    bursts = _draw_traffic(stream, cluster, budget, overload)
    faults = FaultDraws(stream, cluster, protocol, bursts).schedule(LONG_FAULT_US)
    busy_us = max([SECOND_US, *(burst.stop for burst in bursts), *map(end_us, faults)])
    scenario = msgspec.structs.replace(
        cluster,
        workload=bursts,
        faults=faults,
        duration=busy_us + spread(stream, 10 * MILLISECOND_US, 10 * MINUTE_US),
    )
    consensus = _draw_consensus(stream, scenario, protocol, budget, busy_us)
    scenario = msgspec.structs.replace(scenario, consensus=consensus)
    return _with_random_qbft(scenario, budget, busy_us) if protocol == "qbft" else scenario


def _with_random_qbft(scenario: Scenario, budget: int, busy_us: int) -> Scenario:
    """Randomise the QBFT options of half of the scenarios, using a separate random stream."""
    stream = Stream(scenario.seed, "qbft-rules")
    if stream.chance(500_000):
        return scenario
    n, settings = len(scenario.validators), scenario.consensus
    # Toss a coin for each option; the call of ``Qbft`` below shows which flag sets which.
    early, forgets, strict, adaptive, paced, gossip, empty, capped = (
        stream.chance(500_000) for _ in range(8)
    )
    gossip = gossip and n <= MAX_GOSSIPING
    usage = Usage(_with_qbft(scenario, Qbft(remember_round=False)))
    # Empty blocks must neither exceed the message budget nor saturate a node.
    copies = n if gossip else 1
    run_us = busy_us + 4 * settings.request_timeout
    empty_us = max(run_us * 8 * n * n * copies // budget, settings.status_interval * copies)
    # Capping the round time-out is safe for liveness only if a whole round fits under the cap, and
    # if no validator is faulty, so that a quorum can do without one that has run ahead in rounds.
    transfers = sum(_count(burst) for burst in scenario.workload if isinstance(burst, Transfers))
    round_us = settings.status_interval + scenario.disk.fsync + transfers * _service_us(scenario)
    cap_us = max(settings.request_timeout, 16 * copies * round_us) * spread(stream, 1, 8)
    empty_us *= spread(stream, 1, 8) if empty else 1
    capped = capped and early and not usage.faulty
    # Resending stays on under a cap: otherwise rounds that lose messages could fail for ever.
    sends_once = stream.chance(500_000) and not capped
    return _with_qbft(
        scenario,
        Qbft(
            early_round_change=early,
            remember_round=not forgets or usage.safety_margin < 0,
            strict_block_interval=strict,
            adaptive_timeout=adaptive,
            flow_control=paced,
            gossip=gossip,
            resend=False if sends_once else None,
            empty_block_interval=empty_us if empty else None,
            max_round_timeout=cap_us if capped else None,
        ),
    )


def with_transport(stream: Stream, scenario: Scenario) -> Scenario:
    """Choose a random transport. TCP's headers double the size of a vote, so the status interval is
    raised if STATUS messages could otherwise saturate a link."""
    network = msgspec.structs.replace(scenario.network, transport=stream.pick(TRANSPORTS))
    consensus = scenario.consensus
    if network.transport == "tcp":
        bits = len(scenario.validators) * (MESSAGE_BITS + 8 * HEADER_BYTES)
        interval_us = max(consensus.status_interval, 4 * bits * SECOND_US // network.bandwidth)
        consensus = msgspec.structs.replace(consensus, status_interval=interval_us)
    return msgspec.structs.replace(scenario, network=network, consensus=consensus)


def _draw_cluster(stream: Stream, overload: bool) -> Scenario:
    """Generate nodes, network and hardware; ``overload`` makes the CPU or link slow."""
    n = stream.pick(SIZES)
    cities = stream.sample(city_matrix(_MATRIX).cities, stream.between(1, 6))
    clients = [f"dealer-{index}" for index in range(spread(stream, 2, 24))]
    scarce = stream.pick(("cpu", "link")) if overload else None

    def rarely(max_ppm: int) -> int:
        return spread(stream, 100, max_ppm) if stream.chance(250_000) else 0

    return Scenario(
        name="generated",
        seed=stream.bits(32),
        duration=0,
        ends_with_work=True,
        # In days of 24 hours a transfer waits for earlier ones, which would flatten the bursts.
        calendar=schema.Calendar(day=20 * SECOND_US),
        validators=tuple(schema.Validator(id=f"v{i}", city=stream.pick(cities)) for i in range(n)),
        network=schema.Network(
            latency=_draw_latency(stream),
            jitter=stream.pick((0, 10_000, 100_000, 500_000)),
            loss=rarely(200_000),
            duplicate=rarely(200_000),
            reorder=rarely(500_000),
            bandwidth=1000 * spread(stream, 64, 1000 if scarce == "link" else 10**7),
        ),
        cpu=schema.Cpu(
            sign=spread(stream, 5, 5 * MILLISECOND_US),
            verify=spread(stream, 5, 5 * MILLISECOND_US),
            execute=spread(
                stream, 5 * MILLISECOND_US if scarce == "cpu" else 1, 200 * MILLISECOND_US
            ),
        ),
        disk=schema.Disk(
            fsync=spread(stream, 20, 200 * MILLISECOND_US), rewrite_after=spread(stream, 8, 1024)
        ),
        genesis=GenesisSpec(
            include="none",
            parties=(
                PartySpec(id="sbp", role=CENTRAL_BANK, city=cities[0]),
                *(PartySpec(id=id_, role="dealer", city=stream.pick(cities)) for id_ in clients),
            ),
            accounts=tuple(
                AccountSpec(id=f"{id_}/cash", owner=id_, balance=("100000000.00 PKR",))
                for id_ in clients
            ),
        ),
    )


def _draw_latency(stream: Stream) -> str | schema.Latency:
    if not stream.chance(500_000):
        return _MATRIX
    typical = spread(stream, 100, 500 * MILLISECOND_US)
    models: tuple[schema.Latency, ...] = (
        schema.ConstantLatency(value=typical),
        schema.UniformLatency(low=typical // 10, high=2 * typical),
        schema.NormalLatency(mean=typical, deviation=typical // 4),
        schema.LognormalLatency(median=typical, p99=5 * typical),
        schema.ExponentialLatency(mean=typical, floor=typical // 2),
    )
    return stream.pick(models)


def _draw_traffic(
    stream: Stream, cluster: Scenario, budget: int, overload: bool
) -> tuple[Transfers, ...]:
    """Generate up to three bursts of transfers with idle gaps between them; rarely none."""
    if not overload and stream.chance(15_000):
        return ()
    n = len(cluster.validators)
    bursts = []
    now_us = 0
    for index in range(stream.between(1, 3)):
        if overload and index == 0:
            # The rate is 1.2 to 30 times what the leader can serve.
            count = spread(stream, OVERLOAD_TRANSFERS, max(30, min(300, budget // (16 * n))))
            rate = HOUR_US * spread(stream, 12, 300) // (10 * _service_us(cluster))
        else:
            count = spread(stream, 1, max(3, min(60, budget // (20 * n * n))))
            rate = spread(stream, 120, 1000 * 3600)  # from two a minute to 1,000 a second
        rate -= rate % 10  # stays an integer if all times of the scenario are scaled by ten
        start = now_us + spread(
            stream, 10 * MILLISECOND_US, 20 * MINUTE_US if index else 10 * SECOND_US
        )
        now_us = start + (count - 1) * HOUR_US // rate + 1
        bursts.append(Transfers(rate=rate, start=start, stop=now_us, arrivals="even"))
    return tuple(bursts)


def _draw_consensus(
    stream: Stream, scenario: Scenario, protocol: str, budget: int, busy_us: int
) -> schema.Consensus:
    """Choose random protocol settings, with timers that limit messages to about ``budget``."""
    n, cpu, network = len(scenario.validators), scenario.cpu, scenario.network
    bursts = [burst for burst in scenario.workload if isinstance(burst, Transfers)]
    transfers = sum(map(_count, bursts))
    block_interval = spread(stream, MILLISECOND_US, 10 * SECOND_US)
    view_change_timeout = spread(stream, 50 * MILLISECOND_US, MINUTE_US)
    round_trip_us = largest_round_trip_us(scenario)
    # Estimate how long one exchange of votes takes, how long all transfers take to get through, and
    # how long requests wait if the quorum is lost for good.
    broadcast_us = cpu.sign + n * (cpu.verify + MESSAGE_BITS * SECOND_US // network.bandwidth)
    drain_us = block_interval + 3 * round_trip_us + transfers * _service_us(scenario)
    stuck_us = scenario.duration if ends_without_quorum(scenario) else 0

    # Clients resend each open request to all validators every second request time-out. So estimate
    # the total time that requests wait, and choose a time-out whose resends fit the budget.
    waiting_us = 0
    for burst in bursts:
        ends = [end_us(fault) for fault in scenario.faults if (fault.begins_us() or 0) < burst.stop]
        waiting_us += _count(burst) * (max(burst.start, stuck_us, *ends) - burst.start + drain_us)
    request_timeout = max(spread(stream, 50 * MILLISECOND_US, MINUTE_US), waiting_us * n // budget)

    run_us = max(busy_us, stuck_us) + drain_us + 4 * (request_timeout + view_change_timeout)
    status_interval = max(
        spread(stream, 20 * MILLISECOND_US, 30 * SECOND_US),
        run_us * n * n // budget,
        3 * round_trip_us + MILLISECOND_US,  # the least that the loader accepts at any jitter
        4 * broadcast_us,  # if STATUS alone saturated a node, delays would have no bound
    )
    checkpoint_interval = spread(stream, 1, 100)
    return schema.Consensus(
        protocol=protocol,
        signatures="fast",
        block_max_txs=max(spread(stream, 1, 1000), transfers * 8 * n * n // budget),
        block_interval=block_interval,
        checkpoint_interval=checkpoint_interval,
        window=checkpoint_interval * stream.between(2, 4),
        request_timeout=request_timeout,
        view_change_timeout=view_change_timeout,
        status_interval=status_interval,
    )


def _count(burst: Transfers) -> int:
    """The number of transfers in a burst: its length times its rate, rounded up."""
    return -((burst.start - burst.stop) * burst.rate // HOUR_US)


def _service_us(scenario: Scenario) -> int:
    """A lower bound on the time that one transfer occupies the leader's CPU or link."""
    payload_bytes = scenario.clients.payload_bytes if scenario.clients else 0
    bits = (MESSAGE_BITS + 8 * payload_bytes) * (len(scenario.validators) - 1)
    first = derived_facts.protocol_declaration(scenario).leader_of(keyless_committee(scenario), 0)
    cpu, leader = scenario.cpu, next(node for node in scenario.validators if node.id == first)
    cores = (leader.cpu and leader.cpu.cores) or cpu.cores or 1
    bandwidth = leader.bandwidth or scenario.network.bandwidth
    return max(cpu.verify // cores + cpu.execute, bits * SECOND_US // bandwidth)
