"""Runs a sweep, which is one scenario under many seeds, for ``chainsim explore``.

It hands *chunks* of consecutive seeds to any ``concurrent.futures.Executor``, and merges their
results in the order of seeds. Finished chunks are saved in a *journal*, from which a later sweep
can resume. A *late* seed missed the scenario's deadline, ``expect.within``.

Few chunks are in progress at a time, so memory stays bounded. If time runs out or the sweep is
interrupted, the finished chunks are kept, and the seeds of the others are listed as interrupted. A
broken executor ends a sweep in the same way.
"""

from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import (
    FIRST_COMPLETED,
    BrokenExecutor,
    CancelledError,
    Executor,
    Future,
    wait,
)
from contextlib import suppress
from hashlib import sha256
from math import inf
from typing import Any, Final

from msgspec.structs import replace

from chainsim.explore.sweep.chunks import CHUNK, Chunk, run_chunk
from chainsim.explore.sweep.failures import Findings
from chainsim.explore.sweep.feedback import Feedback
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.journal import Journal
from chainsim.explore.sweep.outcome import Outcome
from chainsim.explore.sweep.pools import OnDemand
from chainsim.explore.sweep.reach import Reach
from chainsim.explore.sweep.recorded_failures import rerun_failure
from chainsim.explore.sweep.strategies import STRATEGIES
from chainsim.support import wall_clock
from chainsim.support.exit_codes import Interrupted
from chainsim.support.stopping import (
    POLL_S,
    Abandoned,
    checkpoint,
    grace_period,
    is_interrupted,
    time_left_s,
    time_limit,
)
from consensus.declaring.lookup import is_external
from scenarios.schema import Scenario

AHEAD: Final = 3
"""Chunks per worker that are handed out at a time, including the one in progress."""
LATE_LISTED: Final = 20
"""The maximum number of late seeds that a sweep lists; all are counted."""
LONG_CHUNK_NS: Final = 2_000_000_000
"""If a chunk takes this much CPU time, a sweep that shows progress hands out its seeds singly."""


class _ExecutorLost(Exception):
    """The executor has stopped working."""


class Sweep:
    """The totals and failures of a sweep. Most attributes sum the like-named ones of ``Chunk``."""

    def __init__(self) -> None:
        self.runs = 0
        self.failures = 0
        self.undecided: list[int] = []
        self.undecided_scenarios: dict[int, str] = {}
        self.unjudged: Counter[str] = Counter()
        self.ledger_runs = 0
        self.stage_runs = 0
        self.aimed_runs = 0
        self.schedules = 0
        self.schedule_events = 0
        self.reach = Reach()
        self.strategies: Counter[str] = Counter()
        self.unrecorded = 0
        """The number of journalled failures that count although their seeds didn't run."""
        self.determinism_gaps: Final[set[str]] = set()
        self.transactions = 0
        self.late = 0
        self.late_seeds: tuple[int, ...] = ()
        self.findings: Final = Findings()
        self.first_failure: int | None = None
        self.coverage: Counter[str] = Counter()
        self.deliveries = 0
        self.busy_ns = 0
        self.interrupted = False
        self.interrupted_seeds: list[int] = []
        """The seeds that were handed out, but had no result when the sweep ended."""
        self.seeds_left = 0
        """The number of seeds without a result because the time limit ended the sweep."""
        self.lost = ""
        """Why the executor couldn't go on; empty if it could."""
        self.resumed = 0
        """Runs taken from the journal."""
        self.wall_ns = 0
        self._states: set[int] = set()
        self._buckets: Counter[int] = Counter()
        """A histogram of the number of messages that a run delivered."""
        self._digests: dict[int, str] = {}
        """The digest of each chunk, by its first seed divided by ``CHUNK``."""
        self._single_runs = sha256()
        """The digest so far of a chunk that arrives one seed at a time."""

    def merge(self, chunk: Chunk) -> None:
        """Add a chunk's results; chunks must arrive in seed order."""
        self.runs += chunk.runs
        self.failures += chunk.failures
        self.findings.add(chunk.outcomes)
        self.undecided += chunk.undecided
        self.undecided_scenarios |= chunk.undecided_scenarios
        self.unjudged.update(chunk.unjudged)
        self.ledger_runs += chunk.ledger_runs
        self.aimed_runs += chunk.aimed_runs
        self.stage_runs += chunk.stage_runs
        self.schedules += chunk.schedules
        self.schedule_events += chunk.schedule_events
        self.reach += chunk.reach
        self.strategies.update(chunk.strategies)
        if chunk.determinism_gap is not None:
            self.determinism_gaps.add(chunk.determinism_gap)
        self.transactions += chunk.transactions
        self.late += len(chunk.late)
        self.late_seeds = (*self.late_seeds, *chunk.late)[:LATE_LISTED]
        if self.first_failure is None and chunk.failing:
            self.first_failure = chunk.failing[0]
        self.coverage.update(chunk.coverage)
        self._buckets.update(chunk.deliveries_by_bucket)
        self.deliveries += chunk.deliveries
        self.busy_ns += chunk.busy_ns
        self._states.update(*chunk.states)
        # Seeds that arrive singly are hashed as if they had been one chunk, so that the sweep's
        # digest doesn't depend on how they were handed out.
        index, digest = chunk.first // CHUNK, chunk.digest
        if len(chunk.digests) == 1:
            if index not in self._digests:
                self._single_runs = sha256()
            self._single_runs.update(f"{chunk.first} {chunk.digests[0]}\n".encode())
            digest = self._single_runs.hexdigest()
        self._digests[index] = digest

    def add_unreached(self, failure: Outcome) -> None:
        """Count a failure that an earlier sweep journalled, at a seed that this one didn't
        reach."""
        self.runs += 1
        self.resumed += 1
        self.unrecorded += 1
        self.failures += 1
        self.findings.add((failure,))
        if failure.seed in self.interrupted_seeds:
            self.interrupted_seeds.remove(failure.seed)

    @property
    def digest(self) -> str:
        """A hash of all run digests in seed order, independent of how seeds were distributed."""
        return sha256("\n".join(self._digests.values()).encode()).hexdigest()

    @property
    def nothing_decided(self) -> bool:
        """Whether no seed failed, but none decided a block either, so that safety went untested."""
        return self.runs > 0 and not self.failures and self.unjudged["safety"] == self.runs

    @property
    def states(self) -> int:
        """The number of different protocol states, if the strategy collects them."""
        return len(self._states)

    @property
    def median_deliveries(self) -> int:
        """The median number of message deliveries per run, rounded down to a histogram bucket."""
        passed = 0
        for bucket in sorted(self._buckets):
            passed += self._buckets[bucket]
            if 2 * passed >= self.runs:
                return bucket
        return 0

    @property
    def seeds_per_core_second(self) -> float:
        return rounded_rate(self.runs * 1e9 / max(1, self.busy_ns))


def rounded_rate(per_s: float) -> float:
    """Round a rate to one decimal, but keep two significant digits of a slow one."""
    return round(per_s, 1) if per_s >= 1 else float(f"{per_s:.2g}")


OnProgress = Callable[[Sweep], None]
"""A periodic progress callback; it may raise ``Interrupted``."""


def sweep(
    job: Job,
    first: int,
    last: int,
    executor: Executor,
    *,
    jobs: int = 1,
    journal: Journal | None = None,
    limit_s: float | None = None,
    tell: OnProgress | None = None,
    search: Feedback[Any] | None = None,
) -> Sweep:
    """Run seeds ``first`` to ``last - 1`` on an executor with ``jobs`` workers.

    With a time limit, seeds are submitted one by one and never queued. Each is told how much time
    is left, so that workers need no common clock. ``tell`` receives progress.

    Some strategies learn from earlier seeds, through a ``Feedback`` object. A caller that wants to
    read that object afterwards passes its own as ``search``.
    """
    with time_limit(limit_s):
        return _Dispatcher(job, first, last, executor, jobs, journal, tell, search).run()


class _Dispatcher:
    """Submits a sweep's chunks to the executor and merges their results."""

    def __init__(
        self,
        job: Job,
        first: int,
        last: int,
        executor: Executor,
        jobs: int,
        journal: Journal | None,
        tell: OnProgress | None,
        search: Feedback[Any] | None,
    ) -> None:
        self._job = replace(job, repeats_calls_in=first) if job.base.contracts else job
        self._total = last - first
        self._unreached = (
            {failure.seed: failure for failure in journal.failures(first, last)} if journal else {}
        )
        """The journal's failures whose seeds have no result in this sweep yet."""
        strategy = STRATEGIES[job.strategy]
        is_long = strategy.is_long or is_external(job.base.consensus.protocol)
        is_timed = time_left_s() < inf
        self._always_singly = is_timed or is_long
        self._on_progress = tell
        self._sweep = Sweep()
        self._spans = _chunk_spans(first, last, journal, self._submits_single_seeds)
        self._due: tuple[int, int] | None = next(self._spans, None)
        """The next chunk to hand out, as (first seed, count)."""
        if search is None and strategy.feedback is not None:
            search = strategy.feedback(replace(job, origin=first))
        self._search = search
        self._executor = executor
        self._capacity = jobs if jobs == 1 or is_timed else jobs * AHEAD
        self._journal = journal
        self._start_ns = wall_clock.now_ns()
        self._pending: dict[Future[Chunk], tuple[int, int, int]] = {}
        """The chunks in progress, each as (serial number, first seed, count)."""
        self._finished: dict[int, Chunk] = {}
        """Serial number -> a finished chunk that waits for earlier ones to be merged."""
        self._number = 0
        """The serial number for the next chunk that is handed out."""
        self._next = 0
        """The serial number of the next chunk to merge."""
        self._stopped = False
        """Whether a failure has ended a sweep with ``stop_on_failure``."""

    def run(self) -> Sweep:
        try:
            self._run_all()
            self._sweep.interrupted = is_interrupted()
        except Interrupted:
            self._sweep.interrupted = True
        except _ExecutorLost as error:
            self._sweep.interrupted = True
            self._sweep.lost = str(error)
        self._wind_up()
        if not self._stopped:
            self._judge_unreached()
        if time_left_s() <= 0 and not (self._stopped or self._sweep.interrupted):
            self._sweep.seeds_left = self._total - self._sweep.runs
        self._sweep.wall_ns = wall_clock.now_ns() - self._start_ns
        return self._sweep

    def _run_all(self) -> None:
        while self._fill_queue() or self._pending:
            self._collect_chunks()
            self._report_progress()
            if self._stopped or time_left_s() <= 0:
                return

    def _wind_up(self) -> None:
        """Give up the chunks in progress, and merge the finished ones that waited for them."""
        for future, (_, first, count) in self._pending.items():
            future.cancel()
            self._sweep.interrupted_seeds += range(first, first + count)
        self._sweep.interrupted_seeds.sort()
        if self._stopped:  # seeds after the first failure are unwanted, not interrupted
            self._sweep.interrupted_seeds.clear()
        # The remaining chunks have gaps between them. Only a search with a ``goal``, which just
        # keeps the worst attack, may still learn from them.
        if self._job.goal is None:
            self._search = None
        while self._finished and not self._stopped:
            self._next = min(self._finished)
            self._merge(self._next, self._finished[self._next])

    def _judge_unreached(self) -> None:
        """Run again the journal's failing seeds that this sweep didn't reach, and count those that
        still fail. If no time is left for that, the recorded failure counts."""
        for recorded in self._unreached.values():
            failure: Outcome | None = recorded
            with suppress(Abandoned), grace_period():
                checkpoint()
                failure = rerun_failure(self._job, recorded)
            if failure is not None:
                self._sweep.add_unreached(failure)

    def _submits_single_seeds(self) -> bool:
        """Whether to hand out seeds one by one. That is done if seeds may take long, because a
        whole chunk would then show no progress, and Ctrl-C would lose much work."""
        totals = self._sweep
        is_quick = totals.busy_ns * CHUNK < totals.runs * LONG_CHUNK_NS
        return self._always_singly or not (self._on_progress is None or is_quick)

    def _current_capacity(self) -> int:
        """The number of chunks that may be pending: one, as long as they run in this process."""
        executor, totals = self._executor, self._sweep
        if not isinstance(executor, OnDemand):
            return self._capacity
        # Tell the executor how long the rest will take, so that it can decide to start workers.
        fresh = totals.runs - totals.resumed
        if fresh > 0 and self._due is not None:
            seed_s = wall_clock.seconds_since(self._start_ns) / fresh
            executor.expect(min(time_left_s(), seed_s * (self._total - totals.runs)))
        return self._capacity if executor.has_workers else 1

    def _fill_queue(self) -> bool:
        """Submit chunks until the queue is full; return False if none can be submitted now."""
        search = self._search
        capacity = self._current_capacity()
        while len(self._pending) < capacity:
            if self._stopped:
                return False
            span = self._due
            if span is None or (search is not None and not search.may_begin(span[0])):
                return False
            saved = self._journal.done(*span) if self._journal is not None else None
            if saved is None and time_left_s() <= 0:
                return False
            self._due = next(self._spans, None)
            seeds = range(span[0], sum(span))
            proposed = () if search is None else tuple(map(search.propose, seeds))
            number, self._number = self._number, self._number + 1
            if saved is not None:
                self._sweep.resumed += saved.runs
                self._merge(number, saved)
                if saved.failures:
                    self._report_progress()
            else:
                self._pending[self._submit(*span, proposed)] = (number, *span)
        return True

    def _submit(self, first: int, count: int, proposed: tuple[Scenario, ...]) -> Future[Chunk]:
        seeds = range(first, first + count)
        recorded = tuple(self._unreached[seed] for seed in seeds if seed in self._unreached)
        try:
            return self._executor.submit(
                run_chunk, self._job, first, count, proposed, time_left_s(), recorded
            )
        except (BrokenExecutor, OSError) as error:
            raise _ExecutorLost(_describe_error(error)) from None

    def _collect_chunks(self) -> None:
        done, _ = wait(self._pending, timeout=POLL_S, return_when=FIRST_COMPLETED)
        for future in done:
            number, first, count = self._pending.pop(future)
            try:
                chunk = self._result(future)
            except Interrupted:
                self._sweep.interrupted_seeds += range(first, first + count)
                continue
            if self._journal is not None:
                self._journal.add(chunk, count)
            self._merge(number, chunk)

    def _result(self, future: Future[Chunk]) -> Chunk:
        """The result of a chunk. Exceptions of a scenario are part of it, so an exception other
        than ``Interrupted`` comes from the executor."""
        try:
            return future.result()
        except (BrokenExecutor, CancelledError, OSError) as error:
            raise _ExecutorLost(_describe_error(error)) from None

    def _merge(self, number: int, chunk: Chunk) -> None:
        """Merge a finished chunk, and any later ones that waited for it, in the order of seeds."""
        self._finished[number] = chunk
        while self._next in self._finished and not self._stopped:
            due = self._finished.pop(self._next)
            self._next += 1
            self._sweep.merge(due)
            for seed in range(due.first, due.first + due.runs):
                self._unreached.pop(seed, None)
            if self._search is not None:
                for seed, seen in enumerate(due.feedback, due.first):
                    self._search.learn(seed, seen)
            if due.failures and self._job.stop_on_failure:
                self._stopped = True

    def _report_progress(self) -> None:
        if self._on_progress is not None:
            self._sweep.wall_ns = wall_clock.now_ns() - self._start_ns
            self._on_progress(self._sweep)


def _describe_error(error: BaseException) -> str:
    name = "" if type(error) is BrokenExecutor else f"{type(error).__name__}: "
    return f"{name}{error}".rstrip(": ").splitlines()[0]


def _chunk_spans(
    first: int, last: int, journal: Journal | None, singly: Callable[[], bool]
) -> Iterator[tuple[int, int]]:
    """Split seeds into chunks (first seed, count). The boundaries are fixed, so that they match the
    journal's. An unfinished chunk is split into single seeds if ``singly()`` is true, or if the
    journal has some of its seeds already."""
    while first < last:
        end = min(last, (first // CHUNK + 1) * CHUNK)
        finished = journal and journal.done(first, end - first)
        started = journal and any(journal.done(seed, 1) for seed in range(first, end))
        if not finished and (singly() or started):
            yield from ((seed, 1) for seed in range(first, end))
        else:
            yield first, end - first
        first = end
