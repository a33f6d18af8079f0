"""Without ``--jobs``, a sweep begins in this process, and moves to all cores if it proves long."""

from __future__ import annotations

import pytest

from chainsim.explore.sweep import executors, pools
from chainsim.explore.sweep.executors import workers
from chainsim.explore.sweep.pools import Here, OnDemand
from chainsim.explore.sweep.runner import sweep
from chainsim.support import wall_clock
from tests.unit.explore.support import a_job, facts


@pytest.mark.parametrize(
    ("elapsed_s", "remaining_s", "starts"),
    [(1, 600, False), (3, 2, False), (3, 600, True), (60, 1, True)],
)
def test_workers_start_only_for_long_work(monkeypatch, elapsed_s, remaining_s, starts):
    monkeypatch.setattr(wall_clock, "seconds_since", lambda _: elapsed_s)
    executor = OnDemand(Here)
    executor.expect(remaining_s)
    assert executor.has_workers == starts


def test_work_stays_in_this_process_if_the_system_has_no_pools(monkeypatch):
    def refuse():
        raise NotImplementedError

    monkeypatch.setattr(wall_clock, "seconds_since", lambda _: 60)
    executor = OnDemand(refuse)
    executor.expect(600)
    assert not executor.has_workers
    assert executor.submit(abs, -1).result() == 1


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
    assert facts(found) == facts(sweep(a_job(), 15, 18, Here()))
