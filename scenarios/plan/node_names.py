"""Resolves the words by which users name nodes, in files, options, commands and the API.

A word means the first of these that fits: an id, a keyword such as ``leader``, a position such as
``v1``, or a display name. It becomes an id or a *selector*, such as ``primary`` or ``city:dubai``,
so a loaded scenario has no other spellings. An unknown or ambiguous word stays, and is refused
later.
"""

from collections.abc import Collection, Mapping, Sequence
from functools import cached_property
from typing import Any, Final

from msgspec.structs import replace

from consensus.types import TWIN, original_of
from scenarios.derived_facts import ledger_nodes, light_observers, seats
from scenarios.market.genesis_merge import merged_genesis
from scenarios.market.raw_genesis import RawGenesis
from scenarios.plan.attackers import client_parties, validator_clients
from scenarios.plan.newcomers import newcomers
from scenarios.schema import Scenario
from scenarios.syntax.party_names import NameIndex, distinct_names
from scenarios.syntax.raw import Raw, named_tables, steps_with_paths, tables
from scenarios.syntax.shorthands import DEFAULT_NODE_CITY, city_key
from scenarios.tables.configure_spec import ALL, Configure
from scenarios.values.client_ids import client_id

KEYWORDS: Final = {"leader": "primary", "all": "all:validators", "random": "random:1"}
SELECTING: Final = ("node", "nodes", "from", "to", "groups", "impersonates")
"""The fields of faults that select their targets."""
_OF_FAULTS: Final = (*SELECTING, "bridge", "receivers", "order", "isolated", "spared", "proposer")


class NodeNames:
    """The names of one network.

    ``validators`` are in proposer order. ``named`` has each node and party, as its id and its
    display name or "". ``cities`` are spelled as selectors must spell them.
    """

    def __init__(
        self,
        validators: Sequence[str],
        named: Sequence[tuple[str, str]] = (),
        cities: Collection[str] = (),
    ) -> None:
        self.ids: Final = dict.fromkeys((*validators, *dict(named)))
        self.named: Final = [(id_, name) for id_, name in named if name and isinstance(name, str)]
        self._cities: Final = cities
        self._aliases: Final = KEYWORDS | {f"v{n}": id_ for n, id_ in enumerate(validators)}

    @classmethod
    def of(cls, scenario: Scenario, cities: Collection[str] = ()) -> NodeNames:
        """The names of a scenario, including its clients and those who join during the run."""
        late = newcomers(scenario)
        clients = (*client_parties(scenario), *(client_id(id_, late.nodes) for id_ in late.nodes))
        nodes = (*ledger_nodes(scenario), *light_observers(scenario))
        named = [(node.id, node.name) for node in nodes]
        named += ((party.id, party.name or "") for party in merged_genesis(scenario).parties)
        named += ((id_, "") for id_ in (*clients, *validator_clients(scenario), *late.parties))
        return cls([seat.id for seat in seats(scenario)], named, cities)

    @classmethod
    def of_document(cls, document: Raw, cities: Collection[str] = ()) -> NodeNames:
        """The names of a scenario that is not validated yet."""
        validators = list(named_tables(document, "validators"))
        parties = RawGenesis(document).merged("parties").values()
        everyone = (*validators, *named_tables(document, "observers"), *parties)
        named = [(table["id"], str(table.get("name", ""))) for table in everyone]
        for step in _steps(document):
            named += ((str(step[verb]), "") for verb in ("onboard", "admit") if verb in step)
        return cls([seat["id"] for seat in validators], named, cities)

    @cached_property
    def _index(self) -> NameIndex:
        # Outputs add the id to a name that two parties share.
        shown = distinct_names(dict(self.named)).items()
        return NameIndex((name, id_) for id_, name in (*self.named, *shown))

    def called(self, name: str) -> list[str]:
        """The ids whose display name is ``name``, in any letter case."""
        return self._index.equal(name)

    def selector(self, word: str, leader: str | None = None) -> str:
        """The id or the selector that a word stands for. A running network gives its ``leader``."""
        if word in self.ids:
            return word
        if word.endswith(TWIN):  # a validator's second copy
            return self.selector(original_of(word), leader) + TWIN
        if word in ("leader", "primary"):
            return leader or "primary"
        if word in self._aliases:
            return self._aliases[word]
        if word.startswith("city:") and (city := word.removeprefix("city:")) not in self._cities:
            known = (*self._cities, DEFAULT_NODE_CITY)
            return (
                f"city:{next((name for name in known if city_key(name) == city_key(city)), city)}"
            )
        ids = self.called(word)
        return ids[0] if len(ids) == 1 else word

    def resolved(self, table: Mapping[str, Any], *fields: str) -> Raw:
        """A raw table with ids and selectors in those of ``fields`` that it has."""
        return {**table, **{key: self._resolved(table[key]) for key in fields if key in table}}

    def _resolved(self, value: Any) -> Any:
        if isinstance(value, list):
            return list(map(self._resolved, value))
        return self.selector(value) if isinstance(value, str) else value

    def leaders(self, value: Any) -> Any:
        """A raw list of leaders with ids and selectors. An option gives it as a text: "a,b"."""
        if isinstance(value, str):
            value = [word.strip() for word in value.split(",")]
        return self._resolved(value)

    def new_leaders(self, value: Any) -> Any:
        """Like ``leaders``, for the verb ``configure``, in which "all" lifts the list."""
        entries = self.leaders(value)
        return ALL if entries == [KEYWORDS[ALL]] else entries

    def in_configure(self, change: Configure) -> Configure:
        """The settings of a ``configure`` that a user has typed, with ids and selectors."""
        if change.leaders is None:
            return change
        raw = list(change.leaders) if isinstance(change.leaders, tuple) else change.leaders
        entries = self.new_leaders(raw)
        return replace(change, leaders=entries if entries == ALL else tuple(entries))

    def in_fault(self, table: Mapping[str, Any]) -> Raw:
        """The raw table of a fault, with ids and selectors."""
        fault = self.resolved(table, *_OF_FAULTS)
        # `node = 2` means two random nodes.
        if (count := str(table.get("node"))).isdecimal() and count not in self.ids:
            fault["node"] = f"random:{count}"
        if table.get("kind") not in ("skew", "jump"):  # In these clock faults, `by` is a duration.
            fault = self.resolved(fault, "by")
        if isinstance(fault.get("when"), dict):
            fault["when"] = self.resolved(fault["when"], "node")
        return fault


def resolve_nodes(document: Raw, cities: Collection[str]) -> None:
    """Put ids and selectors into all fields of a raw scenario that name nodes."""
    names = NodeNames.of_document(document, cities)
    for fault in tables(document, "faults"):
        fault.update(names.in_fault(fault))
    steps = [step for _, step in steps_with_paths(document)]
    consensus = document.get("consensus")
    if isinstance(consensus, dict) and "leaders" in consensus:
        consensus["leaders"] = names.leaders(consensus["leaders"])
    for step in steps:
        if isinstance(table := step.get("configure"), dict) and "leaders" in table:
            table["leaders"] = names.new_leaders(table["leaders"])
    parties = tables(document, "genesis", "parties")
    for table in (document.get("expect"), document.get("clients"), *parties, *steps):
        if isinstance(table, dict):
            table.update(names.resolved(table, "culprits", "via", "expel"))


def _steps(document: Raw) -> list[Raw]:
    verbs = (load for load in tables(document, "workload") if load.get("kind") == "verbs")
    return [step for load in verbs for step in tables(load, "steps")]
