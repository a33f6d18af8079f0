"""Matches the names in data files to a scenario's parties, accounts and assets.

A spreadsheet may say "Habib Bank" where the scenario has the id ``bank-a``. The ``Directory`` finds
that id in the unvalidated TOML document. It adds unknown parties and accounts to the document's
``genesis`` table (the ledger's initial state), so that a saved scenario has them without the files.
A *crowd* is a group of investors that the scenario declares with a name and a count.

A file may also name a party by its node's ``name``. Two names are equal if they differ only in
letter case, in the amount of space between words, or in their Unicode form. If a name in a file
equals no declared one, its form decides:

- It differs from one declared name only in accents, spaces or punctuation: it means that party.
- It fits several parties: ``AmbiguousName`` asks the user to choose.
- It differs in vowel signs or in the grouping of digits (``123-45``, ``12-345``): a new party.
- It is a firm's name that begins with a declared name: a new party, after a question.
- It misspells a declared party or a custodian: a new party, after a question.

Ids are ASCII, so a party may get an id that doesn't resemble its name: ``করিম (party-18)``.
"""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from copy import copy, deepcopy
from difflib import get_close_matches
from typing import Any, Final

from nodes.ledger.values.records import CENTRAL_BANK, LICENSOR, UNKNOWN_COUNTRY
from scenarios.errors import quoted
from scenarios.files.decoding.sheets import FileError, Remedy
from scenarios.market.raw_genesis import RawGenesis
from scenarios.places.city_names import city_spellings, shipped_cities
from scenarios.support.short_lists import MAX_LISTED
from scenarios.syntax.party_names import NameIndex, are_alike, derived_id, letters, name_key
from scenarios.syntax.raw import Raw, array_at, named_tables
from scenarios.syntax.shorthands import DEFAULT_NODE_CITY
from scenarios.syntax.similar_names import TypoIndex
from scenarios.tables.genesis_spec import ACCOUNT_ID, PARTY_ROLES

_MAX_STEM_WORDS: Final = 20
"""The longest beginning of a name, in words, that is compared with the names of other parties."""


_BIC: Final = re.compile(r"([A-Z]{6}[A-Z0-9]{2})(XXX)?", re.IGNORECASE)


class AmbiguousName(FileError):
    """A name in a file that several parties or accounts have."""

    def __init__(self, name: str, ids: Sequence[str]) -> None:
        text = f"{quoted(name)} may be {' or '.join(ids[:MAX_LISTED])}; choose one beside the "
        text += f'file\'s name, like names = {{ {quoted(name)} = "{ids[0]}" }}'
        super().__init__(text, remedy=Remedy.STATED)
        self.ids: Final = ids


class Directory:
    """The parties, accounts and series of a scenario and its included genesis, by id."""

    def __init__(self, document: Raw) -> None:
        self._document = document
        self._tables: Final = _genesis_tables(document)
        """(array, id) -> the document's own table of a party, an account or a series."""
        self.shipped_cities: Final = shipped_cities(document)
        self.city_spellings: Final = city_spellings(document)
        self.genesis: Final = RawGenesis(document)
        merged = self.genesis.merged
        nodes = (*named_tables(document, "validators"), *named_tables(document, "observers"))
        # Every node is a party too, but that party doesn't take over the node's ``name``.
        self.parties: Final = {
            node["id"]: {key: value for key, value in node.items() if key != "name"}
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
        self.authority: Final = next(
            iter(self.with_role(LICENSOR) or self.with_role(CENTRAL_BANK)), None
        )
        """The party that is recorded as having frozen the frozen balances in a file: the regulator
        (role ``pvara``), or else the central bank (role ``sbp``)."""
        cities = (
            node.get("city", DEFAULT_NODE_CITY) for node in named_tables(document, "validators")
        )
        self.node_cities: Final = set(map(str, cities))
        self._nodes = nodes
        self._listed = list(map(str, array_at(document, "cities")))
        self.node_roles: Final[dict[str, str]] = {
            node["id"]: node["role"] for node in nodes if str(node.get("role")) in PARTY_ROLES
        }
        """Node id -> its role, if that is also a valid role for a party."""
        self.is_complete = True
        """False after a file of parties or balances was refused, so that parties may be missing."""
        self._declared = list(self.parties)
        named_nodes = filter(self._owns_name, nodes)
        self._parties = NameIndex(_names([*named_nodes, *self.parties.values()], "name", "lei"))
        self._series = NameIndex(_names(self.series.values(), "name", "isin"))
        self._accounts = NameIndex((id_, id_) for id_ in self.accounts)
        self._added: dict[tuple[str, str], str] = {}
        """("party" or "account", ``name_key``) -> the id, for what files added."""
        self._namesakes: dict[str, tuple[str, ...]] = {}
        """``name_key`` -> the ids, for the names that files gave to several parties."""
        self._unpadded = {
            _strip_padding(name): id_ for name, id_ in _names(self.parties.values(), "lei")
        }
        """A code or name without padding (see ``_strip_padding``) -> the first party that had
        it."""
        self._first_with_letters: dict[str, str] = {}
        """The ``letters`` of a name -> the first party that a file added under such a name."""
        self._spellings: dict[str, frozenset[str]] = {}
        """The spelling that ``spelling`` rejected for a cell -> the spellings chosen instead."""
        self._numbers = set(re.findall(r"[':](\d+)['/]", repr(document)))
        """The numbers that the scenario uses as names, as in "123" or "123/cash"."""
        self.begin_file({})

    def begin_file(self, names: Mapping[str, str]) -> None:
        """Prepare for the next file, whose option ``names`` translates some names to ids."""
        self.matched: dict[str, str] = {}
        """The ids for those of the file's names that are only similar to a declared one."""
        self._stated_ids = {id_ for name, id_ in names.items() if id_ != name}
        self._in_use = {*self._numbers, *self.parties, *self.accounts}
        """The names that the scenario and the earlier files use."""
        self._aliases = {key: min(ids) for key, ids in self._spellings.items() if len(ids) == 1}
        self._derived: set[tuple[str, str]] = set()
        """(kind, id) for the ids that ``_new_id`` made up for this file. The file's author can't
        know them, so a cell that equals such an id is not taken to mean it."""
        self._codes: dict[str, str] = {}
        """Party id -> the code, such as a BIC, by which this file's rows identify the party."""

    @property
    def cities(self) -> set[str]:
        """The cities in which nodes or parties are, or may be placed."""
        tables = (*self.parties.values(), *self.crowds.values(), *self._nodes)
        return {*self._listed, *(str(table.get("city", DEFAULT_NODE_CITY)) for table in tables)}

    def detached(self) -> Directory:
        """A copy to which parties and accounts can be added without changing the scenario."""
        other = Directory({})
        for name, value in vars(self).items():
            if name not in ("_document", "_tables"):  # through these, the scenario would change
                setattr(other, name, copy(value))
        other.series.update(deepcopy(self.series))
        return other

    def spelling(self, shown: str, stored: str) -> str:
        """Choose the name for a spreadsheet cell that shows, say, 000123 but stores 123.

        The shown form wins, unless the scenario or an earlier file uses only the stored form."""
        if shown == stored:
            # A plain cell may use the spelling that was rejected in an earlier file.
            stem, slash, rest = shown.partition("/")
            return shown if stem in self._in_use else self._aliases.get(stem, stem) + slash + rest
        keeps_stored = stored in self._in_use and shown not in self._in_use
        name, other = (stored, shown) if keeps_stored else (shown, stored)
        self._spellings[other] = self._spellings.get(other, frozenset()) | {name}
        return name

    def party(self, name: str) -> str | None:
        """The id of the party with this id, full name or LEI, or whose node has this name. Raises
        ``FileError`` if there are several."""
        is_id = name in self.parties or self._in_crowd(name, "-")
        if not is_id and name not in self._stated_ids and name_key(name) in self._namesakes:
            raise AmbiguousName(name, self._namesakes[name_key(name)])
        if party := self._find_id("party", name, self._parties, is_id=is_id):
            return party
        # A BIC of eight characters is short for that of the head office, which ends in XXX.
        if bic := _BIC.fullmatch(name):
            other = bic[1] if bic[2] else f"{name}XXX"
            party = self._find_id("party", other, self._parties, is_id=other in self.parties)
            if party:
                self.matched[name] = party
        return party

    def coded_party(self, code: str, name: str) -> str | None:
        """The id of the party for a row that has both a code and a name; the code comes first.
        None if neither is known, or if the party with that name already has another code."""
        party = self.party(code)
        if party is None and name_key(name) not in self._namesakes:
            party = self.party(name)
            if party in self._codes:
                return None
        if party:
            self._codes[party] = code
        return party

    def knows(self, name: str) -> bool:
        """Whether one party or several have this id or name."""
        try:
            return self.party(name) is not None
        except AmbiguousName:
            return True

    def known_account(self, name: str) -> str | None:
        """The id of the account with this id or name. Raises ``FileError`` if there are several."""
        return self._find_id("account", name, self._accounts, is_id=self.has_account(name))

    def _find_id(self, kind: str, name: str, declared: NameIndex, *, is_id: bool) -> str | None:
        """Look up a party or account (``kind``) among those that files added, then among the
        ``declared`` ones. ``is_id`` says whether ``name`` is itself an existing id."""
        if is_id and name in self._stated_ids:
            return name
        if added := self._added.get((kind, name_key(name))):
            return added
        if is_id and (kind, name) not in self._derived:
            return name
        ids = declared.alike(name)
        if len(ids) > 1:
            raise AmbiguousName(name, ids)
        if ids and not declared.equal(name):
            self.matched[name] = ids[0]
        return next(iter(ids), None)

    def ledger_names(self) -> NameIndex:
        """An index of all parties and accounts so far, with only the names that genesis keeps."""
        accounts = ((id_, id_) for id_ in self.accounts)
        return NameIndex([*accounts, *_names(self.parties.values(), "name", "lei")])

    def namesake(self, party: str) -> str | None:
        """Find an existing party that the new ``party`` may duplicate, trying in this order:

        - a party whose code differs only in padding, such as leading zeros;
        - a party with a similar name that a file added earlier;
        - a declared party whose name is a prefix ("Kivu Bank" for "Kivu Bank Ltd"), for firms only.
        """
        name = self.parties[party].get("name", party)
        code = self._codes.get(party)
        if (padded := self._unpadded.get(_strip_padding(code or name), party)) != party:
            return padded
        first = self._first_with_letters[letters(name)]
        if code and first in self._codes:  # their codes show that they differ
            first = party
        if first != party and are_alike(name, self.parties[first].get("name", first)):
            return first
        ends = [gap.start() for gap in re.finditer(r"[\s,._/-]+", name)][:_MAX_STEM_WORDS]
        ids = (id_ for end in reversed(ends) for id_ in self._parties.alike(name[:end]))
        return None if self.parties[party]["role"] == "investor" else next(ids, None)

    def misspellings(self, new: Sequence[str], custodians: Sequence[str]) -> dict[str, str]:
        """Map each of the ``new`` parties whose name has a typing mistake to the party meant.

        That may be a declared party, a firm of an earlier file, or one of this file's new
        ``custodians``. Holders aren't compared with each other, as many people have similar names.
        """
        earlier = (id_ for id_ in self.created if ("party", id_) not in self._derived)
        firms = sorted(id_ for id_ in earlier if self.parties[id_]["role"] != "investor")
        known = TypoIndex()
        for name, id_ in _names((self.parties[id_] for id_ in (*self._declared, *firms)), "name"):
            known.add(name, id_)
        meant, to_add = {}, set(custodians)
        for id_ in dict.fromkeys((*custodians, *new)):
            name = self.key_in_file(id_)
            if other := known.meant_by(name):
                meant[id_] = other
            elif id_ in to_add:
                known.add(name, id_)
        return meant

    def security(self, name: str) -> str | None:
        """The id of the series with this id, full name or ISIN."""
        ids = [name] if name in self.series else self._series.alike(name)
        return ids[0] if len(ids) == 1 else None

    def with_role(self, *roles: str) -> list[str]:
        """The ids of the parties with one of these ledger roles."""
        return [
            id_
            for id_, party in self.parties.items()
            if PARTY_ROLES.get(str(party.get("role"))) in roles
        ]

    def misspelt(self, name: str) -> str | None:
        """The declared party of which ``name`` looks like a misspelling; None if there is none."""
        near = (
            get_close_matches(name, self._declared, n=1, cutoff=0.75)
            if name == derived_id(name)
            else []
        )
        return next(iter(near), None)

    def add_party(self, name: str, role: str, code: str = "", /, **fields: str) -> str:
        """Add a party to the genesis; return the id derived from its ``code``, or else its name."""
        id_ = self._new_id("party", code or name, self.parties)
        party = {"id": id_, "role": role, **({"name": name} if name != id_ else {}), **fields}
        self.parties[id_] = party
        self.add_names(id_, name, code)
        if code:
            self._codes[id_] = code
        self._first_with_letters.setdefault(letters(name), id_)
        self.created.add(id_)
        self._append("parties", party)
        return id_

    def is_only_node(self, party: str) -> bool:
        """Whether a party exists only because a node has its id."""
        return self.parties.get(party, {}).get("role") == "validator"

    def declare(self, party: str, **fields: str) -> None:
        """Set fields of a known party in the genesis."""
        known = {"id": party} if self.is_only_node(party) else self.parties[party]
        self.parties[party] = known | fields
        self._write("parties", party, fields)

    def add_names(self, party: str, *names: str) -> None:
        """Let later files call a party by these names."""
        for name in filter(None, names):
            key = name_key(name)
            # The name may also be that of a party which the scenario declares.
            earlier = self._added.get(("party", key)) or next(
                iter(self._parties.equal(name)), party
            )
            if earlier != party and earlier in self._codes:
                self._namesakes[key] = (*self._namesakes.get(key, (earlier,)), party)
            self._added["party", key] = party
            self._unpadded.setdefault(_strip_padding(name), party)

    def city_of(self, party: str) -> str:
        """The city of a party, or else of its node; empty if neither states one."""
        tables = (self.parties[party], *(node for node in self._nodes if node["id"] == party))
        return next((str(table["city"]) for table in tables if "city" in table), "")

    def country_of(self, holder: str) -> str:
        """The country stated for a party, or for the crowd of an investor; otherwise empty."""
        table = self.parties.get(holder) or self.crowds.get(holder.rpartition("-")[0], {})
        country = str(table.get("country", ""))
        return "" if country == UNKNOWN_COUNTRY else country

    def owner_of(self, account: str) -> str:
        """The owner of a declared account, or of a crowd's account."""
        if self._in_crowd(account, "/"):
            crowd, _, number = account.rpartition("/")
            return str(self.crowds[crowd].get("owner", f"{crowd}-{number}"))
        return str(self.accounts[account].get("owner"))

    def assign(self, field: str, values: dict[str, str]) -> None:
        """Write one field of several parties into the genesis; ``values`` has it by party."""
        for party, value in values.items():
            self.parties[party] = self.parties[party] | {field: value}
            self._write("parties", party, {field: value}, role=self.parties[party].get("role"))

    def key_in_file(self, party: str) -> str:
        """The text by which a file identifies a party: its code, or else its name."""
        return self._codes.get(party) or str(self.parties[party].get("name", party))

    def shown(self, party: str) -> str:
        """A party's full name, if it has one, with its id."""
        name = self.parties[party].get("name")
        return f"{name} ({party})" if name else party

    def has_account(self, id_: str) -> bool:
        """Whether the genesis or an earlier row of a file has this account."""
        return id_ in self.accounts or self._in_crowd(id_, "/")

    def account(self, name: str) -> str:
        """The id of the account with this name; a new account keeps a name that is a valid id."""
        id_ = name.lower() if self.has_account(name.lower()) and name not in self.accounts else name
        if re.fullmatch(ACCOUNT_ID, name) and ("account", id_) not in self._derived:
            return id_
        return self.known_account(name) or self._new_id("account", name, self.accounts)

    def add_account(self, id_: str, **fields: Any) -> None:
        """Add an account to the genesis."""
        self.accounts[id_] = {"id": id_, **fields}
        self._append("accounts", self.accounts[id_])

    def bid_in_yields(self, series: str) -> None:
        """Set ``terms.bids = "yield"`` for a series."""
        terms = self.series[series].get("terms", {})
        self.series[series]["terms"] = terms = terms | {"bids": "yield"}
        self._write("series", series, {"terms": terms})

    def _new_id(self, kind: str, name: str, taken: dict[str, Any]) -> str:
        """Derive a free id for a party or an account, with a number if needed, and record it."""
        id_ = stem = derived_id(name, kind)
        number = len(taken)
        while id_ in taken or self._in_crowd(id_, "-"):
            id_, number = f"{stem}-{number}", number + 1
        self._added[kind, name_key(name)] = id_
        self._derived.add((kind, id_))
        return id_

    def _owns_name(self, node: Raw) -> bool:
        """Whether a node's name may refer to the node. It may not if it reads like the id of
        another party, as "Bank A" does for ``bank-a``."""
        id_ = derived_id(name := str(node.get("name", "")))
        return id_ == node["id"] or id_ not in self.parties or not are_alike(name, id_)

    def _in_crowd(self, id_: str, separator: str) -> bool:
        """Whether ``id_`` is a crowd's investor (``retail-00042``) or account
        (``retail/00042``)."""
        name, _, number = id_.rpartition(separator)
        count = self.crowds.get(name, {}).get("count")
        is_number = bool(re.fullmatch("[0-9]{5,7}", number))
        return isinstance(count, int) and is_number and 0 < int(number) <= count

    def _write(self, field: str, id_: str, values: Raw, **if_new: Any) -> None:
        """Set ``values`` in the table with this id in the genesis's array ``field``. If the
        document has no such table, append one, which also gets the values ``if_new``."""
        if table := self._tables.get((field, id_)):
            table.update(values)
        else:
            self._append(field, {"id": id_, **if_new, **values})

    def _append(self, field: str, item: Raw) -> None:
        genesis = self._document.setdefault("genesis", {})
        if isinstance(genesis, dict) and isinstance(genesis.setdefault(field, []), list):
            genesis[field].append(item)
            self._tables.setdefault((field, item["id"]), item)


def _genesis_tables(document: Raw) -> dict[tuple[str, str], Raw]:
    """Index the tables of the genesis by array and id. Of several with one id, the first counts."""
    index: dict[tuple[str, str], Raw] = {}
    for field in ("parties", "accounts", "series"):
        for table in named_tables(document, "genesis", field):
            index.setdefault((field, table["id"]), table)
    return index


def _strip_padding(code: str) -> str:
    """A code without leading zeros, and without the letters X that fill it up."""
    # A SWIFT address is a BIC with the letter of a terminal before its last three characters.
    key = re.sub(r"^([a-z]{6}[a-z0-9]{2})[a-z](?=xxx$)", r"\1", name_key(code))
    return re.sub(r"(?<![0-9])0+(?=[0-9])|x{3,}$", "", key)


def _names(items: Iterable[Raw], *fields: str) -> Iterator[tuple[str, str]]:
    """Yield each item's id and the values of its ``fields``, paired with that id."""
    return (
        (str(item[key]), item["id"]) for item in items for key in ("id", *fields) if key in item
    )
