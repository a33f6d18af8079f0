"""Reads the words of ``--targets``: kinds such as ``city``, selectors, and the names of things."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from typing import Final

from chainsim.results.story.names import city_name
from chainsim.studies.stress.outages.planned import CITY
from chainsim.studies.stress.outages.ranges import EVERY, TARGETS
from chainsim.support.exit_codes import Refused
from scenarios.client_ids import client_id
from scenarios.errors import did_you_mean
from scenarios.market.genesis_merge import merged
from scenarios.market.party_names import distinct_names
from scenarios.places.cities import node_cities, party_cities
from scenarios.places.sites import entry_nodes
from scenarios.plan.attackers import client_parties, client_targets
from scenarios.plan.clients import active_parties
from scenarios.plan.newcomers import newcomers
from scenarios.plan.owners import ALL_VALIDATORS
from scenarios.plan.submissions import plan_of
from scenarios.schema import Scenario, ledger_nodes, light_observers
from scenarios.units import UnitError
from scenarios.validation.placement import occupied_cities

PAIRS: Final = "pairs"
PAIRED: Final = 5
"""The number of most critical institutions of which ``pairs`` takes down any two together."""
SOFTWARE: Final = "software"
"""The word for all validators together, at both their sites."""
_DRAWN: Final = "primary"
"""The only selector without a prefix that is no id."""


def selectors_of(market: Scenario, words: Sequence[str]) -> list[str]:
    """The distinct targets that the words stand for, apart from pairs. Raises ``Refused``."""
    selectors = []
    for word in words:
        if word.removeprefix(EVERY) in TARGETS:
            selectors += _of_kind(market, word)
        elif not is_pairs(market, word):
            selectors.append(_named(market, word))
    return list(dict.fromkeys(selectors))


def used_entry_nodes(market: Scenario) -> list[str]:
    """The ids of the nodes through which a party with business sends."""
    routes = entry_nodes(market)
    if not (routes.default or routes.own):  # most markets have none, and planning takes time
        return []
    used = set[str]()
    for party in active_parties(market, plan_of(market)):
        used.update(routes.of(party))
    return [node.id for node in ledger_nodes(market) if node.id in used]


def default_entry_nodes(market: Scenario, rivals: Iterable[Scenario]) -> list[str]:
    """The nodes of a market that are entry nodes under any of the compared settings. A validator's
    outage can also do harm where no party sends through it, so each setting must face it."""
    used = {node for rival in rivals for node in used_entry_nodes(rival)}
    return [node.id for node in ledger_nodes(market) if node.id in used]


def is_pairs(market: Scenario, word: str) -> bool:
    """Whether a word asks for pairs. A node with the id ``pairs`` keeps its meaning."""
    return word == PAIRS and word not in _ids(market)


def _of_kind(market: Scenario, word: str) -> list[str]:
    kind = word.removeprefix(EVERY)
    try:
        selectors = TARGETS[kind](market)
    except UnitError as error:
        raise Refused(f"can't test cities, because {error}. Or use --targets party") from None
    if kind == "city":
        # Before schema 4, a party without a city has a default one, which is not worth a test.
        placed = {*node_cities(market).values(), *party_cities(market).values()}
        selectors = [name for name in selectors if name.removeprefix(CITY) in placed]
    if not selectors:
        raise Refused(f"--targets {word}: {market.name} has no {kind}")
    return selectors


def _ids(market: Scenario) -> Collection[str]:
    nodes = (*ledger_nodes(market), *light_observers(market))
    late = newcomers(market)
    desks = (client_id(node, late.nodes) for node in late.nodes)
    return {*(node.id for node in nodes), *client_parties(market), *late.parties, *desks}


def _named(market: Scenario, word: str) -> str:
    """The selector of one target, given as a selector or by a name that the outputs use."""
    ids = _ids(market)
    if word in ids or word == _DRAWN:
        return word
    names = _names(market)
    matches = names.get(word.casefold(), [])
    if len(matches) > 1:
        raise Refused(f'--targets: "{word}" is the name of {" and ".join(matches)}; give one id')
    if matches:
        return matches[0]
    if word == SOFTWARE:  # only now, so that a node or a city of that name keeps its meaning
        return ALL_VALIDATORS
    if ":" in word:  # the loader checks cities, owners and the other kinds of selector
        return word
    hint = did_you_mean(word, [*ids, *TARGETS, PAIRS, SOFTWARE])
    hint = hint or did_you_mean(word.casefold(), names)
    raise Refused(f'--targets: {market.name} has no party, validator or city "{word}"{hint}')


def _names(market: Scenario) -> dict[str, list[str]]:
    """The selectors that each name stands for. An institution's name means its own system, if it
    has one, and otherwise its validator."""
    clients = {party: client for client, party in client_targets(market).items()}
    names = defaultdict[str, list[str]](list)
    institutions = {node.id: node.name for node in ledger_nodes(market) if node.name}
    institutions |= {party.id: party.name for party in merged(market).parties if party.name}
    for id_, shown in distinct_names(institutions).items():
        for name in {shown.casefold(), institutions[id_].casefold()}:
            names[name].append(clients.get(id_, id_))
    for city in occupied_cities(market):
        for name in {city.casefold(), city_name(city).casefold()}:
            names[name].append(CITY + city)
    return names
