"""Without ``--jobs``, a sweep begins in this process, and moves to all cores if it proves long."""

import sys
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import spawn
from multiprocessing.context import SpawnProcess
from pathlib import Path

import pytest

from chainsim.explore.sweep import executors, pools
from chainsim.explore.sweep.executors import workers
from chainsim.explore.sweep.pools import InProcessExecutor, OnDemand
from chainsim.explore.sweep.runner import sweep
from chainsim.support import wall_clock
from tests.unit.explore.support import QUICK, a_job, facts


@pytest.mark.parametrize(
    ("elapsed_s", "remaining_s", "starts"),
    [(1, 600, False), (3, 2, False), (3, 600, True), (60, 1, True)],
)
def test_workers_start_only_for_long_work(monkeypatch, elapsed_s, remaining_s, starts):
    monkeypatch.setattr(wall_clock, "seconds_since", lambda _: elapsed_s)
    executor = OnDemand(InProcessExecutor)
    executor.expect(remaining_s)
    assert executor.has_workers == starts


def refuse(monkeypatch, owner, name, error):
    def fail(*_args, **_options):
        raise error

    monkeypatch.setattr(owner, name, fail)


@pytest.fixture(params=["semaphores", "files"])
def no_workers(request, monkeypatch):
    if request.param == "semaphores":
        refuse(monkeypatch, ProcessPoolExecutor, "__init__", NotImplementedError("no sem_open"))
    else:
        refuse(monkeypatch, SpawnProcess, "start", OSError("too many open files"))


def test_a_sweep_whose_workers_cannot_start_continues_and_says_so_once(monkeypatch, no_workers):
    monkeypatch.setattr(executors, "available_cores", lambda: 2)
    monkeypatch.setattr(pools, "FORECAST_S", 0)
    monkeypatch.setattr(pools, "LONG_WORK_S", 0)
    notes = []
    with workers(None, say=notes.append) as (executor, jobs):
        found = sweep(a_job(), 15, 18, executor, jobs=jobs, limit_s=600)  # one seed at a time
    assert facts(found) == facts(sweep(a_job(), 15, 18, InProcessExecutor()))
    [note] = notes
    assert note.endswith("so the work continues in one process.")


def test_workers_that_die_at_their_start_are_given_up(monkeypatch, tmp_path):
    monkeypatch.setattr(spawn, "get_command_line", lambda **_: [sys.executable, "-S", "-c", ""])
    notes = []
    with workers(2, on_fallback=notes.append) as (executor, jobs):
        assert (type(executor), jobs, len(notes)) == (InProcessExecutor, 1, 1)


def test_jobs_that_the_user_chose_fail_with_a_remedy(chainsim, no_workers):
    done = chainsim("explore", "explore-base", "--seeds", "2", "--jobs", "2")
    assert done.returncode == 70
    assert "lower --jobs" in " ".join((done.stdout + done.stderr).split())


def test_a_comparison_without_workers_has_the_same_rows(chainsim, monkeypatch, no_workers):
    monkeypatch.setattr("chainsim.cli.write_and_run.vary.available_cores", lambda: 2)
    Path("small.toml").write_text(QUICK)
    arguments = ("run", "small.toml", "--vary", "validators=4,5", "--csv")
    done = chainsim(*arguments)
    assert (done.returncode, done.stdout) == (0, chainsim(*arguments, "--jobs", "1").stdout)
    assert done.stderr.count("continues in one process") == 1


@pytest.mark.parametrize(
    ("cores", "twice", "jobs"), [(6, False, 6), (6, True, 3), (1, False, 1), (1, True, 1)]
)
def test_the_default_keeps_every_core_busy(monkeypatch, cores, twice, jobs):
    monkeypatch.setattr(executors, "available_cores", lambda: cores)
    with workers(None, twice=twice) as (_, count):
        assert count == jobs


@pytest.mark.slow
@pytest.mark.parametrize(("long_work_s", "has_workers"), [(0, True), (3600, False)])
def test_a_sweep_has_the_same_result_whether_or_not_it_moves(monkeypatch, long_work_s, has_workers):
    monkeypatch.setattr(executors, "available_cores", lambda: 2)
    monkeypatch.setattr(pools, "FORECAST_S", 0)
    monkeypatch.setattr(pools, "LONG_WORK_S", long_work_s)
    with workers(None) as (executor, jobs):
        found = sweep(a_job(), 15, 18, executor, jobs=jobs)  # two chunks
    assert executor.has_workers == has_workers
    assert facts(found) == facts(sweep(a_job(), 15, 18, InProcessExecutor()))
