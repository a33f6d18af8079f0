"""A long run says how long it will take and why. The real clock is replaced by a fake one."""

import json
from itertools import count

import pytest

from chainsim.runs.build import build
from chainsim.runs.long_runs.forecast import WINDOW_NS, Forecast
from chainsim.simulation import empty_sample, scheduler
from chainsim.simulation.status import BaselineProgress
from chainsim.support import wall_clock
from scenarios import loader
from tests.simulation.skipping.idle_faults import EXAMPLES, is_steady, scenario_with

pytestmark = pytest.mark.slow

LATE = """
schema = 6
name = "late"
duration = "9h"
validators = 4
consensus.signatures = "fast"
[[workload]]
kind = "transfers"
rate = "1/s"
arrivals = "even"
start = "6000s"
stop = "6002s"
"""
STEADY = ("workload[0].start=0s", "workload[0].stop=600s")
LOSSY_HOUR = ("duration=1h", "workload[0].start=50m", "workload[0].stop=3002s", "network.loss=0.01")
IDLE_NODES = "tests.simulation.skipping.idle_nodes"
RANDOM_STATUS = 'faults=[{kind="mangle", at="1s", type="status", probability=0.5, drop=true}]'


def warning(monkeypatch, until_s, *settings, samples_before=0, baseline=None):
    """The warning of a run whose first ``until_s`` of virtual time take one window."""
    monkeypatch.setattr("chainsim.runs.long_runs.forecast.SAMPLES_BEFORE", samples_before)
    now = [0]
    monkeypatch.setattr(wall_clock, "now_ns", lambda: now[0])
    simulation = build(loader.load_text(LATE, overrides=settings))
    forecast = Forecast(simulation)
    simulation.world.run(until_s * 10**6)
    assert not forecast.warning(baseline)
    now[0] = WINDOW_NS
    return forecast.warning(baseline)


def clog(length):
    return f'faults=[{{kind="clog", to="v3", at="1s", for="{length}"}}]'


@pytest.mark.parametrize(
    ("until_s", "settings", "time", "cause"),
    [
        (60, ["skip_idle=false"], "5 min more, plus the time for 2 ", "skip_idle is false"),
        (10, ["consensus.protocol=besu"], "30 min", "consensus.qbft.empty_block_interval"),
        (120, [clog("3000s")], "about 70 s", "during these faults: clog."),
        (120, [RANDOM_STATUS], "about 120 s", "not skipped during these faults: mangle. To save"),
        (6, [*LOSSY_HOUR, "consensus.protocol=besu"], "25 min", "the network is unreliable"),
        (120, LOSSY_HOUR, "70 s", "only runs of over an hour skip"),
        (60, [f"consensus.protocol={IDLE_NODES}:Counting"], "5 min", "declares skip_idle = True"),
        (6, STEADY, "5 min more.", "Its workload has 594 transactions left."),
        (3, [*STEADY, "validators=10"], "10 min more.", "Its 10 validators exchange"),
    ],
)
def test_long_run_names_its_time_and_cause(monkeypatch, until_s, settings, time, cause):
    text = warning(monkeypatch, until_s, *settings)
    assert time in text
    assert cause in text


@pytest.mark.parametrize(
    ("from_s", "turn", "time"),
    [(0, "parallel", "5 min"), (0, "later", "10 min"), (360, "later", "7 min")],
)
def test_estimate_adds_the_part_of_the_baseline_that_runs_later(monkeypatch, from_s, turn, time):
    baseline = BaselineProgress(from_s * 10**6, from_s * 10**6, turn)
    text = warning(monkeypatch, 6, *STEADY, baseline=baseline)
    assert f"the runs with and without faults need about {time} more." in text


@pytest.mark.parametrize("name", [name for name in EXAMPLES if not is_steady(name)])
def test_first_estimate_names_each_fault_that_prevents_skipping(monkeypatch, name):
    # The loader would refuse a behaviour that is made for external protocols.
    monkeypatch.setattr("nodes.byzantine.Behaviour.fits", lambda _protocol: True)
    simulation = build(scenario_with([EXAMPLES[name]]), memoise=True)
    simulation.world.run(5_000_000)
    monkeypatch.setattr(wall_clock, "now_ns", lambda: 0)
    forecast = Forecast(simulation)
    simulation.world.run(5_500_000)
    monkeypatch.setattr(wall_clock, "now_ns", lambda: WINDOW_NS)
    _, _, faults = forecast.warning().partition("can't be skipped during these faults: ")
    assert name in faults
    assert faults.endswith("set a shorter `for`.")


def test_estimate_waits_for_the_sample_of_empty_blocks(monkeypatch):
    assert not warning(monkeypatch, 10, "consensus.protocol=besu", samples_before=20)


def test_empty_blocks_remain_the_cause_when_their_votes_are_left_out(monkeypatch):
    monkeypatch.setattr(empty_sample, "SAMPLES_BEFORE", 0)
    text = warning(monkeypatch, 60, "consensus.protocol=besu")
    assert "empty_block_interval" in text
    assert "votes" not in text


@pytest.mark.parametrize(
    ("until_s", "setting", "reason"),
    [
        (6, 'observers=[{id="o", role="exchange"}]', "there is an observer"),
        (12, clog("3000s"), "while a fault is active"),
        (6, 'faults=[{kind="crash", node="v1", when={event="executed", sequence=999}}]', "trigger"),
        (50, 'network.latency={kind="constant", value="150ms"}', "rounds take over half"),
    ],
)
def test_reason_for_simulating_votes_is_named(monkeypatch, until_s, setting, reason):
    monkeypatch.setattr(empty_sample, "SAMPLES_BEFORE", 0)
    assert reason in warning(monkeypatch, until_s, "consensus.protocol=besu", setting)


@pytest.mark.parametrize(
    ("until_s", "settings"),
    [
        (3000, []),
        (120, [clog("200s")]),
        (20, []),
        (60, ["skip_idle=false", "workload[0].start=100s", "workload[0].stop=102s"]),
        (6, ["workload[0].start=0s", "workload[0].stop=20s", clog("1ms").replace("1s", "8h")]),
    ],
    ids=[
        "skipped",
        "short-fault",
        "about-to-be-skipped",
        "settles-before-its-duration",
        "burst-before-a-quiet-night",
    ],
)
def test_run_that_will_soon_be_fast_or_over_gets_no_warning(monkeypatch, until_s, settings):
    assert not warning(monkeypatch, until_s, *settings)


def test_run_prints_one_warning_on_standard_error_and_keeps_its_digest(chainsim, monkeypatch):
    asked = ("run", "quick", "--set", "consensus.signatures=fast", "--json")
    plain, ticks = chainsim(*asked), count(step=10 * WINDOW_NS)
    monkeypatch.setattr(scheduler, "CHUNK", 100)
    monkeypatch.setattr(wall_clock, "now_ns", lambda: next(ticks))
    slow = chainsim(*asked)
    assert slow.stderr.count("At this speed") == 1
    assert json.loads(slow.stdout)["digest"] == json.loads(plain.stdout)["digest"]


@pytest.mark.parametrize(
    ("command", "lines"),
    [
        ("costs quick --set workload[0].rate=4/s", ["s simulated, height", "At this speed"]),
        ("costs quick --trades 20/hour", ["s simulated, height", "At this speed"]),
        ("run quick --vary workload[0].rate=4/s --jobs 1", ["0 of 1 runs"]),
    ],
)
def test_other_long_commands_are_not_silent(chainsim, monkeypatch, command, lines):
    ticks = count(step=10 * WINDOW_NS)
    monkeypatch.setattr(scheduler, "CHUNK", 100)
    monkeypatch.setattr(wall_clock, "now_ns", lambda: next(ticks))
    told = chainsim(*command.split()).stderr
    assert [line for line in lines if line in told] == lines
