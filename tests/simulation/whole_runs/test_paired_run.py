"""A run whose baseline branches off in a fork equals two separate runs, and leaves no process."""

import os
import shlex
import signal
import subprocess
import sys
import threading
import warnings
from functools import partial

import msgspec
import psutil
import pytest

from chainsim.api.loading import load
from chainsim.examples import tendermint
from chainsim.results.storage import run_folder
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import record
from chainsim.runs.paired_runs import paired_run
from chainsim.runs.paired_runs.paired_run import run_paired, usable_cores
from chainsim.simulation import scheduler
from chainsim.support.exit_codes import Interrupted
from chainsim.users_protocols.external import commands
from tests.cases import sized
from tests.points import WITH_BASELINE
from tests.properties.sites import site_market
from tests.simulation.faults.disturbances import DISTURBANCES
from tests.simulation.runs import MALLORY
from tests.simulation.settlements.loans import called, market
from tests.simulation.studies.screened_day import DAY

pytestmark = pytest.mark.slow

STEADY = """
schema = 6
name = "steady"
calendar.day = "20s"
duration = "20s"
ends_with_work = true
validators = 4
consensus.signatures = "fast"
expect.beside = "undisturbed"
faults = [{ kind = "crash", node = "v0", at = "1s", for = "500ms" }]
workload = [{ kind = "transfers", arrivals = "even", rate = "4/s", start = "0s", stop = "2s" }]
"""
SEPARATE = {
    *("crash/amnesia", "lost-fsync", "byzantine", "byzantine/twins", "send-message"),
    *("double-spend", "flood", "malformed", "replay", "wrong-signature", "partial-send"),
    *("skew", "skew/back", "drift", "jump", "jump/back"),
    *("late-start", "stage"),
}
"""The entries of ``DISTURBANCES`` that matter from time 0."""
SAMPLED = [name for name in DISTURBANCES if name not in SEPARATE and "/" not in name]
"""One fault of each kind that branches."""


def outcome(scenario, folder, run=None, level="milestones"):
    """The summary and the files of a run, without its real time and its place."""
    summary, _ = record(scenario, folder, level, run=run)
    files = (path for path in folder.rglob("*") if path.is_file())
    contents = {path.name: path.read_bytes() for path in files if path.name != run_folder.SUMMARY}
    return msgspec.to_builtins(msgspec.structs.replace(summary, wall_s=0, run_dir="")), contents


@pytest.fixture
def branches(monkeypatch, tmp_path):
    """A function that compares a paired run with separate ones, and says whether it branched."""

    def compare(scenario, cores=2, level="milestones"):
        expected = outcome(scenario, tmp_path / "separate", level=level)
        with monkeypatch.context() as patch:
            # A failure of the fork must not hide behind the baseline that would replace it.
            patch.setattr("chainsim.runs.follow_ups.baseline.run_undisturbed", None)
            paired = outcome(scenario, tmp_path / "paired", partial(run_paired, cores=cores), level)
        assert paired == expected
        return paired_run._branch_us(build(scenario)) > 0

    return compare


def test_the_baseline_for_a_lost_call_of_a_contract_runs_beside_the_run(branches):
    send = called(2, "ash", "fee.send(amount='5 USD', to='elm')")
    scenario = load(market(send, duration="4s", faults=["crash node=ash at=1500ms"]))
    assert branches(scenario)


def steady_with(name):
    fields = DISTURBANCES[name]
    if not fields.startswith("kind"):
        fields = f'kind = "{name}"\n{fields}'
    timing = {
        "change-view": 'at = "1s"',
        "fire-timer": 'at = "1s"',
        "send-message": 'at = "1s"',
        "late-start": 'at = "1s"',
        "restart": 'at = "1s"',
        "stage": 'for = "500ms"',
    }
    fields += "\n" + timing.get(name, 'at = "1s"\nfor = "500ms"')
    fault = fields.replace("\n", ", ")
    return load(STEADY + MALLORY, (f"faults=[{{{fault}}}]",))


@pytest.mark.parametrize("name", sized(SAMPLED, DISTURBANCES))
@pytest.mark.usefixtures("shared_runs", "without_summary_runs")
def test_each_temporary_fault_gives_the_results_of_separate_runs(branches, name):
    assert branches(steady_with(name)) == (name not in SEPARATE)


@pytest.mark.parametrize("name", DISTURBANCES)
def test_only_a_fault_that_matters_from_the_start_prevents_a_branch(name):
    assert (paired_run._branch_us(build(steady_with(name))) == 0) == (name in SEPARATE)


@pytest.mark.parametrize(
    "setting",
    [
        'faults=[{kind="rotate-key", node="v1", at="1s"}]',
        'faults=[{kind="proactive-recovery", at="1s", every="30s"}]',
        'faults=[{kind="pause", node="v1", when={event="height", sequence=3}, for="1s"}]',
        "faults[0].at=0s",
    ],
)
def test_a_setting_that_matters_from_the_start_gets_a_separate_baseline(branches, setting):
    assert not branches(load(STEADY, (setting,)))


@pytest.mark.parametrize(
    "settings",
    [
        ("faults=[]",),
        ("expect.within=10s",),
        ("faults[0].at=15s",),  # the baseline has ended by then
        (
            "duration=2s",
            "workload[0].rate=20/s",
            "network.latency.value=200ms",
            "network.latency.kind=constant",
        ),  # both runs need extra time
        (
            "validators=16",
            "workload[0].rate=1/s",
            "workload[0].stop=1s",
            "faults[0].at=10ms",
        ),  # CPUs look ahead
        ("consensus.protocol=raft", "network.transport=tcp", "network.loss=0.02"),
        ("consensus.protocol=besu", "faults[0].at=9s"),
        ("consensus.protocol=chainsim.examples.paxos:Paxos",),
    ],
)
@pytest.mark.usefixtures("without_trials")
def test_a_branched_baseline_gives_the_results_of_a_separate_one(branches, settings):
    assert branches(load(STEADY, settings))


def test_a_baseline_that_needs_extra_time_under_a_later_deadline_starts_again(
    monkeypatch, tmp_path
):
    def note_and_build(scenario, **options):
        (tmp_path / "built").touch()
        return build(scenario, **options)

    monkeypatch.setattr(paired_run, "build", note_and_build)
    for settings, starts_again in ((), False), (("cpu.execute=3s",), True):
        scenario = load(
            STEADY, ("expect.within=60s", "duration=5s", "workload[0].rate=1/s", *settings)
        )
        run_paired(build(scenario), None, cores=2)
        assert (tmp_path / "built").exists() == starts_again


def test_a_fork_on_one_core_leaves_the_trace_of_messages_whole(branches):
    assert branches(load(STEADY), cores=1, level="messages")


@pytest.mark.parametrize("seed", [2, *sized([], [0])])
def test_a_generated_market_gives_the_results_of_separate_runs(branches, seed):
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # such as those on cities that have only a standby site
        branches(load(site_market(seed)))


def test_a_fault_that_adds_a_client_gets_a_separate_baseline(branches, monkeypatch):
    monkeypatch.setattr("scenarios.plan.clients.FEW_PARTIES", 1)
    assert not branches(
        load(DAY, (WITH_BASELINE, "faults[0].node=b", "workload[1].steps[5].from=a"))
    )


def test_a_program_behind_the_pipe_gets_its_baseline_without_a_fork(monkeypatch):
    command = shlex.join([sys.executable, "-S", tendermint.__file__])
    monkeypatch.setattr(os, "fork", None)
    with commands.temporary_permissions():
        commands.allow(command)
        scenario = load(STEADY, (f"consensus.protocol=exec:{command}",))
        result, expected = run_paired(build(scenario), None, cores=2), build(scenario).run()
    assert (result.digest, result.beside) == (expected.digest, expected.beside)


def kill_self(*_arguments):
    os.kill(os.getpid(), signal.SIGKILL)


def refuse():
    raise BlockingIOError


@pytest.mark.parametrize(
    ("target", "failure"),
    [
        ("chainsim.runs.paired_runs.paired_run.end_as_baseline", kill_self),
        ("chainsim.runs.paired_runs.paired_run.end_as_baseline", None),  # raises an exception
        ("os.fork", refuse),
    ],
)
def test_the_main_process_simulates_the_baseline_if_its_fork_fails(monkeypatch, target, failure):
    expected = build(load(STEADY)).run()
    monkeypatch.setattr(target, failure)
    result = run_paired(build(load(STEADY)), None, cores=2)
    assert (result.digest, result.beside) == (expected.digest, expected.beside)


def test_no_process_is_forked_while_another_thread_runs(monkeypatch):
    done = threading.Event()
    thread = threading.Thread(target=done.wait)
    thread.start()
    cores = usable_cores()
    done.set()
    thread.join()
    monkeypatch.setattr(os, "fork", None)
    assert run_paired(build(load(STEADY)), None, cores=cores).beside is not None


def test_with_one_core_the_baseline_rests_until_the_run_has_ended(monkeypatch):
    monkeypatch.setattr(scheduler, "CHUNK", 16)
    monkeypatch.setattr(paired_run, "POLL_S", 0.001)
    reports = []
    run_paired(build(load(STEADY)), reports.append, cores=1)
    turns = [report.baseline.turn for report in reports]
    own = turns.index("last")
    assert {report.baseline.now_us for report in reports[:own]} == {1_000_000}
    assert set(turns[own:]) == {"last"}
    assert min(report.baseline.now_us for report in reports[own:]) >= 1_000_000


@pytest.mark.parametrize("at_us", [500_000, 1_200_000])
def test_an_interrupted_run_reports_its_faults_and_ends_its_fork(monkeypatch, tmp_path, at_us):
    def interrupt(progress):
        if progress.now_us > at_us:
            raise Interrupted

    monkeypatch.setattr(scheduler, "CHUNK", 16)
    before = psutil.Process().children()
    summary, _ = record(load(STEADY), tmp_path, "off", interrupt, run=partial(run_paired, cores=1))
    assert (summary.ended, [fault.kind for fault in summary.faults]) == ("interrupted", ["crash"])
    assert psutil.Process().children() == before


@pytest.mark.parametrize(
    ("number", "exit_code"), [(signal.SIGKILL, -9), *sized([], [(signal.SIGTERM, 143)])]
)
def test_a_signal_to_the_command_also_ends_its_fork(tmp_path, number, exit_code):
    (tmp_path / "long.toml").write_text(STEADY)
    command = [sys.executable, "-m", "chainsim", "run", tmp_path / "long.toml", "--out", tmp_path]
    for setting in (
        "duration=99h",
        "skip_idle=false",
        "workload[0].rate=1/h",
        "workload[0].stop=99h",
    ):
        command += ["--set", setting]
    with psutil.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
        while not process.children():
            with pytest.raises(psutil.TimeoutExpired):
                process.wait(0.02)
        process.send_signal(number)
        # The fork has inherited the pipes, so they end only when it does.
        _, errors = process.communicate(timeout=20)
    assert (process.returncode, b"Traceback" in errors) == (exit_code, False)
