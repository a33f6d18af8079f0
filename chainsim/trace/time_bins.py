"""Divides a run's length into equal *bins*, in which charts count messages and CPU time."""

from typing import Final

BINS: Final = 240
"""Number of time bins per run."""


class TimeBins:
    """The bins of one run. A *series* is a list with an amount for each bin."""

    def __init__(self, span_us: int) -> None:
        self.bin_us: Final = max(1, -(-span_us // BINS))
        self.bins: Final = max(1, -(-span_us // self.bin_us))

    def empty_series(self) -> list[int]:
        return [0] * self.bins

    def bin_at(self, at_us: int) -> int:
        """The index of the bin that contains a time; the last bin includes any overrun."""
        return min(at_us // self.bin_us, self.bins - 1)

    def fill(self, series: list[int], since_us: int, until_us: int, total: int) -> None:
        """Distributes ``total`` evenly over the bins of a period."""
        done, last = 0, self.bin_at(until_us)
        for place in range(self.bin_at(since_us), last):
            share = total * ((place + 1) * self.bin_us - since_us) // (until_us - since_us)
            series[place] += share - done
            done = share
        series[last] += total - done
