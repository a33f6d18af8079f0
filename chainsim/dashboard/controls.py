"""The dashboard's actions that change the watched run or save it: faults, their menus, and undo.

A *live fault* is one that the user injects while watching, such as the crash of the selected
validator. The base class ``Display`` holds the selection, the open overlay and the footer's
message.
"""

import os
from collections.abc import Callable
from pathlib import Path
from typing import Final

from chainsim.dashboard.actions import live_faults, scenario_file
from chainsim.dashboard.actions.live_faults import LIVE_FAULTS, FaultSwitch, LiveFault
from chainsim.dashboard.drawing.display import Display
from chainsim.dashboard.model.live_run import LiveRun
from chainsim.dashboard.model.scene import Statement
from chainsim.support.exit_codes import Refused
from scenarios.support.shell import quote_path


class Controls(Display):
    """A display that can change its run. ``App`` binds these actions to keys."""

    def __init__(
        self,
        run: LiveRun,
        speed: int | None,
        replay: Callable[[LiveRun], Statement] | None,
        folder: Path,
    ) -> None:
        super().__init__(run, speed, replay)
        self._folder: Final = folder
        self._faults: Final = FaultSwitch(run)

    def open_menu(self, choices: tuple[LiveFault, ...]) -> None:
        if not self._forbidden():
            self._menu, self._overlay, self._page = choices, "menu", 0

    def open_faults(self) -> None:
        menu = live_faults.market_faults(self.run.scenario) if self._shows_market else LIVE_FAULTS
        self.open_menu(menu)

    def open_behaviours(self) -> None:
        """Opens the menu of the Byzantine behaviours that apply to the protocol."""
        if behaviours := live_faults.behaviours_for(self.run.model.info.protocol):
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
        # The cached frames of later times would show a run without this change.
        self._history.forget(self.run.now_us + 1)
        try:
            self.say(self._faults.switch(choice, self._node()))
        except Refused as error:
            self.say(str(error))

    def undo(self) -> None:
        """Takes back the user's last fault or command, and re-executes the run without it."""
        self._history.forget(0)
        last = self.run.undo()
        self.say(f"undone: {last}" if last else "nothing to undo")

    def _forbidden(self) -> bool:
        """Whether the run accepts no faults at present. If so, the footer shows the reason."""
        if self.recorded:
            self.say("a replay accepts no faults: use run NAME --live")
        elif self.run.over:
            # A run of real processes can't be rewound with the keys g and p.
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
            self._say_saved(path)

    def write_as(self, name: str) -> None:
        """Like ``write``, but to the file ``name``. Raises ``Refused``, so that the prompt stays
        open for another name."""
        # No shell has read the name, so a leading ~ is still there.
        path = self._folder / os.path.expanduser(name)  # noqa: PTH111 - Path's version can raise
        scenario_file.save_as(self.run, path)
        self._say_saved(path)

    def _say_saved(self, path: Path) -> None:
        # Without a slash, `run` would look for a shipped scenario of that name.
        argument = str(path) if path.is_absolute() else f"./{path}"
        self.say(f"wrote {path}: run {quote_path(argument)} {scenario_file.promise(self.run)}")
