"""Validates a scenario's entry nodes (``via``) and standby sites (``standby``).

An *entry node* is the node through which a party sends its transactions. A *standby site* is
another city in which a node or party restarts after an outage.
"""

from collections.abc import Iterator

from scenarios.derived_facts import ledger_nodes, light_observers
from scenarios.errors import ScenarioError, quoted, unknown
from scenarios.loading.cross_field_rules.twins import missing_twin_problem, twins_of
from scenarios.places.cities import client_cities
from scenarios.places.sites import NEAREST, addressed_steps, stated_routes, stated_standbys
from scenarios.plan.newcomers import all_ledger_nodes, newcomers
from scenarios.schema import Observer, Scenario, Validator
from scenarios.syntax.conversion import entries
from scenarios.syntax.shorthands import city_key


def entry_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    """Report entry nodes that don't exist, keep no ledger or are listed twice."""
    nodes = [node.id for node in ledger_nodes(scenario)]
    for path, via in stated_routes(scenario):
        if not isinstance(via, tuple):
            continue
        seen = set()
        for place, name in entries(path, via, str):
            if name == NEAREST and name not in nodes:
                remedy = f'write clients.via = "{NEAREST}", without brackets'
                problem = f"{quoted(name)} is a keyword, and can't be part of a list of nodes"
                yield ScenarioError(place, f"{problem}; {remedy}")
            elif name in seen:
                yield ScenarioError(place, f"{quoted(name)} is listed twice; remove one")
            elif name not in nodes and name in newcomers(scenario).nodes:
                problem = f"{quoted(name)} joins during the run, so only a step can name it"
                yield ScenarioError(place, f"{problem}; name a node that runs from the start")
            else:
                yield from entry_node_problems(scenario, place, name)
            seen.add(name)
    for path, name in addressed_steps(scenario):
        yield from via_problems(scenario, path, name)


def via_problems(scenario: Scenario, path: str, name: str) -> Iterator[ScenarioError]:
    """Report a name that can't be the entry node of a step. It may be a validator's twin."""
    if name in twins_of(scenario):
        return
    if problem := missing_twin_problem(scenario, name):
        yield ScenarioError(path, problem)
    else:
        yield from entry_node_problems(scenario, path, name)


def entry_node_problems(scenario: Scenario, path: str, name: str) -> Iterator[ScenarioError]:
    """Report a name that can't be an entry node."""
    nodes = [node.id for node in all_ledger_nodes(scenario)]
    if name in nodes:
        return
    if name in [node.id for node in light_observers(scenario)]:
        problem = f"{quoted(name)} is a light observer, which keeps no ledger"
        yield ScenarioError(path, f"{problem}; name a validator or a full observer")
    else:
        yield from unknown(path, "validator or full observer", name, nodes)


def standby_problems(scenario: Scenario, *, has_clients: bool) -> Iterator[ScenarioError]:
    """Report standby sites that could never take over. ``has_clients`` says that the genesis is
    valid, so that the parties' cities are known."""
    for path, holder, standby in stated_standbys(scenario):
        if not standby.after:
            yield ScenarioError(f"{path}.after", 'expected a duration above zero, like "15m"')
        if isinstance(holder, Observer) and holder.light is True:
            problem = "a light observer stores no data from which a standby site could resume"
            yield ScenarioError(path, f"{problem}; remove the field `standby`")
            continue
        home = holder.city
        if has_clients and not isinstance(holder, Validator):
            home = client_cities(scenario).get(holder.id)
        if isinstance(home, str) and city_key(home) == city_key(standby.city):
            problem = f"{holder.id} is in {home} already"
            yield ScenarioError(f"{path}.city", f"{problem}; name another city for its standby")
