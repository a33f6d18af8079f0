"""Describes what each design is made of: its seats, its standby sites and its other settings.

A *seat* is a place in the validator set. The *state* is the ministry, the central bank and the
regulators, and the other holders of seats are the *private members*.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Any, Final

from chainsim.results.figures.validators.coalitions import leaders_among
from chainsim.studies.attack.members import resolve_node_ids
from chainsim.studies.designs.design import LoadedDesign
from chainsim.studies.designs.values import Profile, Seat, StandbySite
from chainsim.support.exit_codes import Refused
from scenarios.derived_facts import ledger_nodes, seats
from scenarios.loading.user_notation.scenario_toml import scenario_to_document
from scenarios.market.genesis_merge import merged_genesis
from scenarios.market.node_groups import owner_of
from scenarios.places.cities import node_cities
from scenarios.places.sites import party_standbys
from scenarios.schema import Scenario
from scenarios.syntax.party_names import distinct_names
from scenarios.syntax.toml_writer import to_inline_toml
from scenarios.values.client_ids import client_id

STATE_ROLES: Final = frozenset(("ministry", "central-bank", "licensor", "registrar"))

_NOT_OF_THE_DESIGN: Final = (
    "schema", "name", "title", "description", "tags", "faults", "expect", "explore", "warnings",
    "confirmed",
)  # fmt: skip
"""The fields of a scenario that change no answer."""
_OF_A_SEAT: Final = ("name", "role", "city", "owner", "standby")
"""The fields of a validator that a profile has apart from its other settings."""


def profiles_of(designs: Sequence[LoadedDesign], group: Sequence[str]) -> tuple[Profile, ...]:
    """The designs' profiles. ``group`` names attackers in place of the private members, as ids or
    selectors. Raises ``Refused`` if one of those fits no design."""
    scenarios = [design.scenario for design in designs]
    differences = dict(_differences(_other_settings(scenarios), ""))
    attackers = _named_attackers(scenarios, group) if group else map(_private_members, scenarios)
    return tuple(
        Profile(
            label=design.label,
            title=design.scenario.title,
            protocol=design.scenario.consensus.protocol,
            seats=_seats(design.scenario),
            standbys=_standby_sites(design.scenario),
            attackers=who,
            other_settings={path: values[column] for path, values in differences.items()},
            names=_names(design),
        )
        for column, (design, who) in enumerate(zip(designs, attackers, strict=True))
    )


def _nodes_of_state(scenario: Scenario) -> set[str]:
    """The nodes that have a role of the state, or whose owner has one as a node or as a party."""
    nodes = ledger_nodes(scenario)
    institutions = {node.id for node in nodes if node.role in STATE_ROLES}
    parties = merged_genesis(scenario).parties
    institutions |= {party.id for party in parties if party.role in STATE_ROLES}
    return {node.id for node in nodes if institutions & {node.id, owner_of(node)}}


def _seats(scenario: Scenario) -> tuple[Seat, ...]:
    members = seats(scenario)
    state = _nodes_of_state(scenario)
    cities = node_cities(scenario)
    leaders = leaders_among(scenario, [member.id for member in members])
    return tuple(
        Seat(
            id=member.id,
            owner=owner_of(member),
            role=member.role,
            city=cities.get(member.id, ""),
            is_state=member.id in state,
            may_lead=member.id in leaders,
        )
        for member in members
    )


def _private_members(scenario: Scenario) -> tuple[str, ...]:
    """The private members by their roles, or by id if a node of the state has such a role too."""
    state = _nodes_of_state(scenario)
    private = [member for member in seats(scenario) if member.id not in state]
    roles = {member.role for member in private}
    if any(node.id in state and node.role in roles for node in ledger_nodes(scenario)):
        return tuple(member.id for member in private)
    return tuple(f"role:{role}" for role in sorted(roles))


def _named_attackers(scenarios: Sequence[Scenario], group: Sequence[str]) -> list[tuple[str, ...]]:
    """For each scenario, the words of ``group`` that select any of its nodes."""
    words = [word.strip() for argument in group for word in argument.split(",")]
    fitting: list[tuple[str, ...]] = []
    for scenario in scenarios:
        nodes: dict[str, set[str]] = {}
        for word in words:
            with suppress(Refused):
                nodes[word] = resolve_node_ids(scenario, [word])
        fitting.append(tuple(nodes))
    if unknown := [word for word in words if not any(word in own for own in fitting)]:
        resolve_node_ids(scenarios[0], unknown)  # raises, with the valid names
    return fitting


def _standby_sites(scenario: Scenario) -> tuple[StandbySite, ...]:
    nodes = ledger_nodes(scenario)
    sites = {node.id: node.second_site for node in nodes if node.second_site}
    for party, site in party_standbys(scenario).items():
        sites[client_id(party, [node.id for node in nodes])] = site
    return tuple(
        StandbySite(holder=id_, city=site.city, after_us=site.after) for id_, site in sites.items()
    )


def _names(design: LoadedDesign) -> dict[str, str]:
    names = {node.id: node.name for node in ledger_nodes(design.scenario) if node.name}
    names |= {party.id: party.name for party in design.genesis.parties if party.name}
    return distinct_names(names)


def _other_settings(scenarios: Sequence[Scenario]) -> list[dict[str, Any]]:
    """Each scenario as a TOML document, without what a profile has in fields of its own."""
    documents = [scenario_to_document(scenario) for scenario in scenarios]
    all_seats = sorted({seat.id for scenario in scenarios for seat in scenario.validators})
    for document in documents:
        _remove(document, (*_NOT_OF_THE_DESIGN, "cities"))
        _remove(document["consensus"], ("protocol", "leaders"))
        for party in document["genesis"].get("parties", ()):
            _remove(party, ("name", "standby"))
        # A seat that a design lacks has no settings, so that only stated ones are a difference.
        own = {table["id"]: table for table in document["validators"]}
        document["validators"] = [own.get(id_, {"id": id_}) for id_ in all_seats]
        for table in document["validators"]:
            _remove(table, _OF_A_SEAT)
    return documents


def _remove(table: dict[str, Any], keys: Sequence[str]) -> None:
    for key in keys:
        table.pop(key, None)


def _differences(values: Sequence[Any], path: str) -> Iterator[tuple[str, list[str | None]]]:
    """Yield (path, each design's value in TOML) for the smallest parts in which ``values`` differ.
    A value is None in a design that lacks it."""
    if all(value == values[0] for value in values):
        return
    parts = [_parts(value) for value in values]
    if not all(parts):
        yield path, [None if value is None else to_inline_toml(value) for value in values]
        return
    for step in sorted({step for own in parts for step in own}):
        yield from _differences([own.get(step) for own in parts], (path + step).lstrip("."))


def _parts(value: Any) -> dict[str, Any]:
    """The parts of a table or of a list of tables, by their step in a path; else empty."""
    if isinstance(value, dict):
        return {f".{key}": part for key, part in value.items()}
    if isinstance(value, list | tuple) and all(isinstance(entry, dict) for entry in value):
        return {f"[{entry.get('id') or index}]": entry for index, entry in enumerate(value)}
    return {}
