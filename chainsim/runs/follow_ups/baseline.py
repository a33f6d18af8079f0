"""The *baseline* of a run: the same scenario and seed, but without faults ("undisturbed").

With the setting ``expect.beside``, or a limit on a figure that needs it, a run is compared with its
baseline to show what the faults cost. The baseline also shows what a contract's call was to move,
if the faults stopped that call. Studies that try many faults on one scenario share a single
baseline, and ``paired_runs`` simulates it beside the run.
"""

from collections.abc import Callable
from functools import partial
from typing import Final

from msgspec.structs import replace

from chainsim.results.figures.follow_up_results import FollowUpResults
from chainsim.results.figures.reference import Reference, baseline_reference
from chainsim.results.figures.run_result import RunResult
from chainsim.results.tables.run_tables import Tables
from chainsim.runs.play import Play
from chainsim.simulation.scheduler import gc_disabled
from chainsim.simulation.status import BaselineProgress, OnProgress, Progress
from chainsim.trace.recorder import Recorder
from nodes.ledger.memo import ExecutionMemo
from scenarios.schema import Scenario
from scenarios.tables.expect_spec import Expect

type BaselineSource = Callable[[Play, OnProgress], Reference | None]
"""A function that supplies the baseline of a played run, such as ``run_baseline``."""


def undisturbed(scenario: Scenario) -> Scenario:
    """A copy of the scenario without faults or expectations; its seed is the same."""
    expect = Expect(liveness="ignore", refusals="report")
    return replace(scenario, faults=(), expect=expect, warnings=None, load_test=None)


def may_have_stopped_calls(tables: Tables) -> bool:
    """Whether a step that runs a contract's code was meant to succeed but has not, and a fault may
    be why. Besides calls, that is the opening of a day on which payments can be declared."""
    starts_us = [fault.from_us for fault in tables.requests.history.faults if fault.began]
    if not starts_us:
        return False
    table = tables.settlements
    if any(step.type == "PAY_DUE" for step in table.steps):
        openings = (step for step in table.steps if step.type == "DAY_OPEN")
        if any(not step.succeeded and step.due_us < table.until_us for step in openings):
            return True
    first_fault_us = min(starts_us)
    rows = (call.row for call in table.missed_calls if not call.row.is_void)
    return any(row.ended_us is None or row.ended_us >= first_fault_us for row in rows)


def run_baseline(play: Play, progress: OnProgress) -> Reference:
    """Simulates the baseline of ``play``."""
    return baseline_reference(_runner_for(play, progress)(undisturbed(play.scenario)))


def shared_baseline(play: Play, progress: OnProgress) -> Reference:
    """Like ``run_baseline``, but reuses the last baseline if it is the same."""
    run = _runner_for(play, progress)
    return baseline_reference(SHARED.result_of(undisturbed(play.scenario), run))


def _runner_for(play: Play, progress: OnProgress) -> Callable[[Scenario], RunResult]:
    progress = progress and partial(_report_as_baseline, progress)
    return partial(run_undisturbed, progress=progress, memoise=play.memo is not None)


def run_undisturbed(scenario: Scenario, progress: OnProgress, *, memoise: bool = True) -> RunResult:
    """Runs a scenario that has no faults, as the baseline of other runs."""
    with gc_disabled():
        play = Play(scenario, Recorder(), frozenset(), ExecutionMemo() if memoise else None)
        ended = play.play(progress)
        closing, last = play.readings()
        tables = play.measurement.final_tables(ended, closing.at_us)
        result = play.measurement.judge(ended, closing, last, tables, FollowUpResults())
    play.discard()
    return result


def _report_as_baseline(report: Callable[[Progress], None], progress: Progress) -> None:
    report(replace(progress, baseline=BaselineProgress(0, progress.now_us, "last")))


class SharedBaseline:
    """Keeps the latest baseline, for consecutive runs that differ only in their faults."""

    def __init__(self) -> None:
        self._latest: tuple[Scenario, RunResult] | None = None

    def result_of(self, scenario: Scenario, run: Callable[[Scenario], RunResult]) -> RunResult:
        """The result of an undisturbed scenario; calls ``run`` unless it is the latest one."""
        if self._latest is None or self._latest[0] != scenario:
            self._latest = scenario, run(scenario)
        return self._latest[1]

    def forget(self) -> None:
        """Free the baseline. Call it after a series of runs, since a protocol's code may change."""
        self._latest = None


SHARED: Final = SharedBaseline()
"""The baseline that the runs of this process share; each worker process has its own."""
