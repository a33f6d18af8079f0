"""Handles the keys and typed commands of the dashboard, the terminal view of a running network.

``chainsim.dashboard.live`` calls ``press`` for each key, ``tick`` to advance the run, and ``frame``
to render it. This module depends on neither the terminal nor trio.

A *seek* is a jump to another time of the run; ``run.goal`` is set while one is in progress. Going
back executes the run again from its start. An *overlay* is a page on top of the main view, such as
the help or a menu, and a *prompt* is a line in which the user types.
"""

from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple

from chainsim.dashboard.actions import command_help, command_syntax, commands
from chainsim.dashboard.actions.live_faults import CRASH, ISOLATE
from chainsim.dashboard.controls import Controls
from chainsim.dashboard.drawing.display import MIN_ZOOM_US
from chainsim.dashboard.model.live_run import LiveRun
from chainsim.dashboard.model.prompt import PASTE, Prompt
from chainsim.dashboard.model.scene import Statement
from chainsim.dashboard.panels.footer import REAL_LACKS, VIEW_LACKS
from chainsim.dashboard.playback import breakpoints
from scenarios.syntax.typed_line import split_line, unquoted

IMMEDIATE_KEYS: Final = ("q", "space", "escape")
"""Keys that are handled during a seek instead of being queued."""
SLOW_KEYS: Final = ("c", "i", "u", "p")
"""Keys that may plan the whole run again, which takes seconds under a large load."""
PROMPT_KEYS_WITH_ALT: Final = ("alt-:", "alt-/", "alt-g", "alt-k")
"""A terminal sends these for a quick Escape and a key that opens a prompt. If they were ignored,
the text that follows would act as hot keys."""
PAGE_STEPS: Final = {"up": -1, "page-up": -1, "down": 1, "page-down": 1}
"""Key -> the number of pages to turn, in an overlay that has several pages."""
WORDS_FOR_KEYS: Final = {"help": "?", "undo": "u", "save": "w", "w": "w", "quit": "q", "q": "q"}
"""Typed command -> the key that does the same."""
BLOCK_STEPS: Final = {"[": -1, "left": -1, "]": 1, "right": 1}
"""Key -> step to the previous or next block, while a block is open."""


class App(Controls):
    """Passes each key to the open prompt or overlay, or else to its action in ``KEYS``."""

    def __init__(
        self,
        run: LiveRun,
        speed: int | None,
        *,
        folder: Path = Path(),
        replay: Callable[[LiveRun], Statement] | None = None,
    ) -> None:
        """``replay`` is given if the run repeats a recorded one, and reports whether the two match
        so far. Such a run accepts no faults. The ``w`` key saves scenarios in ``folder``."""
        super().__init__(run, speed, replay, folder)
        self._keys = [(name, key.help) for name, key in KEYS.items() if not self._unavailable(name)]
        self.leaving = False
        """Whether the user has asked to quit."""
        self.gone = False
        """Whether the terminal was closed, so that no more output is possible."""
        self.redraw: Callable[[], None] = lambda: None
        """Shows a frame at once. The event loop sets this, as it can't draw during an action."""
        self._typed_ahead: Final[deque[str]] = deque()  # the keys pressed during a seek
        self._commands: Final[list[str]] = []
        """The commands typed so far, for the prompt's history."""
        run.working_on = self._working_on

    def tick(self, deadline_ns: int) -> None:
        """Advances the run until ``deadline_ns`` at the latest, then handles queued keys."""
        if self.holds_clock():  # the run waits while the user reads or types
            self.player.start()
            return
        self.player.tick(deadline_ns)
        self._handle_queued()

    def press(self, key: str) -> None:
        """Handles one key. While the run jumps to another time, most keys are queued."""
        if key == "ctrl-c":
            self.leaving = True
        elif key in PROMPT_KEYS_WITH_ALT:
            self.press("escape")
            self.press(key.removeprefix("alt-"))
        elif self.run.goal is not None and (self._typed_ahead or key not in IMMEDIATE_KEYS):
            self._typed_ahead.append(key)
            self._pending = "your keys will be handled when the run has reached its time"
            if key == "escape":
                self._escape()
        else:
            self._handle(key)
            self._handle_queued()

    def _handle_queued(self) -> None:
        while self._typed_ahead and self.run.goal is None:
            self._pending = ""
            self._handle(self._typed_ahead.popleft())

    @contextmanager
    def _working_on(self, what: str) -> Iterator[None]:
        """Acknowledges an action with a frame, which stays on the screen until the action ends."""
        self._pending, self._is_working = f"working on: {what}", True
        try:
            self.redraw()
            yield
        finally:
            self._pending, self._is_working = "", False

    def _handle(self, key: str) -> None:
        if key.startswith(PASTE) and self._prompt is None:
            self.ask_command()  # taken as keys, pasted letters such as "c" would crash validators
        if self._prompt is not None:
            if not self._prompt.press(key):
                self._prompt = None
        elif self._overlay in ("menu", "help", "block", "page") and key in PAGE_STEPS:
            self._page += PAGE_STEPS[key]
        elif self._overlay == "block" and key in BLOCK_STEPS:
            self._open_neighbour(BLOCK_STEPS[key])
        elif self._overlay == "menu":
            with self._working_on("your choice"):
                self._choose(key)
        elif self.tab in VIEW_LACKS and key in VIEW_LACKS[self.tab]:
            self.say("this key belongs to another view: press Tab first")
        elif self._unavailable(key):
            self.say("a real network can't be paused or rewound; only a simulation can")
        elif key in SLOW_KEYS:
            with self._working_on(KEYS[key].help):
                KEYS[key].action(self)
        elif key in KEYS:
            KEYS[key].action(self)
        elif key == "escape":
            self._escape()
        if self._overlay == "block" and self.run.goal is not None and self.run.goal.back:
            self._overlay = ""  # the block may not exist in the new execution

    def _unavailable(self, key: str) -> bool:
        """Whether the key needs a simulation, but the nodes are real processes."""
        return self.run.REAL and key in REAL_LACKS

    def _escape(self) -> None:
        """Closes the overlay, or else cancels the seek, or else resets filter, zoom and
        selection."""
        self._typed_ahead.clear()
        self._pending = ""
        if self._overlay:
            self._overlay = ""
        elif not self.player.cancel_seek():
            self._filter, self._log_back, self._message = "", 0, ""
            self._chosen = self._zoom_us = None
            self._page_of_boxes = 0

    def quit(self) -> None:
        """Closes the overlay, or quits if none is open."""
        if self._overlay:
            self._overlay = ""
        else:
            self.leaving = True

    def step(self) -> None:
        """Runs to the next visible change. Bars and clocks that merely grow are no change."""
        shows_votes = self._shows_block or self._zoom_us == MIN_ZOOM_US
        self.player.step_change(self._progress if shows_votes else lambda: None)

    def _progress(self) -> object:
        """Returns a value that changes whenever the shown block, its votes or the validators'
        progress bars change, so that ``step`` stops there. A *ballot* is the voting on one
        block."""
        model = self.run.model
        ballot = model.ballots.shown(model.height, self._chosen)
        if ballot is None:
            return None
        bars = [model.ballots.bar(ballot, node, None) for node in model.info.ids]
        return ballot.block.sequence, ballot.view, bars, model.ballots.lack(ballot)

    def ask_time(self) -> None:
        day = self.run.model.info.clock.date(self.run.now_us)
        dated = f", {day}T10:15" if day else ""
        self._prompt = Prompt(f"go to (12.5, 12.5s, +3, -3{dated})", self._go)

    def _go(self, time: str) -> None:
        with self._working_on(f"go to {time}"):
            self.player.go(time)

    def ask_filter(self) -> None:
        self._prompt = Prompt("filter events", self._set_filter, self._filter)

    def _set_filter(self, text: str) -> None:
        self._filter, self._log_back = text, 0

    def ask_breakpoint(self) -> None:
        words = f"stop when ({breakpoints.examples(self.run.model.info.ids)})"
        self._prompt = Prompt(words, self.player.stop_when, self.player.breakpoint)

    def ask_command(self) -> None:
        if self.recorded:
            self.say("a replay accepts no commands: use run NAME --live")
            return
        self._overlay, self._prompt = "", Prompt("", self._command)
        self._prompt.words_after = partial(command_help.next_word_completions, self.run)
        self._prompt.help_for = partial(command_help.examples, self.run)
        self._prompt.history = self._commands

    def _command(self, line: str) -> None:
        """Executes the first of the commands in a typed line, and queues the others."""
        first, *rest = map(str.strip, command_syntax.split_commands(line.lstrip(":; ")) or [""])
        typed = split_line(first, is_complete=False) or [""]
        if first.lower() in WORDS_FOR_KEYS:
            self._prompt = None
            self._handle(WORDS_FOR_KEYS[first.lower()])
            if self._overlay == "help":
                self._page = -1  # the help's last page lists the commands
        elif command_syntax.command_named(typed[0]) == "show":
            with self._working_on(first):
                self.show(typed[1:])
            self._commands.append(first)
        elif WORDS_FOR_KEYS.get(typed[0].lower()) == "w":
            self.write_as(" ".join(map(unquoted, typed[1:])))
        elif first:
            was_over = self.run.over
            with self._working_on(first):
                self.say(commands.execute(self.run, first, self.scene().primary))
            self._history.forget(self.run.next_us)
            self._commands.append(first)
            self.player.playing |= was_over  # a command resumes a run that had ended
        # The first command may have started a seek, which the others must wait for. So queue them
        # as if the user had pasted them and pressed Enter. (``extendleft`` reverses the order.)
        if rest:
            self._typed_ahead.extendleft(("enter", PASTE + "; ".join(rest)))


class Key(NamedTuple):
    """A key binding: its action and its help text."""

    action: Callable[[App], None]
    help: str


KEYS: Final[dict[str, Key]] = {
    "space": Key(lambda app: app.player.toggle_pause(), "pause or continue"),
    ":": Key(App.ask_command, "type one of the commands below"),
    "r": Key(App.open_receipt, "open the block with the receipt of your last payment or verb"),
    "tab": Key(App.switch_view, "switch to the next view"),
    ".": Key(App.step, "run to the next visible change"),
    ",": Key(lambda app: app.player.step_event(), "run one event of the simulation"),
    ">": Key(lambda app: app.player.step_block(), "run to the next block"),
    "+": Key(lambda app: app.player.change_speed(1), "faster"),
    "-": Key(lambda app: app.player.change_speed(-1), "slower"),
    "z": Key(lambda app: app.zoom(closer=True), "zoom into the lanes, down to one block"),
    "x": Key(lambda app: app.zoom(closer=False), "zoom out (Escape: keep all faults in sight)"),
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
    "v": Key(App.toggle_votes, "switch between the block's waterfall and its table of votes"),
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
    "page-up": Key(lambda app: app.scroll(1), "more history, or older events"),
    "page-down": Key(lambda app: app.scroll(-1), "newer ones, or more of the market"),
    "?": Key(lambda app: app.toggle("help"), "show this help"),
    "q": Key(App.quit, "quit"),
}
"""Key bindings, by the key names that ``KeyReader`` produces."""
