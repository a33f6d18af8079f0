"""Keeps the state of the dashboard's user interface, and assembles each frame from the panels.

The dashboard is a terminal UI that plays a simulated run. The subclass ``Controls`` maps keys to
the methods here. ``scene`` gathers the data to show, and ``frame`` draws it.

- The Tab key cycles through *views*. The first (*opening*) view and the market view have a fixed
  grid of panels; the consensus view is arranged by ``layout``.
- An *overlay*, such as the help, replaces all panels. The *lanes* are the validators' timelines.
- A *ballot* is the voting on one block in one consensus view, shown as a table or as a *waterfall*
  of bars. A *verb* is an action such as ``pay`` that the user types.
"""

from collections.abc import Callable
from functools import cache, cached_property, partial
from typing import Final

from msgspec.structs import replace

from chainsim.dashboard import panels
from chainsim.dashboard.actions import commands
from chainsim.dashboard.actions.live_faults import LiveFault
from chainsim.dashboard.drawing import layout
from chainsim.dashboard.drawing.grid import (
    MarketSize,
    contract_bands,
    grid_of,
    market_bands,
    opening_view,
    with_bands,
)
from chainsim.dashboard.drawing.screen import Cell, FrameHistory
from chainsim.dashboard.model.censorship import censorships
from chainsim.dashboard.model.collector import Collector
from chainsim.dashboard.model.facts import BlockRow
from chainsim.dashboard.model.live_run import LiveRun
from chainsim.dashboard.model.market.contracts import ContractReader, count_figures
from chainsim.dashboard.model.probe import take_probe
from chainsim.dashboard.model.programme import RegisterReader
from chainsim.dashboard.model.prompt import Prompt
from chainsim.dashboard.model.scene import Scene, Statement, properties, verdict_statements
from chainsim.dashboard.panels.chain import page_rows
from chainsim.dashboard.panels.detail import detail
from chainsim.dashboard.panels.footer import footer, help_rows, menu_rows, paged
from chainsim.dashboard.panels.headline import header
from chainsim.dashboard.panels.rows import Row, cells, row, span
from chainsim.dashboard.panels.tiles import cause, tiles
from chainsim.dashboard.playback.pacing import show_speed
from chainsim.dashboard.playback.player import Player
from chainsim.results.values.spans import NEVER_US
from chainsim.support import wall_clock
from chainsim.support.text.amounts import scenario_units
from chainsim.support.text.names import node_display_name
from chainsim.trace.link_graph import groups
from consensus.types import Sequence, View

MESSAGE_NS: Final = 8_000_000_000
"""Display time of a footer message."""
MIN_PANEL_ROWS: Final = 3
"""A footer that would leave fewer rows covers the panels instead of shrinking them."""
LOG_STEP: Final = 10
"""The lines by which one key press scrolls the event log."""
ROWS_PER_RECEIPT: Final = 15
"""The footer shows the results of typed verbs: one result per this many rows of screen height."""
ZOOM_FACTOR: Final = 3
MIN_ZOOM_US: Final = 50_000
"""The shortest time that the lanes cover, which is about that of one block."""


class Display:
    """The UI state of one run, and its frames. Nothing here changes the run."""

    def __init__(
        self, run: LiveRun, speed: int | None, replay: Callable[[LiveRun], Statement] | None
    ) -> None:
        """``speed`` is the playback speed. ``replay`` is given only for a recorded run, and says
        whether the run still matches its recording."""
        self.run: Final = run
        self.player: Final = Player(run, speed, self.say)
        self.recorded: Final = replay is not None
        self._replay: Final = replay
        self._collector: Final = Collector()
        self._panels: Final = panels.PanelCache()
        self._history: Final = FrameHistory()
        self._registers: Final = RegisterReader()
        self._contracts: Final = ContractReader()
        self.tab = run.model.info.tabs[0]
        self._party = min(run.simulation.context.clients, default="")
        self._selected = 0
        self._chosen: tuple[Sequence, View] | None = None
        """The block and view of the selected ballot; None follows the run."""
        self._zoom_us: int | None = None
        self._shows_votes = False
        self._shows_block = True
        """Whether the latest frame had a block's waterfall or votes."""
        self._opened: BlockRow | None = None
        """The block that the overlay "block" shows. It is kept here while the run moves on."""
        self._shown: tuple[str, Callable[[int], list[list[Row]]]] | None = None
        """For the overlay "page": its title, and a function that lays it out for a width."""
        self._overlay = ""
        self._page = 0
        """Page of the overlay, taken modulo its page count."""
        self._menu: tuple[LiveFault, ...] = ()
        self._prompt: Prompt | None = None
        self._filter = ""
        """The text for which the event log is filtered."""
        self._log_back = 0
        """The number of lines by which the event log is scrolled back."""
        self._page_of_boxes = 0
        """The page of the history, or of the market view's boxes."""
        self._first_nodes: Final = len(run.model.info.nodes)
        """The number of nodes at the start. The grid keeps its places when more join."""
        self._shows_grid = True
        """Whether the latest frame was a grid: the opening view or the market view."""
        self._message = ""
        self._message_until_ns = 0
        self._pending = ""
        """Acknowledges input that has had no effect yet, in place of the message."""
        self._is_working = False
        self._keys: list[tuple[str, str]] = []  # each key of the help, with its description

    def holds_clock(self) -> bool:
        """Whether the simulation should pause because the user is reading or typing. The overlays
        "detail" and "block" pause it only at automatic speed. Real processes never pause, nor does
        a jump to another time (``run.goal``)."""
        if self.run.REAL or self.run.goal is not None:
            return False
        is_reading = self._overlay in ("help", "menu", "page") or (
            self._overlay and self.player.auto
        )
        return bool(is_reading or self._prompt)

    def say(self, text: str) -> None:
        """Shows a temporary message in the footer."""
        self._message = text
        self._message_until_ns = wall_clock.now_ns() + MESSAGE_NS

    @property
    def _shows_market(self) -> bool:
        """Whether the view is one of business, in which keys act on parties."""
        return self.tab in ("market", "contracts")

    @cached_property
    def _market_size(self) -> MarketSize:
        """What the market view lists. Its boxes keep their places when tokens or parties join."""
        genesis = self.run.simulation.genesis
        tokens = len(scenario_units(self.run.scenario).series)
        return MarketSize(tokens, len(genesis.parties), count_figures(genesis))

    def _node(self) -> str:
        """The id of the selected party in the market view, or else of the selected validator."""
        if self._shows_market and self._party:
            return self._party
        return self.run.model.info.nodes[self._selected_row].id

    @property
    def _selected_row(self) -> int:
        # After a rewind, a selected newcomer may not exist yet.
        return min(self._selected, len(self.run.model.info.nodes) - 1)

    def select(self, step: int) -> None:
        """Selects the next (1) or previous (-1) validator or party."""
        if not self._shows_market:
            self._selected = (self._selected_row + step) % len(self.run.model.info.nodes)
        elif clients := [party.client for party in self.scene().holders if party.client]:
            place = clients.index(self._party) + step if self._party in clients else 0
            self._party, self._page_of_boxes = clients[place % len(clients)], 0

    def select_block(self, step: int) -> None:
        """Shows the next (1) or previous (-1) ballot. After the last, the table follows the run."""
        ballot, ballot_keys = self.scene().ballot, self.run.model.ballots.places()
        if ballot is None:
            self.say("no block has been proposed yet")
            return
        index = max(0, ballot_keys.index((ballot.block.sequence, ballot.view)) + step)
        self._chosen = ballot_keys[index] if index < len(ballot_keys) else None

    def toggle_votes(self) -> None:
        """Switches between a block's waterfall and its table of votes."""
        self._shows_votes = not self._shows_votes
        if not self._shows_block:  # selecting a block makes any view show it
            self.select_block(0)

    def open_block(self) -> None:
        """Opens the selected block, or else the newest final one; closes an opened block."""
        model = self.run.model
        height = self._chosen[0] if self._chosen and not self._shows_market else model.height
        self._opened = next((block for block in model.blocks if block.height == height), None)
        if self._opened or self._overlay == "block":
            self.toggle("block")
        elif height > model.height or not height:
            self.say(f"block {height or 1} is not final yet")
        else:
            self.say(f"block {height} is too old: open it after the run with chainsim show")

    def open_receipt(self) -> None:
        """Opens the block that decided the latest typed verb."""
        if block := commands.receipt_block(self.run):
            self._opened = block
            self.toggle("block")
        else:
            self.say("no typed verb has a block yet")

    def show(self, words: list[str]) -> None:
        """Opens a page of ``chainsim show`` for the present state. Raises ``Refused``."""
        # Imported late, because this import would slow down the start of every dashboard.
        from chainsim.dashboard.actions.browsing import page_of

        page = page_of(self.run, self._collector.fork(self.run, is_idle=True), words)
        title = f"As of {self.run.model.info.clock.at(self.run.now_us)} (Escape goes back)"
        self._shown = title, cache(partial(page_rows, page))
        self._overlay, self._page = "page", 0

    def _open_neighbour(self, step: int) -> None:
        """Opens the next (1) or previous (-1) of the recent blocks."""
        assert self._opened is not None
        for block in list(self.run.model.blocks)[::step]:
            if (block.height - self._opened.height) * step > 0:
                self._opened, self._page = block, 0
                return
        self.say("no later block is final yet" if step > 0 else "no earlier block is kept")

    def switch_view(self) -> None:
        """Changes to the next of the run's views."""
        self.tab, self._overlay = self.run.model.info.tab_after(self.tab), ""
        self._page_of_boxes = 0
        self._history.forget(0)

    def zoom(self, *, closer: bool) -> None:
        """Makes the lanes cover a shorter or a longer time, up to the whole run."""
        shown_us = self.scene().shown_us
        if closer:
            self._zoom_us = max(MIN_ZOOM_US, shown_us // ZOOM_FACTOR)
        elif shown_us * ZOOM_FACTOR < self.run.now_us:
            self._zoom_us = shown_us * ZOOM_FACTOR
        else:
            self._zoom_us = NEVER_US  # unbounded, so it covers the whole run as that grows

    def scroll(self, pages: int) -> None:
        """Turns the history or the events to older pages, or back if ``pages`` is negative. The
        boxes of the market view continue downwards, and so turn the other way."""
        if self._shows_grid and self.tab != "consensus" and not self._filter:
            pages = -pages if self._shows_market else pages
            self._page_of_boxes = max(0, self._page_of_boxes + pages)
        else:
            self._log_back = max(0, self._log_back + pages * LOG_STEP)

    def toggle(self, overlay: str) -> None:
        """Opens or closes the ``help``, ``detail`` or ``block`` overlay."""
        self._overlay, self._page = "" if self._overlay == overlay else overlay, 0

    def frame(self, width: int, height: int) -> list[Cell]:
        """Renders a frame as rows with their screen positions."""
        smallest = layout.SMALLEST
        if width < smallest[0] or height < smallest[1]:
            words = f"too small: {width}x{height}, {smallest[0]}x{smallest[1]} is needed"
            return [(0, 0, width, ((words, ""),))]
        scene = self.scene(receipts=max(1, height // ROWS_PER_RECEIPT))
        grid = grid_of(width, height, self._first_nodes)
        # Use the grid unless an overlay, the filtered event log or a selected block needs the room.
        lacks_block = scene.chosen and not (grid.has_waterfall or self._shows_market)
        is_displaced = self._overlay or scene.filter or lacks_block
        self._shows_grid = self.tab != "consensus" and not is_displaced
        bottom = footer(scene, width, closes_frame=self._shows_grid)[1 - height :]
        # A rewind executes the run again from its start. Meanwhile, show a cached frame.
        goal = self.run.goal
        if not self._overlay and goal is not None and goal.back:
            cached = self._history.nearest(goal.at_us, (width, height))
            if cached is not None:
                preview = self._rewind_preview(*cached, scene, width)
                return _with_footer(preview, bottom, width, height)
        top = [header(scene, width), *tiles(scene, grid.tile_widths, has_asides=grid.has_asides)]
        top.append(cause(scene, width))
        frame: list[Cell] = [(0, y, width, line) for y, line in enumerate(top)]
        # A prompt covers the panels, so that they keep their place when it opens.
        plain_footer = footer(replace(scene, prompt=None), width) if scene.prompt else bottom
        end = min(height - 1, max(height - len(plain_footer), len(top) + MIN_PANEL_ROWS))
        if self._shows_grid:

            def draw(name: str, *size: int) -> list[Row]:
                return self._panels.draw(name, scene, *size)

            if self._shows_market:
                bands_of = market_bands if self.tab == "market" else contract_bands
                bands = bands_of(width, height - 1 - len(top), self._market_size)
                body = with_bands([], bands, width - 2, end - len(top), draw)
            else:
                body = opening_view(scene, grid, end - len(top), draw)
            places = [layout.Place("grid", 0, len(top), width, len(body), tuple(body))]
            self._shows_block = grid.has_waterfall
        else:
            places = layout.place_panels(width, range(len(top), end), scene, self._overlay)
            self._shows_block = any(place.panel == "votes" for place in places)
        for place in places:
            rows = place.rows or self._rows(place.panel, scene, place.width, place.height)
            frame += [(place.x, y, place.width, line) for y, line in enumerate(rows, place.y)]
        if not self._overlay and goal is None:
            self._history.keep(scene.now_us, (width, height), frame.copy())
        return _with_footer(frame, bottom, width, height)

    def _rewind_preview(
        self, at_us: int, frame: list[Cell], scene: Scene, width: int
    ) -> list[Cell]:
        """Shows a cached frame of time ``at_us`` while the run is re-executed up to that time."""
        clock = scene.info.clock
        words = f" {scene.info.scenario}  ◀◀ as it was at {clock.at(at_us)}  "
        words += f"executing again: {clock.at(scene.now_us)}"
        top: Cell = (0, 0, width, row(span(cells(words, width), "selected")))
        # A cell is (x, y, width, row); `top` replaces the cached row at y = 0.
        return [top, *(cell for cell in frame if cell[1])]

    def _rows(self, panel: str, scene: Scene, width: int, height: int) -> list[Row]:
        if panel in panels.PANELS:
            return self._panels.draw(panel, scene, width, height)
        if panel == "detail":
            rows = detail(self.run.simulation.world, scene.info, self._node(), width, height)
        elif panel == "block" and self._opened is not None:
            rows = self._panels.opened(scene, self._opened, width, height, self._page)
        elif panel == "page" and self._shown is not None:
            title, rows_for = self._shown
            rows = paged(title, rows_for(width), width, height, self._page)
        elif panel == "menu":
            rows = menu_rows(self._menu, node_display_name(self._node()), width, height, self._page)
        else:
            rows = help_rows(scene, self._keys, width, height, self._page)
        return rows[:height] + [()] * (height - len(rows))

    def scene(self, receipts: int = 1) -> Scene:
        """Collects the run state and UI state that the panels need to draw the current frame."""
        run, player = self.run, self.player
        probe = take_probe(run.simulation.world)
        voting, margin = run.voting, self._collector.margin(run, probe)
        running = [node.id for node in probe.nodes if node.up]
        sides = groups(running, voting.links.dead_at(run.now_us), voting.committee)
        service, is_idle = run.service(), player.idle()
        # Measuring the figures is slow, so it is done only if the screen shows them.
        has_figures = run.over or self.tab == "consensus" or bool(self._chosen or self._filter)
        reading = self._collector.reading(run, is_idle=is_idle, is_shown=has_figures)
        verdict = verdict_statements(run.result) if run.result is not None else []
        verdict += [self._replay(run)] if self._replay else []
        message = self._message if wall_clock.now_ns() < self._message_until_ns else ""
        fork = self._collector.fork(run, is_idle=is_idle)
        kept_out = tuple(run.simulation.measurement.service.censors.kept_out())
        return Scene(
            info=run.model.info,
            scenario=run.scenario,
            model=run.model,
            lanes=run.lanes,
            probe=probe,
            unable={node.id: voting.inability(node.id) for node in probe.nodes},
            margin=margin,
            groups=sides,
            ledger=self._collector.ledger_status(run),
            properties=properties(run),
            service=service,
            faults=self._collector.faults(run),
            shortfalls=self._collector.shortfalls(run),
            reading=reading,
            figures=reading.rows(service),
            now_us=run.now_us,
            mode=player.mode(),
            speed="in real time" if run.REAL else show_speed(player.pace.speed),
            stretch="waiting for you" if self.holds_clock() else player.stretch,
            read_market=lambda: self._collector.market(run).for_frame(),
            read_register=lambda: self._registers.for_frame(run, fork),
            read_prices=lambda: self._registers.prices(run, fork),
            read_contracts=lambda: self._contracts.for_frame(run),
            tab=self.tab,
            party=self._party,
            selected=-1 if self._shows_market else self._selected_row,
            chosen=self._chosen,
            zoom_us=self._zoom_us,
            shows_votes=self._shows_votes,
            fork=fork,
            kept_out=kept_out,
            censorships=censorships(run, kept_out),
            filter=self._filter,
            log_back=self._log_back,
            page=self._page_of_boxes,
            footer=self._pending or message,
            is_working=self._is_working,
            prompt=None if self._is_working else self._prompt,
            receipts=commands.receipts(run, receipts, is_paused=not player.playing),
            verdict=tuple(verdict),
            breakpoint=player.breakpoint,
            recorded=self.recorded,
            real=run.REAL,
            is_lengthened=run.saved_end_us is not None,
        )


def _with_footer(frame: list[Cell], rows: list[Row], width: int, height: int) -> list[Cell]:
    """Puts the footer's rows at the bottom of a frame, over any others."""
    top = height - len(rows)
    below = [(0, y, width, line) for y, line in enumerate(rows, top)]
    return [cell for cell in frame if cell[1] < top] + below
