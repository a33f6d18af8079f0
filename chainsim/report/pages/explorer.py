"""Selects the content of the block explorer that is embedded in a run's HTML report.

A *screen* is what ``chainsim show`` prints about one block, transaction, account or list. The
report works offline, so its screens are rendered in advance, and its script only lays them out and
searches them. The search takes a height, a hash prefix, ``bank-a#3``, a reference, a name, or words
such as ``pays bank-b``.

The explorer adds at most 1 MB to the report. Each kind of screen has a share of that size, which is
filled with the most interesting screens first; a note says what is left out. The explorer verifies
nothing. Of its screens, a printout has only the tokens' largest holders and the contracts.
"""

import zlib
from collections import Counter
from collections.abc import Iterable, Iterator
from itertools import islice, zip_longest
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from chainsim.chain.browse import values
from chainsim.chain.browse.entries import UNSETTLED
from chainsim.chain.browse.layout import Link, Screen, Section
from chainsim.chain.browse.reader import Chain
from chainsim.chain.browse.source import Source
from chainsim.chain.browse.wording import entry_link, link
from chainsim.results.storage import run_folder
from chainsim.results.values.summary import RunSummary
from chainsim.support.text.json_input import decode_json
from chainsim.support.text.prose import join_with_and
from nodes.ledger.genesis import Genesis
from scenarios.market.genesis import cheap_genesis
from scenarios.schema import Scenario

SHARES: Final = {
    "lists": 60_000,
    "assets": 20_000,
    "contracts": 25_000,
    "accounts and parties": 215_000,
    "blocks": 150_000,
    "transactions": 240_000,
}
"""The budget of compressed bytes for each kind of screen. Base64 adds a third, so the total stays
below 1 MB."""
MAX_ROWS: Final = 100
"""The number of rows to which a screen's tables are cut."""
MAX_RANGE: Final = 1_000
"""The row limit for a list of blocks; high enough to list every block that has a screen."""
MAX_FEATURED: Final = 200
"""Refused, slow and unsettled transactions are *featured*: they are embedded before all others.
This is the limit for each of the three kinds."""
MAX_HISTORIES: Final = 2_000
"""Limit on the transactions whose history is read from the database, which is slow."""
LISTS: Final = ("transactions", "refused", "slowest", "accounts", "parties", "assets", "programme")
HOME: Final = "block blocks"
"""The name of the first screen, chosen so that no party or asset can have the same name."""


class ExplorerPage(NamedTuple):
    """A screen with the names that open it. ``chainsim show`` accepts the first name too."""

    names: tuple[str, ...]
    aliases: tuple[str, ...]
    """Further names that the search finds. Links don't use them, because they need not be
    unique."""
    hash: str
    screen: Screen


class Explorer:
    """The embedded pages of one chain. Raises ``Refused`` if the chain is unreadable."""

    def __init__(self, source: Source) -> None:
        with source.reading():
            assets = [link(id_, "asset") for id_ in source.assets]
            accounts = [link(id_, "account") for id_ in source.subjects.owners]
            accounts += [Link(id_, source.party_target(id_)) for id_ in source.parties]
            contracts = [link(each.id, "contract") for each in source.genesis.contracts or ()]
            has_rows = {"parties": bool(source.parties), "assets": bool(assets)}
        self._chain: Final = Chain(source, for_screens=True)
        self._cut: Final[list[str]] = []
        """A phrase such as "40 of 900 blocks" for each kind of screen that didn't fit in full."""
        home = self._chain.blocks.screen()
        self.pages: Final = [ExplorerPage((HOME, "blocks"), (), "", home)]
        suggested = {cell.target for cell in links(home)}

        lists = [link(name, "list") for name in LISTS if has_rows.get(name, True)]
        outcomes = [link(outcome, "list") for outcome in UNSETTLED]
        lists += [cell for cell in outcomes if cell.target in suggested]
        self._add_named("lists", [*lists, link(0, "block"), *_block_range_links(home)])

        # Embed first the blocks that the first screen links to, then those of featured
        # transactions.
        featured = self._featured_transactions()
        blocks = [link(entry.height, "block") for entry in featured if entry.height]
        blocks += [link(block.height, "block") for block in self._chain.blocks]
        blocks.sort(key=lambda cell: cell.target not in suggested)
        self._add_transactions(featured, self._add_named("blocks", blocks))
        self._assets: Final = self._add_named("assets", assets)
        self._contracts: Final = [self._chain.contract(name.text) for name in contracts]
        embedded = self._add_pages("contracts", contracts, self._contracts)
        self._note_cut("contracts", len(embedded), len(contracts))

        # The accounts with the most links to them go first.
        mentions = Counter(cell.target for page in self.pages for cell in links(page.screen))
        accounts.sort(key=lambda cell: -mentions[cell.target])
        self._add_named("accounts and parties", accounts)

    @property
    def note(self) -> str:
        """Says what is left out; empty if nothing is."""
        if not self._cut:
            return ""
        return (
            f"To stay small, this page has only {join_with_and(self._cut)}. The refused, the "
            "unsettled and the slowest transactions were chosen first."
        )

    def holder_tables(self, limit: int) -> list[Section]:
        """For each embedded token that anyone holds, a table of its ``limit`` largest holders."""
        tables = []
        for asset in self._assets:
            assert isinstance(asset, values.Asset)
            if asset.holders and "instrument" in asset.terms:
                holders = asset.screen(limit).sections[-1]
                tables.append(holders._replace(title=f"{asset.id}: {holders.title}"))
        return tables

    def contract_tables(self) -> dict[str, list[Section]]:
        """For each contract, its calls, tables, holds and debts, cut as ``show`` cuts them."""
        return {
            contract.id: [section for section in contract.screen().sections if section.columns]
            for contract in self._contracts
        }

    def _add_pages[S: values.Shown](
        self, kind: str, names: list[Link], contents: Iterable[S]
    ) -> list[S]:
        """Adds a page for each of ``names`` until the budget of ``kind`` is used up. ``contents``
        has the value to show for each name. Returns the values that were added."""
        compressor, size = zlib.compressobj(), 0
        bound = 0  # the size as last measured, plus the uncompressed pages since then
        added = []
        for name, value in zip(names, contents, strict=True):
            page = _page(name, value)
            text = msgspec.json.encode(page)
            size += len(compressor.compress(text))
            bound += len(text)
            # Measuring copies the compressor, so do it only when the budget may be used up.
            if bound > SHARES[kind]:
                bound = size + len(compressor.copy().flush())
                if bound > SHARES[kind]:
                    break
            self.pages.append(page)
            added.append(value)
        return added

    def _add_named(self, kind: str, names: list[Link]) -> list[values.Shown]:
        """Looks up and adds the named pages while they fit, and records how many are left out."""
        names = list(dict.fromkeys(names))
        added = self._add_pages(kind, names, (self._chain.find(name.target) for name in names))
        self._note_cut(kind, len(added), len(names))
        return added

    def _note_cut(self, kind: str, added: int, wanted: int) -> None:
        if added < wanted:
            self._cut.append(f"{added:,} of {wanted:,} {kind}")

    def _entries(self, name: str) -> tuple[values.ShownEntry, ...]:
        selected = self._chain.find(link(name, "list").target)
        assert isinstance(selected, values.Transactions)
        return selected.transactions

    def _featured_transactions(self) -> list[values.ShownEntry]:
        """Returns refused, slowest and unsettled transactions interleaved, so that all three kinds
        appear even if the budget runs out."""
        unsettled = [entry for entry in self._entries("unsettled") if entry.outcome != "refused"]
        turns = zip_longest(self._entries("refused"), self._entries("slowest"), unsettled)
        featured = (entry for turn in islice(turns, MAX_FEATURED) for entry in turn)
        return [entry for entry in featured if entry is not None]

    def _add_transactions(
        self, featured: list[values.ShownEntry], blocks: list[values.Shown]
    ) -> None:
        """Adds the featured transactions, then the entries of the embedded blocks, then others."""
        entries, all_entries = featured.copy(), self._entries("transactions")
        for block in blocks:
            assert isinstance(block, values.Block)
            entries += (*block.transactions[:MAX_ROWS], *block.actions[:MAX_ROWS])
        entries += all_entries
        wanted = list(dict.fromkeys(map(entry_link, entries)))
        names = wanted[:MAX_HISTORIES]
        histories = self._chain.transactions(name.target for name in names)
        added = self._add_pages("transactions", names, histories)
        # An entry without sender and hash is an action of the ledger itself, not a transaction.
        count = sum(1 for value in added if value.sender or value.hash)
        if count < len(all_entries):
            self._cut.append(f"{count:,} of {len(all_entries):,} transactions")
        elif len(added) < len(wanted):
            self._cut.append("some of the ledger's own actions")


def explorer_of(folder: Path, summary: RunSummary, scenario: Scenario) -> Explorer:
    """The explorer of a stored run. Raises ``Refused``."""

    def earlier_genesis() -> Genesis:
        """Stands in for the genesis that earlier releases did not store in the database."""
        if (stored := folder / run_folder.GENESIS).is_file():
            return decode_json(stored.read_bytes(), Genesis)
        return cheap_genesis(scenario)

    source = Source(folder / run_folder.CHAIN, summary.scenario, earlier_genesis, summary)
    with source.reading():  # otherwise each of the many screens would open the database again
        return Explorer(source)


def links(screen: Screen) -> Iterator[Link]:
    """The cells of a screen that open another."""
    for section in screen.sections:
        for row in section.rows:
            yield from (cell for cell in row if isinstance(cell, Link))


def _block_range_links(home: Screen) -> list[Link]:
    """Returns the links to ranges of blocks. The first screen lists only some blocks, and shows
    each gap as a row whose only cell is such a link."""
    rows = [row for section in home.sections for row in section.rows]
    return [row[0] for row in rows if len(row) == 1 and isinstance(row[0], Link)]


def row_limit(value: values.Shown) -> int:
    """The number of rows to which the tables of a value's page are cut."""
    return MAX_RANGE if isinstance(value, values.Blocks) else MAX_ROWS


def _page(name: Link, value: values.Shown) -> ExplorerPage:
    aliases: tuple[str, ...] = ()
    digest = value.hash if isinstance(value, values.Block | values.Transaction) else None
    if isinstance(value, values.Transaction):
        aliases = value.references
    elif isinstance(value, values.Account) and value.id == value.owner:
        aliases = (value.name,)
    elif isinstance(value, values.Asset):
        aliases = (value.terms.get("name", ""), value.terms.get("isin", ""))
    return ExplorerPage(
        (name.target, name.text), aliases, digest or "", value.screen(row_limit(value))
    )
