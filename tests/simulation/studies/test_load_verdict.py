"""A load test's verdict and window, against networks whose capacity follows from arithmetic."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
from msgspec.structs import replace

import chainsim
from chainsim.runs.replay import replay
from chainsim.studies.planning.costs import measure

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("ignore")]

SECOND = 1_000_000
FAST = "consensus.signatures=fast"
BLOCKS_OF_TEN = (
    *("consensus.protocol=besu", "consensus.besu.blockperiodseconds=1"),
    *("consensus.besu.requesttimeoutseconds=10", "consensus.block_max_txs=10"),
)
"""One block of ten transactions a second."""
OUTAGE = "--fault=crash nodes=v2,v3 at=5s for=10s"


def load_test(rate, seconds, *settings, **options):
    return chainsim.run("sandbox", [FAST, *settings], rate=rate, duration=f"{seconds}s", **options)


def verdict_of(*arguments):
    return load_test(*arguments).summary.load.steady[0]


@pytest.mark.parametrize(("rate", "keeps_up", "served"), [(8, True, 8), (12, False, 10)])
def test_load_that_is_too_short_gets_its_verdict_from_a_longer_one(rate, keeps_up, served):
    load = verdict_of(rate, 3, *BLOCKS_OF_TEN)
    assert (load.keeps_up, load.length_us, load.results) == (keeps_up, 3 * SECOND, 3 * rate)
    assert load.probed_us > load.length_us
    assert load.served_per_hour / 3600 == pytest.approx(served, rel=0.05)
    assert keeps_up or load.bottleneck.settings[0] == "consensus.block_max_txs"


def test_run_that_is_no_load_test_leaves_a_short_load_undecided():
    load = verdict_of(12, 3, *BLOCKS_OF_TEN)
    test = chainsim.load("sandbox", [FAST, "--rate=12", "--duration=3s", *BLOCKS_OF_TEN])
    plain = chainsim.run(test, ["load_test=false"]).summary.load.steady[0]
    assert (load.keeps_up, plain.keeps_up, plain.probed_us) == (False, None, None)
    assert plain.needs_us > plain.length_us
    assert plain.served_per_hour is not None


def test_load_without_a_verdict_is_not_slowed_by_one_retransmission():
    load = {"kind": "transfers", "rate": "10/s", "start": "1s", "stop": "4s"}
    scenario = {"schema": 6, "name": "g", "duration": "18s", "validators": 4, "workload": [load]}
    served = chainsim.run(scenario, [FAST, "network.loss=0.05"], seed=1).summary.load.steady[0]
    assert (served.keeps_up, served.results, served.served_per_hour) == (None, 30, 10 * 3600)


def test_longer_load_without_a_verdict_leaves_the_recorded_rate(monkeypatch):
    test = chainsim.load("sandbox", [FAST, "--rate=12", "--duration=3s", *BLOCKS_OF_TEN])
    plain = chainsim.run(test, ["load_test=false"]).summary.load.steady[0]
    undecided = replace(plain, length_us=60 * SECOND, served_per_hour=1)
    monkeypatch.setattr("chainsim.runs.load_probe._probe", lambda *_: undecided)
    load = chainsim.run(test).summary.load.steady[0]
    assert (load.probed_us, load.served_per_hour) == (60 * SECOND, plain.served_per_hour)


def test_limit_judges_the_rate_of_the_longer_load_and_a_replay_agrees(tmp_path):
    run = load_test(12, 3, *BLOCKS_OF_TEN, "--limit=served >= 11/s", out=tmp_path)
    assert run.summary.figures["load_throughput"] == run.summary.load.steady[0].served_per_hour
    assert run.exit_code == 1
    replayed = replay(run.scenario, Path(run.folder), compares_results=True)
    assert (replayed.equal, replayed.damage, replayed.summary.exit_code) == (True, "", 1)


def test_latency_that_rises_once_with_a_crash_is_no_overload():
    load = verdict_of(20, 4, "--fault=crash node=v2 at=3s")
    assert (load.keeps_up, load.served_per_hour, load.cleared_us) == (True, 20 * 3600, None)


def test_network_that_collapses_at_the_end_of_the_load_falls_behind():
    load = verdict_of(30, 5, "--fault=slow node=all factor=300 at=5s")
    assert load.keeps_up is False
    assert load.served_per_hour < 20 * 3600


def test_longer_load_has_no_fault_that_began_after_the_recorded_one_drained():
    load = verdict_of(8, 3, *BLOCKS_OF_TEN, "--fault=slow node=all factor=900 at=6s for=20s")
    assert load.keeps_up
    assert SECOND + load.probed_us > 6 * SECOND  # It would have met the fault.


def test_fault_that_repeats_does_not_prevent_a_verdict():
    load = verdict_of(10, 4, "--fault=pause node=v3 at=1500ms for=500ms every=1s until=100s")
    assert load.keeps_up


def test_backlog_of_an_outage_has_cleared_once_its_last_request_is_final():
    run = load_test(10, 30, OUTAGE)
    load = run.summary.load.steady[0]
    delayed = [row["final_us"] for row in run.requests.rows() if row["finality_us"] > SECOND]
    assert (load.keeps_up, load.kept_up_us, load.probed_us) == (True, 16 * SECOND, None)
    assert max(delayed) <= load.cleared_us < max(delayed) + SECOND


@pytest.mark.parametrize(
    ("settings", "window_s"),
    [
        ((), 21),
        (("--fault=crash node=v1 at=18s for=60s",), 21),
        (("--fault=crash node=bank-a at=18s",), 21),
        (("--fault=crash node=v1 at=60s for=1s",), 120),
        (("duration=100s",), 100),
        (("stop_early=false",), 120),
    ],
)
def test_uptime_of_the_sandbox_covers_its_load_unless_something_later_is_asked(settings, window_s):
    run = load_test(2, 20, OUTAGE, *settings)
    window_us = max(window_s * SECOND, *filter(None, run.requests["final_us"]))
    figures = run.summary.figures
    expected = 1 - figures["time_down"] / window_us
    assert figures["uptime_ppm"] / 1e6 == pytest.approx(expected, abs=0.01)


def test_file_that_states_its_own_lengthening_keeps_its_window():
    settings = ["stop_early=true", "lengthened_from=60s", OUTAGE, FAST]
    assert chainsim.run("sandbox", settings).summary.service.length_us == 120 * SECOND


@pytest.mark.parametrize("faults", [(), ("--fault=crash node=v3 at=2s for=60s",)])
def test_costs_of_a_saved_load_test_are_those_of_its_rate(tmp_path, faults):
    folder = Path(load_test(20, 8, *faults, out=tmp_path).folder)
    assert json.loads((folder / "summary.json").read_text())["load"]["steady"][0]["keeps_up"]
    costs = measure(chainsim.load(folder / "scenario.toml"))
    assert costs.final * SECOND / costs.virtual_time_us == pytest.approx(20, rel=0.08)


def test_costs_of_a_load_test_leave_out_the_minute_that_it_adds_to_a_file():
    costs = measure(chainsim.load("quick", ["--rate=20", "--duration=8s", "stop_early=false"]))
    assert costs.final * SECOND / costs.virtual_time_us == pytest.approx(20, rel=0.08)


def test_network_that_loses_all_messages_is_down_and_has_no_bottleneck():
    summary = load_test(5, 4, "network.loss=100%").summary
    load = summary.load.steady[0]
    assert (load.keeps_up, load.delay, load.bottleneck) == (False, "outage", None)
    assert summary.figures["uptime_ppm"] < 50_000
