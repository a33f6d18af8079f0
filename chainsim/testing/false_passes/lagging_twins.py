"""Decides for which twins a test's ``settle()`` waits.

A *twin* is a second copy of a validator, with the same key. Both copies count as Byzantine, so the
checks expect nothing of them. But each runs honest code, and a test that has named them reads their
chains after ``settle()`` as it reads any other.
"""

from chainsim.runs.build import Simulation
from chainsim.simulation import status
from chainsim.simulation.faults.impairments import blocks_all_messages, withholds_always
from chainsim.simulation.host import SimHost
from chainsim.simulation.links import LinkRule
from chainsim.simulation.world import World
from nodes.validator import Validator


def is_any_twin_behind(simulation: Simulation) -> bool:
    """Whether a named twin or its validator lacks a block that no fault keeps from it."""
    world = simulation.world
    for twin in world.faults.twins.named():
        if twin.window is None:
            continue
        for copy in (world.network.hosts[twin.signs_as], twin):
            if _follows_chain(world, copy) and _awaits_block(simulation, copy):
                return True
    return False


def _follows_chain(world: World, copy: SimHost) -> bool:
    """Whether a copy is a running member, which no other Byzantine behaviour steers."""
    node, committee = copy.node, world.committee()
    if not isinstance(node, Validator) or node.halted or copy.paused:
        return False
    if any(copy.instance in window.wrappers for window in world.faults.active):
        return False
    return committee is None or copy.signs_as in committee


def _awaits_block(simulation: Simulation, copy: SimHost) -> bool:
    """Whether honest validators have a block that ``copy`` can still get from them."""
    world = simulation.world
    sources = [
        _rules_between(copy, peer)
        for peer in world.validators
        if peer.up and not peer.paused and not world.faults.is_hostile(peer)
        if status.is_ahead(world, peer, copy)
    ]
    linked = [rules for rules in sources if not any(map(blocks_all_messages, rules))]
    if not linked:
        return False
    simulation.suite.catch_up()
    cluster = simulation.suite.cluster
    clear = [rules for rules in linked if not any(map(_may_deny, rules))]
    if len(clear) >= cluster.connectivity.committee.weak_quorum:
        return True
    # Too few peers vouch for the block, or rules stop some of their messages. The copy may follow
    # all the same, so it gets the time that a repair takes.
    since_us = max(cluster.block_us.get(cluster.top, 0), cluster.last_fault_us)
    return world.now_us - since_us <= cluster.bounds.repair_us


def _rules_between(one: SimHost, other: SimHost) -> tuple[LinkRule, ...]:
    return (*one.rules.get(other.instance, ()), *other.rules.get(one.instance, ()))


def _may_deny(rule: LinkRule) -> bool:
    """Whether a fault's rule may keep a needed message off a link for as long as it is active."""
    return rule.flapping is not None or withholds_always(rule)
