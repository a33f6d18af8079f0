"""The result types and timing helpers of ``chainsim bench``, which measures the simulator's speed.

Each benchmark is also stated relative to a *reference loop*, an event loop that only pops and
pushes heap entries. That makes results comparable between faster and slower machines.
"""

import gc
from collections.abc import Callable
from heapq import heappop, heappush
from typing import Final

import msgspec

from chainsim.support import wall_clock
from chainsim.support.system.memory import peak_memory

HEAP_EVENTS: Final = 300_000
HEAP_DEPTH: Final = 4096
"""Number of pending events in the reference loop, typical of a busy network."""


class BenchmarkFailed(Exception):
    """The benchmarked run failed, so its timing is invalid."""


class Work(msgspec.Struct, frozen=True, kw_only=True):
    """Raw benchmark result: the time and messages spent on ``count`` units of work."""

    unit: str
    count: int
    cpu_ns: int
    wall_ns: int
    sent: int = 0
    """Messages handed to the network, per receiver."""
    delivered: int = 0
    detail: dict[str, int | str] = {}


class BenchRow(msgspec.Struct, frozen=True, kw_only=True):
    """One measurement, as it is printed and saved. Rates are per second of CPU time."""

    name: str
    unit: str
    count: int
    cpu_s: float
    wall_s: float
    per_s: float
    ms_each: float
    sent_per_s: int
    delivered_per_s: int
    peak_mb: int
    """Peak memory of the subprocess that measured this row."""
    heap_events_per_s: int
    """Speed of the empty reference loop in that subprocess."""
    heap_events_each: float
    """Cost of one unit of work, in events of the reference loop."""
    detail: dict[str, int | str] = {}


def derive_bench_row(name: str, work: Work, heap_events_per_s: int) -> BenchRow:
    """Derives the rates and per-unit costs of a benchmark row from its raw result."""
    cpu_ns = max(1, work.cpu_ns)
    return BenchRow(
        name=name,
        unit=work.unit,
        count=work.count,
        cpu_s=round(cpu_ns / 1e9, 3),
        wall_s=round(work.wall_ns / 1e9, 3),
        per_s=_round_significant(work.count * 1e9 / cpu_ns),
        ms_each=_round_significant(cpu_ns / 1e6 / work.count),
        sent_per_s=work.sent * 10**9 // cpu_ns,
        delivered_per_s=work.delivered * 10**9 // cpu_ns,
        peak_mb=peak_memory(with_children=True) // 1_000_000,
        heap_events_per_s=heap_events_per_s,
        heap_events_each=_round_significant(heap_events_per_s * cpu_ns / 1e9 / work.count),
        detail=work.detail,
    )


def _round_significant(value: float) -> float:
    """Rounds to three significant digits, or to an integer from 100 up."""
    return float(f"{value:.3g}") if value < 100 else float(round(value))


def empty_heap_loop(events: int = HEAP_EVENTS) -> int:
    """Times a heap-based event loop with no handlers; returns events per CPU second."""
    # An entry is (time, priority, number, payload). The prime 7919 scatters the times.
    heap: list[tuple[int, int, int, None]] = []
    for number in range(HEAP_DEPTH):
        heappush(heap, (number * 7919 % HEAP_DEPTH, 3, number, None))
    gc.collect()
    gc.freeze()
    start_ns = wall_clock.cpu_ns()
    for number in range(HEAP_DEPTH, HEAP_DEPTH + events):
        at_us, priority, _, nothing = heappop(heap)
        # Spread the times like latencies, without drawing random numbers.
        heappush(heap, (at_us + 1 + number * 7919 % HEAP_DEPTH, priority, number, nothing))
    cpu_ns = wall_clock.cpu_ns() - start_ns
    gc.unfreeze()
    return events * 10**9 // max(1, cpu_ns)


class Stopwatch:
    """Measures CPU and wall time from its construction."""

    def __init__(self, cpu_ns: Callable[[], int] = wall_clock.cpu_ns) -> None:
        self._cpu_ns: Final = cpu_ns
        self._start_ns: Final = cpu_ns(), wall_clock.now_ns()

    def work(self, unit: str, count: int) -> Work:
        """Returns the time since the stopwatch started, as the cost of ``count`` operations."""
        cpu_ns = self._cpu_ns() - self._start_ns[0]
        wall_ns = wall_clock.now_ns() - self._start_ns[1]
        return Work(unit=unit, count=count, cpu_ns=cpu_ns, wall_ns=wall_ns)
