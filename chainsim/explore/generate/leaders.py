"""Draws ``consensus.leaders``, the list of the validators that may lead, for a random search.

It also keeps a scenario's own list valid when the search drops nodes.
"""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from consensus.types import max_faulty
from scenarios.derived_facts import protocol_declaration
from scenarios.market.committee import listed_leaders
from scenarios.market.genesis_merge import merged_genesis
from scenarios.plan.newcomers import all_ledger_nodes
from scenarios.schema import Scenario
from scenarios.support.rng import Stream

LIST_CHANCE: Final = 150_000
"""Probability (ppm) that a seed lets only some validators lead."""


def with_drawn_leaders(scenario: Scenario) -> Scenario:
    """In some seeds, let only some validators lead, in a random order."""
    stream, consensus = Stream(scenario.seed, "explore/leaders"), scenario.consensus
    ids = [validator.id for validator in scenario.validators]
    # A user's protocol or check may compute the leader itself, which is correct only without a
    # list.
    has_own_code = consensus.protocol not in ("pbft", "qbft") or scenario.expect.checks
    if has_own_code or consensus.leaders or len(ids) < 2 or not stream.chance(LIST_CHANCE):
        return scenario
    # With more than f leaders, one stays honest whichever validators other draws make Byzantine.
    count = stream.between(
        max_faulty(len(ids), protocol_declaration(scenario).fault_bound) + 1, len(ids) - 1
    )
    return with_leaders(scenario, tuple(stream.sample(ids, count)))


def without_lost_leaders(scenario: Scenario) -> Scenario:
    """The scenario without the listed leaders that are no longer among its nodes and parties."""
    if not scenario.consensus.leaders:
        return scenario
    known = {node.id for node in all_ledger_nodes(scenario)}
    known |= {party.id for party in merged_genesis(scenario).parties}
    return with_leaders(scenario, tuple(id_ for id_ in listed_leaders(scenario) if id_ in known))


def with_leaders(scenario: Scenario, leaders: tuple[str, ...]) -> Scenario:
    """The scenario with another list of leaders, or with none if ``leaders`` is empty."""
    return replace(scenario, consensus=replace(scenario.consensus, leaders=leaders or None))
