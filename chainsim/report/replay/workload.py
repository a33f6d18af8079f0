"""Accumulates a run's message traffic and CPU work from its trace, for the report's charts.

The run's length is divided into equal *bins*, and each amount is counted per bin and in total.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping
from typing import Final

from chainsim.simulation.work_log import RunWork
from chainsim.trace import records as trace
from chainsim.trace.records import MessageMoved, Worked
from chainsim.trace.time_bins import TimeBins

MAX_SLICES: Final = 300_000
"""Limit on the CPU tasks in a Perfetto trace, so that browsers can open it."""


class Workload(TimeBins):
    """Accumulates message traffic and CPU time in time bins."""

    def __init__(
        self,
        span_us: int,
        costs_us: tuple[int, int, int],
        own_costs_us: Mapping[str, tuple[int, int, int]] | None = None,
    ) -> None:
        """``span_us`` is the run's length. Busy time is split in proportion to ``costs_us``, the
        CPU costs of signing, verifying and executing; ``own_costs_us`` overrides them per node."""
        super().__init__(span_us)
        self._costs = costs_us
        self._own_costs = own_costs_us or {}
        self.sent: dict[str, list[int]] = defaultdict(self.empty_series)
        """Messages sent in each time bin, by type; stored work has them all under ""."""
        self.sent_bytes: Counter[str] = Counter()
        self.lost: Counter[tuple[str, str]] = Counter()
        """(type, cause) -> messages that never arrived."""
        self.busy: dict[str, list[int]] = defaultdict(self.empty_series)
        """Busy microseconds in each time bin, by node; the last bin includes any overrun."""
        self.slices: list[Worked] = []
        """The individual CPU tasks, if ``keeps_slices``; at most ``MAX_SLICES``."""
        self.keeps_slices = False
        self._tasks_us: Final[Counter[tuple[str, int, int, int]]] = Counter()
        """The busy time of all like tasks, by (node, signatures, verifications, transactions)."""

    @property
    def work(self) -> dict[str, list[int]]:
        """Node -> microseconds of signing, verifying and executing."""
        work: dict[str, list[int]] = {}
        for (node, *counts), busy_us in self._tasks_us.items():
            costs = self._own_costs.get(node, self._costs)
            shares = [count * cost for count, cost in zip(counts, costs, strict=True)]
            # Split the actual busy time in proportion to the costs, because the CPU may be slowed.
            for kind, share in enumerate(shares):
                work.setdefault(node, [0, 0, 0])[kind] += busy_us * share // (sum(shares) or 1)
        return work

    def add_stored(self, work: RunWork) -> None:
        """Takes all amounts from what the run stored, instead of from records."""
        self.sent = {"": work.sent}
        self.sent_bytes.update(work.sent_bytes)
        for node, cpu in work.cpu.items():
            self.busy[node] = cpu.busy_us
            self._tasks_us[node, 1, 0, 0] = cpu.sign_us
            self._tasks_us[node, 0, 1, 0] = cpu.verify_us
            self._tasks_us[node, 0, 0, 1] = cpu.execute_us

    def counted(self, times_us: Iterable[int | None]) -> list[int]:
        """The number of the given times in each time bin."""
        counts = Counter(self.bin_at(at_us) for at_us in times_us if at_us is not None)
        return [counts[number] for number in range(self.bins)]

    def on_message(self, record: MessageMoved) -> None:
        """Counts a sent or dropped message."""
        if record.what == "sent":
            self.sent[record.type][self.bin_at(record.at_us)] += 1
            self.sent_bytes[record.type] += record.size
        elif record.what == "dropped":
            self.lost[record.type, record.cause] += 1

    def on_repeated(self, repeated: trace.Repeated) -> None:
        """Counts the activity in an idle period that the simulator skipped. ``repeated.records`` is
        one cycle of that activity, which would have occurred ``repeated.times`` times. The totals
        are spread evenly over the period."""
        times = repeated.times
        sent: Counter[str] = Counter()
        busy_us: Counter[str] = Counter()
        for record in repeated.records:
            if isinstance(record, Worked):
                busy_us[record.node] += times * record.busy_us
                self._add_task(record, times)
            elif record.what == "sent":
                sent[record.type] += times
                self.sent_bytes[record.type] += times * record.size
            elif record.what == "dropped":
                self.lost[record.type, record.cause] += times
        for series, totals in ((self.sent, sent), (self.busy, busy_us)):
            for name, total in totals.items():
                self.fill(series[name], repeated.since_us, repeated.at_us, total)

    def on_signed(self, record: trace.Signed) -> None:
        """Counts a signature as one sent message. This is the estimate for a trace that has no
        records of messages."""
        self.sent[record.type][self.bin_at(record.at_us)] += 1

    def on_work(self, record: Worked) -> None:
        """Adds a CPU task to its node's totals and time bins."""
        if self.keeps_slices and len(self.slices) < MAX_SLICES:
            self.slices.append(record)
        self._spread(self.busy[record.node], record.at_us, record.busy_us)
        self._add_task(record, 1)

    def _add_task(self, record: Worked, times: int) -> None:
        task = record.node, record.signatures, record.verifications, record.transactions
        self._tasks_us[task] += times * record.busy_us

    def _spread(self, bins: list[int], at_us: int, busy_us: int) -> None:
        """Distributes a task's duration over the time bins that it spans."""
        place = self.bin_at(at_us)
        while place < self.bins - 1 and at_us + busy_us > (place + 1) * self.bin_us:
            here_us = (place + 1) * self.bin_us - at_us
            bins[place] += here_us
            at_us, busy_us, place = at_us + here_us, busy_us - here_us, place + 1
        bins[place] += busy_us
