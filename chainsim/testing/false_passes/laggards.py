"""Decides for which lagging nodes a test's ``settle()`` and ``check()`` need not wait.

A *laggard* lacks a block that others have, and its *sources* are the validators that could send it.
A *rule* is a fault that drops or holds selected messages. It excuses a laggard as it does in the
liveness check (``chainsim/checks/liveness/withheld.py``).
"""

from collections.abc import Iterator

from chainsim.checks.liveness.withheld import Laggard, is_denied
from chainsim.runs.build import Simulation
from chainsim.simulation import status
from chainsim.simulation.faults.impairments import withheld_messages, withholds_always
from chainsim.testing.false_passes.lagging_twins import is_any_twin_behind
from consensus.types import NodeId


def is_settled(simulation: Simulation) -> bool:
    """Whether the network has no work left that its faults allow."""
    world = simulation.world
    if world.network.twins and is_any_twin_behind(simulation):
        return False
    if world.settled():
        return True
    # Looking at the links takes time, so first rule out open requests and coming faults.
    if not (world.faults.active and status.settled(world, without=world.network.hosts)):
        return False
    simulation.suite.catch_up()
    return status.settled(world, without={*_cut_off(simulation), *_stranded(simulation)})


def _cut_off(simulation: Simulation) -> Iterator[NodeId]:
    """Yield the nodes that can hear none of the validators that decide blocks. One that is ahead of
    those still counts, because they have yet to decide its blocks too."""
    cluster = simulation.suite.cluster
    reach = cluster.connectivity.reach
    group = reach.voters or reach.largest_group
    top = max((cluster.validators[member].height for member in group), default=0)
    for host in simulation.world.hosts[1:]:
        is_ahead = host.id in cluster.validators and cluster.validators[host.id].height > top
        if not is_ahead and all((member, host.id) in reach.dead for member in group):
            yield host.id


def _stranded(simulation: Simulation) -> Iterator[NodeId]:
    """Yield the nodes that still get some messages, but that faults keep from catching up. Such a
    node may follow the chain all the same, so it first gets the time that a repair takes."""
    cluster, world = simulation.suite.cluster, simulation.world
    waiting = {node: since_us for node, _, since_us in cluster.laggards()}
    for host in world.hosts[1:]:
        if host.kind == "observer":
            waiting[host.id] = cluster.block_us.get(cluster.top, 0)
    for node, since_us in waiting.items():
        if world.now_us - max(since_us, cluster.last_fault_us) <= cluster.bounds.repair_us:
            continue
        if not cluster.connectivity.is_reachable(node) or is_denied_by_rules(simulation, node):
            yield node


def is_denied_by_rules(simulation: Simulation, node: NodeId) -> bool:
    """Whether active rules have withheld what ``node`` needs to catch up, from every source that it
    is linked to."""
    world, laggard = simulation.world, _laggard(simulation, node)
    if laggard is None or not simulation.suite.cluster.connectivity.reach.pattern.family:
        # For an observer or a user's protocol, any message may have been the one that it needed.
        withheld = withheld_messages(world, world.faults.active)
        peers = (host.id for host in world.validators)
        return any((node, peer) in withheld or (peer, node) in withheld for peer in peers)
    denials = _denials(simulation, laggard)
    return bool(denials) and all(denials)


def lacks_excuse(simulation: Simulation, node: NodeId, patience_us: int) -> bool:
    """Whether ``node`` has been stuck for ``patience_us``, although only rules and crashes are
    active, and no rule has withheld anything that it needed. The liveness check misses that under
    a protocol such as Raft, of which it requires nothing while a rule impairs the links."""
    world, laggard = simulation.world, _laggard(simulation, node)
    if laggard is None or world.now_us - laggard.since_us < patience_us:
        return False
    windows = [span for span in world.faults.active if span.planned.kind != "crash"]
    rules = [rule for span in windows for _, rule in span.rules]
    if not windows or len(rules) < len(windows) or not all(map(withholds_always, rules)):
        return False
    denials = _denials(simulation, laggard)
    return bool(denials) and not any(denials)


def _denials(simulation: Simulation, laggard: Laggard) -> list[bool]:
    """For each of the laggard's sources, whether rules keep that one from helping."""
    world, context = simulation.world, simulation.suite.cluster.context
    withheld = withheld_messages(world, world.faults.active)
    return [is_denied(context, withheld, laggard, peer) for peer in _sources(simulation, laggard)]


def _laggard(simulation: Simulation, node: NodeId) -> Laggard | None:
    laggards = simulation.suite.cluster.laggards()
    return next((Laggard(*laggard) for laggard in laggards if laggard[0] == node), None)


def _sources(simulation: Simulation, laggard: Laggard) -> list[NodeId]:
    """The running honest members that have the laggard's next block, and no cut link to it."""
    cluster = simulation.suite.cluster
    connectivity = cluster.connectivity
    peers = connectivity.reach.alive
    if connectivity.reach.pattern.family == "raft":  # only the leader sends entries
        peers = [peer for peer in peers if peer == simulation.world.primary().id]
    return [
        peer
        for peer in peers
        if peer in cluster.context.honest
        and cluster.validators[peer].height > laggard.height
        and not connectivity.is_cut(laggard.node, peer)
    ]
