"""Bounds the memory of checks by pruning heights that every honest validator has passed."""

from collections.abc import Callable, Collection
from typing import Final

from chainsim.trace.records import Executed, Installed
from consensus.protocol import Parameters
from consensus.types import NodeId, Sequence

EVERY: Final = 500
"""Heights between two prunings, each of which scans all tables."""


class HeightPruner:
    """Tells checks when they may free the state of old heights: those well below the slowest honest
    validator, even one that is down or has not started."""

    def __init__(
        self,
        honest: Collection[NodeId],
        parameters: Parameters,
        forget: Callable[[Sequence], None],
        every: int = EVERY,
    ) -> None:
        self._honest: Final = honest
        self._at: Final[dict[NodeId, Sequence]] = {}
        # A restarted validator, even with an empty disk, fetches no block below this margin.
        self._margin: Final = 2 * parameters.retained_blocks
        self._forget: Final = forget
        self._every: Final = every
        self._due = every

    def on_record(self, record: Executed | Installed) -> None:
        if record.node not in self._honest:
            return
        self._at[record.node] = record.sequence
        if record.sequence >= self._due:
            self._due = record.sequence + self._every
            last = min(self._at.get(node, 0) for node in self._honest) - self._margin
            if last > 0:
                self._forget(last)
