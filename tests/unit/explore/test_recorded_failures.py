"""A resumed sweep drops a recorded failure only if the recorded faults pass."""

import json
import shutil
from contextlib import closing
from pathlib import Path

import pytest
from msgspec.structs import replace

import chainsim as api
from chainsim import __version__
from chainsim.explore.sweep import journal, recorded_failures
from chainsim.explore.sweep.outcome import Found, Outcome
from chainsim.explore.sweep.pools import InProcessExecutor
from chainsim.explore.sweep.runner import sweep
from chainsim.explore.sweep.strategies import STRATEGIES
from scenarios.loader import load, resolved_toml
from tests.stored.releases import STORED
from tests.unit.explore.support import a_job, quick_base

pytestmark = pytest.mark.slow

FORK = Found("agreement", "safety", "a fork")
STALL = Found("liveness", "liveness", "a stall")
SMALL_QUORUM = {"consensus.quorum": 2}
"""Twins fork the ledger under this setting, with seeds 0 and 1."""
EACH_WAY_TO_RESUME = pytest.mark.parametrize(
    "resume", ["same code", "same user's code", "edited code", "more seeds"], indirect=True
)


@pytest.fixture
def runs(tmp_path: Path) -> Path:
    return tmp_path / "runs"


def swept(runs, **options):
    options = {"seeds": 1, "shrink": False, "resume": True, "jobs": 1} | options
    return api.sweep("explore-base", SMALL_QUORUM, strategy="twins", out=runs, **options)


def as_release(runs, version, *, has_scenarios):
    """Rewrite the journal as that release wrote it."""
    [path] = runs.glob(".explore-*/journal.jsonl")
    header, *lines = map(json.loads, path.read_text().splitlines())
    header["version"] = version
    for line in lines:
        del line["version"]
        if not has_scenarios:
            for outcome in line["chunk"]["outcomes"]:
                outcome["scenario"] = ""
    path.write_text("".join(json.dumps(line) + "\n" for line in (header, *lines)))


def remove_run_folders(runs):
    for folder in runs.glob("explore-base-*"):
        shutil.rmtree(folder)


@pytest.fixture
def draw_no_faults(monkeypatch):
    """Returns a function after which every seed draws a harmless scenario, as in a new release."""
    sound = load("explore-base")
    harmless = replace(STRATEGIES["twins"], draw=lambda _base, _, seed: replace(sound, seed=seed))
    return lambda: monkeypatch.setitem(STRATEGIES, "twins", harmless)


@pytest.fixture
def resume(request, monkeypatch):
    """Returns a function that resumes a sweep, in each way that decides what runs again."""
    if request.param in ("same user's code", "edited code"):
        monkeypatch.setattr(journal, "joint_digest", lambda _: "first")

    def resumed(runs, **options):
        if request.param == "edited code":
            monkeypatch.setattr(journal, "joint_digest", lambda _: "second")
        return swept(runs, seeds=3 if request.param == "more seeds" else 1, **options)

    return resumed


@pytest.mark.parametrize("source", ["journal", "run folder"])
@EACH_WAY_TO_RESUME
@pytest.mark.diagonal
def test_a_failure_whose_seed_draws_other_faults_repeats_with_the_recorded_ones(
    runs, resume, draw_no_faults, source
):
    [found] = swept(runs).report.groups
    faults = load(f"{found.run_dir}/scenario.toml").faults
    as_release(runs, "0.16.0", has_scenarios=source == "journal")
    if source == "journal":
        remove_run_folders(runs)
    draw_no_faults()
    resumed = resume(runs)
    [group] = resumed.report.groups
    assert (resumed.exit_code, group.detail, group.recorded_by) == (3, found.detail, "")
    assert load(f"{group.run_dir}/scenario.toml").faults == faults


@pytest.mark.parametrize("shrink", [False, True])
@EACH_WAY_TO_RESUME
@pytest.mark.diagonal
def test_a_failure_without_its_faults_stands_and_saves_no_run_until_a_fresh_sweep(
    runs, resume, draw_no_faults, shrink
):
    [found] = swept(runs).report.groups
    as_release(runs, "0.15.0", has_scenarios=False)
    remove_run_folders(runs)
    draw_no_faults()
    for _ in range(2):
        resumed = resume(runs, shrink=shrink)
        [group] = resumed.report.groups
        assert (resumed.exit_code, group.detail, group.recorded_by) == (3, found.detail, "0.15.0")
        assert "0.15.0" in resumed.verdict
        assert list(runs.glob("explore-base-*")) == []
    assert swept(runs, resume=False).exit_code == swept(runs).exit_code == 0


def test_a_released_journal_without_scenarios_keeps_its_failures(runs):
    shutil.copytree(STORED / "a97a702/failed-sweep", runs)
    report = swept(runs, seeds=2).report
    assert (report.exit_code, report.failures, report.resumed) == (3, 2, 0)


def as_other_job(runs):
    """Move the journal to where a release that wrote scenarios differently would have kept it."""
    [folder] = runs.glob(".explore-*")
    folder.rename(folder.with_name(f"{folder.name[:-8]}00000000"))


@pytest.mark.parametrize(("version", "exit_code"), [("0.18.0", 3), (__version__, 0)])
def test_a_sweep_that_starts_again_keeps_only_the_failures_of_an_earlier_release(
    runs, draw_no_faults, version, exit_code
):
    swept(runs)
    as_release(runs, version, has_scenarios=True)
    as_other_job(runs)
    draw_no_faults()
    assert [swept(runs).exit_code for _ in range(2)] == [exit_code, exit_code]
    assert swept(runs, resume=False).exit_code == 0


def test_an_earlier_failure_of_another_protocol_does_not_count(runs, draw_no_faults):
    swept(runs)
    as_release(runs, "0.18.0", has_scenarios=True)
    draw_no_faults()
    settings, options = {"consensus.protocol": "qbft"}, {"seeds": 1, "resume": True, "jobs": 1}
    assert api.sweep("explore-base", settings, strategy="twins", out=runs, **options).ok


def test_a_run_folder_with_another_violation_does_not_supply_the_faults(runs):
    [found] = swept(runs).report.groups
    job = a_job(base=load("explore-base"))
    failure = Outcome(
        seed=0, found=(Found(found.check, "safety", found.detail),), kinds=found.faults
    )
    assert recorded_failures.saved_scenario(runs, job, failure)
    assert not recorded_failures.saved_scenario(runs, job, replace(failure, found=(FORK,)))


@pytest.mark.parametrize(
    ("version", "toml", "stands"),
    [
        (__version__, "valid", False),
        ("0.18.0", "valid", False),
        ("0.9.0", "valid", True),
        ("0.8.0", "valid", True),  # its scenarios may pass although the flaw remains
        ("0.16.0", "invalid", True),
        (__version__, "", True),
    ],
)
def test_a_failure_is_dropped_only_if_its_scenario_passes_as_in_its_release(version, toml, stands):
    toml = resolved_toml(quick_base()) if toml == "valid" else toml
    recorded = Outcome(seed=0, found=(FORK,), scenario=toml, recorded_by=version)
    judged = recorded_failures.rejudge(a_job(), recorded, Outcome(seed=0, found=()))
    assert (judged.found, judged.recorded_by) == (((FORK,), version) if stands else ((), ""))


def test_a_recorded_scenario_gets_the_behaviour_of_its_release():
    toml = resolved_toml(quick_base())
    assert recorded_failures.load_recorded(toml, "0.4.0").ordered is False


def test_a_standing_stall_does_not_hide_a_new_fork_of_its_seed():
    recorded = Outcome(seed=0, found=(STALL,), recorded_by="0.15.0")
    drawn = Outcome(seed=0, found=(FORK,), scenario="its own")
    judged = recorded_failures.rejudge(a_job(), recorded, drawn)
    assert (judged.found, judged.scenario) == ((FORK, STALL), "its own")


def test_a_failure_stands_as_recorded_even_if_a_new_draw_fails_alike():
    recorded = Outcome(seed=0, found=(FORK,), recorded_by="0.15.0")
    drawn = Outcome(seed=0, found=(FORK,), scenario="its own")
    judged = recorded_failures.rejudge(a_job(), recorded, drawn)
    assert (judged.found, judged.recorded_by) == (recorded.found, recorded.recorded_by)


@pytest.mark.parametrize(("version", "found"), [(__version__, ()), ("0.16.0", ("determinism",))])
def test_a_mismatch_of_two_executions_is_judged_again_only_by_its_own_version(version, found):
    recorded = Outcome(seed=0, found=(Found("determinism", "error", ""),), recorded_by=version)
    judged = recorded_failures.rejudge(a_job(digests=True), recorded, Outcome(seed=0, found=()))
    assert tuple(violation.check for violation in judged.found) == found


def test_a_failure_outlasts_a_sweep_that_ends_before_its_seed(tmp_path, monkeypatch):
    job = a_job("twins", base=load("explore-base", ["consensus.quorum=2"]))

    def failures(code, last, limit_s=None):
        monkeypatch.setattr(journal, "joint_digest", lambda _: code)
        with closing(journal.Journal(tmp_path, job, resume=True)) as opened:
            found = sweep(job, 0, last, InProcessExecutor(), journal=opened, limit_s=limit_s)
        return found.failures, found.seeds_left

    assert failures("first", 1) == (1, 0)
    # The edit drops the saved results, and no time is left to replace them.
    assert failures("second", 3, limit_s=0) == failures("third", 3, limit_s=0) == (1, 2)
