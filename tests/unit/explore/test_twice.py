"""``--twice`` detects nondeterministic nodes."""

import json
from concurrent.futures import Future
from typing import Any

import pytest
from msgspec.structs import replace
from rich.console import Console

from chainsim.explore.mutants import Planted
from chainsim.explore.sweep.chunks import CHUNK, Chunk, run_chunk
from chainsim.explore.sweep.determinism import CHECK, Twice, with_digest_mismatches
from chainsim.explore.sweep.executors import workers
from chainsim.explore.sweep.job import Job
from chainsim.explore.sweep.journal import job_digest
from chainsim.explore.sweep.pools import InProcessExecutor
from chainsim.explore.sweep.report import report
from chainsim.explore.sweep.runner import Sweep, sweep
from chainsim.explore.sweep.terminal import _render_sweep
from tests.cases import sized
from tests.unit.cli.conftest import Chainsim
from tests.unit.explore.support import COMMIT_BUG, QUICK, a_job, facts

pytestmark = pytest.mark.slow

MODULE = "tests.unit.explore.nondeterministic"
MORE_SEEDS = CHUNK // 2
SEEDS = sized(CHUNK // 4, MORE_SEEDS)


def suspect(number: int, **changes: object) -> Job:
    return replace(a_job(**changes), mutant=Planted(MODULE, number))


def elsewhere(job: Job) -> Sweep:
    with workers(1, twice=True) as (executor, room):
        return sweep(job, 0, SEEDS, executor, jobs=room)


def test_determinism_check_detects_dependence_on_set_order() -> None:
    found = elsewhere(suspect(2))
    (group,) = found.findings.groups
    assert (group.check, group.kind) == (CHECK, "error")
    assert found.failures == group.count
    assert report(suspect(2), 0, {}, found).exit_code == 70


def test_determinism_check_detects_state_that_leaks_between_runs() -> None:
    assert sweep(
        suspect(3), 0, MORE_SEEDS, Twice(InProcessExecutor(), InProcessExecutor())
    ).failures
    assert (
        sweep(suspect(1), 0, SEEDS, Twice(InProcessExecutor(), InProcessExecutor())).failures == 0
    )
    assert sweep(suspect(3), 0, MORE_SEEDS, InProcessExecutor()).failures == 0, "once is not enough"


def test_sweep_with_the_determinism_check_reports_the_same_violations_as_without() -> None:
    job = a_job(mutant=COMMIT_BUG)
    once = sweep(job, 0, SEEDS, InProcessExecutor())
    assert once.failures
    assert facts(sweep(job, 0, SEEDS, Twice(InProcessExecutor(), InProcessExecutor()))) == facts(
        once
    )
    first = a_job(mutant=COMMIT_BUG, stop_on_failure=True)
    twice = sweep(first, 0, SEEDS, Twice(InProcessExecutor(), InProcessExecutor()))
    assert facts(twice) == facts(sweep(first, 0, SEEDS, InProcessExecutor()))


def test_a_digest_mismatch_is_added_to_a_chunks_failures() -> None:
    job = a_job(mutant=COMMIT_BUG, digests=True)
    chunk = run_chunk(job, 0, MORE_SEEDS)
    other = list(chunk.digests)
    odd = next(seed for seed in range(MORE_SEEDS) if seed not in chunk.failing)
    other[odd] = "another"
    found = with_digest_mismatches(chunk, replace(chunk, digests=tuple(other)))
    assert found.failing == tuple(sorted((*chunk.failing, odd)))
    assert found.failures == chunk.failures + 1
    assert with_digest_mismatches(chunk, chunk) is chunk


class Waiting(InProcessExecutor):
    """An executor whose tasks never start."""

    def submit(self, fn: Any, /, *args: Any, **kwargs: Any) -> Future[Any]:
        return Future()


class Broken(InProcessExecutor):
    def submit(self, fn: Any, /, *args: Any, **kwargs: Any) -> Future[Any]:
        future: Future[Any] = Future()
        future.set_exception(OSError("a wire was cut"))
        return future


def test_future_of_a_chunk_run_on_two_executors_cancels_both_and_propagates_errors() -> None:
    pair: Future[Chunk] = Twice(Waiting(), Waiting()).submit(run_chunk, a_job(), 0, 1)
    assert pair.cancel()
    half: Future[Chunk] = Twice(Waiting(), Broken()).submit(run_chunk, a_job(), 0, 1)
    assert not half.cancel()
    with pytest.raises(OSError, match="wire"):
        Twice(InProcessExecutor(), Broken()).submit(run_chunk, a_job(), 0, 1).result(timeout=5)


def test_sweep_with_the_determinism_check_uses_a_separate_journal() -> None:
    job = a_job()
    assert job_digest(job) != job_digest(replace(job, digests=True))


def test_explore_twice_passes_correct_code_with_an_unchanged_digest(
    chainsim: Chainsim, tmp_path: Any
) -> None:
    (tmp_path / "base.toml").write_text(QUICK)
    asked = ("explore", "./base.toml", "--seeds", "2", "--json", "--kinds", "crash,partition")
    once, twice = chainsim(*asked), chainsim(*asked, "--twice")
    assert (once.returncode, twice.returncode) == (0, 0), twice.stderr
    digests = [json.loads(done.stdout)["sweeps"][0]["digest"] for done in (once, twice)]
    assert digests[0] == digests[1]


def test_a_digest_mismatch_is_not_offered_for_shrinking_and_names_no_faults() -> None:
    passed = Chunk(
        first=0, runs=1, failures=0, outcomes=(), failing=(), digest="", coverage={}, deliveries=0,
        deliveries_by_bucket={}, busy_ns=0, digests=("one",),
    )  # fmt: skip
    found = Sweep()
    found.merge(with_digest_mismatches(passed, replace(passed, digests=("another",))))
    done = report(a_job(), 0, {}, found)
    done.groups[0].run_dir = "runs/timed"
    console = Console(width=200)
    with console.capture() as printed:
        console.print(_render_sweep(done, "chainsim", "", ""))
    assert "first with seed 0 (run twice)" in printed.get()
    assert "repeat this sweep with --twice" in printed.get()
    assert "runs/timed" not in printed.get()
