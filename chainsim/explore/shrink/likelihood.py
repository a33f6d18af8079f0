"""Estimates at which time a run's failure became likely, for ``chainsim when``.

The run is replayed exactly up to some time, and continued with new random draws for network, disks
and Byzantine validators. Workload and faults stay fixed. The share of continuations that still fail
rises sharply around a decisive event.

A scenario with a ``schedule`` runs the protocol alone, through a fixed list of deliveries and
time-outs. Its list is kept up to that time, and the rest is drawn again (``redraw.py``).
"""

from collections.abc import Callable, Iterator
from concurrent.futures import FIRST_COMPLETED, Executor, wait
from typing import Final

import msgspec

from chainsim.explore.shrink.redraw import Beginning
from chainsim.explore.statistics import wilson
from chainsim.explore.sweep.outcome import Found, Outcome, judges_of, outcome_of_steps, run_scenario
from chainsim.runs.build import Simulation
from chainsim.support.exit_codes import Interrupted
from chainsim.support.stopping import POLL_S, Abandoned, checkpoint
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import FaultChanged, NodeChanged, Reached, Record, Signed, Violation
from chainsim.users_protocols.protocol_run.run import run_steps
from chainsim.users_protocols.protocol_run.tracing import trace
from scenarios.schema import Scenario
from scenarios.support.short_lists import capped

MILESTONES: Final = (
    "view-change-started",
    "new-view-entered",
    "checkpoint-stable",
    "epoch-entered",
)
"""The protocol events that are worth reporting, besides faults and nodes that start or stop."""
EVENTS: Final = 12
"""Maximum number of events reported."""


class Point(msgspec.Struct, frozen=True, kw_only=True):
    """The number of reruns that fail if their random choices are redrawn from time ``at_us`` on."""

    at_us: int
    runs: int
    fails: int

    @property
    def share(self) -> float:
        """The fraction of the reruns with new random choices that still fail."""
        return self.fails / self.runs if self.runs else 0.0

    @property
    def interval(self) -> tuple[float, float]:
        """The 95 % Wilson confidence interval of the failure probability."""
        return wilson(self.fails, self.runs)


class Likelihood(msgspec.Struct, frozen=True, kw_only=True):
    """A run's failure probability as a function of the time at which it is reseeded."""

    check: str
    detail: str
    failed_us: int
    """When the property was violated; for liveness, when the run was given up."""
    points: tuple[Point, ...]
    """Measurements in time order; the last is at the violation."""
    events: tuple[str, ...]
    """The events in the interval where the failure probability rises most."""
    interrupted: bool = False

    @property
    def rise(self) -> tuple[Point, Point]:
        """The earliest pair of adjacent points with the largest increase in failure probability."""
        pairs = list(zip(self.points, self.points[1:], strict=False))
        return max(pairs, key=lambda pair: (pair[1].share - pair[0].share, -pair[0].at_us))

    @property
    def rises(self) -> bool:
        """Whether the failure probability increases between any two adjacent points."""
        return len(self.points) > 1 and self.rise[0].share < self.rise[1].share


class Task(msgspec.Struct, frozen=True, kw_only=True):
    """The scenario, failure and repeat count for rerunning a failure with new random choices."""

    scenario: Scenario
    failure: Found
    """Runs that fail in the same way are counted."""
    tries: int
    """Runs for each point."""


OnProgress = Callable[[int, int], None]
"""Called with (points done, points in all); may raise ``Interrupted``."""


def failure_likelihood(
    scenario: Scenario,
    check: str,
    executor: Executor,
    *,
    points: int,
    tries: int,
    tell: OnProgress | None = None,
) -> Likelihood:
    """Measure the probability of failing ``check`` (default: the worst violated) after reseeding.

    Uses ``points`` evenly spaced times, and half as many more within the steepest rise. Raises
    ``NothingFails``.
    """
    original = _OriginalRun(scenario, check)
    task = Task(scenario=scenario, failure=original.failure, tries=tries)
    coarse = [original.failed_us * k // (points - 1) for k in range(points)]
    extra = max(1, points // 2)
    point_at: dict[int, Point] = {}
    interrupted = False

    def curve() -> Likelihood:
        return Likelihood(
            check=original.failure.check,
            detail=original.failure.detail,
            failed_us=original.failed_us,
            points=tuple(point_at[at_us] for at_us in sorted(point_at)),
            events=(),
            interrupted=interrupted,
        )

    def measure_at(moments: list[int]) -> None:
        for point in _measure_all(
            task, [at_us for at_us in moments if at_us not in point_at], executor
        ):
            point_at[point.at_us] = point
            if tell is not None:
                tell(len(point_at), points + extra)

    try:
        # First measure evenly over the whole run, then more densely where the curve rises most.
        measure_at(coarse)
        measure_at(_times_between(*curve().rise, extra))
    except Interrupted, Abandoned:
        if not point_at:
            raise
        interrupted = True
    done = curve()
    if not done.rises:
        return done
    first, last = done.rise
    return msgspec.structs.replace(done, events=original.between(first.at_us, last.at_us))


def _times_between(first: Point, last: Point, count: int) -> list[int]:
    """Return up to ``count`` evenly spaced times between two points."""
    width_us = last.at_us - first.at_us
    return sorted({first.at_us + width_us * k // (count + 1) for k in range(1, count + 1)})


def _measure_all(task: Task, moments: list[int], executor: Executor) -> Iterator[Point]:
    """Measure a point for each of the times on the executor, and yield them as they finish."""
    futures = {executor.submit(measure_point, task, at_us) for at_us in moments}
    try:
        while futures:
            done, futures = wait(futures, POLL_S, FIRST_COMPLETED)
            # Yield the results before raising any exception, so that none of them is lost.
            for future in sorted(done, key=lambda finished: finished.exception() is not None):
                yield future.result()
            checkpoint()  # raises after Ctrl-C or a deadline
    finally:
        for future in futures:
            future.cancel()


def measure_point(task: Task, at_us: int) -> Point:
    """Count how many reruns still fail if their random choices are redrawn from ``at_us`` on."""
    fails = sum(outcome.fails_like(task.failure) for outcome in _reruns(task, at_us))
    return Point(at_us=at_us, runs=task.tries, fails=fails)


def _reruns(task: Task, at_us: int) -> Iterator[Outcome]:
    if task.scenario.schedule is None:
        for number in range(task.tries):
            yield run_reseeded(task.scenario, at_us, number, task.failure.check)
        return
    beginning = Beginning(task.scenario, at_us)
    for number in range(task.tries):
        checkpoint()
        yield outcome_of_steps(beginning.continued(number))


def run_reseeded(scenario: Scenario, at_us: int, number: int, check: str = "") -> Outcome:
    """Run the scenario, and switch to the ``number``-th alternative random streams at ``at_us``.

    If ``check`` is given, the run ends at its violation, and other optional checks are skipped.
    """

    def begin(simulation: Simulation) -> None:
        world = simulation.world
        if at_us:
            world.run(at_us, stop=simulation.may_stop)
        world.reseed(f"{at_us}/{number}")

    checks = judges_of(scenario, check)
    return run_scenario(scenario, memoise=True, begin=begin, further=checks, until_failed=check)


class _OriginalRun:
    """The original run: when it failed, and what happened in it."""

    def __init__(self, scenario: Scenario, check: str) -> None:
        self._events: list[tuple[int, bool, str]] = []
        """(when, whether it is important, what happened)."""
        self._first_us: dict[str, int] = {}
        self._last_us = 0
        if scenario.schedule is None:
            checks = judges_of(scenario, check)
            outcome = run_scenario(scenario, memoise=True, listen=self._listen, further=checks)
        else:
            finished, recorder = run_steps(scenario, keeps_journal=True), Recorder()
            self._listen(recorder)
            recorder.subscribe(Signed, self._sent)  # many protocols report nothing but decisions
            trace(finished, recorder)
            outcome = outcome_of_steps(finished)
            self._last_us = finished.kernel.now_us  # the time of an exception, too
        self.failure = outcome.failure(check)
        self.failed_us = max(1, self._first_us.get(self.failure.check, self._last_us))

    def _listen(self, recorder: Recorder) -> None:
        recorder.subscribe(Violation, self._on_violation)
        recorder.subscribe(Reached, self._reached)
        recorder.subscribe(FaultChanged, self._on_fault)
        recorder.subscribe(NodeChanged, self._on_node)

    def _on_violation(self, record: Violation) -> None:
        self._first_us.setdefault(record.check, record.at_us)

    def _note(self, record: Record, text: str, *, is_important: bool = True) -> None:
        self._events.append((record.at_us, is_important, text))
        self._last_us = max(self._last_us, record.at_us)

    def _reached(self, record: Reached) -> None:
        place = f"view {record.view}" + (f", {record.sequence}" if record.sequence else "")
        text = f"{record.node} {record.event} ({place})"
        self._note(record, text, is_important=record.event in MILESTONES)

    def _sent(self, record: Signed) -> None:
        place = f"round {record.view}" + (f", {record.sequence}" if record.sequence else "")
        self._note(record, f"{record.node} sends {record.type} ({place})", is_important=False)

    def _on_fault(self, record: FaultChanged) -> None:
        hit = f" of {', '.join(record.nodes)}" if record.nodes else ""
        self._note(record, f"{record.kind}{hit} {'begins' if record.active else 'ends'}")

    def _on_node(self, record: NodeChanged) -> None:
        self._note(record, f"{record.node} {record.state}")

    def between(self, first_us: int, last_us: int) -> tuple[str, ...]:
        """Describe the important events in a time interval or, if there are none, all events."""
        within = [event for event in self._events if first_us < event[0] <= last_us]
        important = [(at_us, True, text) for at_us, is_important, text in within if is_important]
        lines = [f"{at_us / 1e6:.3f} s  {text}" for at_us, _, text in important or within]
        return tuple(capped(lines, EVENTS, "… and {:,} more"))
