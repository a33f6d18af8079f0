"""Who owns a validator, for expectations, ``seats`` and the selector ``owner:NAME``. The loader
replaces that selector, and ``all:validators``, with the ids of their nodes."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from msgspec.structs import replace

from scenarios.faults import Fault, NodeFault
from scenarios.faults.membership import AddValidator
from scenarios.plan.attackers import client_parties
from scenarios.schema import Scenario, Validator, followers, seats
from scenarios.syntax.conversion import entries

OWNER: Final = "owner:"
ALL_VALIDATORS: Final = "all:validators"


def owner_of(validator: Validator) -> str:
    """A validator without an ``owner`` is its own, and so also owns those that name its id."""
    return validator.owner or validator.id


def named_owners(validators: Iterable[Validator]) -> set[str]:
    """The owners that some validator names, as opposed to validators that only own themselves."""
    return {validator.owner for validator in validators if validator.owner}


def owners(scenario: Scenario) -> dict[str, list[str]]:
    """Map each owner to its validators, including the observers that a fault makes validators."""
    added = {fault.node for _, fault in entries("faults", scenario.faults, AddValidator)}
    joining = (observer for observer in followers(scenario) if observer.id in added)
    ids_of: dict[str, list[str]] = {}
    for validator in (*seats(scenario), *joining):
        ids_of.setdefault(owner_of(validator), []).append(validator.id)
    return ids_of


def with_owners_resolved(scenario: Scenario) -> Scenario:
    """Let faults on an owner hit its validators, and the clients of the parties with their ids. An
    unknown owner stays, for validation to report. ``all:validators`` spares all clients."""
    selectors = (name for fault in scenario.faults for name in fault.selectors())
    if not any(name.startswith((OWNER, ALL_VALIDATORS)) for name in selectors):
        return scenario
    clients = {party: node for node, party in client_parties(scenario).items()}
    nodes_of = {
        OWNER + owner: (*ids, *(clients[it] for it in ids if it in clients))
        for owner, ids in owners(scenario).items()
    }
    nodes_of[ALL_VALIDATORS] = tuple(id_ for ids in owners(scenario).values() for id_ in ids)

    def resolved(fault: Fault) -> Fault:
        if not isinstance(fault, NodeFault) or nodes_of.keys().isdisjoint(fault.selectors()):
            return fault
        nodes = (node for name in fault.selectors() for node in nodes_of.get(name, (name,)))
        return replace(fault, node=None, nodes=tuple(dict.fromkeys(nodes)))

    return replace(scenario, faults=tuple(map(resolved, scenario.faults)))
