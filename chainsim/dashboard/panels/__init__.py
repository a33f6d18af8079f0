"""The table of the dashboard's panels, and a cache for their drawn rows.

Each panel is a pure function from a ``Scene`` (the data of one frame) and a size to rows of styled
text. Each ``_*_key`` function returns the parts of the scene on which a panel's rows depend.
"""

from collections.abc import Callable
from typing import Final

import msgspec

from chainsim.dashboard.model.facts import BlockRow
from chainsim.dashboard.model.scene import Scene
from chainsim.dashboard.panels import (
    chain,
    contract_tables,
    deals,
    events,
    fork_branches,
    history,
    money,
    network,
    tokens,
    votes,
)
from chainsim.dashboard.panels.market import contracts, holders, prices, settlements
from chainsim.dashboard.panels.rows import Row, heading

Draw = Callable[[Scene, int, int], list[Row]]
Key = Callable[[Scene], object]


class Panel(msgspec.Struct, frozen=True):
    """A panel's optional title, and ``draw(scene, width, height)``, which returns its rows.

    ``key`` computes a cache key: the panel is redrawn only when the key or its size changes.
    """

    title: str
    draw: Draw
    key: Key | None = None


def _log_key(scene: Scene) -> object:
    return scene.model.log_entries, scene.filter, scene.log_back, scene.today, bool(scene.fork)


def _chain_key(scene: Scene) -> object:
    return scene.model.executions, scene.today, scene.chosen


def _network_key(scene: Scene) -> object:
    probe = scene.probe
    return probe.links, probe.messages, probe.dropped, scene.groups


def _market_key(scene: Scene) -> object:
    return scene.market, scene.page


def _holders_key(scene: Scene) -> object:
    return scene.market.parties, _programme_key(scene), scene.party, scene.page


def _programme_key(scene: Scene) -> object:
    return scene.register, scene.model.height, scene.today, bool(scene.fork), scene.margin.halted


def _reading_key(scene: Scene) -> object:
    return scene.reading, scene.has_old_figures


def _money_key(scene: Scene) -> object:
    market = scene.market if scene.info.has_assets else None
    return scene.model.height, scene.ledger, _reading_key(scene), market, scene.register


PANELS: Final[dict[str, Panel]] = {
    "branches": Panel("Branches", fork_branches.branches_panel, lambda scene: scene.fork),
    "chain": Panel("Chain (o opens a block)", chain.chain, _chain_key),
    "network": Panel("Network", network.network, _network_key),
    "money": Panel("Money", money.money, _money_key),
    "log": Panel("Events", events.log, _log_key),
    "properties": Panel("Checks", events.properties, lambda scene: scene.properties),
    "deals": Panel("", deals.deals_panel, _programme_key),
    "history": Panel("", history.history),
    "tokens": Panel("", tokens.tokens, lambda scene: (_programme_key(scene), scene.fork)),
    "blocks": Panel("", chain.blocks, lambda scene: (scene.model.height, scene.today)),
    "votes": Panel("", votes.votes),
    "prices": Panel("", prices.prices, lambda scene: (_programme_key(scene), scene.page)),
    "holders": Panel("", holders.holders, _holders_key),
    "contracts": Panel("", contracts.contracts, lambda scene: (scene.read_contracts(), scene.page)),
    "tables": Panel(
        "", contract_tables.contract_tables, lambda scene: (_programme_key(scene), scene.page)
    ),
    "due": Panel("", settlements.due, _market_key),
    "latest": Panel("", settlements.latest, _market_key),
}
"""All panels, by the names that ``grid`` and ``layout`` use."""


class PanelCache:
    """Caches each panel's rendered rows."""

    def __init__(self) -> None:
        self._cache: dict[tuple[str, int, int], tuple[object, list[Row]]] = {}

    def draw(self, name: str, scene: Scene, width: int, height: int) -> list[Row]:
        """A panel with its title row, in exactly ``height`` rows."""
        key = PANELS[name].key
        if key is None:
            return self._draw(name, scene, width, height)
        # Rewinding runs the simulation again with a new model, which thus invalidates the cache.
        cache_key = (scene.model, key(scene))
        slot = (name, width, height)
        known = self._cache.get(slot)
        if known is None or known[0] != cache_key:
            known = self._cache[slot] = (cache_key, self._draw(name, scene, width, height))
        return known[1]

    def opened(
        self, scene: Scene, block: BlockRow, width: int, height: int, page: int
    ) -> list[Row]:
        """Draws a page of an opened block. It is cached, since a block can have thousands of
        receipts."""
        cache_key = (block.hash, page, scene.fork is None)
        slot = ("block", width, height)
        if slot not in self._cache or self._cache[slot][0] != cache_key:
            self._cache[slot] = (cache_key, chain.opened_block(scene, block, width, height, page))
        return self._cache[slot][1]

    def _draw(self, name: str, scene: Scene, width: int, height: int) -> list[Row]:
        panel = PANELS[name]
        rows: list[Row] = []
        if panel.title:
            title = scene.info.say(panel.title)
            rows.append(_title(title, scene, name, width))
        rows += panel.draw(scene, width, height - len(rows))
        return rows[:height] + [()] * (height - len(rows))


def _title(title: str, scene: Scene, name: str, width: int) -> Row:
    """The title row of the panel ``name``, with a note on its present content."""
    note = ""
    if name == "log" and scene.filter:
        note = f" with {scene.filter!r}"
    if name == "log" and scene.log_back:
        note += f" ({scene.log_back} lines back)"
    if name == "money" and scene.has_old_figures:
        note = f": totals at {scene.info.clock.time(scene.reading.requests.end_us)}"
    if name == "properties":
        broken = sum(1 for check in scene.properties if check.breaches)
        judged = sum(1 for check in scene.properties if not check.unjudged)
        note = f": {broken} VIOLATED" if broken else f": {judged} hold so far"
    return heading(title + note, width)
