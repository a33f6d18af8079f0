"""When faults disturbed a run: one that touched nothing never did."""

from __future__ import annotations

from typing import Final

from chainsim.trace.records import FaultChanged, FaultTouched


class Disturbances:
    """Follows the faults of a run."""

    def __init__(self) -> None:
        self.active: Final[dict[int, int]] = {}
        """By fault that goes on: when it began."""
        self._changed: Final[dict[tuple[int, int], int]] = {}
        """By (fault, when it began): when it began or ended, whichever was last."""

    @property
    def last_us(self) -> int:
        """When one of them began or ended last; 0: none ever did."""
        return max(self._changed.values(), default=0)

    def follow(self, record: FaultChanged | FaultTouched) -> None:
        """Takes one record, in trace order."""
        if isinstance(record, FaultTouched):
            if not record.touched and record.since_us is not None:
                self._changed.pop((record.index, record.since_us), None)
                if self.active.get(record.index) == record.since_us:
                    del self.active[record.index]
        elif record.active:
            self.active[record.index] = record.at_us
            self._changed[record.index, record.at_us] = record.at_us
        else:
            began_us = self.active.pop(record.index, record.at_us)
            self._changed[record.index, began_us] = record.at_us
