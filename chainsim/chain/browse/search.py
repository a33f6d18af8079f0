"""Resolves the name in ``chainsim show FOLDER NAME`` to a block, a transaction, an account or a
list.

Case doesn't matter. A name may have several meanings: the first is opened, and the caller is told
the others. A first or last word such as ``block``, ``tx``, ``reference``, ``hash``, ``account``,
``party``, ``asset``, ``contract`` or ``list`` chooses one meaning.

A *reference* is a text that a sender attached to its transaction. Senders choose references, and
the names of accounts and assets that they create after the genesis. So those meanings rank last:
otherwise a sender could hide block 5 by giving a payment the reference "5".

Each *finder*, such as ``_height`` or ``_find_by_hash``, tries one meaning, and returns None if it
doesn't apply.
"""

import re
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from difflib import get_close_matches
from functools import cached_property
from typing import Final, get_args

from msgspec.structs import replace

from chainsim.chain import lookup
from chainsim.chain.browse.blocks import BlockReader
from chainsim.chain.browse.entries import (
    FAILED,
    TYPE_LISTS,
    UNSETTLED,
    Entries,
    id_of,
    references_of,
)
from chainsim.chain.browse.holdings import Holdings
from chainsim.chain.browse.programme import asset_class_of, stored_programme
from chainsim.chain.browse.programme_history import history_in
from chainsim.chain.browse.reserves import stored_statements
from chainsim.chain.browse.token_order import series_in_order
from chainsim.chain.browse.values import Match, Matches, Outcome, Shown, ShownEntry, Transactions
from chainsim.support.exit_codes import Refused
from chainsim.support.output_files import to_valid_unicode
from chainsim.support.text.foreign import sanitise_line
from chainsim.support.text.quantities import plural
from nodes.ledger.values import codes
from nodes.ledger.values.contract_records import DeployedContract
from scenarios.errors import MAX_LISTED, is_mistyped, lines_by_group
from scenarios.support.short_lists import capped

_KINDS: Final = {
    **dict.fromkeys(("block", "blocks", "height"), "block"),
    **dict.fromkeys(("transaction", "tx", "request", "receipt", "bid"), "transaction"),
    **dict.fromkeys(("reference", "payment", "trade", "auction", "offer"), "reference"),
    **dict.fromkeys(("account", "statement", "balance"), "account"),
    **dict.fromkeys(("party", "validator"), "party"),
    **dict.fromkeys(("asset", "holders", "series", "bond", "bill", "currency"), "asset"),
    **dict.fromkeys(("list", "transactions", "payments", "trades", "bids"), "list"),
    "contract": "contract",
    "hash": "hash",
}
"""Maps each word that a user may put before or after a name to the kind of thing it selects."""
_RANKS: Final = {"later-asset": 1, "later-account": 2, "reference": 3, "hash": 4}
"""The rank of each meaning; the lowest is opened, and those not listed have rank 0. "later-" marks
an asset or account that was created after the genesis."""
_OUTCOMES: Final[dict[str, tuple[str, ...]]] = {
    **{outcome: (outcome,) for outcome in get_args(Outcome)},
    **dict.fromkeys(("transactions", "txs"), get_args(Outcome)),
    **dict.fromkeys(("rejected", "refusals"), ("refused",)),
    **dict.fromkeys(("open", "pending"), ("waiting", "unordered")),
    "failed": FAILED,
    "unsettled": UNSETTLED,
}
"""Maps the name of a list to the outcomes of the transactions in it."""
_LISTS: Final = (
    "blocks",
    "transactions",
    "payments",
    "trades",
    "bids",
    "slowest",
    "accounts",
    "parties",
    "assets",
    "programme",
)
"""The lists that are suggested when a name is not found."""
_CODES: Final = tuple(name for name in vars(codes) if name.startswith("E_"))
MAX_SLOWEST: Final = 1_000
"""The length of the list ``slowest``; the list ``transactions`` has the waits of all."""
_NUMBER: Final = r"([0-9]{1,18})"
"""A number that fits SQLite's integers."""

Found = Shown | ShownEntry
"""The result of a search. A transaction is only a short entry here, because its full timeline costs
a pass over the run's trace."""


class NotFound(Refused):
    """A name stands for nothing on the chain, or not for one thing of the expected kind."""


class Search:
    """Resolves names on one chain."""

    def __init__(self, entries: Entries, blocks: BlockReader, *, for_screens: bool) -> None:
        self._entries: Final = entries
        self._source: Final = entries.source
        self._blocks: Final = blocks
        self._holdings: Final = Holdings(entries, for_screens=for_screens)

    @cached_property
    def _contracts(self) -> dict[str, DeployedContract]:
        return {deployed.id: deployed for deployed in self._source.genesis.contracts or ()}

    @cached_property
    def _party_spellings(self) -> frozenset[str]:
        """The ids and full names of all parties, in lower case."""
        parties = self._source.parties
        return frozenset(map(str.casefold, (*parties, *parties.values())))

    def find(self, name: str, kind: str = "") -> tuple[Found, list[str]]:
        """The item that a name means, and a name for each other meaning. Raises ``NotFound``
        with the nearest names."""
        found, others = self._resolve_name(name, kind)
        if isinstance(found, Transactions):
            entries = found.transactions[: MAX_SLOWEST if found.name == "slowest" else None]
            found = replace(found, transactions=tuple(map(self._entries.with_line, entries)))
        return found, others

    def _resolve_name(self, name: str, kind: str) -> tuple[Found, list[str]]:
        """Does the work of ``find``, except that the entries of a list get no descriptions yet."""
        name = to_valid_unicode(name).strip()
        # Split off a word that selects the kind: the first word, or else the last.
        word, _, rest = name.partition(" ")
        if word.lower() not in _KINDS:
            rest, _, word = name.rpartition(" ")
        word, rest = word.lower(), rest.strip().removeprefix("of ")
        has_kind = bool(rest) and word in _KINDS
        # If a party has the same id as another party's account, the bare id means the party. So
        # "account ID" must open the account.
        if word == "account" and self._source.is_shadowed(rest):
            return self._holdings.account(rest, is_party=False), []
        # The kind goes first, so that a sender's reference "block 5" can't hide that block.
        if has_kind and (found := self._find_first_of_kind(rest, _KINDS[word])) is not None:
            others = [] if self._find_party(name) is None else [f"party {name}"]
            return _narrow_to_kind(found, word, self._entries), others
        kind = kind if name else "block"
        # Without a kind, try every meaning, and open the best.
        if not kind and (meanings := self._meanings(name)):
            first, *others = sorted(meanings, key=lambda word: _RANKS.get(word, 0))
            return meanings[first], [f"{other.removeprefix('later-')} {name}" for other in others]
        if (found := self._find_first_of_kind(name, kind)) is not None:
            return found, []
        # Nothing was found. Work out which kind the user meant, for the message.
        if has_kind:
            name, kind = rest, _KINDS[word]
        elif name.isdecimal():
            kind = kind or "block"
        what = f'no {kind} "{name}"' if kind else f'nothing called "{name}"'
        message = f"{self._source.name} has {what}. {self._not_found_hint(name)}"
        raise NotFound(sanitise_line(" ".join((message, *self._source.notes))))

    def _find_first_of_kind(self, name: str, kind: str) -> Found | None:
        """The first thing of one kind that a name stands for."""
        finders: dict[str, tuple[Callable[[str], Found | None], ...]] = {
            "block": (self._height, self._block_word, self._find_by_hash),
            "transaction": (self._by_number, self._reference, self._find_by_hash, self._find_list),
            "reference": (self._reference, self._by_number, self._find_by_hash, self._find_list),
            "account": (self._find_account,),
            "party": (self._find_party, self._find_account, self._find_validator_party),
            "asset": (self._find_asset,),
            "contract": (self._find_contract,),
            "list": (self._find_list, self._find_account),
            "hash": (self._find_by_hash,),
            "": (self._find_validator_party,),
        }
        for finder in finders[kind]:
            if (found := finder(name)) is not None:
                return found
        return None

    def _meanings(self, name: str) -> dict[str, Found]:
        """Everything that a name stands for, by the word that selects it."""
        genesis = self._source.genesis
        at_genesis = {
            "account": {*genesis.roles, *(account.id for account in genesis.accounts)},
            "asset": {*genesis.currencies, *(series.id for series in genesis.series)},
        }
        finders = {"height": self._height, "account": self._find_account, "asset": self._find_asset}
        finders |= {"contract": self._find_contract}
        finders |= {"tx": self._by_number, "block": self._block_word, "list": self._find_list}
        finders |= {"reference": self._reference, "hash": self._find_by_hash}
        meanings: dict[str, Found] = {}
        for word, finder in finders.items():
            if (found := finder(name)) is not None and found not in meanings.values():
                is_later = word in at_genesis and getattr(found, "id", "") not in at_genesis[word]
                meanings[f"later-{word}" if is_later else word] = found
        return meanings

    def _height(self, name: str) -> Found | None:
        """Finds a block by its height, a range such as ``10-20``, or all blocks for ""."""
        name = name.replace(",", "").removeprefix("#")
        if not name:
            return self._blocks.between(1, self._source.height)
        if span := re.fullmatch(rf"{_NUMBER} ?(?:-|\.\.|to) ?{_NUMBER}?", name):
            return self._blocks.between(int(span[1]), int(span[2] or self._source.height)) or None
        # Digits with a leading zero begin a hash.
        if re.fullmatch(f"(?!0){_NUMBER}", name) and int(name) in self._source.headers:
            return self._blocks.block(int(name))
        return None

    def _block_word(self, name: str) -> Found | None:
        if name.lower() in ("last", "latest", "tip", "-1"):
            return self._height(str(self._source.height))
        if name.lower() in ("0", "genesis"):
            return self._holdings.at_genesis()
        return self._height("") if name.lower() in ("block", "blocks", "chain") else None

    def _find_account(self, name: str) -> Found | None:
        return self._find_party(name, or_accounts=self._source.subjects.owners)

    def _find_party(self, name: str, or_accounts: Collection[str] = ()) -> Found | None:
        """Finds a party by its id or full name, or one of ``or_accounts`` by its id."""
        # A report looks up every account and party by its exact id, and then asks whether its whole
        # link is a party's name too. Neither may take a scan of all parties.
        if name in self._source.parties or name in or_accounts:
            return self._holdings.account(name, is_party=name in self._source.parties)
        if not or_accounts and self._party_spellings.isdisjoint(_spellings(name)):
            return None
        aliases: dict[str, Sequence[str]] = dict.fromkeys(or_accounts, ())
        aliases.update((id_, (full,) if full else ()) for id_, full in self._source.parties.items())
        ids = _named(name, aliases)
        # Also offer the parties that have it as their full name.
        for id_, full in self._source.parties.items():
            if full and full.casefold() == name.casefold():
                ids.append(id_)
        ids = sorted(set(ids))
        if len(ids) == 1:
            return self._holdings.account(ids[0], is_party=ids[0] in self._source.parties)
        return self._matches(name, (Match(id_, self._source.parties.get(id_, "")) for id_ in ids))

    def _find_validator_party(self, name: str) -> Found | None:
        """Finds the party that runs a validator, by any name that a scenario may use for it."""
        from scenarios.plan.node_names import NodeNames

        names = NodeNames([seat.id for seat in self._source.genesis.validators])
        selector = names.selector(name.lower())
        if selector.startswith(("primary", "all:", "role:", "city:", "owner:")):
            known = ", ".join(capped(names.ids, MAX_LISTED))
            raise NotFound(
                sanitise_line(f'"{name}" selects nodes during a run; name one of {known}')
            )
        return self._find_party(selector)

    def _find_asset(self, name: str) -> Found | None:
        aliases: dict[str, list[str]] = {}
        for id_, series in self._source.assets.items():
            aliases[id_] = ["cash"]
            if series:
                kind = asset_class_of(series)
                aliases[id_] = [series.name, series.isin, series.metal, kind, f"{kind}s"]
        ids = _named(name, aliases)
        return self._holdings.asset(ids[0]) if len(ids) == 1 else self._asset_matches(name, ids)

    def _find_contract(self, name: str) -> Found | None:
        if not (ids := _named(name, dict.fromkeys(self._contracts, ()))):
            return None
        from chainsim.chain.browse.contracts import read_contract

        return read_contract(self._contracts[ids[0]], self._source)

    def _asset_matches(self, name: str, ids: Iterable[str]) -> Matches | None:
        source, ids = self._source, list(ids)
        # The order needs the state, but is not worth executing a chain that stored none.
        if (source.as_of or source.database.columns("state")) and source.state:
            ordered = series_in_order(source.state, stored_statements(source.database))
            places = {series.id: place for place, series in enumerate(ordered)}
            ids.sort(key=lambda id_: places.get(id_, -1))  # Currencies come first.
        matches = []
        for asset in map(self._holdings.holders, ids):
            supply = self._source.subjects.units.text(asset.supply.minor, asset.id)
            matches.append(Match(asset.id, f"{supply} in {plural(len(asset.holders), 'account')}"))
        return self._matches(name, matches)

    def _by_number(self, name: str) -> Found | None:
        """Finds ``HEIGHT.POSITION`` and ``SENDER#NUMBER``."""
        database, entries = self._source.database, self._entries
        if place := re.fullmatch(rf"{_NUMBER}[.:]{_NUMBER}", name):
            receipts = lookup.receipts(database, height=int(place[1]), position=int(place[2]))
            return self._entry_or_list(name, list(map(entries.of, receipts)))
        if not (parts := re.fullmatch(rf"(.+?) ?[#: /](unsent-)?{_NUMBER}", name)):
            return None
        # The groups are the sender, "unsent-" for a request that was never sent, and the number.
        known = _named(parts[1], {id_: [full] for id_, full in self._source.parties.items()})
        hits: list[ShownEntry] = []
        for sender in known or [parts[1]]:
            id_ = f"{sender}#{parts[2] or ''}{int(parts[3])}"
            if not parts[2]:
                receipts = lookup.receipts(database, sender=sender, number=int(parts[3]))
                # Copies and forgeries of a request count only if the request itself is absent.
                hits += map(entries.of, [row for row in receipts if id_of(row) == id_] or receipts)
            if id_ in entries.unordered:
                hits.append(entries.of_unordered(id_))
        return self._entry_or_list(name, hits)

    def _reference(self, name: str) -> Found | None:
        database, entries = self._source.database, self._entries
        # The payments that a run replayed from a user's log file can have other ids on the ledger,
        # so look up the file's own references too.
        receipts = list(filter(entries.log_reference, lookup.of_log(database, name)))
        for receipt in lookup.receipts_mentioning(database, name):
            if name.lower() in map(str.lower, references_of(receipt)):
                receipts.append(receipt)
        # Show each payment or trade once, by its first transaction, whose timeline has the others.
        openers = {opener.order: opener for opener in map(entries.outcomes.opener, receipts)}
        return self._entry_or_list(name, list(map(entries.of, openers.values())))

    def _find_by_hash(self, name: str) -> Found | None:
        prefix, entries = name.lower().removeprefix("0x"), self._entries
        # A short number is a height, even if the chain doesn't reach it.
        if not re.fullmatch("[0-9a-f]{4,64}", prefix) or re.fullmatch("[1-9][0-9]{,6}", name):
            return None
        hits = list(map(entries.of, lookup.receipts_by_hash(self._source.database, prefix)))
        for id_, request in entries.unordered.items():
            if request.digest.startswith(prefix):
                hits.append(entries.of_unordered(id_))
        headers = [row for row in self._source.headers.values() if row.hash.startswith(prefix)]
        if len(headers) == 1 and not hits:
            return self._blocks.block(headers[0].height)
        if not headers:
            return self._entry_or_list(name, hits)
        blocks = [Match(f"block {header.height}", header.hash) for header in headers]
        return self._matches(name, [*blocks, *(Match(entry.id, entry.line) for entry in hits)])

    def _find_list(self, name: str) -> Found | None:
        word, entries = name.lower(), self._entries
        if word in ("accounts", "balances", "holders", "holdings"):
            return self._holdings.balances()
        if word == "assets":
            return self._asset_matches(word, self._source.assets)
        if word in ("programme", "program"):
            return self._find_programme()
        if word == "parties":
            return self._matches(word, map(self._party_match, sorted(self._source.parties)))
        if word in ("slowest", "slow", "delayed", "late"):
            word, selected = "slowest", entries.slowest()
        elif word in _OUTCOMES:
            selected = [entry for entry in entries.all if entry.outcome in _OUTCOMES[word]]
        elif word in TYPE_LISTS:
            selected = [entry for entry in entries.all if entries.is_listed(entry, word)]
        elif word.upper() in _CODES:
            selected = [entry for entry in entries.all if entry.code.lower() == word]
        else:
            return None
        return Transactions(self._source.notes, name=word, transactions=tuple(selected))

    def _find_programme(self) -> Found:
        source = self._source
        if source.state:
            return stored_programme(
                source.database, source.state, source.notes, history_in(source), source.trades
            )
        assets = self._asset_matches("assets", source.assets)
        notes = (*source.state_notes, "The programme needs that state, so this lists the assets.")
        return Matches(notes, name="assets", matches=assets.matches if assets else ())

    def _party_match(self, id_: str) -> Match:
        facts = self._source.roles.get(id_), self._source.parties[id_]
        text = ": ".join(filter(None, facts))
        country = self._source.countries.get(id_)
        return Match(id_, f"{text} ({country})" if country else text)

    def _entry_or_list(self, name: str, entries: list[ShownEntry]) -> Found | None:
        """The only entry, or a list of several; None if there are none."""
        if len(entries) > 1:
            return Transactions(self._source.notes, name=name, transactions=tuple(entries))
        return entries[0] if entries else None

    def _matches(self, name: str, matches: Iterable[Match]) -> Matches | None:
        listed = tuple(matches)
        return Matches(self._source.notes, name=name, matches=listed) if listed else None

    def _not_found_hint(self, name: str) -> str:
        """Suggests what the user may have meant by a name that was not found."""
        source = self._source
        if re.fullmatch(r"[-0-9.,]+", name):
            return f"Its last block is {source.height}."
        sender, mark, number = name.replace(":", "#").partition("#")
        if mark and sender in source.parties:
            sent = self._entries.sent_by(sender)
            return (
                f"The last request of {sender} is {sent[-1].id}."
                if sent
                else f"{sender} sent none."
            )
        ids = [*source.parties]
        if not mark:
            ids += [*source.assets, *source.subjects.owners, *self._contracts]
        if name.upper().startswith("E_"):
            ids += _CODES
        # Map each full name and id, in lower case, to the id that should be suggested.
        known = {full.casefold(): id_ for id_, full in source.parties.items() if full}
        known |= {id_.casefold(): id_ for id_ in ids}
        near = [key for key in known if sender.casefold() in key]
        near += get_close_matches(sender.casefold(), known)
        outcomes = tuple(dict.fromkeys((*get_args(Outcome), "failed", "unsettled")))
        nearest = [word for word in (*_LISTS, *outcomes) if is_mistyped(name, word)]
        nearest += dict.fromkeys(known[key] + mark + number for key in near)
        hint = f"The nearest names: {', '.join(nearest[:5])}. " if nearest else ""
        groups = {
            "For a list, use one of": _LISTS,
            "By outcome": outcomes,
            "Parties": capped(dict.fromkeys(source.parties), MAX_LISTED),
            "Assets": capped(dict.fromkeys(source.assets), MAX_LISTED),
        }
        if self._contracts:
            groups["Contracts"] = capped(self._contracts, MAX_LISTED)
        return f"{hint}{'. '.join(lines_by_group(groups))}."


def _narrow_to_kind(found: Found, noun: str, entries: Entries) -> Found:
    """Restricts a list to one kind of business, for a name such as ``slowest payments``."""
    kind = noun.removesuffix("s") + "s"
    is_list = kind in TYPE_LISTS
    if is_list and isinstance(found, Transactions) and found.name in ("slowest", *_OUTCOMES):
        of_kind = (entry for entry in found.transactions if entries.is_listed(entry, kind))
        return replace(found, transactions=tuple(of_kind))
    return found


def _spellings(name: str) -> tuple[str, str]:
    """A name in lower case, and the same with hyphens for its spaces, as in an id."""
    folded = name.casefold()
    return folded, folded.replace(" ", "-")


def _named(name: str, aliases: Mapping[str, Sequence[str]]) -> list[str]:
    """The ids that equal ``name``, or else differ only in case, or else have it as an alias."""
    if name in aliases:
        return [name]
    folded, spellings = name.casefold(), _spellings(name)
    if ids := [id_ for id_ in aliases if id_.casefold() in spellings]:
        return ids
    return [
        id_
        for id_, others in aliases.items()
        if name and others and folded in map(str.casefold, others)
    ]
