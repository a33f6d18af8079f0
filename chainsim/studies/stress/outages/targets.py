"""Translates the words of ``chainsim stress --targets`` into the targets whose outage is tested.

A word is a kind (``city`` means every city), a name, or a *selector* such as ``city:karachi``,
which is how a fault names what it hits. An institution's validator and its *own system* (the client
that sends its transactions) are separate targets. An *entry node* relays a client's transactions.

A *market* is the scenario without faults. If the test compares several settings, ``rivals`` are the
markets under all of them.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from chainsim.report.wording.names import city_name
from chainsim.studies.stress.outages.planned import CITY
from chainsim.studies.stress.outages.ranges import EVERY, TARGETS
from chainsim.support.exit_codes import Refused
from scenarios.derived_facts import ledger_nodes
from scenarios.errors import did_you_mean
from scenarios.loading.cross_field_rules.placement import occupied_cities
from scenarios.market.committee import keyless_committee
from scenarios.market.node_groups import ALL_VALIDATORS
from scenarios.places.sites import addressed_steps, entry_nodes
from scenarios.plan.attackers import client_targets
from scenarios.plan.clients import active_parties
from scenarios.plan.node_names import NodeNames
from scenarios.plan.submissions import plan_of
from scenarios.schema import Scenario
from scenarios.values.units import UnitError

PAIRS: Final = "pairs"
MAX_PAIRED_INSTITUTIONS: Final = 5
"""The word ``pairs`` tests any two of this many most critical institutions failing together."""
SOFTWARE: Final = "software"
"""The word for a bug that takes down all validators together, even at their standby sites."""


def target_selectors(market: Scenario, words: Sequence[str]) -> list[str]:
    """The distinct targets that the words stand for, apart from pairs. Raises ``Refused``."""
    selectors = []
    for word in words:
        if word.removeprefix(EVERY) in TARGETS:
            selectors += _selectors_of_kind(market, word)
        elif not asks_for_pairs(market, word):
            selectors.append(_selector_for_name(market, word))
    return list(dict.fromkeys(selectors))


def used_entry_nodes(market: Scenario) -> list[str]:
    """The ids of the entry nodes that a party with planned transactions uses."""
    routes = entry_nodes(market)
    used = {node for _, node in addressed_steps(market)}
    if not (routes.default or routes.own or used):  # most markets have none, and planning is slow
        return []
    for party in active_parties(market, plan_of(market)):
        used.update(routes.of(party))
    return [node.id for node in ledger_nodes(market) if node.id in used]


def default_entry_nodes(market: Scenario, rivals: Iterable[Scenario]) -> list[str]:
    """The nodes of a market that are entry nodes under any of the compared settings. Each setting
    is tested against all of them, so that the settings face the same outages."""
    used = {node for rival in rivals for node in used_entry_nodes(rival)}
    return [node.id for node in ledger_nodes(market) if node.id in used]


def sole_leaders(market: Scenario, rivals: Iterable[Scenario]) -> list[str]:
    """The validators that are the only permitted leader under any of the compared settings. The
    outage of such a validator halts the ledger."""
    listing = (keyless_committee(rival) for rival in rivals if rival.consensus.leaders)
    sole = {committee.leaders[0] for committee in listing if len(committee.leaders) == 1}
    return [node.id for node in ledger_nodes(market) if node.id in sole]


def asks_for_pairs(market: Scenario, word: str) -> bool:
    """Whether a word asks for pairs, and is not the id of a node that is called ``pairs``."""
    return word == PAIRS and word not in NodeNames.of(market).ids


def _selectors_of_kind(market: Scenario, word: str) -> list[str]:
    kind = word.removeprefix(EVERY)
    try:
        selectors = TARGETS[kind](market)
    except UnitError as error:
        raise Refused(f"can't test cities, because {error}. Or use --targets party") from None
    if not selectors:
        raise Refused(f"--targets {word}: {market.name} has no {kind}")
    return selectors


def _selector_for_name(market: Scenario, word: str) -> str:
    """The selector of one target, given as a selector or by a name that the outputs use. An
    institution's name means its own system, if it has one, and otherwise its validator."""
    cities = occupied_cities(market)
    names = NodeNames.of(market, cities)
    if word in names.ids or word == "primary":
        return word
    clients = {party: client for client, party in client_targets(market).items()}
    matches = [clients.get(id_, id_) for id_ in names.called(word)]
    for city in cities:
        if word.casefold() in (city.casefold(), city_name(city).casefold()):
            matches.append(CITY + city)
    if len(matches) > 1:
        raise Refused(f'--targets: "{word}" is the name of {" and ".join(matches)}; give one id')
    if matches:
        return matches[0]
    if word == SOFTWARE:  # only now, so that a node or a city of that name keeps its meaning
        return ALL_VALIDATORS
    selector = names.selector(word)
    if selector != word or ":" in word:  # the loader checks cities, owners and other selectors
        return selector
    hint = did_you_mean(word, [*names.ids, *TARGETS, PAIRS, SOFTWARE])
    hint = hint or did_you_mean(word, [*dict(names.named).values(), *cities])
    raise Refused(f'--targets: {market.name} has no party, validator or city "{word}"{hint}')


def partly_tested_notes(market: Scenario, words: Sequence[str], tested: list[str]) -> Iterator[str]:
    """Yield a sentence for each institution that the words name, if they test only its validator
    or only its own system."""
    singles = (word for word in words if word.removeprefix(EVERY) not in (*TARGETS, PAIRS))
    named = [_selector_for_name(market, word) for word in singles]
    for client, party in client_targets(market).items():
        if party in named and client not in tested:
            yield f"Only the validator {party} was tested; for the party, use --targets {client}."
        elif client in named and party not in tested:
            yield f"Only the party {party} was tested; for its validator, use --targets {party}."
