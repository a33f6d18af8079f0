"""Frames as they were shown: going back shows the nearest one at once, while the run is executed
again up to that moment."""

from __future__ import annotations

from typing import Final

from chainsim.dashboard.screen import Cell

MOST: Final = 400
"""Frames kept; once there are more, every second of them goes."""

Size = tuple[int, int]


class FrameHistory:
    """Frames by virtual time, all of one size of the screen."""

    def __init__(self) -> None:
        self._frames: dict[int, list[Cell]] = {}
        self._size: Size = (0, 0)

    def keep(self, at_us: int, size: Size, frame: list[Cell]) -> None:
        """Adds a frame, or replaces that of the same moment."""
        if size != self._size:
            self.forget(0)
            self._size = size
        self._frames[at_us] = frame
        if len(self._frames) > MOST:
            self._frames = dict(sorted(self._frames.items())[::2])

    def nearest(self, at_us: int, size: Size) -> tuple[int, list[Cell]] | None:
        """The frame closest to a moment, and when it was; None if there is none."""
        if not self._frames or size != self._size:
            return None
        then_us = min(sorted(self._frames), key=lambda us: abs(us - at_us))
        return then_us, self._frames[then_us]

    def forget(self, from_us: int) -> None:
        """What was shown from then on won't come again."""
        self._frames = {us: frame for us, frame in self._frames.items() if us < from_us}
