"""Sweep verdicts: counting of failures, late runs, old journals and the time limit."""

import json
from contextlib import closing

import pytest

from chainsim.api.exploring import explore
from chainsim.api.findings import Observer, Saver
from chainsim.api.sweep_plan import Plan
from chainsim.checks.base import CheckResult, Finding
from chainsim.explore.sweep import chunks, outcome, strategies
from chainsim.explore.sweep.journal import Journal
from chainsim.explore.sweep.outcome import Found, Outcome
from chainsim.explore.sweep.pools import InProcessExecutor
from chainsim.explore.sweep.report import report
from chainsim.explore.sweep.runner import sweep
from chainsim.runs.build import Simulation
from chainsim.support import wall_clock
from tests.unit.explore.support import QUICK, a_job, quick_base

STALL = Found("specification", "liveness", "a missed duty")
FORK = Found("agreement", "safety", "a fork")
LATE = Found("liveness", "liveness", "too slow", "late")


@pytest.fixture
def scripted(monkeypatch):
    """Maps seeds to violations; each fake run takes one second of a fake clock."""
    found, runs = {}, []

    def run(scenario, **_):
        seed = scenario.seed
        runs.append(seed)
        return Outcome(seed=seed, digest=str(seed), found=found.get(seed, ()), kinds=(str(seed),))

    monkeypatch.setattr(strategies, "run_scenario", run)
    monkeypatch.setattr(strategies, "parts_of", lambda _job, seed: [("swarm", seed)])
    monkeypatch.setattr(strategies, "scripted_runs", lambda *_: ())
    monkeypatch.setattr(wall_clock, "now_ns", lambda: len(runs) * 10**9)
    return found


def swept(folder, seeds, limit_s=None, **settings):
    job = a_job(**settings)
    with closing(Journal(folder, job, resume=True)) as journal:
        return report(
            job, 0, {}, sweep(job, 0, seeds, InProcessExecutor(), journal=journal, limit_s=limit_s)
        )


@pytest.mark.slow
def test_a_fork_after_many_stalls_is_listed_first_and_exits_3(scripted, tmp_path):
    scripted |= dict.fromkeys(range(6), (STALL,)) | {6: (STALL, FORK)}
    for resumed in (0, 7):
        done = swept(tmp_path, 7)
        assert (done.exit_code, done.groups[0].check, done.resumed) == (3, "agreement", resumed)
        assert done.failures_by_kind == {"liveness": 7, "safety": 1}


def test_each_broken_claim_is_one_group_whatever_the_faults(scripted, tmp_path):
    lock, vote = (Found("claims", "safety", "broken", name) for name in ("lock", "vote"))
    scripted |= {1: (lock,), 2: (FORK, lock), 3: (vote,), 5: (lock, STALL)}
    rows = [(each.category, each.count, each.faults) for each in swept(tmp_path, 6).groups]
    assert rows == [("lock", 3, ("1",)), ("vote", 1, ("3",))]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("failing", "limit_s", "rows", "runs", "limits_s"),
    [
        ({}, 20, 1, [20], []),
        ({2: (FORK,), 3: (FORK,)}, 20, 1, [10], [10]),
        ({2: (FORK,), 3: (STALL,)}, 20, 1, [10], [5, 10]),
        ({15: (FORK,)}, 20, 1, [16], [4]),
        ({2: (FORK,)}, 130, 1, [70], [60]),
        ({2: (FORK,)}, 20, 2, [5, 5], [5, 10]),
    ],
)
def test_a_timed_sweep_leaves_time_to_shrink_one_failure_of_each_group(
    scripted, tmp_path, monkeypatch, failing, limit_s, rows, runs, limits_s
):
    scripted |= failing
    granted_s = []
    monkeypatch.setattr(Saver, "record", lambda *_: None)
    monkeypatch.setattr(Saver, "shrink", lambda _saver, _group, time_s: granted_s.append(time_s))
    plan = Plan(strategy="swarm", first=0, last=200, jobs=1, out=tmp_path, limit_s=limit_s)
    done = explore([({}, quick_base())] * rows, plan, Observer())
    assert ([one.runs for _, one in done], granted_s) == (runs, limits_s)


def test_a_missed_expect_within_deadline_fails_and_stops_a_sweep(scripted, tmp_path):
    scripted |= {0: (LATE,), 2: (STALL, LATE)}
    done = swept(tmp_path, 4, stop_on_failure=True)
    assert (done.exit_code, done.failures, done.groups[0].seed) == (4, 1, 0)
    assert set(done.late_seeds) == {0}


def test_a_missed_expect_within_deadline_does_not_hide_a_later_liveness_finding():
    findings = tuple(Finding(1, "v0", 0, "", name) for name in ("late", "late", "no-quorum"))
    found = outcome.unexpected_violations(
        quick_base(), [CheckResult("liveness", "liveness", False, "", findings)]
    )
    assert [each.category for each in found] == ["no-quorum", "late"]


@pytest.mark.slow
def test_sweep_stops_within_one_run_of_its_time_limit_and_resumes_to_the_same_digest(
    scripted, tmp_path
):
    assert [swept(tmp_path, 20, limit_s=2.5).runs for _ in range(2)] == [3, 6]
    done = swept(tmp_path, 20)
    assert (done.resumed, done.digest) == (6, swept(tmp_path / "fresh", 20).digest)


@pytest.mark.slow
@pytest.mark.parametrize("arguments", [("--vary", "seed=1,2"), ("--stop-on-failure",)])
def test_the_time_limit_covers_all_rows_saving_and_shrinking(
    chainsim, tmp_path, monkeypatch, arguments
):
    runs, run = [], Simulation.run
    monkeypatch.setattr(
        Simulation, "run", lambda *args, **options: runs.append(1) or run(*args, **options)
    )
    monkeypatch.setattr(wall_clock, "now_ns", lambda: len(runs) * 10**9)
    (tmp_path / "base.toml").write_text(
        QUICK + '[expect]\nwithin = "1ms"\n[explore]\nmin_faults = 0\nmax_faults = 0'
    )
    done = chainsim(
        "explore",
        "./base.toml",
        "--kinds",
        "slow",
        "--time",
        "4s",
        "--json",
        *arguments,
    )
    assert (done.returncode, len(runs)) == (4, 4)
    assert all(row["groups"][0]["run_dir"] for row in json.loads(done.stdout)["sweeps"])


def test_determinism_check_of_a_single_seed_detects_state_leaked_from_another_run(monkeypatch):
    def digests(**settings):
        leaked = iter("ab")
        monkeypatch.setattr(
            strategies,
            "run_scenario",
            lambda *_, **__: Outcome(seed=0, digest=next(leaked), found=()),
        )
        return chunks.run_chunk(a_job(**settings), 0, 1).digests

    assert digests() != digests(backwards=True)
