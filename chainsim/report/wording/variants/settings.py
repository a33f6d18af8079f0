"""Names a scenario's settings and their values for readers who have not seen its TOML file.

Reports that compare runs use it. A setting is identified by its *path*, so that, for example,
``workload[2].closes`` becomes "close of auction march". An *entry* is one table in an array.
"""

from contextlib import suppress
from typing import Any, Final, NamedTuple

from chainsim.report.wording.names import city_name, own_system, unique_roles
from chainsim.support.text.amounts import Units
from chainsim.support.text.moments import Clock
from chainsim.support.text.prose import first_few, join_with_and
from chainsim.support.text.quantities import long_duration
from chainsim.support.text.scales import spoken
from scenarios.market.raw_genesis import RawGenesis
from scenarios.syntax.minor_units import token_decimals
from scenarios.syntax.overrides import parse_path
from scenarios.syntax.party_names import distinct_names
from scenarios.syntax.raw import Raw, named_tables
from scenarios.values.client_ids import party_of
from scenarios.values.money import parse_amount, parse_face, show_amount
from scenarios.values.units import UnitError, parse_duration, parse_moment

TIMES: Final = {
    "allots": "allotment",
    "at": "start",
    "close": "close",
    "closes": "close",
    "duration": "end of the run",
    "first_bid": "first bid",
    "opens": "opening",
    "settles": "settlement",
    "start": "start",
    "stop": "end",
    "until": "end",
}
"""Nouns for the fields that are points in time, which a stored scenario writes as durations."""
NOUNS: Final = {
    **TIMES,
    "after": "delay",
    "for": "length",
    "from": "payer",
    "node": "target",
    "nodes": "target",
    "to": "payee",
    "via": "entry nodes",
}
"""Nouns for the fields whose own names would not read well in a sentence."""
_SINGULARS: Final = {
    "accounts": "account",
    "bids": "bid",
    "faults": "fault",
    "observers": "observer",
    "pairs": "pair",
    "parties": "party",
    "rows": "row",
    "steps": "step",
    "validators": "validator",
}
"""Nouns for the entries of arrays; any other array gives its own name to its entries."""


class Value(NamedTuple):
    """A setting's parsed value, and the phrase for it."""

    stated: object
    phrase: str


def field_of(path: str) -> str:
    """The last field of a path, without an index."""
    return path.rpartition(".")[2].partition("[")[0]


def entry_noun(array: str) -> str:
    """The noun for one entry of an array; empty if it has none."""
    return _SINGULARS.get(array, "")


def noun(path: str) -> str:
    """A word for the last field of a path: ``close`` for ``workload[2].closes``."""
    field = field_of(path)
    return NOUNS.get(field, field.replace("_", " "))


def targets_of(fault: Raw) -> dict[str, list[str]]:
    """Returns the nodes that a fault names, grouped by the preposition for a sentence: "of" for its
    targets, and "from" and "to" for the ends of its links."""
    targets: dict[str, list[str]] = {}
    for field, preposition in (("node", "of"), ("nodes", "of"), ("from", "from"), ("to", "to")):
        if stated := fault.get(field):
            selectors = stated if isinstance(stated, list) else [stated]
            targets.setdefault(preposition, []).extend(sorted(map(str, selectors)))
    return targets


class Settings:
    """Names the settings of one scenario. It takes the parsed TOML ``document`` rather than a
    loaded ``Scenario``, because loading may import a user's code. Without a document, entries are
    named by their position, as in "fault 2"."""

    def __init__(self, document: Raw | None = None, clock: Clock | None = None) -> None:
        self._document: Final = document or {}
        self._clock: Final = clock or Clock()
        genesis = RawGenesis(self._document)
        self._series: Final = genesis.series_units()
        self.units: Final = Units(self._series, token_decimals(self._document.get("genesis")))
        parties = list(genesis.merged("parties").values())
        seats = list(named_tables(self._document, "validators"))
        entries = [*parties, *seats]
        roles = unique_roles({entry["id"]: entry.get("role") for entry in reversed(entries)})
        names = distinct_names(
            {party["id"]: party["name"] for party in parties if party.get("name")}
        )
        names |= {seat["id"]: seat["name"] for seat in seats if seat.get("name")}
        self.parties: Final = roles | names
        """The parties' display names by id."""

    def name(self, path: str) -> str:
        """A setting's name without an article: ``close of auction march``."""
        return " of ".join(filter(None, self._name_parts(path)))

    def _name_parts(self, path: str) -> list[str]:
        """Returns the words for a setting's field, and then for each entry that contains it,
        innermost first: ``["close", "auction march"]``."""
        here: Any = self._document
        fields, owners = list[str](), list[str]()
        steps = parse_path(path) or (path,)
        for position, step in enumerate(steps, 1):
            try:
                here = here[step]
            except LookupError, TypeError:
                here = None
            if isinstance(step, str):
                fields.append(step)
            elif fields and position < len(steps):
                # When the setting is the entry's own id, kind or name, identify the entry by
                # number.
                is_named = isinstance(here, dict) and steps[position] not in ("id", "kind", "name")
                owners.insert(0, self._container_name(fields[-1], step, here if is_named else {}))
                fields = []
        return [" ".join(map(noun, fields)), *owners]

    def change(self, path: str, old: Value, new: Value) -> str:
        """Describes a change of a setting as the subject of a sentence, such as ``moving Alder's
        server from North to West``."""
        action = f"changing the {self.name(path)}"
        match parse_path(path):
            case "validators", int(index), "city":
                ids = [seat["id"] for seat in named_tables(self._document, "validators")]
                if index < len(ids):
                    action = f"moving {self.node(ids[index])}'s server"
            case *_, int(), "standby":
                holder = self._name_parts(path)[1]
                if not isinstance(new.stated, dict):
                    return f"removing the standby site of {holder}"
                instead = f" instead of {old.phrase}" if isinstance(old.stated, dict) else ""
                return f"giving {holder} {new.phrase}{instead}"
            case "clients", "via":
                action = "changing the parties' entry nodes"
            case "cities", int():
                action = "moving a site of the ledger's servers"
            case "genesis", "cash_scale":
                action = "changing the factor on the opening cash"
            case "calendar", "extension":
                action = "changing how long the market may stay open late"
        return f"{action} from {old.phrase} to {new.phrase}"

    def entry(self, path: str) -> str:
        """Describes an entry of a top-level array: ``fault 1 (crash of Alder at 5 s for 2 s)``."""
        array, _, position = path.removesuffix("]").partition("[")
        index = int(position)
        entry = self._document[array][index]
        if array != "faults":
            return self._entry_name(array, index, entry)
        words = [entry["kind"]]
        for preposition, targets in targets_of(entry).items():
            words += [
                preposition,
                join_with_and(first_few(self.value("node", node) for node in targets)),
            ]
        for field in ("at", "for", "until"):
            if field in entry:
                words += [field, self.value(field, entry[field])]
        return f"fault {index + 1} ({' '.join(words)})"

    def is_clock_time(self, path: str) -> bool:
        """Whether a setting is shown as a date and a time of day."""
        return field_of(path) in TIMES and self._clock.is_real

    def moment(self, text: str) -> object:
        """Parses a time and rounds it as it is displayed, so that callers can tell whether two
        times look the same. Other text is returned unchanged."""
        with suppress(UnitError):
            return parse_moment(text) or self._clock.rounded(parse_duration(text))
        return text

    def _container_name(self, array: str, index: int, entry: Raw) -> str:
        """Names the entry that contains a setting. If a scenario has only one workload of some
        kind, that is enough to name it, as in "the auction"."""
        if array == "workload" and entry.get("kind") and not entry.get("id"):
            kinds = [other.get("kind") for other in self._document[array] if other]
            if kinds.count(entry["kind"]) == 1:
                return f"the {entry['kind'].replace('-', ' ')}"
        return self._entry_name(array, index, entry)

    def _entry_name(self, array: str, index: int, entry: Raw) -> str:
        """Names an entry by its id or, if it has none, by its position, counted from 1."""
        kind, id_ = _SINGULARS.get(array, array), entry.get("id")
        if id_ and kind in ("party", "validator"):
            return f"{self.node(id_)}'s validator" if kind == "validator" else self.node(id_)
        if not id_:
            detail = entry.get("kind") or self.node(entry.get("dealer", ""))
            return f"{kind} {index + 1}" + (f" ({detail})" if detail else "")
        owner = self.parties.get(entry.get("owner", ""))
        return (f"{owner}'s " if owner else "") + f"{entry.get('kind', kind)} {id_}"

    def node(self, id_: str) -> str:
        """The name of a party, a validator or a validator's client."""
        name = self.parties.get(party := party_of(id_), party)
        return name if party == id_ else own_system(name)

    def value(self, path: str, text: str) -> str:
        """Formats a plain value for a sentence. Rounding may give different values the same
        text."""
        field, decimals = field_of(path), self.units.decimals
        if field == "city" or path.startswith("cities[") or text.startswith("city:"):
            return city_name(text.removeprefix("city:"))
        if field in ("node", "nodes", "via"):
            return self.node(text)
        if field == "haircut":
            return f"{text.rstrip(' %')} %"
        with suppress(UnitError):
            if moment := parse_moment(text):
                return moment.isoformat(" ").removesuffix(":00")
            us = parse_duration(text)
            return self._clock.at(us) if self.is_clock_time(path) else long_duration(us)
        with suppress(UnitError):
            if face := parse_face(text, decimals):
                stated, currency = face
                return spoken(stated.minor, stated.asset, currency, decimals)
            stated = parse_amount(text, decimals)
            if self.units.knows(stated.asset) and show_amount(stated, decimals) == text:
                return spoken(
                    stated.minor, stated.asset, self._series.get(stated.asset, ""), decimals
                )
        return text
