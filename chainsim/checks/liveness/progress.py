"""How far each honest validator is, and who lags behind since when."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import Final

from chainsim.trace.records import Executed, Installed
from consensus.types import NodeId, Sequence


class Progress:
    """Follows the heights of honest validators."""

    def __init__(self, honest: Collection[NodeId]) -> None:
        self.heights: Final[dict[NodeId, Sequence]] = dict.fromkeys(sorted(honest), 0)
        self.top: Sequence = 0
        """The highest of them."""
        self.moved_us = 0
        """When any of them last got on."""
        self._stepped_us: dict[NodeId, int] = {}
        self._first_us: dict[Sequence, int] = {}
        """When a height was executed for the first time."""

    def step(self, record: Executed | Installed) -> int:
        """A validator gets on; how long after the first one it comes to this height."""
        height = record.sequence
        self.heights[record.node] = height
        self._stepped_us[record.node] = self.moved_us = record.at_us
        if height > self.top and type(record) is Executed:
            self.top = height
            self._first_us[height] = record.at_us
        return record.at_us - self._first_us.get(height, record.at_us)

    def forget(self, last: Sequence) -> None:
        """Nobody will come to heights up to ``last`` any more."""
        for height in [known for known in self._first_us if known <= last]:
            del self._first_us[height]

    def laggards(self) -> Iterator[tuple[NodeId, Sequence, int]]:
        """(validator, its height, since when it could take the next step) of who isn't at the
        top."""
        for node, height in self.heights.items():
            if height < self.top:
                could_us = self._first_us.get(height + 1, 0)
                yield node, height, max(could_us, self._stepped_us.get(node, 0))
