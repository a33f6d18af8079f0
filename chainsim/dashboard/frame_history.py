"""Frames as they were shown: going back shows the nearest one at once, while the run is executed
again up to that moment."""

from __future__ import annotations

from typing import Final

from chainsim.dashboard.screen import Cell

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
        """Drops the frames at or after ``from_us``."""
        self._frames = {us: frame for us, frame in self._frames.items() if us < from_us}
