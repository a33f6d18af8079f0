"""A branch of a shared run equals the run from the start, and no process outlives the run."""

import os
import signal
from concurrent.futures import BrokenExecutor
from contextlib import closing
from functools import partial
from multiprocessing import Pipe

import pytest
from msgspec.structs import replace

from chainsim.api.loading import load
from chainsim.results.history.run_history import History
from chainsim.results.storage.agreed_chain import AgreedChain
from chainsim.runs.follow_ups.baseline import SHARED
from chainsim.runs.paired_runs.child_processes import Children, Forks, await_readable
from chainsim.studies.planning.measuring import OF_TABLES, MeteredRun, measure
from chainsim.studies.stress import shared_run
from chainsim.studies.stress.shared_run import SharedRun, can_branch
from tests.cases import sized
from tests.points import WITH_BASELINE
from tests.simulation.studies.screened_day import DAY

pytestmark = pytest.mark.slow


def outage(kind, node, time):
    return f'{{kind="{kind}",node="{node}",at=2027-03-01T{time},for="20m"}}'


def tasks_of(faults, *settings):
    scenarios = (load(DAY, (WITH_BASELINE, f"faults=[{each}]", *settings)) for each in faults)
    return {index: (scenario, ()) for index, scenario in enumerate(scenarios)}


def branched(tasks):
    rows = {}
    with Forks(2, lambda: None) as forks, closing(SharedRun(tasks, forks, OF_TABLES)) as run:
        for index in tasks:
            run.start(index, partial(rows.__setitem__, index))
        forks.wait()
    return rows


def from_the_start(tasks):
    rows = {index: measure(*task) for index, task in tasks.items()}
    SHARED.forget()
    return rows


@pytest.fixture(autouse=True)
def _rows_with_digests(monkeypatch):
    row = MeteredRun.row

    def with_digests(self, _point, result):
        return replace(row(self, (), result), settings=(result.digest, result.beside))

    monkeypatch.setattr(MeteredRun, "row", with_digests)


@pytest.mark.parametrize("protocol", ["pbft", *sized([], ["qbft", "raft"])])
def test_a_branch_has_the_digests_and_figures_of_a_run_from_the_start(monkeypatch, protocol):
    faults = [
        outage("crash", "a", "00:00:00"),
        outage("isolate", "a", "10:00:00"),  # has no snapshot of its own
        outage("pause", "c", "16:44:00") + "," + outage("crash", "v0", "10:10:00.012"),
        outage("crash", "city:north", "16:42:00"),
        outage("crash", "v0", "18:00:00"),  # after the end of the baseline
    ]
    tasks = tasks_of(faults, f"consensus.protocol={protocol}")
    monkeypatch.setattr(shared_run, "MAX_SNAPSHOTS", 3)
    monkeypatch.setattr(shared_run, "measure", None)
    monkeypatch.setattr(
        "chainsim.results.history.fork.tree.AgreedChain", partial(AgreedChain, kept=1)
    )
    expected = from_the_start(tasks)
    monkeypatch.setattr("chainsim.runs.follow_ups.baseline.run_undisturbed", None)
    assert branched(tasks) == expected


def test_a_branch_runs_its_own_baseline_if_the_shared_one_cannot_be_pickled(monkeypatch):
    monkeypatch.setattr(History, "__getstate__", lambda _self: lambda: None)
    tasks = tasks_of([outage("crash", "a", "09:20:00")])
    assert branched(tasks) == from_the_start(tasks)


def test_an_outage_that_adds_a_client_runs_from_the_start(monkeypatch):
    monkeypatch.setattr("scenarios.plan.clients.FEW_PARTIES", 1)
    tasks = tasks_of([outage("crash", "b", "10:00:00")], "workload[1].steps[5].from=a")
    assert branched(tasks) == from_the_start(tasks)


@pytest.mark.parametrize("setting", ["faults[0].node=primary", "expect.within=1h"])
def test_a_scenario_that_may_be_built_differently_cannot_branch(setting):
    assert not can_branch(load(DAY, (setting,)))


@pytest.mark.parametrize("victim", ["branch", "snapshot", "main"])
def test_no_process_is_left_after_one_is_killed(monkeypatch, victim):
    tasks = tasks_of([outage("crash", "a", time) for time in ("09:00:00", "10:00:00")])
    reader, writer = Pipe(duplex=False)

    def main():
        main_pid = os.getpid()

        def kill(*_arguments):
            pids = {"branch": os.getpid(), "snapshot": os.getppid(), "main": main_pid}
            writer.send("killing")
            os.kill(pids[victim], signal.SIGKILL)
            await_readable(never)

        never, _unused = Pipe()
        monkeypatch.setattr(SharedRun, "_branch", kill)
        with Forks(2, lambda: None) as forks, closing(SharedRun(tasks, forks, OF_TABLES)) as run:
            try:
                run.start(1, print)
                forks.wait()
            except BrokenExecutor:
                writer.send("noticed")

    children = Children()
    with writer:
        children.fork(main)
    with reader:
        assert reader.recv() == "killing"
        assert victim == "main" or reader.recv() == "noticed"
        # Every process has inherited the writer, so the pipe ends only with the last of them.
        assert reader.poll(30)
        with pytest.raises(EOFError):
            reader.recv()
    children.end_all()
