"""Incremental screen updates, and the history of frames shown.

To avoid flicker, only changed rows are written, in one synchronized update (DEC private mode 2026,
which terminals without support ignore).
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from chainsim.dashboard.rows import Painter, Row

BEGIN: Final = "\x1b[?2026h"
END: Final = "\x1b[?2026l"
ENTER: Final = "\x1b[?1049h\x1b[?25l\x1b[?7l\x1b[2J\x1b[H"
"""Escape sequence: alternate screen, hide the cursor, disable wrapping, clear."""
LEAVE: Final = "\x1b[?2026l\x1b[0m\x1b[?7h\x1b[?25h\x1b[?1049l"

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
        """The output that turns the previous frame into ``rows``, which must not overlap."""
        wanted = {(x, y, wide): one for x, y, wide, one in rows if y < height}
        out: list[str] = []
        if self._size != (width, height):
            self._shown = {}
            self._size = (width, height)
            out.append("\x1b[0m\x1b[2J")
        # Blank the areas that only the previous frame used; new rows are drawn over them.
        gone = [key for key in self._shown if key not in wanted]
        out += [f"\x1b[{y + 1};{x + 1}H\x1b[0m{' ' * wide}" for x, y, wide in gone]
        paint = self._painter.paint
        for key, one in wanted.items():
            if self._shown.get(key) == one or (not one and key not in self._shown):
                continue
            x, y, wide = key
            out.append(f"\x1b[{y + 1};{x + 1}H{paint(one, wide)}")
        self._shown = wanted
        return f"{BEGIN}{''.join(out)}\x1b[0m{END}" if out else ""
