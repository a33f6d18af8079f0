"""Empty blocks that are decided without their votes give the results of simulating the votes."""

from functools import cache

import pytest
from msgspec.structs import replace

from chainsim.dashboard.model.live_run import LiveRun
from chainsim.runs.build import build
from chainsim.runs.legacy import RELEASES
from chainsim.simulation import empty_sample
from chainsim.testing import Cluster
from chainsim.trace.recorder import Recorder, read_trace
from chainsim.trace.records import Agreed, Executed
from scenarios.faults.process import Crash
from scenarios.loader import load_text
from scenarios.schema import Scenario

pytestmark = pytest.mark.slow

SECOND = 1_000_000
SCENARIO = """
schema = 6
name = "empty-blocks"
calendar.day = "20s"
duration = "1h"
ends_with_work = true
validators = 4
cities = ["islamabad", "karachi", "dubai"]
genesis.include = "cash"
consensus.protocol = "besu"
consensus.signatures = "fast"
consensus.checkpoint_interval = 4
workload = [
  { kind = "transfers", arrivals = "even", rate = "2/s", start = "15010ms", stop = "16s" },
  { kind = "transfers", arrivals = "even", rate = "2/s", start = "45700ms", stop = "47s" },
]
"""
PAYMENT = """workload = [
  { kind = "transfers", arrivals = "even", rate = "1/s", start = "15010ms", stop = "16s" },
]"""


@pytest.fixture(autouse=True)
def _sample_at_once(monkeypatch) -> None:
    monkeypatch.setattr(empty_sample, "SAMPLES_BEFORE", 0)


@cache
def scenario(line: str = "") -> Scenario:
    return load_text(SCENARIO + line)


def observed(of: Scenario, **options):
    """Run a scenario. Return its result, its blocks, and the heights without simulated votes."""
    recorder, blocks, agreed = Recorder(), {}, []
    recorder.subscribe(Executed, lambda it: blocks.setdefault(it.sequence, it.block))
    recorder.subscribe(Agreed, lambda it: agreed.append(it.sequence))
    return build(of, recorder, memoise=True, **options).run(), list(blocks.values()), agreed


def test_a_short_idle_chain_has_the_blocks_of_a_full_simulation() -> None:
    short = load_text(SCENARIO.partition("workload")[0] + PAYMENT)
    fast, blocks, agreed = observed(short)
    _, all_blocks, none = observed(replace(short, skip_idle=False))
    assert fast.ok
    assert len(agreed) > 3
    assert not none
    assert blocks[-1].batch.requests
    assert [it.batch for it in blocks] == [it.batch for it in all_blocks]


@pytest.mark.parametrize(
    ("line", "drift_us"),
    [
        ("", 0),
        # The quorum fails in the middle of a round, so that block must not be decided.
        ('faults = [{ kind = "crash", nodes = ["v1", "v2"], at = "25015ms", for = "3s" }]', 0),
        # A third of the blocks need a second round, and the gaps vary afterwards.
        ('faults = [{ kind = "isolate", node = "v0", at = "20500ms", for = "12s" }]', 500),
    ],
)
def test_chain_rounds_and_finality_equal_those_of_a_full_simulation(line, drift_us) -> None:
    fast, blocks, agreed = observed(scenario(line))
    slow, all_blocks, none = observed(replace(scenario(line), skip_idle=False))
    assert len(agreed) > 10
    assert not none
    assert fast.ok
    for block, other in zip(blocks, all_blocks, strict=True):
        assert block.certificate.view == other.certificate.view
        assert replace(block.batch, time_us=other.batch.time_us) == other.batch
        assert abs(block.batch.time_us - other.batch.time_us) <= drift_us
    finals_us = [[row.final_us for row in it.measures.tables.requests.rows] for it in (fast, slow)]
    assert finals_us[0] == pytest.approx(finals_us[1], abs=drift_us)
    for kind in ("proposal", "prepare", "commit", "checkpoint"):
        assert fast.messages.sent[kind] == pytest.approx(slow.messages.sent[kind], rel=0.12)
    (votes,) = (check for check in fast.checks if check.name == "true-votes")
    assert f"those for {len(agreed):,} empty blocks were not simulated" in votes.detail


@pytest.mark.parametrize(
    "line",
    [
        'faults = [{ kind = "link", to = "v1", latency = "5ms", at = "0s" }]',
        'faults = [{ kind = "crash", node = "v1", when = { event = "executed", count = 500 } }]',
        'observers = [{ id = "watch" }]',
        "network.loss = 0.001",  # until the run is long
        'network.latency = { kind = "constant", value = "200ms" }',  # rounds end close to time-out
    ],
)
def test_votes_are_simulated_unless_the_network_is_calm(line: str) -> None:
    recorder, agreed = Recorder(), []
    recorder.subscribe(Agreed, agreed.append)
    build(scenario(line), recorder, memoise=True).world.run(14 * SECOND)
    assert not agreed


def test_a_validator_that_remembers_its_votes_still_does_after_a_restart() -> None:
    crash = 'faults = [{ kind = "crash", node = "v1", at = "10500ms", for = "1s" }]'
    result, _, agreed = observed(scenario(f"consensus.qbft.remember_round = true\n{crash}"))
    assert 10 in agreed
    assert result.ok


def test_the_gaps_between_rare_empty_blocks_are_skipped_as_idle_time_instead() -> None:
    rare = scenario('consensus.qbft.empty_block_interval = "200s"')
    late = replace(rare.workload[1], start=1500 * SECOND, stop=1501 * SECOND)
    simulation = build(replace(rare, workload=(late,)), memoise=True)
    skipper = simulation.world.skipper
    for block in range(1, 7):
        simulation.world.run(block * 200 * SECOND - SECOND)
        assert skipper.is_suspended
        while skipper.is_suspended:
            simulation.world.step()
            assert not skipper.empty_blocks.is_running


def test_the_replay_of_an_earlier_release_simulates_all_votes() -> None:
    assert not observed(scenario(), legacy=RELEASES["0.4.0"])[2]


def test_the_digest_depends_on_neither_the_trace_level_nor_pauses(tmp_path) -> None:
    whole, _, _ = observed(scenario())
    recorder = Recorder("messages", tmp_path / "trace")
    simulation = build(scenario(), recorder)
    for at_us in range(0, 45 * SECOND, 730_000):
        simulation.world.run(at_us, stop=simulation.settled)
    cut = simulation.run()
    recorder.close()
    assert (cut.digest, cut.messages) == (whole.digest, whole.messages)
    assert cut.resources == whole.resources
    times_us = [it.at_us for it in read_trace(tmp_path / "trace")]
    assert times_us == sorted(times_us)


@pytest.mark.parametrize("at_us", [30_020_000, 30_600_000])
def test_a_fault_injected_on_the_way_reproduces_from_the_saved_scenario(at_us: int) -> None:
    """The first time lies inside a round, and the second between two."""
    live = LiveRun(scenario(), Recorder)
    live.advance(at_us, 1 << 62)
    assert live.simulation.world.skipper.empty_blocks.is_running
    live.inject(Crash(nodes=("v0", "v1"), at=at_us + 1, for_=SECOND))
    live.advance(900 * SECOND, 1 << 62)
    assert live.leave().digest == observed(live.scenario)[0].digest


def test_a_test_cluster_sees_the_votes_of_every_round() -> None:
    cluster = Cluster(scenario())
    cluster.run_for("9500ms")
    cluster.run_until("prepared", within="1s")
    assert cluster.now_us // SECOND == 10


def test_a_test_cluster_that_skips_takes_a_byzantine_validator_inside_a_round() -> None:
    cluster = Cluster(replace(scenario(), skip_idle=True))
    cluster.run_for("10020ms")
    cluster.byzantine("v1", "silent")
    cluster.run_for("2s")
    assert cluster.reproduces()
