"""Finds the *newcomers*: parties and nodes that join during a run, by the scenario's actions
(*verbs*) ``onboard`` and ``admit``.

The start of a run must not depend on its newcomers. A user can then type such a verb into a running
network without changing the past, and the saved scenario replays the same run.

Other modules follow these conventions for newcomers:

- A former validator restarts with a new key.
- A new firm's client is called ``NAME.desk``, so that ``NAME`` stays free for a node of that firm.
- In a ``partition``, a new node and its client are on the side of the validators that no group
  lists.
- A fault that picks its nodes with ``random:`` never picks a newcomer.
"""

from collections.abc import Iterable, Iterator
from operator import attrgetter
from typing import Final, NamedTuple, cast

from msgspec.structs import replace

from scenarios.derived_facts import ledger_nodes, seats
from scenarios.market.genesis_merge import merged_genesis
from scenarios.places.cities import client_cities, default_city, latency_cities, party_cities
from scenarios.schema import Scenario, Validator
from scenarios.syntax.conversion import entries, is_fully_converted
from scenarios.syntax.shorthands import city_key
from scenarios.tables.genesis_spec import PARTY_ROLES, plain_role
from scenarios.tables.table import ROLES, Role
from scenarios.verbs.spec import Verb
from scenarios.verbs.table import GOVERNANCE
from scenarios.workload.verbs import Verbs

_subjects: Final = attrgetter(*GOVERNANCE)
"""Returns a verb's fields for governance, such as ``admit``; each names a party or is None."""


class Newcomer(NamedTuple):
    """A party that a verb registers."""

    role: str
    """The role that ``onboard`` gives in ``as``, or ``validator`` if only ``admit`` names it."""
    city: str
    is_in_city: bool
    """False if the city's faults spare the party; see ``cityless_parties``."""
    """The city of its client."""


class Entrants(NamedTuple):
    """The newcomers of a scenario, by id."""

    parties: dict[str, Newcomer]
    nodes: dict[str, Validator]
    """The nodes that ``admit`` starts. Their parties may be new, or exist since genesis."""


def governance_verbs(scenario: Scenario) -> Iterator[Verb]:
    """Yield the verbs that change parties, licences or validators. The scenario may not be valid
    yet, so skip those that failed to parse."""
    for _, workload in entries("workload", scenario.workload, Verbs):
        for _, verb in entries("steps", workload.steps, Verb):
            if any(_subjects(verb)) and is_fully_converted(verb):
                yield verb


def newcomers(scenario: Scenario) -> Entrants:
    """Returns the newcomers, each as the first verb about it describes it.

    If that verb gives no ``city``, an investor is placed in its custodian's city. A node is placed
    in its party's city, or else in that of the first validator."""
    entrants = Entrants({}, {})
    verbs = [verb for verb in governance_verbs(scenario) if verb.onboard or verb.admit]
    if not verbs or not seats(scenario) or not is_fully_converted(scenario.validators):
        return entrants
    first_nodes = {node.id: node.city for node in ledger_nodes(scenario)}
    known = {party.id: party for party in merged_genesis(scenario).parties}
    cities = first_nodes | client_cities(scenario)
    in_use = filter(is_fully_converted, (*cities.values(), *latency_cities(scenario)))
    spellings = {city_key(city): city for city in in_use}
    placed = {party: city for party, city in party_cities(scenario).items() if city}
    # Onboardings come first, since an `admit` takes over its party's role and city.
    for verb in sorted(verbs, key=lambda verb: verb.onboard is None):
        id_ = verb.onboard or str(verb.admit)
        stated = verb.city and spellings.get(city_key(verb.city), verb.city)
        if id_ not in cities:
            role = (verb.as_ or "investor") if verb.onboard else "validator"
            inherited = cities.get(verb.by or "") if role == "investor" else None
            cities[id_] = stated or inherited or default_city(scenario)
            has_city = bool(stated or (inherited and verb.by in placed))
            entrants.parties[id_] = Newcomer(role, cities[id_], has_city or not scenario.implied)
            if stated:
                placed[id_] = stated
        if verb.admit and id_ not in first_nodes and id_ not in entrants.nodes:
            party = known.get(id_)
            entrants.nodes[id_] = Validator(
                id=id_,
                name=(party.name if party else None) or "",
                role=_node_role(party.role if party else entrants.parties[id_].role),
                city=stated or placed.get(id_) or scenario.validators[0].city,
            )
    return entrants


def _node_role(party_role: str | None) -> Role:
    word = plain_role(PARTY_ROLES.get(party_role or "", "validator"))
    return cast(Role, word) if word in ROLES else "other"


def all_ledger_nodes(scenario: Scenario) -> list[Validator]:
    """The nodes that keep a ledger from the start, and then those that ``admit`` starts."""
    return [*ledger_nodes(scenario), *newcomers(scenario).nodes.values()]


def nodes_of(scenario: Scenario, ids: Iterable[str]) -> list[Validator]:
    """The nodes with these ids. One that the scenario never admits, as on a network of real nodes,
    has its party's role and city."""
    nodes = {node.id: node for node in all_ledger_nodes(scenario)}
    roles = {party.id: party.role for party in merged_genesis(scenario).parties}
    cities = party_cities(scenario)
    return [
        nodes.get(id_)
        or Validator(id=id_, role=_node_role(roles.get(id_)), city=cities.get(id_) or "")
        for id_ in ids
    ]


def without_business(scenario: Scenario) -> Scenario:
    """Returns the scenario without payments and trades. Only the governance verbs stay, because a
    fault may name a party or node that they add."""
    verbs = tuple(governance_verbs(scenario))
    return replace(scenario, workload=(Verbs(steps=verbs),) if verbs else ())
