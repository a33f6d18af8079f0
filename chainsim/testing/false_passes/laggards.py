"""Decides for which lagging nodes a test's ``settle()`` and ``check()`` need not wait.

A *laggard* lacks a block that others have, and its *sources* are the validators that could send it.
A *rule* is a fault that drops or holds selected messages. A filter doesn't tell which messages it
will meet, so a rule excuses a laggard only by what it has really withheld.
"""

from collections.abc import Iterator
from typing import Final, NamedTuple

from chainsim.runs.build import Simulation
from chainsim.simulation import status
from chainsim.simulation.links import LinkRule
from consensus.messages import CertifiedBatch, FetchState, State, StateProof, Status
from consensus.types import NodeId
from scenarios.faults.primitives import PICKED
from scenarios.support.rng import PPM

_QUESTIONS: Final = (Status.TYPE, FetchState.TYPE)
"""The messages with which a laggard asks for help under PBFT and QBFT."""
_STATE_ANSWERS: Final = (StateProof.TYPE, State.TYPE)
"""The answers with which it skips blocks, instead of fetching the next one."""


class Laggard(NamedTuple):
    """A validator at ``height`` that has made no progress since ``since_us``."""

    node: NodeId
    height: int
    since_us: int


def is_settled(simulation: Simulation) -> bool:
    """Whether the network has no work left that its faults allow."""
    world = simulation.world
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
    laggard = _laggard(simulation, node)
    if laggard is None or not simulation.suite.cluster.connectivity.reach.pattern.family:
        # For an observer or a user's protocol, any message may have been the one that it needed.
        peers = (host.id for host in simulation.world.validators)
        return any(_withheld_between(simulation, node, peer) for peer in peers)
    sources = _sources(simulation, laggard)
    return bool(sources) and all(_is_denied(simulation, laggard, peer) for peer in sources)


def lacks_excuse(simulation: Simulation, node: NodeId, patience_us: int) -> bool:
    """Whether ``node`` has been stuck for ``patience_us``, although only rules and crashes are
    active, and no rule has withheld anything that it needed. The liveness check misses that if a
    rule merely names a type of message that serves to catch up."""
    world, laggard = simulation.world, _laggard(simulation, node)
    if laggard is None or world.now_us - laggard.since_us < patience_us:
        return False
    windows = [span for span in world.faults.active if span.planned.kind != "crash"]
    rules = [rule for span in windows for _, rule in span.rules]
    if not windows or len(rules) < len(windows) or not all(map(_withholds_always, rules)):
        return False
    sources = _sources(simulation, laggard)
    return bool(sources) and not any(_is_denied(simulation, laggard, peer) for peer in sources)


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


def _is_denied(simulation: Simulation, laggard: Laggard, source: NodeId) -> bool:
    """Whether a rule has withheld the laggard's question to ``source``, or its answer."""
    node, family = laggard.node, simulation.suite.cluster.connectivity.reach.pattern.family
    # On an ordered link, all messages wait behind a withheld one.
    if simulation.world.network.ORDERED or family not in ("pbft", "qbft"):
        return _withheld_between(simulation, node, source)
    for type_, _, at_us in _withheld(simulation, node, source):
        if type_ in _QUESTIONS and at_us >= laggard.since_us:
            return True
    for type_, sequence, at_us in _withheld(simulation, source, node):
        is_next_block = (type_, sequence) == (CertifiedBatch.TYPE, laggard.height + 1)
        if is_next_block or (type_ in _STATE_ANSWERS and at_us >= laggard.since_us):
            return True
    return False


def _withheld_between(simulation: Simulation, one: NodeId, other: NodeId) -> bool:
    return any(_withheld(simulation, one, other)) or any(_withheld(simulation, other, one))


def _withheld(
    simulation: Simulation, sender: NodeId, receiver: NodeId
) -> Iterator[tuple[str, int, int]]:
    """Yield the type, sequence number and time of the messages that the active rules have withheld
    on a link. A rule that lets a repetition through doesn't count."""
    network = simulation.world.network
    origin, target = network.hosts[sender], network.hosts[receiver]
    for rule in origin.rules.get(target.instance, ()):
        blocks_link = network.ORDERED and rule.holding is not None
        if rule.mangler and rule.mangler.selections and (blocks_link or _withholds_always(rule)):
            selected = rule.mangler.selections.get((origin.instance, target.instance), {})
            for (type_, sequence), at_us in selected.items():
                yield type_, sequence, at_us


def _withholds_always(rule: LinkRule) -> bool:
    """Whether a rule drops, holds or damages all that its filter selects, and not just one message
    or a random share."""
    if rule.mangler is None:
        return False
    action = rule.mangler.action
    withholds = action.drop or action.field is not None or rule.holding is not None
    return withholds and action.ppm == PPM and action.nth in (None, PICKED)
