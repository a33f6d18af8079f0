"""Runs the search of calls: divides it into chunks, runs those, and merges their results.

A *chunk* is a fixed number of calls with a random stream of its own, and learns nothing from other
chunks. Results are merged in the chunks' order. So the number of jobs can't change the result.
"""

import math
from collections.abc import Callable, Generator, Sequence
from concurrent.futures import Executor, Future, wait
from contextlib import ExitStack, closing
from itertools import cycle
from typing import Final, NamedTuple

from chainsim.explore.calls.bench import ENDLESS_LOOP, Bench
from chainsim.explore.calls.clues import example_calls
from chainsim.explore.calls.gains import with_fewest_calls
from chainsim.explore.calls.methods import Method
from chainsim.explore.calls.moves import Call
from chainsim.explore.calls.results import Failure, Gain, MethodCounts, RawFind, SearchResult, Start
from chainsim.explore.calls.scene import Scene
from chainsim.explore.calls.starts import starts_of
from chainsim.explore.calls.waits import Waits
from chainsim.explore.calls.walk import Walk
from chainsim.explore.sweep.pools import workers_if_possible
from chainsim.support import stopping, wall_clock
from consensus.support.decimals import standard_context
from nodes.ledger.contracts.program import marked_methods
from scenarios.schema import Scenario
from scenarios.support.rng import Stream

DEFAULT_CALLS: Final = 50_000
DEFAULT_CPU_S: Final = 10.0
CHUNK_CALLS: Final = 5_000
"""Enough for a chunk to learn which calls are accepted, and few enough to share among jobs."""
WORTH_WORKERS_S: Final = 3.0
"""The remaining CPU time from which workers save more than they need to start."""
CALLS_PER_ROUTINE_BLOCK: Final = 5
"""Each day that passes takes blocks. This limits their share, or long jumps would take all time."""
FIRST_ROUTINE_BLOCKS: Final = 300
"""The blocks that a chunk may spend on days before it has made any call."""


class Chunk(NamedTuple):
    """A part of the search."""

    number: int
    calls: int
    cpu_s: float
    """The CPU time after which it ends early."""


def search(
    scenario: Scenario,
    *,
    calls: int | None = None,
    jobs: int = 1,
    on_progress: Callable[[int, int], None] | None = None,
) -> SearchResult:
    """Search the calls of a scenario's contracts, with random choices from the scenario's seed.

    It makes exactly ``calls`` calls, or else ``DEFAULT_CALLS`` within ``DEFAULT_CPU_S``. It ends
    sooner if the scenario's own steps fail, at an endless loop, and at the deadline of
    ``stopping``. ``on_progress`` gets the calls so far and those planned.
    """
    began_ns = wall_clock.cpu_ns()
    with standard_context():
        searcher = Searcher(starts_of(scenario), example_calls(scenario))
    total = searcher.before_any_call(_cpu_s_since(began_ns))
    if total.finds:
        return total
    planned = DEFAULT_CALLS if calls is None else calls
    limit_s = DEFAULT_CPU_S if calls is None else math.inf
    with closing(_results_in_order(searcher, planned, limit_s - total.cpu_seconds, jobs)) as parts:
        for part in parts:
            total = _merged(total, part)
            if on_progress:
                on_progress(total.calls, planned)
            if _is_stuck(total.finds) or total.cpu_seconds >= limit_s:
                break
    return total


def _results_in_order(
    searcher: Searcher, calls: int, cpu_s: float, jobs: int
) -> Generator[SearchResult]:
    """Yield the result of each chunk. The first shows whether the rest is worth workers."""
    sizes = [min(CHUNK_CALLS, calls - done) for done in range(0, calls, CHUNK_CALLS)]
    futures: dict[int, Future[SearchResult]] = {}
    pool: Executor | None = None
    with ExitStack() as resources:
        for number, size in enumerate(sizes):
            if pool is not None:
                for ahead in range(number, min(number + jobs + 1, len(sizes))):
                    if ahead not in futures:
                        chunk = Chunk(ahead, sizes[ahead], cpu_s / jobs)
                        task = (searcher.starts, searcher.examples, chunk)
                        futures[ahead] = pool.submit(_run_in_worker, *task)
            result = _awaited(futures.pop(number)) if pool else None
            if result is None:
                if stopping.time_left_s() <= 0:
                    return
                pool = None  # A worker can't import a class that a script or notebook defines.
                result = searcher.run(Chunk(number, size, cpu_s))
            yield result
            cpu_s -= result.cpu_seconds
            remaining_s = min(cpu_s, result.cpu_seconds * (len(sizes) - 1))
            if number == 0 and jobs > 1 and remaining_s >= WORTH_WORKERS_S:
                pool = workers_if_possible(min(jobs, len(sizes) - 1), resources, lambda _: None)


def _awaited(future: Future[SearchResult]) -> SearchResult | None:
    """A worker's result; None if the worker has failed, or the time is up."""
    while not future.done():
        if stopping.time_left_s() <= 0:
            return None
        wait([future], stopping.TICK_S)
    return None if future.exception() else future.result()


def _run_in_worker(starts: Sequence[Start], examples: Sequence[Call], chunk: Chunk) -> SearchResult:
    return Searcher(starts, examples).run(chunk)


class Searcher:
    """Runs chunks in this process."""

    def __init__(self, starts: Sequence[Start], examples: Sequence[Call]) -> None:
        self.starts: Final = starts
        self.examples: Final = examples
        self._benches: Final = [Bench(start) for start in starts]
        self._scenes: Final = [(Scene(bench, examples), Waits(bench)) for bench in self._benches]

    def before_any_call(self, cpu_s: float) -> SearchResult:
        """The result without calls. It has a find if the scenario's own steps fail."""
        finds = [
            RawFind(bench.start, (), bench.failure_at_start)
            for bench in self._benches
            if bench.failure_at_start
        ]
        return self._result(0, cpu_s, self._methods(), finds[:1], None)

    def run(self, chunk: Chunk) -> SearchResult:
        """Draw sequences from each start in turn."""
        began_ns = wall_clock.cpu_ns()
        stream = Stream(self.starts[0].scenario.seed, f"explore/calls/{chunk.number}")
        methods = self._methods()
        calls, spare_blocks = 0, FIRST_ROUTINE_BLOCKS
        finds: list[RawFind] = []
        gain: Gain | None = None
        with standard_context():
            for scene, waits in cycle(self._scenes):
                is_late = _cpu_s_since(began_ns) >= chunk.cpu_s or stopping.time_left_s() <= 0
                if calls >= chunk.calls or is_late or _is_stuck(finds):
                    break
                walk = Walk(scene, waits, methods, stream, spare_blocks)
                walk.run(chunk.calls - calls)
                calls += walk.calls
                spare_blocks = walk.spare_blocks + walk.calls // CALLS_PER_ROUTINE_BLOCK
                finds = _shortest([*finds, *walk.finds])
                if walk.gain and (gain is None or len(walk.gain.calls) < len(gain.calls)):
                    gain = with_fewest_calls(walk.gain, scene)
        return self._result(calls, _cpu_s_since(began_ns), methods, finds, gain)

    def _methods(self) -> dict[tuple[str, str], Method]:
        methods = {}
        for id_, program in self._benches[0].programs.items():
            for name in marked_methods(program.kind, "call"):
                methods[id_, name] = Method(program, name, self.examples)
        return methods

    def _result(
        self,
        calls: int,
        cpu_s: float,
        methods: dict[tuple[str, str], Method],
        finds: Sequence[RawFind],
        gain: Gain | None,
    ) -> SearchResult:
        senders = dict.fromkeys(id_ for scene, _ in self._scenes for id_ in scene.senders)
        counts = {".".join(name): method.counts for name, method in methods.items()}
        return SearchResult(calls, cpu_s, tuple(senders), counts, tuple(finds), gain)


def _merged(first: SearchResult, second: SearchResult) -> SearchResult:
    methods = {name: MethodCounts() for name in first.methods}
    for name, counts in (*first.methods.items(), *second.methods.items()):
        methods[name].add(counts)
    gains = filter(None, (first.gain, second.gain))
    return SearchResult(
        calls=first.calls + second.calls,
        cpu_seconds=first.cpu_seconds + second.cpu_seconds,
        senders=first.senders,
        methods=methods,
        finds=tuple(_shortest([*first.finds, *second.finds])),
        gain=min(gains, key=lambda gain: len(gain.calls), default=None),
    )


def _shortest(finds: Sequence[RawFind]) -> list[RawFind]:
    """The shortest find of each failure."""
    shortest: dict[Failure, RawFind] = {}
    for find in finds:
        if len(find.moves) < len(shortest.setdefault(find.failure, find).moves):
            shortest[find.failure] = find
    return list(shortest.values())


def _is_stuck(finds: Sequence[RawFind]) -> bool:
    """Whether a call has looped for ever. Each further one would take as long as a whole search."""
    return any(find.failure == ENDLESS_LOOP for find in finds)


def _cpu_s_since(began_ns: int) -> float:
    return (wall_clock.cpu_ns() - began_ns) / 1e9
