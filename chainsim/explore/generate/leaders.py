"""Draws ``consensus.leaders``, the list of the validators that may lead, for a random search.

It also keeps a scenario's own list valid when the search drops nodes.
"""

from typing import Final

from msgspec.structs import replace

from consensus.declaring.lookup import PROTOCOLS
from consensus.types import max_faulty
from scenarios.derived_facts import protocol_declaration
from scenarios.loading.cross_field_rules.leaders import leader_problems
from scenarios.market.committee import listed_leaders
from scenarios.market.genesis_merge import merged_genesis
from scenarios.plan.newcomers import all_ledger_nodes
from scenarios.schema import Scenario
from scenarios.support.rng import Stream

LIST_CHANCE: Final = 150_000
"""Probability (ppm) that a seed lets only some validators lead."""


def is_variant(scenario: Scenario) -> bool:
    """Whether the scenario's protocol is a user's variant of PBFT or QBFT."""
    is_built_in = scenario.consensus.protocol in PROTOCOLS
    return not is_built_in and protocol_declaration(scenario).speaks_pbft_or_qbft


def why_no_list(base: Scenario) -> str:
    """The reason why a search draws no list of leaders for ``base``; empty if it may draw one."""
    consensus = base.consensus
    if consensus.protocol not in ("pbft", "qbft") and not is_variant(base):
        return "the protocol chooses its leaders in its own code"
    if consensus.leaders:
        return "the scenario has its own list"
    if not base.explore:
        return "the scenario has no [explore] table"
    if base.faults or base.expect.within or base.expect.checks:
        return "the scenario's faults, time limit or checks may rely on its leaders"
    if consensus.qbft:
        return "the scenario's QBFT options may imitate Besu, which has no such list"
    if is_variant(base) and with_usable_leaders(base, (base.validators[-1].id,)) is base:
        return "the protocol's DECLARATION.leader doesn't choose among committee.leaders"
    return ""


def with_drawn_leaders(scenario: Scenario) -> Scenario:
    """In some seeds, let only some validators lead, in a random order."""
    stream, consensus = Stream(scenario.seed, "explore/leaders"), scenario.consensus
    ids = [validator.id for validator in scenario.validators]
    if consensus.leaders or len(ids) < 2 or not stream.chance(LIST_CHANCE):
        return scenario
    # With more than f leaders, one stays honest whichever validators other draws make Byzantine.
    count = stream.between(
        max_faulty(len(ids), protocol_declaration(scenario).fault_bound) + 1, len(ids) - 1
    )
    return with_usable_leaders(scenario, tuple(stream.sample(ids, count)))


def with_usable_leaders(scenario: Scenario, leaders: tuple[str, ...]) -> Scenario:
    """The scenario with this list of leaders, or ``scenario`` itself if its protocol can't follow
    the list, as when a variant's own order of leaders ignores it."""
    listing = with_leaders(scenario, leaders)
    return scenario if any(leader_problems(listing)) else listing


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
