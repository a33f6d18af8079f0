"""A time-out that a scenario leaves out follows its block interval."""

import pytest

import chainsim
from consensus.settings import Settings
from scenarios.loader import load_text
from scenarios.loading.user_notation.scenario_toml import brief_toml
from scenarios.plan.retuning import settings_to_send

LOAD = {"kind": "requests", "rate": "1/s", "arrivals": "random", "stop": "30s"}


def scenario(faults=(), **consensus):
    consensus = {"signatures": "fast", "block_interval": "5s"} | consensus
    document = {"name": "slow", "duration": "90s", "workload": [LOAD], "faults": list(faults)}
    return chainsim.load(document | {"consensus": consensus})


@pytest.mark.parametrize(
    ("consensus", "seconds"),
    [
        ({}, (10, 10)),
        ({"block_interval": "500ms"}, (2, 2)),
        ({"request_timeout": "2s"}, (2, 10)),
        ({"max_view_timeout": "8s"}, (8, 8)),
        ({"protocol": "qbft", "qbft": {"max_round_timeout": "8s"}}, (8, 8)),
        ({"protocol": "besu"}, (1, 1)),
    ],
)
@pytest.mark.filterwarnings("ignore::chainsim.ScenarioWarning")
def test_time_out_that_is_left_out_is_at_least_twice_the_interval(consensus, seconds):
    loaded = scenario(**consensus)
    timeouts_us = loaded.consensus.request_timeout, loaded.consensus.view_change_timeout
    assert timeouts_us == tuple(1_000_000 * second for second in seconds)
    assert load_text(brief_toml(loaded)).consensus == loaded.consensus


@pytest.mark.parametrize("protocol", ["pbft", "qbft", "besu", "raft"])
def test_long_interval_keeps_the_healthy_leader(protocol):
    summary = chainsim.run(scenario(protocol=protocol)).summary
    assert (summary.view_changes, summary.notes) == (0, ())


@pytest.mark.parametrize("protocol", ["pbft", "qbft", "besu", "raft"])
def test_loader_warns_exactly_if_a_short_time_out_replaces_a_healthy_leader(protocol, recwarn):
    summary = chainsim.run(scenario(protocol=protocol, request_timeout="2s")).summary
    warning = (
        "consensus: validators may replace a healthy leader; raise request_timeout (2s) to twice "
        "block_interval (5s)"
    )
    is_warned = warning in [str(each.message) for each in recwarn]
    assert is_warned == (summary.view_changes > 0) == (protocol == "pbft")


def test_time_outs_return_to_their_default_when_a_change_sets_the_interval_to_zero():
    longer, zero = Settings(block_interval_us=5_000_000), Settings(block_interval_us=0)
    sent = settings_to_send(scenario(block_interval="100ms"), [longer], zero, [])
    assert (sent.request_timeout_us, sent.view_change_timeout_us) == (2_000_000, 2_000_000)


@pytest.mark.parametrize(
    ("consensus", "interval", "seconds"),
    [
        ({}, "5s", 10),
        ({"block_interval": "5s"}, "100ms", 2),
        ({"block_interval": "5s", "request_timeout": "10s"}, "100ms", 10),
        ({"block_interval": "5s", "request_timeout": "17s"}, "100ms", 17),
    ],
)
def test_loaded_scenario_follows_a_new_interval_as_its_file_does(consensus, interval, seconds):
    document = {"schema": 6, "name": "t", "duration": "1m", "validators": 4, "consensus": consensus}
    override = {"consensus.block_interval": interval}
    changed = chainsim.load(chainsim.load(document), override).consensus
    assert changed.request_timeout == seconds * 1_000_000
    from_file = chainsim.load(document, override).consensus
    assert changed.view_change_timeout == from_file.view_change_timeout
