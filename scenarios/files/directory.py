"""Matches the names in data files to a scenario's parties, accounts and assets.

The directory works on the unvalidated document, and adds the parties and accounts that files
introduce to its ``genesis`` table. A resolved scenario thus has them without the files.
"""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Collection
from copy import copy, deepcopy
from difflib import get_close_matches
from typing import Any, Final

from scenarios.errors import quoted
from scenarios.files.sheets import FileError, Remedy
from scenarios.genesis_spec import ACCOUNT_ID, PARTY_ROLES
from scenarios.raw_genesis import Raw, RawGenesis, named_tables
from scenarios.syntax.shorthands import DEFAULT_NODE_CITY

_LONGEST_ID: Final = 48
"""The maximum length of a derived id, which leaves room for a number and an account's name."""
_MAX_STEM_WORDS: Final = 20
"""The longest beginning of a name, in words, that is compared with the names of other parties."""
_LETTERS: Final = str.maketrans({"ø": "o", "æ": "ae", "œ": "oe", "ł": "l", "đ": "d", "\u0131": "i"})


def name_key(name: str) -> str:
    """Normalise a name: "Crédit Agricole S.A." becomes "credit-agricole-s-a"."""
    plain = unicodedata.normalize("NFKD", name.casefold().translate(_LETTERS))
    return "-".join(re.findall(r"[^\W_]+", re.sub("[\u0300-\u036f]", "", plain))) or name


class Directory:
    """The parties, accounts and series of a scenario and its included genesis, by id."""

    def __init__(self, document: Raw) -> None:
        self._document = document
        self.genesis: Final = RawGenesis(document)
        merged = self.genesis.merged
        nodes = (*named_tables(document, "validators"), *named_tables(document, "observers"))
        self.parties: Final = {  # a node's name doesn't become that of its party in the ledger
            node["id"]: {key: it for key, it in node.items() if key != "name"}
            | {"role": "validator"}
            for node in nodes
        }
        self.parties.update(merged("parties"))
        self.accounts: Final = merged("accounts")
        self.series: Final = merged("series")
        self.crowds: Final = merged("crowds")
        self.currencies: Final = self.genesis.currencies
        self.created: Final[set[str]] = set()
        """The ids of the parties that files added."""
        self.authority: Final = next(iter(self.with_role("pvara") or self.with_role("sbp")), None)
        """The party that is recorded as having frozen a file's frozen balances."""
        placed = (it.get("city", DEFAULT_NODE_CITY) for it in named_tables(document, "validators"))
        self.node_cities: Final = set(map(str, placed))
        listed = document.get("cities")
        self._nodes, self._listed = nodes, [*map(str, listed if isinstance(listed, list) else ())]
        self._declared = list(self.parties)
        self._parties = _index([*nodes, *self.parties.values()], "name", "lei")
        self._series = _index(self.series.values(), "name", "isin")
        self._accounts = {name_key(id_): id_ for id_ in self.accounts}

    @property
    def cities(self) -> set[str]:
        """The cities in which nodes or parties are, or may be placed."""
        tables = (*self.parties.values(), *self.crowds.values(), *self._nodes)
        return {*self._listed, *(str(it.get("city", DEFAULT_NODE_CITY)) for it in tables)}

    def detached(self) -> Directory:
        """A copy to which parties and accounts can be added without changing the scenario."""
        other = Directory({})
        vars(other).update((k, copy(it)) for k, it in vars(self).items() if k != "_document")
        other.series.update(deepcopy(self.series))
        return other

    def party(self, name: str) -> str | None:
        """The id of the party with this id, full name or LEI, or whose node has this name. Raises
        ``FileError`` if there are several."""
        if name in self.parties or self._in_crowd(name, "-"):
            return name
        ids = self._parties.get(name_key(name)) or self._parties.get(_joined(name), [])
        if len(ids) > 1:
            text = f"{quoted(name)} may be {' or '.join(ids)}; choose one beside the file's name, "
            text += f'like names = {{ {quoted(name)} = "{ids[0]}" }}'
            raise FileError(text, remedy=Remedy.STATED)
        return next(iter(ids), None)

    def namesake(self, party: str) -> str | None:
        """A declared party with whose name or id that of a new firm begins, as "Kivu Bank Ltd"
        begins with "Kivu Bank"."""
        parts = name_key(self.parties[party].get("name", party)).split("-", _MAX_STEM_WORDS)
        stems = ("-".join(parts[:count]) for count in range(len(parts) - 1, 0, -1))
        ids = (id_ for it in stems for id_ in self._parties.get(it, ()) if id_ not in self.created)
        return None if self.parties[party]["role"] == "investor" else next(ids, None)

    def security(self, name: str) -> str | None:
        """The id of the series with this id, full name or ISIN."""
        ids = [name] if name in self.series else self._series.get(name_key(name), [])
        return ids[0] if len(ids) == 1 else None

    def with_role(self, *roles: str) -> list[str]:
        """The ids of the parties with one of these ledger roles."""
        return [
            id_ for id_, it in self.parties.items() if PARTY_ROLES.get(str(it.get("role"))) in roles
        ]

    def misspelt(self, name: str) -> str | None:
        """The declared party of which ``name`` looks like a misspelling; None if there is none."""
        near = (
            get_close_matches(name, self._declared, n=1, cutoff=0.75)
            if name == name_key(name)
            else []
        )
        return next(iter(near), None)

    def add_party(self, name: str, role: str, code: str = "", /, **fields: str) -> str:
        """Add a party to the genesis; return the id derived from its ``code``, or else its name."""
        id_ = _unused(code or name, self.parties, "party")
        party = {"id": id_, "role": role, **({"name": name} if name != id_ else {}), **fields}
        self.parties[id_], self._parties[name_key(name)] = party, [id_]
        self._parties.setdefault(name_key(id_), [id_])
        self.created.add(id_)
        self._append("parties", party)
        return id_

    def shown(self, party: str) -> str:
        """A party's full name, if it has one, with its id."""
        name = self.parties[party].get("name")
        return f"{name} ({party})" if name else party

    def has_account(self, id_: str) -> bool:
        """Whether the genesis or an earlier row of a file has this account."""
        return id_ in self.accounts or self._in_crowd(id_, "/")

    def account(self, name: str) -> str:
        """The id of the account with this name; a new account keeps a name that is a valid id."""
        if self.has_account(name):
            return name
        if re.fullmatch(ACCOUNT_ID, name):
            return name.lower() if self.has_account(name.lower()) else name
        if name_key(name) not in self._accounts:
            self._accounts[name_key(name)] = _unused(name, self.accounts, "account")
        return self._accounts[name_key(name)]

    def add_account(self, id_: str, **fields: Any) -> None:
        """Add an account to the genesis."""
        self.accounts[id_] = {"id": id_, **fields}
        self._append("accounts", self.accounts[id_])

    def bid_in_yields(self, series: str) -> None:
        """Set ``terms.bids = "yield"`` for a series."""
        terms = self.series[series].get("terms", {})
        self.series[series]["terms"] = terms = terms | {"bids": "yield"}
        own = [
            it
            for it in named_tables(self._document.get("genesis", {}), "series")
            if it["id"] == series
        ]
        if own:
            own[0]["terms"] = terms
        else:
            self._append("series", {"id": series, "terms": terms})

    def _in_crowd(self, id_: str, separator: str) -> bool:
        name, _, number = id_.rpartition(separator)
        count = self.crowds.get(name, {}).get("count")
        is_number = bool(re.fullmatch("[0-9]{5,7}", number))
        return isinstance(count, int) and is_number and 0 < int(number) <= count

    def _append(self, field: str, item: Raw) -> None:
        genesis = self._document.setdefault("genesis", {})
        if isinstance(genesis, dict) and isinstance(genesis.setdefault(field, []), list):
            genesis[field].append(item)


def _joined(name: str) -> str:
    """Normalise a name so that "S.A." equals "SA"."""
    return name_key(name).replace("-", "")


def _index(items: Collection[Raw], *fields: str) -> dict[str, list[str]]:
    """Map the normalised values of ``fields`` to the ids that have them; an id maps to itself."""
    found: dict[str, dict[str, None]] = {}
    for item in items:
        for name in (str(item[field]) for field in fields if field in item):
            for key in (name_key(name), _joined(name)):
                found.setdefault(key, {})[item["id"]] = None
    named = {key: list(ids) for key, ids in found.items()}
    return named | {name_key(item["id"]): [item["id"]] for item in items}


def _unused(name: str, taken: dict[str, Any], fallback: str) -> str:
    """Derive a free id from the ASCII letters and digits of ``name``, adding a number if needed."""
    stem = "-".join(re.findall("[a-z0-9]+", name_key(name)))[:_LONGEST_ID].strip("-") or fallback
    id_, number = stem, len(taken)
    while id_ in taken:
        id_, number = f"{stem}-{number}", number + 1
    return id_
