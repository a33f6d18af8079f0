"""A load test names a limit only after a trial, on networks whose limit follows from arithmetic."""

import re

import pytest

import chainsim
from chainsim.api.varying import cells
from chainsim.report.wording.network.steady_load import load_limit_of
from chainsim.results.values.steady_load import WINDOW_SETTING
from chainsim.studies.planning.measuring import measure
from tests.cases import sized
from tests.options import api_load

pytestmark = [
    pytest.mark.slow,
    pytest.mark.filterwarnings("ignore"),
    pytest.mark.usefixtures("short_trials"),
]

NETWORK = """
schema = 6
name = "net"
duration = "60s"
validators = 4
genesis.include = "cash"
consensus.signatures = "fast"
workload = [{ kind = "transfers", rate = "1/s", start = "1s", stop = "11s", ordered = false }]
"""
BESU = ("consensus.protocol=besu", "consensus.request_timeout=4s")
BLOCKS_OF_FIVE = (*BESU, "consensus.block_max_txs=5")
"""One block of five transactions a second."""
SHORT_BUILD = (*BESU, "cpu.execute=10ms", "consensus.qbft.max_build_percent=5")
"""One block of four transactions a second."""
RAFT = ("consensus.protocol=raft", "consensus.checkpoint_interval=1", "consensus.window=2")


def load_of(rate, *settings):
    run = chainsim.run(NETWORK, settings, rate=rate, duration="3s", trace="off")
    return run.summary.load.steady[0]


@pytest.mark.parametrize(
    ("rate", "settings", "relief"),
    [
        (9, (*BLOCKS_OF_FIVE, "network.bandwidth=200kbit"), "consensus.block_max_txs=10"),
        (
            15,
            (*RAFT, "consensus.block_max_txs=1", "network.latency=120ms"),
            "consensus.block_max_txs=2",
        ),
        (15, ('validators[0].cpu.sign="100ms"',), "validators[0].cpu.sign=50ms"),
        (15, (*BESU, "consensus.limits.pool_per_client=1"), "consensus.limits.pool_per_client=2"),
        *sized(
            [], [(9, (*BESU, "consensus.limits.pool_total=3"), "consensus.limits.pool_total=6")]
        ),
        (9, SHORT_BUILD, "consensus.qbft.max_build_percent=10"),
    ],
)
def test_trial_names_the_setting_whose_relief_helps(rate, settings, relief):
    load = load_of(rate, *settings)
    tested = load.bottleneck.relief
    assert f"{tested.setting}={tested.value}" == relief
    assert load.bottleneck.settings == (load_limit_of(load).name,) == (tested.setting,)
    assert tested.after_per_hour > 1.25 * tested.before_per_hour


def test_setting_is_not_named_if_a_second_limit_takes_its_place():
    load = load_of(9, *BLOCKS_OF_FIVE, "consensus.block_max_bytes=1600")
    assert (load.keeps_up, load.bottleneck.is_tested) == (False, True)
    assert load.bottleneck.settings == ("consensus.block_interval",)


def test_trial_without_a_gain_names_no_limit(monkeypatch):
    monkeypatch.setattr("chainsim.runs.follow_ups.loads.relief.MAX_TRIES", 1)
    load = load_of(9, *BLOCKS_OF_FIVE, "consensus.block_max_bytes=1600")
    assert (load.bottleneck.is_tested, load.bottleneck.settings) == (True, ())
    assert not load_limit_of(load).name


def test_load_too_large_for_a_trial_gives_candidates_and_an_option_that_tests_them(monkeypatch):
    monkeypatch.setattr("chainsim.runs.follow_ups.loads.relief.MAX_REQUESTS", 100)
    load = load_of(9, *BLOCKS_OF_FIVE)
    assert (load.bottleneck.is_tested, load_limit_of(load).name) == (False, "")
    assert load.bottleneck.settings[0] == "consensus.block_max_txs"
    path, value = re.search(r"--vary (\S+)=5,(\d+)$", load.bottleneck.description).groups()
    # At nine tenths of the new capacity, random arrivals would need a longer load for a verdict.
    assert load_of(9, *BLOCKS_OF_FIVE, f"{path}={value}", "workload[0].arrivals=even").keeps_up


def test_full_pool_is_the_untested_candidate_and_the_time_out_is_none(monkeypatch):
    monkeypatch.setattr("chainsim.runs.follow_ups.loads.relief.MAX_REQUESTS", 0)
    load = load_of(9, *BESU, "consensus.limits.pool_total=3")
    assert load.bottleneck.settings == ("consensus.limits.pool_total", WINDOW_SETTING)
    assert not load_limit_of(load).name


def test_time_for_building_a_block_is_named_although_cheaper_execution_helps_more():
    bottleneck = load_of(9, *BESU, "cpu.execute=150ms").bottleneck
    assert bottleneck.settings == ("cpu.execute",)
    assert "max_build_percent" in bottleneck.description


def test_slow_disk_of_one_validator_is_a_resource_with_its_own_setting():
    slow = 'validators[0].disk.fsync="400ms"'
    bottleneck = load_of(9, slow, "genesis.policies.request_window=1").bottleneck
    assert (bottleneck.resource, bottleneck.node) == ("disk", "v0")
    assert bottleneck.settings == ("validators[0].disk.fsync",)


def test_busy_resource_is_reported_although_no_relief_helps(monkeypatch):
    monkeypatch.setattr("chainsim.runs.follow_ups.loads.bottleneck.MIN_GAIN", 100)
    bottleneck = load_of(15, 'validators[0].cpu.sign="100ms"').bottleneck
    assert (bottleneck.resource, bottleneck.node, bottleneck.settings) == ("cpu", "v0", ())


def test_row_of_a_table_has_the_bottleneck_of_the_single_run():
    row = measure(api_load(NETWORK, [*BLOCKS_OF_FIVE, "--rate=9", "--duration=3s"]), ())
    assert row.bottleneck == load_of(9, *BLOCKS_OF_FIVE).bottleneck
    assert dict(cells(row))["bottleneck_is_tested"] is True
