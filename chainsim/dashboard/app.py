"""The dashboard's UI state and key bindings, independent of the terminal and of trio.

``chainsim.dashboard.live`` calls ``press`` for each key, ``tick`` to advance the run, and ``frame``
to render it.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple

from chainsim import wall_clock
from chainsim.dashboard import command_syntax, commands, layout, panels, scenario_file
from chainsim.dashboard.facts import BlockRow
from chainsim.dashboard.live_faults import (
    CRASH,
    ISOLATE,
    LIVE_FAULTS,
    FaultSwitch,
    LiveFault,
    behaviours_for,
    market_faults,
)
from chainsim.dashboard.live_run import LiveRun
from chainsim.dashboard.margin import cut_off
from chainsim.dashboard.pacing import show_speed
from chainsim.dashboard.panels.detail import detail
from chainsim.dashboard.panels.footer import MARKET_LACKS, REAL_LACKS, footer, help_rows, menu_rows
from chainsim.dashboard.panels.headline import header, status
from chainsim.dashboard.player import Player
from chainsim.dashboard.probe import take_probe
from chainsim.dashboard.prompt import PASTE, Prompt
from chainsim.dashboard.rows import Row, cells, row, span
from chainsim.dashboard.scene import Collector, Scene, Statement, properties, statements
from chainsim.dashboard.screen import Cell, FrameHistory
from chainsim.exit_codes import Refused
from chainsim.text.names import shown_node
from chainsim.trace.quorums import groups
from consensus.types import Sequence, View

IMMEDIATE_KEYS: Final = ("q", "space", "escape")
"""Keys that are handled during a seek instead of being queued."""
MESSAGE_NS: Final = 8_000_000_000
"""Display time of a footer message."""
MIN_PANEL_ROWS: Final = 3
"""A footer that would leave fewer rows covers the panels instead of shrinking them."""
ROWS_PER_RECEIPT: Final = 15
LOG_STEP: Final = 10
PAGE_STEPS: Final = {"up": -1, "page-up": -1, "down": 1, "page-down": 1}
"""Key -> page step in the help, in menus and in an opened block."""
WORDS_FOR_KEYS: Final = {"help": "?", "undo": "u", "save": "w", "w": "w", "quit": "q", "q": "q"}
BLOCK_STEPS: Final = {"[": -1, "left": -1, "]": 1, "right": 1}


class App:
    """The dashboard's UI state for one run: selection, overlay, prompt and messages."""

    def __init__(
        self,
        run: LiveRun,
        speed: int | None,
        *,
        folder: Path = Path(),
        replay: Callable[[LiveRun], Statement] | None = None,
    ) -> None:
        """For a replay, ``replay`` reports whether it matches its recording so far; a replay
        accepts no faults. The ``w`` key saves scenarios in ``folder``."""
        self.run: Final = run
        self.player: Final = Player(run, speed, self.say)
        self.leaving = False
        self.gone = False
        """Whether the terminal was closed, so that no more output is possible."""
        self.recorded: Final = replay is not None
        self._replay: Final = replay
        self._folder: Final = folder
        self._faults: Final = FaultSwitch(run)
        self._collector: Final = Collector()
        self._panels: Final = panels.PanelCache()
        self._history: Final = FrameHistory()
        self._shows_market = run.model.info.has_market and run.model.info.clock.is_real
        self._party = min(run.simulation.context.clients, default="")
        self._selected = 0
        self._chosen: tuple[Sequence, View] | None = None
        self._opened: BlockRow | None = None
        """The block of the overlay, which stays while the run goes on."""
        self._overlay = ""
        self._page = 0
        """Page of the overlay, taken modulo its page count."""
        self._menu: tuple[LiveFault, ...] = ()
        self._prompt: Prompt | None = None
        self._filter = ""
        self._log_back = 0
        self._message = ""
        self._message_until_ns = 0
        self._typed_ahead: Final[deque[str]] = deque()
        self._commands: Final[list[str]] = []

    def tick(self, deadline_ns: int) -> None:
        """Advances the run until ``deadline_ns`` at the latest, then handles queued keys."""
        if self.holds_clock():
            self.player.start()
            return
        self.player.tick(deadline_ns)
        self._handle_queued()

    def holds_clock(self) -> bool:
        """Whether the run waits while the user reads or types. At a fixed speed, it goes on
        behind a validator's details and an opened block."""
        if self.run.REAL or self.run.goal is not None:
            return False
        is_reading = self._overlay in ("help", "menu") or (self._overlay and self.player.auto)
        return bool(is_reading or self._prompt)

    def say(self, text: str) -> None:
        """Shows a temporary message in the footer."""
        self._message = text
        self._message_until_ns = wall_clock.now_ns() + MESSAGE_NS

    # Keys

    def press(self, key: str) -> None:
        """Handles one key. While the run jumps to another time, most keys are queued."""
        if key == "ctrl-c":
            self.leaving = True
        elif self.run.goal is not None and (self._typed_ahead or key not in IMMEDIATE_KEYS):
            self._typed_ahead.append(key)
            if key == "escape":
                self._escape()
        else:
            self._handle(key)
            self._handle_queued()

    def _handle_queued(self) -> None:
        while self._typed_ahead and self.run.goal is None:
            self._handle(self._typed_ahead.popleft())

    def _handle(self, key: str) -> None:
        if key.startswith(PASTE) and self._prompt is None:
            self.ask_command()  # as keys, the letters would crash validators
        if self._prompt is not None:
            if not self._prompt.press(key):
                self._prompt = None
        elif self._overlay in ("menu", "help", "block") and key in PAGE_STEPS:
            self._page += PAGE_STEPS[key]
        elif self._overlay == "block" and key in BLOCK_STEPS:
            self._open_neighbour(BLOCK_STEPS[key])
        elif self._overlay == "menu":
            self._choose(key)
        elif key == "tab" and self._unavailable(key):
            self.say("only a simulation with assets has a market view")
        elif self._shows_market and key in MARKET_LACKS:
            self.say("this key belongs to the consensus view: press Tab first")
        elif self._unavailable(key):
            self.say("a real network can't be paused or rewound; only a simulation can")
        elif key in KEYS:
            KEYS[key].action(self)
        elif key == "escape":
            self._escape()
        if self._overlay == "block" and self.run.goal is not None and self.run.goal.back:
            self._overlay = ""  # the block may not exist in the new execution

    def _unavailable(self, key: str) -> bool:
        if key == "tab":
            return not self.run.model.info.has_market
        return self.run.REAL and key in REAL_LACKS

    def _escape(self) -> None:
        self._typed_ahead.clear()
        if self._overlay:
            self._overlay = ""
        elif not self.player.cancel_seek():
            self._filter, self._log_back, self._message = "", 0, ""
            self._chosen = None

    def quit(self) -> None:
        """Closes the overlay, or quits if none is open."""
        if self._overlay:
            self._overlay = ""
        else:
            self.leaving = True

    def select(self, step: int) -> None:
        """Selects the next (1) or previous (-1) validator or party."""
        if not self._shows_market:
            self._selected = (self._selected + step) % len(self.run.model.info.nodes)
        elif clients := list(self.scene().market.parties):
            self._party = clients[(clients.index(self._party) + step) % len(clients)]

    def select_block(self, step: int) -> None:
        """Shows the next (1) or previous (-1) ballot. After the last, the table follows the run."""
        ballot, places = self.scene().ballot, self.run.model.ballots.places()
        if ballot is None:
            self.say("no block has been proposed yet")
            return
        index = max(0, places.index((ballot.block.sequence, ballot.view)) + step)
        self._chosen = places[index] if index < len(places) else None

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

    def _open_neighbour(self, step: int) -> None:
        """Opens the next (1) or previous (-1) of the recent blocks."""
        assert self._opened is not None
        for block in list(self.run.model.blocks)[::step]:
            if (block.height - self._opened.height) * step > 0:
                self._opened, self._page = block, 0
                return
        self.say("no later block is final yet" if step > 0 else "no earlier block is kept")

    def switch_view(self) -> None:
        """Changes between the market view and the consensus view."""
        self._shows_market, self._overlay = not self._shows_market, ""
        self._history.forget(0)

    def scroll(self, lines: int) -> None:
        """Scrolls the event log towards older events, or newer ones if ``lines`` is negative."""
        self._log_back = max(0, self._log_back + lines)

    def toggle(self, overlay: str) -> None:
        """Opens or closes the ``help``, ``detail`` or ``block`` overlay."""
        self._overlay, self._page = "" if self._overlay == overlay else overlay, 0

    def ask_time(self) -> None:
        day = self.run.model.info.clock.date(self.run.now_us)
        dated = f", {day}T10:15" if day else ""
        self._prompt = Prompt(f"go to (12.5, 12.5s, +3, -3{dated})", self.player.go)

    def ask_filter(self) -> None:
        self._prompt = Prompt("filter events", self._show_only, self._filter)

    def _show_only(self, text: str) -> None:
        self._filter, self._log_back = text, 0

    def ask_breakpoint(self) -> None:
        words = "stop when (prepared at sbp, height 40, refused)"
        self._prompt = Prompt(words, self.player.stop_when, self.player.breakpoint)

    # Commands and live faults

    def ask_command(self) -> None:
        if self.recorded:
            self.say("a replay accepts no commands: use run NAME --live")
            return
        self._overlay, self._prompt = "", Prompt("", self._command)
        self._prompt.words_after = partial(command_syntax.words_after, self.run.simulation)
        self._prompt.examples = partial(command_syntax.examples, self.run.simulation)
        self._prompt.history = self._commands

    def _command(self, line: str) -> None:
        first, _, rest = line.lstrip(":; ").partition(";")
        if first in WORDS_FOR_KEYS:
            self._prompt = None
            self._handle(WORDS_FOR_KEYS[first])
        elif first:
            was_over = self.run.over
            self.say(commands.execute(self.run, first, self.scene().primary))
            self._history.forget(self.run.next_us)
            self._commands.append(first)
            self.player.playing |= was_over
        if rest:  # queued, because the run may first have to be executed again
            self._typed_ahead.extendleft(("enter", PASTE + rest.strip()))

    def open_menu(self, live_faults: tuple[LiveFault, ...]) -> None:
        if not self._forbidden():
            self._menu, self._overlay, self._page = live_faults, "menu", 0

    def open_faults(self) -> None:
        self.open_menu(market_faults(self.run.scenario) if self._shows_market else LIVE_FAULTS)

    def open_behaviours(self) -> None:
        """Opens the menu of the Byzantine behaviours that apply to the protocol."""
        if behaviours := behaviours_for(self.run.model.info.protocol):
            self.open_menu(behaviours)
        else:
            self.say("this protocol tolerates only crashes: no validator can be Byzantine")

    def _choose(self, key: str) -> None:
        self._overlay = ""
        for choice in self._menu:
            if choice.key == key:
                self.switch(choice)

    def switch(self, choice: LiveFault) -> None:
        """Starts or ends a fault on the selected validator or party, or on a city."""
        if self._forbidden():
            return
        self._history.forget(self.run.now_us + 1)
        try:
            self.say(self._faults.switch(choice, self._node()))
        except Refused as error:
            self.say(str(error))

    def _node(self) -> str:
        if self._shows_market and self._party:
            return self._party
        return self.run.model.info.nodes[self._selected].id

    def undo(self) -> None:
        """Takes back the user's last fault or command, and re-executes the run without it."""
        self._history.forget(0)
        last = self.run.undo()
        self.say(f"undone: {last}" if last else "nothing to undo")

    def _forbidden(self) -> bool:
        if self.recorded:
            self.say("a replay accepts no faults: use run NAME --live")
        elif self.run.over:
            self.say("the run is over" + ("" if self.run.REAL else ": go back first (g, p)"))
        else:
            return False
        return True

    def write(self) -> None:
        """Saves the scenario, including its live faults, to a new file."""
        try:
            path = scenario_file.save(self.run, self._folder)
        except OSError as error:
            self.say(f"can't write: {error.strerror}")
        else:
            same = "has the same faults" if self.run.REAL else "gives the same digest"
            self.say(f"wrote {path}: run ./{path} {same}")

    # Drawing

    def frame(self, width: int, height: int) -> list[Cell]:
        """Renders a frame as rows with their screen positions."""
        smallest = layout.SMALLEST
        if width < smallest[0] or height < smallest[1]:
            words = f"too small: {width}x{height}, {smallest[0]}x{smallest[1]} is needed"
            return [(0, 0, width, ((words, ""),))]
        scene = self.scene(receipts=max(1, height // ROWS_PER_RECEIPT))
        bottom = footer(scene, width)[1 - height :]
        plain = not self._overlay
        goal = self.run.goal
        if plain and goal is not None and goal.back:
            before = self._history.nearest(goal.at_us, (width, height))
            if before is not None:
                preview = self._rewind_preview(*before, scene, width)
                return _with_footer(preview, bottom, width, height)
        top = [*header(scene, width), *status(scene, width, height)]
        found: list[Cell] = [(0, y, width, one) for y, one in enumerate(top)]
        end = min(height - 1, max(height - len(bottom), len(top) + MIN_PANEL_ROWS))
        for place in layout.arrange(width, range(len(top), end), scene, self._overlay):
            rows = place.rows or self._rows(place.panel, scene, place.width, place.height)
            found += [
                (place.x, place.y + number, place.width, one) for number, one in enumerate(rows)
            ]
        if plain and goal is None:
            self._history.keep(scene.now_us, (width, height), found.copy())
        return _with_footer(found, bottom, width, height)

    def _rewind_preview(
        self, at_us: int, frame: list[Cell], scene: Scene, width: int
    ) -> list[Cell]:
        """Shows a cached frame of time ``at_us`` while the run is re-executed up to that time."""
        clock = scene.info.clock
        words = f" {scene.info.scenario}  ◀◀ as it was at {clock.at(at_us)}  "
        words += f"executing again: {clock.at(scene.now_us)}"
        top: Cell = (0, 0, width, row(span(cells(words, width), "bar")))
        return [top, *(cell for cell in frame if cell[1])]

    def _rows(self, panel: str, scene: Scene, width: int, height: int) -> list[Row]:
        if panel in panels.PANELS:
            return self._panels.draw(panel, scene, width, height)
        if panel == "detail":
            rows = detail(self.run.simulation.world, scene.info, self._node(), width, height)
        elif panel == "block" and self._opened is not None:
            rows = self._panels.opened(scene, self._opened, width, height, self._page)
        elif panel == "menu":
            rows = menu_rows(self._menu, shown_node(self._node()), width, height, self._page)
        else:
            keys = [(key, entry.help) for key, entry in KEYS.items() if not self._unavailable(key)]
            rows = help_rows(keys, width, height, self._page, scene.info.protocol)
        return rows[:height] + [()] * (height - len(rows))

    def scene(self, receipts: int = 1) -> Scene:
        """Collects the run state and UI state that the panels need to draw the current frame."""
        run, player = self.run, self.player
        probe = take_probe(run.simulation.world)
        voting, margin = run.voting, self._collector.margin(run, probe)
        running = [node.id for node in probe.nodes if node.up]
        sides = groups(running, voting.links.dead_at(run.now_us), voting.committee)
        apart = cut_off(sides, voting.committee).difference(margin.taking_part)
        service, is_idle = run.service(), player.idle()
        has_figures = run.over or not self._shows_market
        reading = self._collector.reading(run, is_idle=is_idle, is_shown=has_figures)
        verdict = statements(run.result) if run.result else []
        verdict += [self._replay(run)] if self._replay else []
        message = self._message if wall_clock.now_ns() < self._message_until_ns else ""
        return Scene(
            info=run.model.info,
            model=run.model,
            probe=probe,
            unable={node.id: voting.inability(node.id) for node in probe.nodes},
            margin=margin,
            groups=sides,
            cut_off=apart,
            ledger=self._collector.ledger_status(run),
            properties=properties(run),
            service=service,
            reading=reading,
            figures=reading.rows(service),
            now_us=run.now_us,
            mode=player.mode(),
            speed="in real time" if run.REAL else show_speed(player.pace.speed),
            stretch="waiting for you" if self.holds_clock() else player.stretch,
            read_market=lambda: self._collector.market(run).for_frame(is_idle=is_idle),
            shows_market=self._shows_market,
            party=self._party,
            selected=-1 if self._shows_market else self._selected,
            chosen=self._chosen,
            fork=self._collector.fork(run, is_idle=is_idle),
            kept_out=tuple(run.simulation.measurement.service.censors.kept_out()),
            filter=self._filter,
            log_back=self._log_back,
            footer=message,
            prompt=self._prompt,
            receipts=commands.receipts(run, receipts, is_paused=not player.playing),
            verdict=tuple(verdict),
            breakpoint=player.breakpoint,
            recorded=self.recorded,
            real=run.REAL,
        )


def _with_footer(frame: list[Cell], rows: list[Row], width: int, height: int) -> list[Cell]:
    """Puts the footer's rows at the bottom of a frame, over any others."""
    top = height - len(rows)
    below = [(0, y, width, one) for y, one in enumerate(rows, top)]
    return [cell for cell in frame if cell[1] < top] + below


class Key(NamedTuple):
    """A key binding: its action and its help text."""

    action: Callable[[App], None]
    help: str


KEYS: Final[dict[str, Key]] = {
    "space": Key(lambda app: app.player.toggle_pause(), "pause or continue"),
    ":": Key(App.ask_command, "type a command: pay, issue, sell, any fault, heal"),
    "r": Key(App.open_receipt, "open the block with the receipt of your last payment or verb"),
    "tab": Key(App.switch_view, "switch between the market and the consensus view"),
    ".": Key(lambda app: app.player.step_event(), "run one event"),
    ">": Key(lambda app: app.player.step_block(), "run to the next block"),
    "+": Key(lambda app: app.player.change_speed(1), "faster"),
    "-": Key(lambda app: app.player.change_speed(-1), "slower"),
    "g": Key(App.ask_time, "go to a time; going back executes the run again"),
    "n": Key(
        lambda app: app.player.next_notable(),
        "run to the next fault, leader change, violation or market event",
    ),
    "p": Key(lambda app: app.player.previous_notable(), "go back to the previous such event"),
    "k": Key(App.ask_breakpoint, "set a breakpoint (empty: clear it)"),
    "up": Key(lambda app: app.select(-1), "select the previous validator or party"),
    "down": Key(lambda app: app.select(1), "select the next validator or party"),
    "left": Key(lambda app: app.select(-1), "select the previous validator or party"),
    "right": Key(lambda app: app.select(1), "select the next validator or party"),
    "[": Key(lambda app: app.select_block(-1), "show the votes on the previous block"),
    "]": Key(lambda app: app.select_block(1), "show the next block (Escape: follow the run)"),
    "o": Key(App.open_block, "open the selected or newest block with its transactions"),
    "enter": Key(
        lambda app: app.toggle("detail"),
        "log, certificates, timers and mempool of the selected validator",
    ),
    "c": Key(lambda app: app.switch(CRASH), "crash the selected validator or party, or restart it"),
    "i": Key(
        lambda app: app.switch(ISOLATE), "isolate the selected validator or party, or reconnect it"
    ),
    "b": Key(App.open_behaviours, "make the selected validator Byzantine (menu)"),
    "f": Key(App.open_faults, "other faults; in the market view, of a whole city (menu)"),
    "u": Key(App.undo, "undo your last fault or command"),
    "w": Key(App.write, "save the run, with your changes, as a scenario file"),
    "/": Key(App.ask_filter, "filter the events (empty: important events only)"),
    "page-up": Key(lambda app: app.scroll(LOG_STEP), "older events"),
    "page-down": Key(lambda app: app.scroll(-LOG_STEP), "newer events"),
    "?": Key(lambda app: app.toggle("help"), "show this help"),
    "q": Key(App.quit, "quit"),
}
"""Key bindings, by the key names that ``KeyReader`` produces."""
