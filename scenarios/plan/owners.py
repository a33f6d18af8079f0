"""The owners of validators, for expectations, ``seats`` and the selector ``owner:NAME``."""

from __future__ import annotations

from collections.abc import Iterable

from scenarios.derived_facts import followers, seats
from scenarios.faults.membership import AddValidator
from scenarios.market.node_groups import owner_of
from scenarios.plan.newcomers import governance_verbs, newcomers
from scenarios.schema import Scenario, Validator
from scenarios.syntax.conversion import entries


def named_owners(validators: Iterable[Validator]) -> set[str]:
    """The owners that some validator names, as opposed to validators that only own themselves."""
    return {validator.owner for validator in validators if validator.owner}


def owners(scenario: Scenario) -> dict[str, list[str]]:
    """Map each owner to its validators, including the nodes that a fault or a verb admits."""
    added = {fault.node for _, fault in entries("faults", scenario.faults, AddValidator)}
    added |= {verb.admit for verb in governance_verbs(scenario)}
    others = (*followers(scenario), *newcomers(scenario).nodes.values())
    joining = (node for node in others if node.id in added)
    ids_of: dict[str, list[str]] = {}
    for validator in (*seats(scenario), *joining):
        ids_of.setdefault(owner_of(validator), []).append(validator.id)
    return ids_of
