"""Simulates a recorded run again, only to produce its *trace* (the log of its events).

The run's folder already has the verdicts and figures, so this skips the work that a full ``replay``
spends on them.
"""

from collections.abc import Callable, Sequence
from pathlib import Path

from chainsim.checks.liveness.progress import Liveness
from chainsim.runs.play import Play
from chainsim.runs.replay import (
    Recorded,
    legacy_of,
    read_recorded_summary,
    subscribe_comparison,
    with_recorded_settings,
)
from chainsim.simulation.scheduler import gc_disabled
from chainsim.simulation.status import Progress
from chainsim.trace.recorder import Recorder
from consensus.types import NodeId
from nodes.ledger.memo import ExecutionMemo
from scenarios.schema import Scenario
from scenarios.workload import Submission


def retrace(
    scenario: Scenario,
    folder: Path,
    progress: Callable[[Progress], None] | None,
    recorder: Recorder,
) -> Sequence[tuple[Submission, NodeId]] | None:
    """Publishes the records of the run in ``folder`` to the subscribers of ``recorder``.

    Returns the planned transactions with their clients. Returns None if the run needs a full
    ``replay``: for example, a check failed in it, another version of chainsim recorded it, or the
    new trace differs from the recorded one. In that last case, the records were published anyway.
    """
    if (recorded := _repeatable(scenario, folder)) is None:
        return None
    simulation = _play(scenario, folder, recorded, recorder)
    comparison, world = subscribe_comparison(folder, recorded, recorder), simulation.world
    simulation.enable_shortcuts()
    with gc_disabled():
        world.run(scenario.duration, stop=simulation.may_stop, progress=progress)
        simulation.await_steps()
        world.close()
    simulation.release_child()
    if recorder.digest() != recorded.digest or (comparison and comparison.finish()):
        return None
    return _plan_of(simulation)


def recorded_plan(scenario: Scenario, folder: Path) -> Sequence[tuple[Submission, NodeId]] | None:
    """The result of ``retrace``, without simulating or verifying the run."""
    if (recorded := _repeatable(scenario, folder)) is None:
        return None
    return _plan_of(_play(scenario, folder, recorded, Recorder()))


def _repeatable(scenario: Scenario, folder: Path) -> Recorded | None:
    """The run's summary; None if the run needs a full ``replay``."""
    recorded = read_recorded_summary(folder)
    if recorded is None or recorded.by_another or recorded.ended == "interrupted":
        return None
    if scenario.schedule is not None or not all(check.ok for check in recorded.checks):
        return None
    return recorded


def _play(scenario: Scenario, folder: Path, recorded: Recorded, recorder: Recorder) -> Play:
    return Play(
        with_recorded_settings(scenario, folder),
        recorder,
        memo=ExecutionMemo(),
        legacy=legacy_of(recorded),
        has_checks=False,
        further=(Liveness.name,),  # This check prolongs a run while requests are unanswered.
    )


def _plan_of(simulation: Play) -> Sequence[tuple[Submission, NodeId]]:
    planned = simulation.measurement.requests(simulation.world.now_us).planned
    return [(row.plan, row.client) for row in planned if row.plan]
