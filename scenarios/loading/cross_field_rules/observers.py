"""Validates a scenario's ``[[observers]]``, the nodes that follow the chain without voting.

A *light* observer keeps no ledger, and verifies only the balances in its ``watch`` list.
"""

from collections.abc import Iterator

from nodes.ledger.genesis import Genesis
from scenarios.errors import ScenarioError, unknown
from scenarios.loading.cross_field_rules.expect import account_names
from scenarios.market.genesis_merge import merged_genesis
from scenarios.plan.context import planned_names
from scenarios.schema import Observer, Scenario
from scenarios.syntax.conversion import entries


def observer_problems(scenario: Scenario, genesis: Genesis | None) -> Iterator[ScenarioError]:
    """Report invalid ``watch`` lists, and light observers that share an id with a party."""
    known: set[str] = set()
    parties: list[str] = []
    if genesis is not None and scenario.observers:
        parties = [party.id for party in merged_genesis(scenario).parties]
        known = account_names(scenario, planned_names(scenario, genesis))
    for path, observer in entries("observers", scenario.observers, Observer):
        if observer.light is not True:
            if observer.watch:
                message = "the field `watch` applies only to light observers"
                yield ScenarioError(f"{path}.watch", f"{message}; add light = true")
            continue
        if observer.id in parties:
            message = f'a party is called "{observer.id}" already'
            yield ScenarioError(f"{path}.id", f"{message}; give the observer a name of its own")
        for place, name in entries(f"{path}.watch", observer.watch, str):
            if known:
                yield from unknown(place, "account or party", name, known)
