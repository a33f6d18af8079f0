"""Ends a run whose code loops for ever, so that a search reports it instead of hanging.

A timer signal interrupts the run at regular *ticks* of CPU time. If the run's virtual time stands
still for too many ticks, the signal's handler raises ``EndlessLoop``.
"""

import traceback
from collections.abc import Callable
from contextlib import AbstractContextManager
from pathlib import Path
from types import FrameType
from typing import Final

from chainsim.support import stopping
from chainsim.support.guard import EndlessLoop

IDLE_TICKS: Final = 100
"""A run ends after this many ticks without progress, plus as many as preceded its last progress."""
FRAMES_SHOWN: Final = 4


def watchdog(progress: Callable[[], object]) -> AbstractContextManager[None]:
    """Return a context that raises ``EndlessLoop`` in its body once ``progress()`` stops changing.

    ``progress()`` returns None until the run has begun. Ctrl-C and deadlines also end the body.
    This works only in the main thread.
    """
    ticks, changed_at, last = 0, 0, None

    def on_tick(frame: FrameType | None) -> None:
        nonlocal ticks, changed_at, last
        ticks += 1
        if (now := progress()) is None or now != last:
            changed_at, last = ticks, now
        elif ticks - changed_at >= IDLE_TICKS + changed_at:
            # Skip the source lines: reading them could last until the next tick, which would then
            # report that reading as the endless loop.
            stack = traceback.walk_stack(frame)
            frames = traceback.StackSummary.extract(stack, limit=FRAMES_SHOWN, lookup_lines=False)
            place = " < ".join(
                f"{call.name} ({Path(call.filename).name}:{call.lineno})" for call in frames
            )
            waited_s = (ticks - changed_at) * stopping.TICK_S
            raise EndlessLoop(f"virtual time stood still for {waited_s:g} s of CPU time in {place}")

    return stopping.periodic_checkpoints(on_tick)
