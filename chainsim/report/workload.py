"""Traffic, finality and CPU work of a run, over time and in total. All are integers."""

from __future__ import annotations

from collections import Counter, defaultdict
from typing import Final

from chainsim.results.demand import Demand
from chainsim.trace import records as trace
from chainsim.trace.records import (
    MessageMoved,
    NodeChanged,
    Offered,
    Record,
    Refused,
    Submitted,
    Worked,
)

BINS: Final = 240
"""Pieces of time that a run is cut into."""

MOST_SLICES: Final = 300_000
"""Pieces of CPU work that a trace for Perfetto holds: what a browser opens at ease."""


class Workload:
    """Listens to traffic, requests and CPUs."""

    subscribes: Final = (Offered, Submitted, Refused, trace.Final, NodeChanged)

    def __init__(self, span_us: int, costs_us: tuple[int, int, int]) -> None:
        """``span_us``: how long the run will be; ``costs_us``: of a signature, a verification and
        a transaction, by which work is divided."""
        self.bin_us: Final = max(1, -(-span_us // BINS))
        self.bins: Final = max(1, -(-span_us // self.bin_us))
        self._costs = costs_us
        self.sent: dict[str, list[int]] = defaultdict(lambda: [0] * self.bins)
        """Type -> messages sent in each piece of time."""
        self.sent_bytes: Counter[str] = Counter()
        self.lost: Counter[tuple[str, str]] = Counter()
        """(type, cause) -> messages that never arrived."""
        self._demand: Final = Demand()
        self.offered = [0] * self.bins
        """What users wanted, by plan."""
        self.submitted = [0] * self.bins
        self.final = [0] * self.bins
        self.finality: list[tuple[int, int, bool]] = []
        """(when final, how long its user waited, whether it succeeded), in order."""
        self.busy: dict[str, list[int]] = defaultdict(lambda: [0] * self.bins)
        """Node -> microseconds of work in each piece of time; the last one has the rest."""
        self.slices: list[Worked] = []
        """Each piece of CPU work, if ``keeps_slices``; at most ``MOST_SLICES``."""
        self.keeps_slices = False
        self.work: dict[str, list[int]] = defaultdict(lambda: [0, 0, 0])
        """Node -> microseconds of signing, verifying and executing."""

    def on_record(self, record: Record) -> None:
        """Takes what became of a request."""
        if isinstance(record, Offered):
            self._demand.on_offered(record)
            self.offered[self._bin(record.at_us)] += 1
        elif isinstance(record, Submitted):
            self._demand.on_submitted(record)
            self.submitted[self._bin(record.at_us)] += 1
        elif isinstance(record, Refused):
            self._demand.on_refused(record)
        elif isinstance(record, NodeChanged):
            self._demand.on_node(record)
        else:
            assert isinstance(record, trace.Final)
            waited_us = self._demand.on_final(record)
            self.final[self._bin(record.at_us)] += 1
            self.finality.append((record.at_us, waited_us, record.code == "OK"))

    def on_message(self, record: MessageMoved) -> None:
        """Takes a movement of a message."""
        if record.what == "sent":
            self.sent[record.type][self._bin(record.at_us)] += 1
            self.sent_bytes[record.type] += record.size
        elif record.what == "dropped":
            self.lost[record.type, record.cause] += 1

    def on_signed(self, record: trace.Signed) -> None:
        """Where messages weren't recorded: what was signed, once for all receivers."""
        self.sent[record.type][self._bin(record.at_us)] += 1

    def on_work(self, record: Worked) -> None:
        """Takes what a CPU was given to do."""
        if self.keeps_slices and len(self.slices) < MOST_SLICES:
            self.slices.append(record)
        work = self.work[record.node]
        self._spread(self.busy[record.node], record.at_us, record.busy_us)
        counts = (record.signatures, record.verifications, record.transactions)
        shares = [count * cost for count, cost in zip(counts, self._costs, strict=True)]
        whole = sum(shares) or 1
        # A slow CPU takes longer over the same work: what it took is divided alike.
        for kind, share in enumerate(shares):
            work[kind] += record.busy_us * share // whole

    def _spread(self, bins: list[int], at_us: int, busy_us: int) -> None:
        """Work that takes longer than a piece of time is divided among several."""
        place = self._bin(at_us)
        while place < self.bins - 1 and at_us + busy_us > (place + 1) * self.bin_us:
            here_us = (place + 1) * self.bin_us - at_us
            bins[place] += here_us
            at_us, busy_us, place = at_us + here_us, busy_us - here_us, place + 1
        bins[place] += busy_us

    def _bin(self, at_us: int) -> int:
        return min(at_us // self.bin_us, self.bins - 1)
