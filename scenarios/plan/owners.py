"""Groups a scenario's validators by their owners, the institutions that run them.

Validators with one owner can fail or collude together; a fault names them as ``owner:NAME``.
"""

from collections.abc import Iterable

from scenarios.derived_facts import full_observers, seats
from scenarios.faults.membership import AddValidator
from scenarios.market.node_groups import owner_of
from scenarios.plan.newcomers import governance_verbs, newcomers
from scenarios.schema import Scenario, Validator
from scenarios.syntax.conversion import entries


def named_owners(validators: Iterable[Validator]) -> set[str]:
    """The owners that validators state. A validator that states none counts as its own owner, and
    is left out here."""
    return {validator.owner for validator in validators if validator.owner}


def owners(scenario: Scenario) -> dict[str, list[str]]:
    """Map each owner to its validators, including the nodes that a fault or a verb admits."""
    added = {fault.node for _, fault in entries("faults", scenario.faults, AddValidator)}
    added |= {verb.admit for verb in governance_verbs(scenario)}
    others = (*full_observers(scenario), *newcomers(scenario).nodes.values())
    joining = (node for node in others if node.id in added)
    ids_of: dict[str, list[str]] = {}
    for validator in (*seats(scenario), *joining):
        ids_of.setdefault(owner_of(validator), []).append(validator.id)
    return ids_of
