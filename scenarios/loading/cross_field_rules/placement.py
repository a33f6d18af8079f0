"""Checks that a fault of a whole city, such as ``node = "city:Lahore"``, hits the intended nodes.

A node or party without a stated city, or with a misspelled one, would be hit or spared by accident.
In version 4 and later of the scenario format (``schema = 4``, which sets ``stated_cities``), a
missing city is an error. Older scenarios get default cities, with a warning.
"""

from __future__ import annotations

from collections.abc import Iterator

from scenarios.derived_facts import ledger_nodes, seats
from scenarios.errors import ScenarioError, quoted
from scenarios.loading.cross_field_rules.similar_names import similar_pairs
from scenarios.places.cities import client_cities, investor_cities, node_cities, party_cities
from scenarios.plan.attackers import hostile_parties
from scenarios.plan.clients import fault_selectors, sending_parties
from scenarios.plan.newcomers import newcomers
from scenarios.plan.submissions import plan_of
from scenarios.schema import Scenario
from scenarios.support.short_lists import join_capped
from scenarios.syntax.conversion import is_fully_converted
from scenarios.syntax.shorthands import DEFAULT_NODE_CITY, city_key

_NODE_REMEDY = 'give each a city, like city = "NAME", or place all validators with cities = [...]'
_PARTY_REMEDY = (
    'give each a city, like city = "NAME", in genesis.parties or genesis.crowds, or fill in its '
    'cell in the column "City" of the file of balances'
)


def occupied_cities(scenario: Scenario) -> list[str]:
    """The cities that a fault may name."""
    if scenario.meanings.stated_cities:
        placed = [*node_cities(scenario).values(), *party_cities(scenario).values()]
        placed += (party.city for party in newcomers(scenario).parties.values())
        return list(dict.fromkeys(filter(None, placed)))
    # Clients' cities count only if the validators are spread out. If all are in one city, the user
    # has probably forgotten to place them.
    cities = dict.fromkeys(node.city for node in seats(scenario))
    if len(cities) > 1:
        cities |= dict.fromkeys(client_cities(scenario).values())
    return list(filter(is_fully_converted, cities))


def city_fault_obstacles(scenario: Scenario) -> Iterator[str]:
    """Yield the reasons why no fault of an otherwise valid scenario can select a city."""
    if not scenario.meanings.stated_cities:
        return
    nodes = unplaced_nodes(scenario)
    if nodes:
        yield f"these nodes have no city: {join_capped(nodes)}; {_NODE_REMEDY}"
    # Don't report a node's party as well: it will inherit the city that the node gets.
    if parties := [party for party in _unplaced_senders(scenario) if party not in nodes]:
        yield (
            f"these active parties have no city: {join_capped(parties)}; {_party_remedy(scenario)}"
        )


def placement_problems(scenario: Scenario) -> Iterator[ScenarioError]:
    """Report, at the first fault that selects a city, the nodes and parties that have no city."""
    if path := _first_city_fault(scenario):
        for reason in city_fault_obstacles(scenario):
            yield ScenarioError(path, f"can't select a city, because {reason}", only_new_runs=True)


def city_warnings(scenario: Scenario) -> Iterator[str]:
    """Yield warnings that a fault of a city may hit other nodes than the user expects."""
    if not _first_city_fault(scenario):
        return
    yield from _similar_city_warnings(scenario)
    if not scenario.meanings.stated_cities:
        yield from _assumed_city_warnings(scenario)


def _similar_city_warnings(scenario: Scenario) -> Iterator[str]:
    """Warn of cities whose names are so alike that one may be a misspelling of the other."""
    # Names that differ only in case or the like share a ``city_key``, and have their own warning.
    cities = {city_key(city): city for city in occupied_cities(scenario)}
    pairs = [f"{quoted(one)} and {quoted(other)}" for one, other in similar_pairs(cities.values())]
    if pairs:
        yield (
            "similar names count as different cities, so a fault of one spares the other: "
            f"{join_capped(pairs)}; if they are one city, use one spelling"
        )


def _assumed_city_warnings(scenario: Scenario) -> Iterator[str]:
    """Yield a warning for each city that is assumed or ambiguous in a scenario before schema 4."""
    nodes = unplaced_nodes(scenario)
    if nodes:
        yield _default_city_message(nodes, DEFAULT_NODE_CITY, _NODE_REMEDY)
    clients = investor_cities(scenario) | client_cities(scenario)
    by_city: dict[str, list[str]] = {}
    for party in _unplaced_senders(scenario):
        if party not in nodes:
            by_city.setdefault(clients[party], []).append(party)
    for city, parties in by_city.items():
        yield _default_city_message(parties, city, _party_remedy(scenario))
    with_stated_city = {party.id for party in scenario.genesis.parties if party.city}
    for party, city in node_cities(scenario).items():
        if party not in with_stated_city and city_key(clients.get(party, city)) != city_key(city):
            yield (
                f"by genesis.include, the party {party} is in {clients[party]}, but its validator "
                f"is in {city}; state the party's city, or set schema = 4"
            )
    # ``placement_warnings`` reports the spellings that differ among the nodes.
    of_nodes = [node.city for node in ledger_nodes(scenario)]
    spelled = {city_key(city): city for city in of_nodes}
    for city in dict.fromkeys(clients.values()):
        first = spelled.setdefault(city_key(city), city)
        if city != first and city not in of_nodes:
            yield (
                f"{quoted(first)} and {quoted(city)} count as two cities, so a fault of one spares "
                "the other; use one spelling, or set schema = 4"
            )


def unplaced_nodes(scenario: Scenario) -> list[str]:
    """The validators and full observers that have no city of their own."""
    return [node.id for node in ledger_nodes(scenario) if node.city is DEFAULT_NODE_CITY]


def _unplaced_senders(scenario: Scenario) -> list[str]:
    unplaced = [party for party, city in party_cities(scenario).items() if not city]
    if not unplaced:
        return []  # Avoid building the plan, which takes seconds for a large market.
    senders = {*sending_parties(scenario, plan_of(scenario)), *hostile_parties(scenario)}
    return [party for party in unplaced if party in senders]


def _party_remedy(scenario: Scenario) -> str:
    if any(party.city for party in scenario.genesis.parties):
        return _PARTY_REMEDY
    # No party has a city, so the file of balances may have a column "City" that is not being read.
    return f'{_PARTY_REMEDY}; if it is filled in, set meanings = {{ City = "city" }}'


def _first_city_fault(scenario: Scenario) -> str:
    """The path of the first field that selects a city; empty if none does."""
    return next((path for path, name in fault_selectors(scenario) if name.startswith("city:")), "")


def _default_city_message(ids: list[str], city: str, remedy: str) -> str:
    return (
        f"a fault selects a city, and these are in {city} only by default: {join_capped(ids)}; "
        f"{remedy}"
    )
