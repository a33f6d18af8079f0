"""Ends a run whose code loops for ever, so that a sweep reports it instead of hanging."""

from __future__ import annotations

import traceback
from collections.abc import Callable
from contextlib import AbstractContextManager
from pathlib import Path
from types import FrameType
from typing import Final

from chainsim.support import stopping
from chainsim.support.guard import EndlessLoop

IDLE_TICKS: Final = 100
"""The ticks without progress that end a run, beyond as many as it took until its last progress."""
FRAMES_SHOWN: Final = 4


def watchdog(progress: Callable[[], object]) -> AbstractContextManager[None]:
    """Make the body ``abandonable``, and raise ``EndlessLoop`` in it once ``progress()`` stops
    changing; None means that the run hasn't begun. This works only in the main thread."""
    ticks, changed_at, last = 0, 0, None

    def on_tick(frame: FrameType | None) -> None:
        nonlocal ticks, changed_at, last
        ticks += 1
        if (now := progress()) is None or now != last:
            changed_at, last = ticks, now
        elif ticks - changed_at >= IDLE_TICKS + changed_at:
            # Reading the source lines could take until the next tick, which would report that.
            stack = traceback.walk_stack(frame)
            frames = traceback.StackSummary.extract(stack, limit=FRAMES_SHOWN, lookup_lines=False)
            place = " < ".join(f"{it.name} ({Path(it.filename).name}:{it.lineno})" for it in frames)
            waited_s = (ticks - changed_at) * stopping.TICK_S
            raise EndlessLoop(f"virtual time stood still for {waited_s:g} s of CPU time in {place}")

    return stopping.abandonable(on_tick)
