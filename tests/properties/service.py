"""Compares the service timeline of generated scenarios with answers computed another way."""

import random  # noqa: TID251 - seeded
from itertools import combinations, pairwise

from msgspec.structs import replace

from chainsim.runs.build import build
from chainsim.testing.random_scenarios.generator import generate, is_overloaded, validated
from nodes.client import Client
from scenarios.plan.submissions import plan_of
from scenarios.workload.transfers import Transfers
from tests.properties.real_days import in_real_days

SECOND = 1_000_000
MINUTE = 60 * SECOND
HOUR = 3600 * SECOND
DAY = 24 * HOUR
MAX_MESSAGES = 50_000
STOPPING = ("crash", "pause", "isolate", "full", "late-start")
CUTTING = ("partition", "clog", "flapping")


def with_predictable_faults(seed):
    """A generated scenario with only those faults whose times and targets are fixed. Its clients
    are down or idle in two seeds of three."""
    scenario = generate(seed, additions=False)
    ids = {validator.id for validator in scenario.validators}
    clients = tuple(account.owner for account in scenario.genesis.accounts)
    faults = [
        fault
        for fault in scenario.faults
        if fault.kind in (*STOPPING, *CUTTING)
        and fault.when is None
        and getattr(fault, "mode", "durable") == "durable"
        and set(fault.selectors()) - {"*"} <= ids
    ]
    if seed % 3 == 1:
        crashes = [fault for fault in faults if fault.kind == "crash" and fault.for_]
        faults += [replace(fault, node=None, nodes=clients) for fault in crashes]
    workload = () if seed % 3 == 2 else scenario.workload
    return validated(replace(scenario, faults=tuple(faults), workload=workload))


def _spans(fault, end_us):
    if fault.kind == "late-start":
        return [(0, fault.at)]
    until_us = end_us if fault.length_us() is None else fault.at + fault.length_us()
    if fault.kind != "flapping":
        return [(fault.at, until_us)]
    starts = range(fault.at, until_us, fault.down + fault.up)
    return [(at_us, min(until_us, at_us + fault.down)) for at_us in starts]


def _separates(fault, one, other):
    if fault.kind == "partition":
        return (one in fault.groups[0]) != (other in fault.groups[0])
    named = set(fault.selectors())
    return one in named or other in named


def expected_quorum_loss(scenario, end_us):
    """The intervals in which no set of quorum size is up and fully connected, by brute force."""
    ids = [validator.id for validator in scenario.validators]
    quorum = -(-(len(ids) + (len(ids) - 1) // 3 + 1) // 2)
    spans = [(fault, *span) for fault in scenario.faults for span in _spans(fault, end_us)]
    moments = sorted({0, end_us, *(at for span in spans for at in span[1:] if at < end_us)})
    found = []
    for from_us, until_us in pairwise(moments):
        active = [fault for fault, first, last in spans if first <= from_us < last]
        stopped = {
            node
            for fault in active
            if fault.kind in STOPPING and (fault.kind != "isolate" or quorum > 1)
            for node in fault.selectors()
        }
        cuts = [fault for fault in active if fault.kind in CUTTING]
        if not any(
            not any(_separates(fault, *pair) for fault in cuts for pair in combinations(group, 2))
            for group in combinations([id_ for id_ in ids if id_ not in stopped], quorum)
        ):
            found.append((from_us, until_us))
    return _joined(found)


def _joined(spans):
    joined = []
    for from_us, until_us in spans:
        start_us = joined.pop()[0] if joined and joined[-1][1] == from_us else from_us
        joined.append((start_us, until_us))
    return joined


def quorum_loss(seed):
    """(measured, expected) intervals without a quorum."""
    scenario = with_predictable_faults(seed)
    simulation = build(scenario, memoise=True)
    simulation.world.run(scenario.duration, stop=simulation.settled)
    service = simulation.measurement.service.read(simulation.world.now_us, scenario.duration)
    simulation.discard()
    lost = [(it.from_us, it.until_us) for it in service.periods if it.state == "no-quorum"]
    return _joined(lost), expected_quorum_loss(scenario, service.length_us)


def expected_downtime(scenario):
    """The time down of a scenario of ``in_real_days``, minute by minute, from its faults and plan.

    It counts the opening hours without a quorum, with all parties with business cut off, or before
    the central bank could open the day. It leaves out recoveries, which take seconds.
    """
    ids = {validator.id for validator in scenario.validators}
    size, plan = len(ids), plan_of(scenario)
    is_raft = scenario.consensus.protocol == "raft"
    quorum = size // 2 + 1 if is_raft else -(-(size + (size - 1) // 3 + 1) // 2)
    parties = {step.party for step in plan}
    openings = {step.at_us: step.party for step in plan if step.type == "DAY_OPEN"}
    opens, closes = (
        int(text[:2]) * HOUR + int(text[3:]) * MINUTE
        for text in (scenario.calendar.hours or "00:00-24:00").split("-")
    )
    outages = [fault for fault in scenario.faults if fault.is_outage()]
    opener, day_us, down_us = None, -DAY, 0
    for at_us in range(0, scenario.duration, MINUTE):
        if at_us in openings:
            opener, day_us = openings[at_us], at_us
        active = [fault for fault in outages if 0 <= at_us - fault.at < fault.for_]
        stopped = {node for fault in active for node in fault.selectors()}
        cuts = (fault for fault in active if fault.kind in ("isolate", "partition"))
        cut_off = {node for fault in cuts for node in fault.selectors()}
        works = len(ids - stopped) >= quorum and not (len(parties) > 1 and parties <= cut_off)
        if works and opener not in stopped:
            opener = None
        is_open = opens <= at_us - day_us < closes
        is_counted = is_open or not scenario.calendar.hours
        down_us += MINUTE * (is_counted and (not works or (is_open and opener is not None)))
    return down_us


def downtime(seed):
    """(measured, expected) time down of a generated scenario in real days."""
    scenario = in_real_days(seed)
    scenario = replace(scenario, expect=replace(scenario.expect, beside=None))
    return build(scenario, memoise=True).run().metrics["time_down"], expected_downtime(scenario)


def fault_free(seed):
    """The result of a generated scenario without its faults; None if its load is above capacity."""
    scenario = replace(generate(seed, additions=False), faults=())
    if is_overloaded(scenario):
        return None
    consensus = scenario.consensus
    per_hour = consensus.block_max_txs * HOUR // consensus.block_interval
    if any(burst.rate > per_hour for burst in scenario.workload):
        return None
    simulation = build(scenario, memoise=True)
    world = simulation.world

    def is_over():
        return simulation.settled() or world.traffic()[0] > MAX_MESSAGES

    world.run(scenario.duration, stop=is_over)
    if any(use.saturated_us for use in world.resources()):
        return None
    return simulation.finish("interrupted")


def littles_law(seed, count=150):
    """(mean open requests, sampled at the clients; throughput times mean finality, as reported)
    for a generated network under a steady load of one request in about a block time."""
    scenario = replace(generate(seed, additions=False), faults=(), workload=())
    probe = Transfers(rate=3600, start=0, stop=3 * SECOND)
    probed = build(replace(scenario, workload=(probe,), duration=HOUR)).run()
    took_us = max(probed.metrics["finality_max"], scenario.consensus.block_interval)
    steady = Transfers(rate=max(1, HOUR // took_us), start=0, stop=count * took_us)
    scenario = replace(scenario, workload=(steady,), duration=2 * steady.stop)
    simulation = build(scenario, memoise=True)
    world, draws, samples = simulation.world, random.Random(seed), []
    step_us = max(1, steady.stop // 4000)
    for at_us in range(0, steady.stop, step_us):
        world.run(at_us + draws.randrange(step_us))
        nodes = map(world.node, simulation.context.clients)
        samples.append(sum(node.outstanding for node in nodes if isinstance(node, Client)))
    result = simulation.run()
    mean_us = result.measures.finality.mean
    return sum(samples) / len(samples), mean_us and result.metrics["throughput"] * mean_us / HOUR
