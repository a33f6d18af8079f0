"""Up to which height every honest validator has finished, so that no record names it again.

Checks drop what they kept of these heights for comparison; otherwise the memory of a long run would
grow without limit.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Final

from chainsim.trace.records import Executed, Installed
from consensus.protocol import Parameters
from consensus.types import NodeId, Sequence
from nodes.validator import BLOCKS_KEPT

EVERY: Final = 500
"""Heights between two looks: what is forgotten is gone through whole."""


class LeftBehind:
    """Follows how far each honest validator is, and has others forget what lies far enough below
    the last of them. One that is down, or still to come, holds it up."""

    def __init__(
        self,
        honest: Iterable[NodeId],
        parameters: Parameters,
        forget: Iterable[Callable[[Sequence], None]],
        every: int = EVERY,
    ) -> None:
        self._at: Final = dict.fromkeys(honest, 0)
        # Who starts again, even with a new disk, has others' blocks from there on at the lowest.
        self._margin: Final = 2 * max(BLOCKS_KEPT, 2 * parameters.window)
        self._forget: Final = tuple(forget)
        self._every: Final = every
        self._due = every

    def on_record(self, record: Executed | Installed) -> None:
        """Takes one record, in trace order."""
        if record.node not in self._at:
            return
        self._at[record.node] = record.sequence
        if record.sequence >= self._due:
            self._due = record.sequence + self._every
            last = min(self._at.values()) - self._margin
            if last > 0:
                for forget in self._forget:
                    forget(last)
