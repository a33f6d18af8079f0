"""The selector ``owner:NAME``, which the loader replaces with the ids of an institution's nodes."""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from scenarios.faults import Fault, NodeFault
from scenarios.plan.attackers import client_parties
from scenarios.schema import Scenario, seats

OWNER: Final = "owner:"


def owners(scenario: Scenario) -> dict[str, list[str]]:
    """Map each owner to its validators. A validator without an ``owner`` owns itself."""
    found: dict[str, list[str]] = {}
    for validator in seats(scenario):
        found.setdefault(validator.owner or validator.id, []).append(validator.id)
    return found


def with_owners_resolved(scenario: Scenario) -> Scenario:
    """Let faults on an owner hit its validators, and the clients of the parties with their ids. An
    unknown owner stays, for validation to report."""
    if not any(name.startswith(OWNER) for it in scenario.faults for name in it.selectors()):
        return scenario
    clients = {party: node for node, party in client_parties(scenario).items()}
    nodes_of = {
        OWNER + owner: (*ids, *(clients[it] for it in ids if it in clients))
        for owner, ids in owners(scenario).items()
    }

    def resolved(fault: Fault) -> Fault:
        if not isinstance(fault, NodeFault) or nodes_of.keys().isdisjoint(fault.selectors()):
            return fault
        nodes = (node for name in fault.selectors() for node in nodes_of.get(name, (name,)))
        return replace(fault, node=None, nodes=tuple(dict.fromkeys(nodes)))

    return replace(scenario, faults=tuple(map(resolved, scenario.faults)))
