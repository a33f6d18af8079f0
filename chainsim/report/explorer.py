"""Selects the screens of ``chainsim show`` that the report's explorer embeds.

The page's script only lays out and searches these screens, so it words and computes nothing. Each
kind of screen is added in the order of its interest, until its share of the size limit is used.
"""

from __future__ import annotations

import zlib
from collections import Counter
from collections.abc import Iterable, Iterator
from itertools import islice, zip_longest
from pathlib import Path
from typing import Final, NamedTuple, TypeVar

import msgspec

from chainsim.browse import values
from chainsim.browse.layout import Link, Screen
from chainsim.browse.reader import Chain
from chainsim.browse.source import Source
from chainsim.browse.wording import entry_link
from chainsim.results import run_folder
from chainsim.results.summary import RunSummary
from chainsim.text.json_input import decode_json
from chainsim.text.prose import listed
from nodes.ledger.genesis import Genesis
from scenarios.keys import Keys
from scenarios.market.genesis import make_genesis
from scenarios.schema import Scenario

SHARES: Final = {
    "lists": 70_000,
    "assets": 30_000,
    "accounts and parties": 130_000,
    "blocks": 150_000,
    "transactions": 300_000,
}
"""Compressed bytes for each kind of screen. With a third more for base64, all stay below 1 MB."""
MAX_ROWS: Final = 100
"""The number of rows to which a screen's tables are cut."""
MAX_FEATURED: Final = 200
"""The number of refused, of slowest and of otherwise unsettled transactions that go first."""
MAX_LIVES: Final = 2_000
"""The number of transactions whose lives are read, which limits the time."""
LISTS: Final = ("transactions", "refused", "slowest", "accounts")
GENESIS: Final = "block 0"
HOME: Final = "block blocks"
"""The name of the first screen, which no party or asset can shadow."""

S = TypeVar("S", bound=values.Shown)


class ExplorerPage(NamedTuple):
    """A screen with the names that open it. ``Chain.find`` takes the first for the same value."""

    names: tuple[str, ...]
    hash: str
    screen: Screen


class Explorer:
    """The pages of one chain. Raises ``Refused`` if the chain is unreadable."""

    def __init__(self, source: Source) -> None:
        with source.reading():
            ids = {"parties": [*source.parties], "assets": [*source.assets]}
            accounts = [f"account {id_}" for id_ in (*source.subjects.owners, *source.parties)]
        chain = Chain(source)
        self.pages: Final = [ExplorerPage((HOME, "blocks"), "", chain.blocks.screen())]
        self._chain: Final = chain
        self._cut: Final[list[str]] = []
        featured = self._featured()

        # The blocks of the first screen must open, and so must those of the featured transactions.
        heights = [entry.height for entry in featured if entry.height]
        heights += [block.height for block in chain.blocks]
        blocks = [*self._linked("block"), *(f"block {height}" for height in heights)]
        lists = [*LISTS, *(name for name in ids if ids[name])]
        linked = self._linked("list", "blocks")
        self._add_named("lists", [*(f"list {name}" for name in lists), GENESIS, *linked])
        self._add_transactions(featured, self._add_named("blocks", blocks))
        self._add_named("assets", [f"asset {id_}" for id_ in ids["assets"]])

        # The accounts with the most links to them go first.
        mentions = Counter(self._linked("account"))
        self._add_named("accounts and parties", sorted(accounts, key=lambda name: -mentions[name]))

    @property
    def note(self) -> str:
        """Says what is left out; empty if nothing is."""
        if not self._cut:
            return ""
        return (
            f"To stay small, this page has only {listed(self._cut)}. The refused, the unsettled "
            "and the slowest transactions were chosen first."
        )

    def _add(self, kind: str, names: list[str], read: Iterable[S]) -> list[S]:
        """Add pages until the share of their kind is used, and return their values."""
        compressor, size = zlib.compressobj(), 0
        added = []
        for name, value in zip(names, read, strict=True):
            page = _page(name, value)
            size += len(compressor.compress(msgspec.json.encode(page)))
            pending = compressor.copy().flush()
            if size + len(pending) > SHARES[kind]:
                break
            self.pages.append(page)
            added.append(value)
        return added

    def _add_named(self, kind: str, names: list[str]) -> list[values.Shown]:
        """Like ``_add``, but reads only the values that fit, and notes if some don't."""
        names = list(dict.fromkeys(names))
        added = self._add(kind, names, map(self._read, names))
        if len(added) < len(names):
            self._cut.append(f"{len(added):,} of {len(names):,} {kind}")
        return added

    def _read(self, target: str) -> values.Shown:
        """The value of a link. ``find`` alone would first search all references for its name."""
        kind, _, name = target.partition(" ")
        if kind == "block" and target != GENESIS:
            return self._chain.block(name)
        if kind == "account":
            return self._chain.account(name)
        return self._chain.holders(name) if kind == "asset" else self._chain.find(target)

    def _linked(self, *kinds: str) -> list[str]:
        """The targets of these kinds to which the pages so far link, in their order."""
        targets = (link.target for page in self.pages for link in links(page.screen))
        return [target for target in targets if target.partition(" ")[0] in kinds]

    def _entries(self, name: str) -> tuple[values.Entry, ...]:
        selected = self._chain.find(f"list {name}")
        assert isinstance(selected, values.Transactions)
        return selected.transactions

    def _featured(self) -> list[values.Entry]:
        """The refused, slowest and unsettled transactions in turn, so that each sort gets room."""
        unsettled = [entry for entry in self._entries("unsettled") if entry.outcome != "refused"]
        turns = zip_longest(self._entries("refused"), self._entries("slowest"), unsettled)
        return [entry for turn in islice(turns, MAX_FEATURED) for entry in turn if entry]

    def _add_transactions(self, featured: list[values.Entry], blocks: list[values.Shown]) -> None:
        """Add the featured transactions, then the receipts of the embedded blocks, then others."""
        entries, every = featured.copy(), self._entries("transactions")
        for block in blocks:
            assert isinstance(block, values.Block)
            entries += (*block.transactions[:MAX_ROWS], *block.actions[:MAX_ROWS])
        entries += every
        wanted = list(dict.fromkeys(entry_link(entry).target for entry in entries))
        names = wanted[:MAX_LIVES]
        added = self._add("transactions", names, self._chain.transactions(names))
        count = sum(1 for value in added if value.sender or value.hash)
        if count < len(every):
            self._cut.append(f"{count:,} of {len(every):,} transactions")
        elif len(added) < len(wanted):
            self._cut.append("some of the ledger's own actions")


def explorer_of(folder: Path, summary: RunSummary, scenario: Scenario) -> Explorer:
    """The explorer of a stored run. Raises ``Refused``."""

    def earlier_genesis() -> Genesis:
        """Stands in for the genesis that earlier releases did not store in the database."""
        if (stored := folder / run_folder.GENESIS).is_file():
            return decode_json(stored.read_bytes(), Genesis)
        return make_genesis(scenario, Keys(scenario.seed, "fast"))

    return Explorer(Source(folder / run_folder.CHAIN, summary.scenario, earlier_genesis, summary))


def links(screen: Screen) -> Iterator[Link]:
    """The cells of a screen that open another."""
    for section in screen.sections:
        for row in section.rows:
            yield from (cell for cell in row if isinstance(cell, Link))


def _page(name: str, value: values.Shown) -> ExplorerPage:
    names = [name, name.split(" ", 1)[-1]]
    digest = value.hash if isinstance(value, values.Block | values.Transaction) else None
    if isinstance(value, values.Transaction):
        names += (value.id, *value.references)
    elif isinstance(value, values.Account) and value.id == value.owner:
        names.append(value.name)
    elif isinstance(value, values.Asset):
        names += (value.terms.get("name", ""), value.terms.get("isin", ""))
    distinct = tuple(dict.fromkeys(filter(None, names)))
    return ExplorerPage(distinct, digest or "", value.screen(MAX_ROWS))
