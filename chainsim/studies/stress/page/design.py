"""Describes the tested market's entry nodes and standby sites, for the page of a stress test.

An *entry node* relays a party's transactions, and a party's *route* is the list of its entry nodes.
A *standby site* is where a server, or a party's own system, restarts after an outage. Parties with
the same site or route share a clause, such as "A and B send through the entry node X in Karachi".
The page is a printable report, whose first sheet is a short summary.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from chainsim.report.wording.names import city_name, own_system
from chainsim.report.wording.variants.setting_values import standby_site_phrase
from chainsim.report.wording.variants.settings import Settings
from chainsim.studies.stress.findings.reasons import MAX_NAMES
from chainsim.support.text.prose import join_with_and
from chainsim.support.text.quantities import long_duration, plural
from scenarios.derived_facts import ledger_nodes
from scenarios.places.sites import NEAREST, entry_nodes, party_standbys
from scenarios.plan.clients import active_parties
from scenarios.plan.submissions import plan_of
from scenarios.schema import Scenario
from scenarios.tables.standby_spec import Standby

MAX_CLAUSES: Final = 2
"""The first sheet lists up to this many standby sites, and as many routes; more are summarised."""


class Design:
    """The clauses for one scenario: ``brief`` for the first sheet, and ``full`` with every name."""

    def __init__(self, scenario: Scenario, settings: Settings) -> None:
        """``settings`` supplies the display names of nodes and parties."""
        self._scenario: Final = scenario
        self._settings: Final = settings
        self._parties: Final = active_parties(scenario, plan_of(scenario))
        standbys, routes = self._users_by_standby(), self._parties_by_route()
        self.full: Final = [
            *(_clause(names, "has", "have", site) for site, names in standbys.items()),
            *(_clause(names, "sends", "send", route) for route, names in routes.items()),
        ]
        self.brief: Final = [
            *_brief_clauses(standbys, "system", ("has", "have"), "standby sites"),
            *_brief_clauses(routes, "participant", ("sends", "send"), "through entry nodes"),
        ]

    def _users_by_standby(self) -> dict[str, list[str]]:
        """Map the phrase for each standby site to the servers and parties' systems that use it."""
        name = self._settings.node
        holders: list[tuple[str, Standby | None]] = []
        for node in ledger_nodes(self._scenario):
            holders.append((f"{name(node.id)}'s server", node.second_site))
        of_parties = party_standbys(self._scenario)
        holders += [(own_system(name(party)), of_parties.get(party)) for party in self._parties]
        groups: dict[str, list[str]] = {}
        for holder, standby in holders:
            if standby:
                site = standby_site_phrase(city_name(standby.city), long_duration(standby.after))
                groups.setdefault(site, []).append(holder)
        return groups

    def _parties_by_route(self) -> dict[str, list[str]]:
        """Map the phrase for each route to the names of the parties that use it."""
        scenario, name = self._scenario, self._settings.node
        routes = entry_nodes(scenario)
        is_nearest = scenario.clients is not None and scenario.clients.via == NEAREST
        cities = {node.id: city_name(node.city) for node in ledger_nodes(scenario)}
        groups: dict[str, list[str]] = {}
        for party in self._parties:
            nodes = [f"{name(node)} in {cities[node]}" for node in routes.of(party)]
            if not nodes:
                continue
            if is_nearest and party not in routes.own:
                route = "through the nearest node that answers"
            else:
                route = f"through the entry node {', or else '.join(nodes)}"
            groups.setdefault(route, []).append(name(party))
        return groups


def _clause(names: Sequence[str], singular_verb: str, plural_verb: str, rest: str) -> str:
    return f"{join_with_and(list(names))} {plural_verb if len(names) > 1 else singular_verb} {rest}"


def _brief_clauses(
    groups: dict[str, list[str]], noun: str, verbs: tuple[str, str], summary: str
) -> Iterator[str]:
    """Yield a clause for each group, or one that ends in ``summary`` if there are many groups.

    ``verbs`` is (singular, plural). A long list of names becomes a count of ``noun``.
    """
    if len(groups) > MAX_CLAUSES:
        yield f"{plural(sum(map(len, groups.values())), noun)} {verbs[1]} {summary}"
        return
    for phrase, names in groups.items():
        if len(names) > MAX_NAMES:
            yield f"{plural(len(names), noun)} {verbs[1]} {phrase}"
        else:
            yield _clause(names, *verbs, phrase)
