"""The entry nodes and standby sites of a scenario's nodes and parties.

An *entry node* (``via``) is a node through which a party sends its transactions, instead of sending
them to all validators. A *standby site* is a second location at which a node or client restarts
after a failure.
"""

from collections.abc import Collection, Iterable, Iterator
from typing import Any, Final

from msgspec.structs import replace

from consensus.types import original_of
from nodes.chain_spec import EntryNodes
from scenarios.derived_facts import ledger_nodes
from scenarios.places.cities import client_cities
from scenarios.schema import ClientSettings, Scenario, Validator
from scenarios.support.short_lists import join_capped
from scenarios.syntax.conversion import entries, is_fully_converted
from scenarios.tables.genesis_spec import PartySpec
from scenarios.tables.standby_spec import Standby
from scenarios.values.client_ids import party_of
from scenarios.verbs.spec import Verb
from scenarios.workload.script import Script, Step
from scenarios.workload.verbs import Verbs

NEAREST: Final = "nearest"


def entry_nodes(scenario: Scenario) -> EntryNodes:
    """The nodes through which each party sends. Under ``nearest``, they are all nodes that keep the
    ledger, and each client sorts them when it starts."""
    default = (scenario.clients and scenario.clients.via) or ()
    if default == NEAREST:
        default = tuple(node.id for node in ledger_nodes(scenario))
    by_party = {party.id: party.via for party in scenario.genesis.parties if party.via is not None}
    return EntryNodes(tuple(default), by_party)


def without_lost_entry_nodes(scenario: Scenario) -> Scenario:
    """Returns the scenario without its references to entry nodes that no longer exist, as after a
    search has removed validators. A party with no entry node left sends to the validators directly.
    A workload step whose own entry node is gone uses its party's."""
    nodes = {node.id for node in ledger_nodes(scenario)}
    clients, parties = scenario.clients, []
    if clients and isinstance(clients.via, tuple):
        clients = replace(clients, via=tuple(node for node in clients.via if node in nodes))
    for party in scenario.genesis.parties:
        via = party.via and tuple(node for node in party.via if node in nodes)
        parties.append(replace(party, via=via))
    genesis = replace(scenario.genesis, parties=(*parties,))
    workloads = tuple(_without_unknown_via(nodes, workload) for workload in scenario.workload)
    return replace(scenario, clients=clients, genesis=genesis, workload=workloads)


def _without_unknown_via(nodes: Collection[str], workload: Any) -> Any:
    """Returns the workload with ``via`` cleared in each step that names a node outside
    ``nodes``."""
    if not isinstance(workload, Script | Verbs):
        return workload
    steps = (
        step if step.via is None or original_of(step.via) in nodes else replace(step, via=None)
        for step in workload.steps
    )
    return replace(workload, steps=tuple(steps))


def party_standbys(scenario: Scenario) -> dict[str, Standby]:
    """Party id -> the standby site of its client: its own, or else that of its validator."""
    standbys = {node.id: node.second_site for node in ledger_nodes(scenario) if node.second_site}
    of_parties = {
        party.id: party.standby for party in scenario.genesis.parties if party.standby is not None
    }
    if not (standbys or of_parties):
        return {}
    # A party shares its validator's standby, unless the party is in that city to begin with.
    cities = client_cities(scenario)
    for party, standby in list(standbys.items()):
        if cities.get(party) == standby.city:
            del standbys[party]
    stated = {**standbys, **of_parties}
    return {party: standby for party, standby in stated.items() if isinstance(standby, Standby)}


def nodes_with_standby(scenario: Scenario, nodes: Iterable[str]) -> tuple[str, ...]:
    """The validators, observers and clients among ``nodes`` that have a standby site."""
    servers = {node.id: node.second_site for node in ledger_nodes(scenario)}
    parties = party_standbys(scenario)
    return tuple(node for node in nodes if servers.get(node, parties.get(party_of(node))))


def stated_standbys(scenario: Scenario) -> Iterator[tuple[str, Validator | PartySpec, Standby]]:
    """Yield (path, node or party, standby) for each well-formed ``standby`` in the scenario."""
    holders: list[tuple[str, Validator | PartySpec]] = [
        *entries("validators", scenario.validators, Validator),
        *entries("observers", scenario.observers, Validator),
        *entries("genesis.parties", scenario.genesis.parties, PartySpec),
    ]
    for path, holder in holders:
        if isinstance(holder.standby, Standby) and is_fully_converted(holder.standby):
            yield f"{path}.standby", holder, holder.standby


def standby_cities(scenario: Scenario) -> list[str]:
    """The cities of all standby sites, without duplicates."""
    return list(dict.fromkeys(standby.city for _, _, standby in stated_standbys(scenario)))


def stated_routes(scenario: Scenario) -> Iterator[tuple[str, object]]:
    """Yield (path, value) for each ``via`` of the scenario's parties and clients."""
    if isinstance(scenario.clients, ClientSettings) and scenario.clients.via is not None:
        yield "clients.via", scenario.clients.via
    for path, party in entries("genesis.parties", scenario.genesis.parties, PartySpec):
        if party.via is not None:
            yield f"{path}.via", party.via


def addressed_steps(scenario: Scenario) -> Iterator[tuple[str, str]]:
    """Yield (path, node) for the ``via`` of each verb and scripted step that has one."""
    for base, workload in entries("workload", scenario.workload, object):
        if isinstance(workload, Script | Verbs):
            for path, step in entries(f"{base}.steps", workload.steps, object):
                if isinstance(step, Step | Verb) and isinstance(step.via, str):
                    yield f"{path}.via", step.via


def site_obstacle(scenario: Scenario) -> str:
    """An error message if the scenario has entry nodes or standby sites, which real processes don't
    support; else ""."""
    paths = [path for path, via in stated_routes(scenario) if via]
    paths += (path for path, _ in addressed_steps(scenario))
    paths += (path for path, _, _ in stated_standbys(scenario))
    if not paths:
        return ""
    return (
        "entry nodes and standby sites exist only in a simulation; to use real processes, "
        f"remove {join_capped(paths)}"
    )
