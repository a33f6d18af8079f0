"""Turns the dashboard's frames into terminal output, and keeps past frames for rewinding.

To avoid flicker, only changed rows are written, in one synchronized update (DEC private mode 2026,
which terminals without support ignore).
"""

from collections.abc import Iterable
from typing import Final

from chainsim.dashboard.panels.rows import Painter, Row

BEGIN: Final = "\x1b[?2026h"
END: Final = "\x1b[?2026l"
"""``BEGIN`` and ``END`` enclose a synchronized update."""
ENTER: Final = "\x1b[?1049h\x1b[?25l\x1b[?7l\x1b[?2004h\x1b[2J\x1b[H"
"""Escape sequence: alternate screen, hide the cursor, disable wrapping, mark pasted text, clear."""
LEAVE: Final = "\x1b[?2026l\x1b[0m\x1b[?2004l\x1b[?7h\x1b[?25h\x1b[?1049l"
"""Escape sequence: end any update, reset the colours, and undo ``ENTER``."""

Cell = tuple[int, int, int, Row]
"""A row with its screen position: (x, y, width, row)."""


class Screen:
    """Tracks the terminal's contents in order to redraw only the rows that change."""

    def __init__(self, painter: Painter) -> None:
        self._painter: Final = painter
        self._shown: dict[tuple[int, int, int], Row] = {}
        self._size = (0, 0)

    def forget(self) -> None:
        """Forces a full redraw on the next update."""
        self._shown = {}
        self._size = (0, 0)

    def update(self, width: int, height: int, rows: Iterable[Cell]) -> str:
        """Returns the terminal output that redraws the last frame as ``rows`` (non-overlapping)."""
        wanted = {(x, y, row_width): row for x, y, row_width, row in rows if y < height}
        out: list[str] = []
        paint = self._painter.paint
        # After a resize, clear the screen and draw everything. "ESC[y;xH" moves the cursor.
        if self._size != (width, height):
            self._shown = {}
            self._size = (width, height)
            out.append("\x1b[0m\x1b[2J")
            if self._painter.has_background:
                out += [f"\x1b[{y + 1};1H{paint((), width)}" for y in range(height)]
        # Blank the areas that only the previous frame used; new rows are drawn over them.
        gone = [key for key in self._shown if key not in wanted]
        out += [f"\x1b[{y + 1};{x + 1}H\x1b[0m{paint((), wide)}" for x, y, wide in gone]
        for key, row in wanted.items():
            if self._shown.get(key) == row or (not row and key not in self._shown):
                continue
            x, y, wide = key
            out.append(f"\x1b[{y + 1};{x + 1}H{paint(row, wide)}")
        self._shown = wanted
        return f"{BEGIN}{''.join(out)}\x1b[0m{END}" if out else ""


MAX_FRAMES: Final = 400
"""Capacity of the frame history; beyond it, every second frame is dropped."""

Size = tuple[int, int]


class FrameHistory:
    """Past frames of one screen size by virtual time, shown as a preview while rewinding."""

    def __init__(self) -> None:
        self._frames: dict[int, list[Cell]] = {}
        self._size: Size = (0, 0)

    def keep(self, at_us: int, size: Size, frame: list[Cell]) -> None:
        """Stores a frame, replacing any with the same time."""
        if size != self._size:
            self.forget(0)
            self._size = size
        self._frames[at_us] = frame
        if len(self._frames) > MAX_FRAMES:
            self._frames = dict(sorted(self._frames.items())[::2])

    def nearest(self, at_us: int, size: Size) -> tuple[int, list[Cell]] | None:
        """The (time, frame) closest to ``at_us``; None if there is no frame of this size."""
        if not self._frames or size != self._size:
            return None
        then_us = min(sorted(self._frames), key=lambda us: abs(us - at_us))
        return then_us, self._frames[then_us]

    def forget(self, from_us: int) -> None:
        """Drops the saved screen frames from virtual time ``from_us`` on."""
        self._frames = {us: frame for us, frame in self._frames.items() if us < from_us}
