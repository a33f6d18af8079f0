"""The dashboard's trio event loop: paces the run, reads keys and draws frames.

The simulation runs in slices, between which keys and signals are polled. Drawing gets a bounded
share of the time, so slow frames lower the frame rate and not the run's speed.
"""

import gc
import signal
from collections.abc import AsyncIterator
from typing import Final

import trio

from chainsim.dashboard.app import App
from chainsim.dashboard.drawing.screen import Screen
from chainsim.dashboard.drawing.terminal import (
    KeyReader,
    Terminal,
    color_system,
    has_light_background,
    open_terminal,
    shows_unicode,
)
from chainsim.dashboard.panels.rows import Painter
from chainsim.simulation.scheduler import gc_disabled
from chainsim.support import event_loop, wall_clock
from chainsim.support.system.signals import (
    HANG_UP,
    RESIZE,
    RESUME,
    SUSPEND,
    TERMINATE,
    suspend_group,
)

FRAME_NS: Final = 66_000_000
"""Minimum interval between frames."""
SIMULATION_SHARE: Final = 9
"""Ratio of simulation time to drawing time when running at full speed."""
SLICE_NS: Final = 15_000_000
"""Maximum interval between polls for keys and signals."""
ESCAPE_S: Final = 0.05
"""Timeout after which an Escape byte is a key and not the start of a sequence."""
IDLE_FRAME_S: Final = 0.5
"""Interval between frames while idle, so that expired messages disappear."""

QUIT_SIGNALS: Final = (signal.SIGINT, TERMINATE, *HANG_UP)
SIGNALS: Final = (*QUIT_SIGNALS, *RESIZE, *SUSPEND, *RESUME)


def watch(app: App) -> None:
    """Shows a run until the user quits, then restores the terminal."""
    # Closing the terminal ends the dashboard, but the run folder must still be written.
    old_handlers = {number: signal.signal(number, signal.SIG_IGN) for number in HANG_UP}
    gc.collect()
    with open_terminal() as terminal, gc_disabled():
        event_loop.run(Watcher(app, terminal).run)
    # If the terminal is gone, hang-ups stay ignored.
    if not app.gone:
        for number, handler in old_handlers.items():
            signal.signal(number, handler)


class Watcher:
    """The trio tasks that connect an ``App`` to keys, signals and the screen."""

    def __init__(self, app: App, terminal: Terminal) -> None:
        self._app: Final = app
        self._terminal: Final = terminal
        painter = Painter(
            color=color_system(), unicode=shows_unicode(), is_light=has_light_background()
        )
        self._screen: Final = Screen(painter)
        self._wake = trio.Event()
        app.redraw = self._draw

    async def run(self) -> None:
        with trio.open_signal_receiver(*SIGNALS) as signals:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(self._read_keys)
                nursery.start_soon(self._signals, signals)
                await self._play()
                nursery.cancel_scope.cancel()

    async def _play(self) -> None:
        """Alternates between drawing a frame and advancing the run, until the user quits."""
        app = self._app
        app.player.start()
        # The start value is huge, so that `min` below picks the cost of the first frame.
        next_frame_ns, last_cost_ns = 0, 1 << 62
        while not app.leaving:
            now_ns = wall_clock.now_ns()
            if now_ns >= next_frame_ns or self._wake.is_set():
                self._wake = trio.Event()
                self._draw()
                cost_ns = wall_clock.now_ns() - now_ns
                share = SIMULATION_SHARE if app.player.unpaced() else 2
                # The run gets `share` times the cost of a frame. The cheaper of the last two
                # frames counts, so that a single costly one doesn't freeze the screen.
                next_frame_ns = now_ns + max(FRAME_NS, cost_ns + min(cost_ns, last_cost_ns) * share)
                last_cost_ns = cost_ns
            if app.player.idle() or app.holds_clock():
                # Virtual time stands still. Afterwards, `start` restarts the player's pacing.
                with trio.move_on_after(IDLE_FRAME_S):
                    await self._wake.wait()
                app.player.start()
                continue
            deadline_ns = min(next_frame_ns, wall_clock.now_ns() + SLICE_NS)
            app.tick(deadline_ns)
            left_ns = next_frame_ns - wall_clock.now_ns()
            # Sleep until the next frame only if the run has a set speed and keeps up with it.
            if app.player.unpaced() or app.player.is_behind or left_ns <= 0:
                await trio.lowlevel.checkpoint()
            else:
                with trio.move_on_after(left_ns / 1e9):
                    await self._wake.wait()

    def _draw(self) -> None:
        try:
            width, height = self._terminal.size()
            frame = self._app.frame(width, height)
            self._terminal.write(self._screen.update(width, height, frame))
        except OSError:
            self._on_terminal_closed()

    def _on_terminal_closed(self) -> None:
        """Quits because the terminal was closed."""
        self._app.gone = True
        self._app.leaving = True

    async def _read_keys(self) -> None:
        reader = KeyReader()
        while True:
            keys: list[str] = []
            with trio.move_on_after(ESCAPE_S) as scope:
                await self._terminal.wait_readable()
            # If no byte has followed an Escape in time, the user pressed the Escape key itself.
            if scope.cancelled_caught:
                keys = reader.flush()
                if not keys:
                    await self._terminal.wait_readable()
            if not keys:
                data = self._terminal.read()
                if not data:
                    self._on_terminal_closed()
                keys = reader.feed(data)
            for key in keys:
                if key == "ctrl-z":
                    self._suspend()
                elif key == "ctrl-l":
                    self._screen.forget()
                else:
                    self._app.press(key)
            self._wake.set()
            if self._app.leaving:
                return

    async def _signals(self, signals: AsyncIterator[int]) -> None:
        async for number in signals:
            if number in HANG_UP:
                self._on_terminal_closed()
            elif number in QUIT_SIGNALS:
                self._app.leaving = True
            elif number in SUSPEND:
                self._suspend()
            elif number in RESUME:
                self._resume()
            self._wake.set()

    def _suspend(self) -> None:
        """Handles Ctrl-Z: restores the terminal and stops the process group until it is resumed."""
        try:
            self._terminal.leave()
        except OSError:
            self._on_terminal_closed()  # don't stop: no shell is left to resume the process
            return
        suspend_group()
        self._resume()

    def _resume(self) -> None:
        """Re-enters raw mode after a suspension; quits if the terminal was closed meanwhile."""
        try:
            self._terminal.leave()
            self._terminal.enter()
        except OSError:
            self._on_terminal_closed()
            return
        self._screen.forget()
        self._app.player.start()
