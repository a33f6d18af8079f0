"""A sweep's result is independent of its executor and of interruptions."""

from concurrent.futures import BrokenExecutor, Future, ThreadPoolExecutor
from functools import cache
from pathlib import Path
from select import select
from typing import Any

import pytest

from chainsim.explore.sweep import runner
from chainsim.explore.sweep.chunks import run_chunk
from chainsim.explore.sweep.journal import Journal, WrongJournal, folder_of
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.explore.sweep.pools import InProcessExecutor, executor_for
from chainsim.explore.sweep.report import report
from chainsim.explore.sweep.runner import Sweep, sweep
from chainsim.runs.folder_writing.recorded import run_recorded
from chainsim.support import wall_clock
from chainsim.support.exit_codes import Interrupted
from tests.unit.explore.support import COMMIT_BUG, Backwards, a_job, facts, run_seed

pytestmark = pytest.mark.slow

CHUNK = 4
SEEDS = 2 * CHUNK


@pytest.fixture(autouse=True)
def _small_chunks(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(runner, "CHUNK", CHUNK)


@cache
def uncut() -> Sweep:
    return sweep(a_job(mutant=COMMIT_BUG), 0, SEEDS, InProcessExecutor())


@pytest.mark.usefixtures("shared_seeds")
def test_a_sweep_has_the_same_result_with_one_or_two_jobs() -> None:
    job = a_job(mutant=COMMIT_BUG)
    alone = uncut()
    with executor_for(2) as executor:
        together = sweep(job, 0, SEEDS, executor, jobs=2)
    assert facts(alone) == facts(together)
    assert alone.failures, "the planted bug reached the workers"


@pytest.mark.usefixtures("shared_seeds")
def test_chunks_that_finish_out_of_order_are_merged_in_seed_order() -> None:
    job = a_job()
    assert facts(sweep(job, 3, 9, Backwards(), jobs=3)) == facts(
        sweep(job, 3, 9, InProcessExecutor())
    )


def test_a_thread_pool_gives_the_same_sweep_as_the_inline_executor() -> None:
    job = a_job()
    with ThreadPoolExecutor(1) as executor:
        assert facts(sweep(job, 3, 6, executor)) == facts(sweep(job, 3, 6, InProcessExecutor()))


@pytest.mark.usefixtures("shared_seeds")
def test_a_resumed_sweep_equals_an_uninterrupted_one(tmp_path: Path) -> None:
    job = a_job(mutant=COMMIT_BUG)
    whole = uncut()

    def enough(found: Sweep) -> None:
        if found.runs >= CHUNK:
            raise Interrupted

    journal = Journal(folder_of(tmp_path, job), job, resume=False)
    part = sweep(job, 0, SEEDS, InProcessExecutor(), journal=journal, tell=enough)
    journal.close()
    assert part.interrupted
    assert 0 < part.runs < SEEDS
    journal.path.write_bytes(journal.path.read_bytes() + b'{"count":16,"chu')  # torn by a kill

    journal = Journal(folder_of(tmp_path, job), job, resume=True)
    rest = sweep(job, 0, SEEDS, InProcessExecutor(), journal=journal)
    journal.close()
    assert facts(rest) == facts(whole)
    assert rest.resumed == part.runs

    journal = Journal(folder_of(tmp_path, job), job, resume=True)
    again = sweep(job, 0, SEEDS, InProcessExecutor(), journal=journal)
    journal.close()
    assert (facts(again), again.resumed) == (facts(whole), SEEDS)


class Breaking(InProcessExecutor):
    """Loses its workers after the first chunk."""

    def __init__(self) -> None:
        self.given = 0

    def submit(self, fn: Any, /, *args: Any, **kwargs: Any) -> Future[Any]:
        self.given += 1
        if self.given == 1:
            return super().submit(fn, *args, **kwargs)
        future: Future[Any] = Future()
        future.set_exception(BrokenExecutor("a process was killed"))
        return future


@pytest.mark.usefixtures("shared_seeds")
def test_a_sweep_whose_workers_die_exits_70_and_can_be_resumed(tmp_path: Path) -> None:
    job = a_job()
    journal = Journal(folder_of(tmp_path, job), job, resume=False)
    part = sweep(job, 0, SEEDS, Breaking(), journal=journal)
    journal.close()
    assert (part.runs, part.interrupted) == (CHUNK, True)
    done = report(job, 0, {}, part)
    assert "a process was killed" in done.lost
    assert done.exit_code == 70
    journal = Journal(folder_of(tmp_path, job), job, resume=True)
    rest = sweep(job, 0, SEEDS, InProcessExecutor(), journal=journal)
    journal.close()
    assert (rest.resumed, rest.lost) == (CHUNK, "")
    assert facts(rest) == facts(sweep(job, 0, SEEDS, InProcessExecutor()))


def test_keyboard_interrupt_closes_the_process_pool_without_waiting_for_running_jobs() -> None:
    start_ns = wall_clock.now_ns()
    with pytest.raises(KeyboardInterrupt), executor_for(2) as executor:
        for _ in range(9):
            executor.submit(select, [], [], [], 40)
        raise KeyboardInterrupt
    assert wall_clock.seconds_since(start_ns) < 30


def test_the_journal_of_another_sweep_is_refused(tmp_path: Path) -> None:
    Journal(tmp_path, a_job("swarm"), resume=False).close()
    with pytest.raises(WrongJournal, match="another sweep"):
        Journal(tmp_path, a_job("random"), resume=True)
    (tmp_path / "journal.jsonl").write_text("nonsense")
    with pytest.raises(WrongJournal, match="isn't the journal"):
        Journal(tmp_path, a_job("random"), resume=True)


@pytest.mark.usefixtures("shared_seeds")
def test_stop_on_failure_ends_at_the_same_seed_with_any_number_of_jobs() -> None:
    job = a_job(mutant=COMMIT_BUG, stop_on_failure=True)
    alone = sweep(job, 0, 1000, InProcessExecutor())
    assert alone.failures == 1
    assert alone.runs < 1000
    assert facts(sweep(job, 0, 1000, Backwards(), jobs=3)) == facts(alone)


def test_a_zero_time_limit_runs_no_seeds() -> None:
    found = sweep(a_job(), 0, 1000, InProcessExecutor(), limit_s=0.0)
    assert (found.runs, found.failures) == (0, 0)


@pytest.mark.usefixtures("shared_seeds")
def test_chunks_lie_on_fixed_boundaries_so_that_a_longer_sweep_shares_them() -> None:
    seeds: list[tuple[int, int]] = []

    class Listing(InProcessExecutor):
        def submit(self, fn: Any, /, *args: Any, **kwargs: Any) -> Future[Any]:
            seeds.append(args[1:3])
            return super().submit(fn, *args, **kwargs)

    sweep(a_job(), 3, 9, Listing())
    assert seeds == [(3, 1), (4, 4), (8, 1)]


def test_a_seeds_outcome_has_the_digest_of_its_recorded_run(tmp_path: Path) -> None:
    from chainsim.explore.sweep.strategies import STRATEGIES

    job = a_job()
    outcome = run_seed(job.base, job.strategy, job.model, 5)
    drawn = STRATEGIES[job.strategy].draw(job.base, job.model, 5)
    assert outcome == run_scenario(drawn)
    assert run_recorded(drawn, tmp_path, "milestones").digest == outcome.digest


def test_an_exception_in_a_run_is_reported_with_its_location_and_exits_70() -> None:
    from chainsim.simulation.patching import swapped
    from consensus.pbft.slot import Slot

    def broken(self: Slot, phase: object) -> None:
        raise AssertionError("a slot that breaks")

    with swapped((Slot, "advance", broken)):
        found = sweep(a_job(), 0, 2, InProcessExecutor())
    (group,) = found.findings.groups
    assert (group.kind, group.count) == ("error", 2)
    assert "AssertionError in broken" in group.detail
    assert report(a_job(), 0, {}, found).exit_code == 70


def test_a_sweep_lists_the_events_that_never_occurred() -> None:
    from chainsim.explore.generate.model import FaultModel

    job = a_job(model=FaultModel(kinds=("slow",), min_faults=1, max_faults=1, fsyncs=()))
    done = report(job, 0, {}, sweep(job, 0, 4, InProcessExecutor()))
    assert {"view-change", "crash", "null-request"} <= set(done.never_seen)
    assert "checkpoint" not in done.never_seen
    assert done.exit_code == 0


@pytest.mark.usefixtures("collector")
def test_running_a_chunk_restores_the_garbage_collector() -> None:
    import gc

    assert gc.isenabled()
    run_chunk(a_job(), 0, 1)
    assert gc.isenabled()
    assert gc.get_freeze_count() == 0
