"""``costs`` and ``report`` simulate no more than their figures need."""

from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

from chainsim.chain.browse import holdings
from chainsim.checks.liveness.progress import Liveness
from chainsim.report.pages.explorer import explorer_of
from chainsim.report.replay import observed as observing
from chainsim.runs.build import build
from chainsim.runs.folder_writing.recorded import run_recorded
from chainsim.runs.play import Play
from chainsim.studies.planning import costs
from chainsim.studies.planning.trades import Trades
from scenarios.loader import load_text
from scenarios.schema import Scenario

pytestmark = pytest.mark.slow

LARGE = """
schema = 6
name = "large"
duration = "20s"
validators = 16
workload = [{ kind = "transfers", rate = "5/s", start = "1s", stop = "2s" }]
"""


def large(more: str = "") -> Scenario:
    return load_text(LARGE + more, "large")


@pytest.fixture
def simulations(monkeypatch: pytest.MonkeyPatch) -> list[Play]:
    """All simulations that are built during a test."""
    built, initialise = list[Play](), Play.__init__

    def note(self: Play, *args: Any, **options: Any) -> None:
        built.append(self)
        initialise(self, *args, **options)

    monkeypatch.setattr(Play, "discard", Mock())  # so that they can be inspected
    monkeypatch.setattr(Play, "__init__", note)
    return built


def test_costs_take_one_idle_and_one_loaded_run_on_the_fast_paths(simulations) -> None:
    measured = costs.measure(large('expect.beside = "undisturbed"'))
    assert measured.idle.virtual_time_us > 100_000_000  # the first period had too few messages
    assert [simulation.recorder.in_order for simulation in simulations] == [False, False]


def test_costs_of_a_large_network_are_the_same_on_the_slow_paths(monkeypatch) -> None:
    fast = costs.measure(large())
    monkeypatch.setattr(costs, "FEW_VALIDATORS", 16)
    assert costs.measure(large()) == fast


def test_overloaded_large_network_is_run_again_for_its_bottleneck(monkeypatch, simulations) -> None:
    monkeypatch.setattr(costs, "FEW_VALIDATORS", 3)
    scenario = load_text(LARGE.replace("16", "4") + 'cpu.execute = "200ms"', "slow")
    measured = costs.measure_trades(Trades(scenario, "transfer", 36_000))
    assert not measured.sustained
    assert measured.bottleneck is not None
    assert [simulation.recorder.in_order for simulation in simulations] == [False, False, True]


def test_report_repeats_a_run_once_on_the_fast_paths_without_checks(tmp_path, simulations) -> None:
    scenario = large()
    summary = run_recorded(scenario, tmp_path, "milestones")
    unwatched = build(scenario)
    unwatched.run()
    simulations.clear()
    observed = observing.observe(scenario, Path(summary.run_dir))
    (replay,) = simulations
    assert replay.world.events == unwatched.world.events
    assert [check.name for check in replay.suite.checks] == [Liveness.name]
    assert observed.messages.sent.total() == summary.messages.sent


def test_report_has_the_data_of_a_full_replay_in_order(tmp_path, monkeypatch) -> None:
    scenario = large()
    folder = Path(run_recorded(scenario, tmp_path, "milestones").run_dir)
    fast = observing.observe(scenario, folder)
    monkeypatch.setattr(observing, "retrace", Mock(return_value=None))
    full = observing.observe(scenario, folder, slices=True)
    assert list(fast.messages.flights.values()) == list(full.messages.flights.values())
    assert (fast.workload.busy, fast.workload.work) == (full.workload.busy, full.workload.work)
    assert (fast.timeline.heights, fast.plan) == (full.timeline.heights, full.plan)


def test_explorer_sums_the_custody_of_all_firms_once(tmp_path, monkeypatch) -> None:
    scenario = large()
    summary = run_recorded(scenario, tmp_path, "milestones")
    custody = Mock(wraps=holdings.custody_in)
    monkeypatch.setattr(holdings, "custody_in", custody)
    explorer_of(Path(summary.run_dir), summary, scenario)
    assert custody.call_count == 1
