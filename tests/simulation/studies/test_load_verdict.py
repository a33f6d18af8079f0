"""A load test's verdict and window, against networks whose capacity follows from arithmetic."""

import json
import warnings
from pathlib import Path

import pytest
from msgspec.structs import replace

import chainsim
from chainsim.report.wording.summary.rows import load_rows
from chainsim.results.judging.outcome import outcome_of
from chainsim.runs.build import build
from chainsim.runs.follow_ups.needs import NOTHING
from chainsim.runs.replay import replay
from chainsim.studies.planning.costs import measure
from tests.cases import sized
from tests.options import api_load, api_run, load_text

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
    return api_run("sandbox", [FAST, *settings], rate=rate, duration=f"{seconds}s", **options)


def first_load_alone(scenario):
    """The outcome of a scenario's first load, without a longer one."""
    return build(scenario, memoise=True, needs=NOTHING).run().measures.tables.loads[0]


def verdict_of(*arguments):
    return load_test(*arguments).summary.load.steady[0]


@pytest.mark.parametrize(("rate", "keeps_up", "served"), [(8, True, 8), (12, False, 10)])
@pytest.mark.usefixtures("without_trials")
def test_load_that_is_too_short_gets_its_verdict_from_a_longer_one(rate, keeps_up, served):
    run = load_test(rate, 3, *BLOCKS_OF_TEN)
    load, outcome = run.summary.load.steady[0], run.summary.outcome
    assert (load.keeps_up, load.length_us, load.results) == (keeps_up, 3 * SECOND, 3 * rate)
    assert load.probed_us > load.length_us
    assert load.served_per_hour / 3600 == pytest.approx(served, rel=0.05)
    assert keeps_up or load.bottleneck.settings[0] == "consensus.block_max_txs"
    # Falling behind is a concern, but no failure.
    assert (run.exit_code, outcome.concerns) == (0, () if keeps_up else ("behind",))
    assert outcome.tone == ("good" if keeps_up else "warning")


@pytest.mark.usefixtures("without_trials")
def test_short_load_with_a_limit_gets_the_verdict_of_a_load_test():
    test = api_load("sandbox", [FAST, "--rate=12", "--duration=3s", *BLOCKS_OF_TEN])
    alone = first_load_alone(test)
    assert (alone.keeps_up, alone.probed_us) == (None, None)
    assert alone.needs_us > alone.length_us
    assert alone.served_per_hour is not None
    in_file = api_run(test, ["load_test=false", "--limit=p99 < 60s"])
    assert (in_file.summary.load.steady[0].keeps_up, in_file.exit_code) == (False, 1)


def test_load_without_a_verdict_is_not_slowed_by_one_retransmission():
    load = {"kind": "transfers", "rate": "10/s", "arrivals": "even", "start": "1s", "stop": "4s"}
    scenario = {"schema": 6, "name": "g", "duration": "18s", "validators": 4, "workload": [load]}
    served = first_load_alone(chainsim.load(scenario, [FAST, "network.loss=0.05"], seed=1))
    assert (served.keeps_up, served.results, served.served_per_hour) == (None, 30, 10 * 3600)


@pytest.mark.usefixtures("without_trials")
def test_longer_load_without_a_verdict_leaves_the_recorded_rate(monkeypatch):
    test = api_load("sandbox", [FAST, "--rate=12", "--duration=3s", *BLOCKS_OF_TEN])
    plain = first_load_alone(test)
    undecided = replace(plain, length_us=60 * SECOND, served_per_hour=1)
    monkeypatch.setattr(
        "chainsim.runs.follow_ups.loads.longer_load._run_prefixes", lambda *_, **_options: undecided
    )
    load = api_run(test).summary.load.steady[0]
    assert (load.probed_us, load.served_per_hour) == (60 * SECOND, plain.served_per_hour)


@pytest.mark.usefixtures("without_trials")
def test_limit_judges_the_rate_of_the_longer_load_and_a_replay_agrees(tmp_path):
    run = load_test(12, 3, *BLOCKS_OF_TEN, "--limit=served >= 11/s", out=tmp_path)
    assert run.summary.figures["load_throughput"] == run.summary.load.steady[0].served_per_hour
    assert run.exit_code == 1
    replayed = replay(run.scenario, Path(run.folder), compares_results=True)
    assert (replayed.equal, replayed.damage, replayed.summary.exit_code) == (True, "", 1)


def steady(*loads, **fields):
    """A scenario with a load of transfers for each (rate, start, stop), in seconds."""
    workload = [
        {"kind": "transfers", "rate": f"{rate}/s", "start": f"{start}s", "stop": f"{stop}s"}
        | {"ordered": False}
        for rate, start, stop in loads
    ]
    scenario = {"schema": 6, "name": "net", "duration": "40s", "validators": 4}
    return scenario | {"workload": workload, "consensus": {"signatures": "fast"}} | fields


@pytest.mark.usefixtures("without_trials")
def test_load_falls_behind_if_one_far_client_does():
    cities = {"bank-a": "london", "bank-b": "karachi", "bank-c": "karachi", "bank-d": "karachi"}
    parties = [
        {"id": bank, "role": "bank", "city": city, "balance": ["100000000.00 USD"]}
        for bank, city in cities.items()
    ]
    genesis = {"include": "none", "currencies": ["USD"], "parties": parties}
    scenario = steady((44, 1, 9), cities=["karachi"], genesis=genesis)
    settings = ["genesis.policies.request_window=1", "consensus.block_interval=50ms"]
    run = api_run(scenario, settings)
    load = run.summary.load.steady[0]
    assert run.summary.figures["load_p50"] < SECOND // 5
    assert load.keeps_up is False
    in_time = sum(final_us <= 9 * SECOND for final_us in run.requests["final_us"])
    assert load.served_per_hour / 3600 == pytest.approx(in_time / 8, rel=0.05)


def slow_cpu_load(per_minute, seed, shape='rate = "{}/m", stop = "20s"'):
    """The outcome of a load on CPUs that execute a little less than 600 requests a minute."""
    text = f"""
        schema = 6
        duration = "40s"
        consensus.signatures = "fast"
        cpu.execute = "100ms"
        workload = [{{ kind = "requests", {shape.format(per_minute)} }}]
    """
    scenario = load_text(text, seed=seed)
    result = build(scenario, memoise=True, needs=frozenset(["overload"])).run()
    return outcome_of(result).tone, result.measures.tables.loads[0]


@pytest.mark.parametrize("seed", sized([2], [1, 2, 3, 4]))
def test_mild_overload_of_a_cpu_falls_behind_and_a_load_just_below_its_capacity_passes(seed):
    tone, load = slow_cpu_load(636, seed)
    assert (tone, load.keeps_up, load.bottleneck.resource) == ("warning", False, "cpu")
    assert load.served_per_hour / 60 < 636
    assert slow_cpu_load(564, seed)[0] == "good"


def test_mild_overload_of_a_cpu_in_the_last_stage_falls_behind():
    stages = 'stages = [{{ for = "5s", rate = "2/s" }}, {{ for = "20s", rate = "{}/m" }}]'
    assert slow_cpu_load(630, 1, stages)[1].keeps_up is False


def test_longer_load_keeps_up_only_after_two_passing_beginnings():
    load = verdict_of(10, 2, "consensus.block_interval=500ms")
    assert (load.keeps_up, load.probed_us) == (True, 10 * SECOND)  # The first lasts 5 s.


def test_load_whose_client_returns_only_after_it_has_not_kept_up():
    crash = "--fault=crash node=bank-a at=2s for=6s"
    test = api_load("sandbox", [FAST, "--rate=10", "--duration=5s", crash])
    load = first_load_alone(test)
    assert (load.keeps_up, load.open) == (None, 0)


@pytest.mark.parametrize(
    ("seconds", "limit", "keeps_up", "exit_code"),
    [
        *sized([], [(12, "p99 < 60s", False, 1)]),
        (12, "finality_p99 < 60s", False, 0),
        (1, "p99 < 60s", False, 1),
    ],
)
@pytest.mark.usefixtures("without_trials")
def test_later_load_of_a_file_that_falls_behind_fails_a_limit_on_loads(
    seconds, limit, keeps_up, exit_code
):
    scenario = steady((2, 1, 4), (25, 5, 5 + seconds))
    run = api_run(scenario, [*BLOCKS_OF_TEN, f"--limit={limit}"])
    assert (run.summary.load.steady[1].keeps_up, run.exit_code) == (keeps_up, exit_code)
    assert ("behind" in run.summary.outcome.concerns) == (keeps_up is False)


@pytest.mark.parametrize("crash_at", ["2s", "12s"])
def test_percentile_is_that_of_the_slowest_load(crash_at):
    crash = f"crash nodes=v0,v1 at={crash_at} for=3s"
    run = api_run(steady((5, 1, 5), (5, 11, 15), faults=[crash]), ["--limit=p99 < 1s"])
    assert run.summary.figures["load_p99"] == max(run.requests["finality_us"]) > 3 * SECOND
    assert run.exit_code == 1


@pytest.mark.usefixtures("without_trials")
def test_blocks_that_grow_to_a_steady_size_are_no_overload():
    """The CPU is 70 % busy, but latency rises for a minute, until blocks are 6 s apart."""
    settings = ["consensus.protocol=raft", "cpu.execute=500ms", "consensus.block_interval=2s"]
    settings += ["consensus.request_timeout=12s", "consensus.view_change_timeout=12s"]
    settings += ["consensus.block_max_txs=8", "workload[0].arrivals=even"]
    run = api_run(steady((1.4, 1, 71), duration="140s", validators=5, seed=112), settings)
    assert run.summary.load.steady[0].keeps_up is None


def test_load_test_outlasts_a_block_interval_of_minutes():
    slow_blocks = ("consensus.protocol=besu", "consensus.besu.blockperiodseconds=120")
    load = verdict_of("6/m", 60, *slow_blocks)
    assert (load.keeps_up, load.open) == (True, 0)


def test_nothing_kept_up_after_a_fork():
    attack = "--fault=byzantine nodes=v0,v1 behaviour=spend-twice at=1s"
    summary = load_test(10, 6, attack).summary
    assert summary.fork
    (row,) = load_rows(summary)
    assert summary.load.steady[0].keeps_up is None
    assert "kept up" not in row.text


@pytest.mark.parametrize(("rate", "keeps_up"), [(5, None), (80, False)])
@pytest.mark.usefixtures("without_trials")
def test_every_load_has_a_row_whatever_its_verdict(rate, keeps_up):
    summary = api_run(steady((5, 1, 9), (rate, 4, 5)), ["cpu.execute=40ms"]).summary
    assert summary.load.steady[1].keeps_up is keeps_up
    assert len(list(load_rows(summary))) == 2


@pytest.mark.parametrize(
    ("loads", "settings", "advised"),
    [
        (2, ["--limit=p99 < 2s"], None),
        (1, ["--rate=10", "--limit=throughput >= 8/s"], '"served"'),
        (1, ["--limit=throughput >= 8/s"], None),
    ],
)
def test_limit_that_covers_another_period_than_the_loads_gets_advice(loads, settings, advised):
    scenario = steady(*[(5, 1, 3), (9, 3, 5)][:loads])
    with warnings.catch_warnings(record=True, action="always") as caught:
        api_load(scenario, settings)
    advice = [str(warning.message) for warning in caught]
    assert [advised in text for text in advice] == ([True] if advised else [])


def test_latency_that_rises_once_with_a_crash_is_no_overload():
    load = verdict_of(20, 4, "--fault=crash node=v2 at=3s")
    assert (load.keeps_up, load.served_per_hour, load.cleared_us) == (True, 20 * 3600, None)


@pytest.mark.usefixtures("without_trials")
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
    delayed = [row["final_us"] for row in run.requests.rows() if row["wait_us"] > SECOND]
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
    assert api_run("sandbox", settings).summary.service.length_us == 120 * SECOND


@pytest.mark.parametrize("faults", [(), ("--fault=crash node=v3 at=2s for=60s",)])
def test_costs_of_a_saved_load_test_are_those_of_its_rate(tmp_path, faults):
    folder = Path(load_test(20, 8, *faults, out=tmp_path).folder)
    assert json.loads((folder / "summary.json").read_text())["load"]["steady"][0]["keeps_up"]
    costs = measure(chainsim.load(folder / "scenario.toml"))
    assert costs.final * SECOND / costs.virtual_time_us == pytest.approx(20, rel=0.08)


def test_costs_of_a_load_test_leave_out_the_minute_that_it_adds_to_a_file():
    costs = measure(api_load("quick", ["--rate=20", "--duration=8s", "stop_early=false"]))
    assert costs.final * SECOND / costs.virtual_time_us == pytest.approx(20, rel=0.08)


def test_network_that_loses_all_messages_is_down_and_has_no_bottleneck():
    summary = load_test(5, 4, "network.loss=100%").summary
    load = summary.load.steady[0]
    assert (load.keeps_up, load.delay, load.bottleneck) == (False, "outage", None)
    assert summary.figures["uptime_ppm"] < 50_000
