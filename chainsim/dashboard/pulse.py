"""Finality latency and throughput per second of virtual time, for sparklines."""

from __future__ import annotations

from collections import deque
from typing import Final

import msgspec

from chainsim.results.figures import percentile

SLICE_US: Final = 1_000_000
SLICES_KEPT: Final = 240
RECENT: Final = 10
"""Number of time slices over which the current figures are computed."""


class Slice(msgspec.Struct):
    """The transactions executed and finalised in one second of virtual time."""

    number: int
    transactions: int = 0
    latencies_us: list[int] = []
    """Latencies of the requests that became final."""


class TimeSeries:
    """A rolling time series of throughput and finality latency."""

    def __init__(self) -> None:
        self.finals = 0
        self.slices: Final[deque[Slice]] = deque(maxlen=SLICES_KEPT)

    def _slice(self, at_us: int) -> Slice:
        number = at_us // SLICE_US
        if not self.slices or self.slices[-1].number != number:
            self.slices.append(Slice(number))
        return self.slices[-1]

    def block(self, at_us: int, transactions: int) -> None:
        """Counts the transactions of a newly executed block."""
        self._slice(at_us).transactions += transactions

    def final(self, at_us: int, latency_us: int) -> None:
        """Records the latency of a request that became final at its client."""
        self.finals += 1
        self._slice(at_us).latencies_us.append(latency_us)

    def throughput(self, now_us: int, count: int) -> list[int]:
        """Transactions executed in each of the last ``count`` virtual seconds, the latest last."""
        return [s.transactions for s in self._last(now_us, count)]

    def percentiles(self, now_us: int, count: int, percent: int) -> list[int | None]:
        """A percentile of finality latency for each recent second; None if nothing became final."""
        return [
            percentile(sorted(s.latencies_us), percent) if s.latencies_us else None
            for s in self._last(now_us, count)
        ]

    def recent(self, now_us: int) -> tuple[int | None, int | None, int]:
        """(p50 latency, p99 latency, transactions per 1,000 s) over the last 10 virtual seconds."""
        last = self._last(now_us, RECENT)
        latencies = sorted(value for s in last for value in s.latencies_us)
        since_us = max(0, (now_us // SLICE_US - RECENT + 1) * SLICE_US)
        transactions = sum(s.transactions for s in last)
        rate = transactions * 1000 * SLICE_US // max(1, now_us - since_us)
        if not latencies:
            return None, None, rate
        return percentile(latencies, 50), percentile(latencies, 99), rate

    def _last(self, now_us: int, count: int) -> list[Slice]:
        latest = now_us // SLICE_US
        known = {s.number: s for s in self.slices}
        return [known.get(n) or Slice(n) for n in range(latest - count + 1, latest + 1)]
