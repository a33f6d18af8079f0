"""Long runs skip idle time from their start on lossy links, and for a ``Node`` that allows it."""

import pytest

from chainsim.runs.build import build
from chainsim.testing import Cluster
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Lost, MessageMoved
from scenarios.loader import load_text
from tests.cases import sized
from tests.properties.relations import run
from tests.simulation.skipping.idle_nodes import ALARM_US

pytestmark = pytest.mark.slow

SECOND = 1_000_000
QUIET = """
schema = 6
name = "quiet"
calendar.day = "20s"
duration = "2h"
ends_with_work = true
validators = 4
consensus.signatures = "fast"
workload = [{ kind = "transfers", arrivals = "even", rate = "20/h", start = "10s", stop = "400s" }]
"""
CRASH = 'faults=[{kind="crash", node="v0", at="100s", for="150s"}]'
PAXOS = "consensus.protocol=chainsim.examples.paxos:Paxos"
HOTSTUFF = "consensus.protocol=chainsim.examples.hotstuff:Repaired"
NODES = "consensus.protocol=tests.simulation.skipping.idle_nodes"
MANY_PAYMENTS = "workload[0].stop=1h"
CASES = {
    "pbft": (f"validators={sized(10, 31)}", "network.loss=0.01"),
    "qbft": ("consensus.protocol=qbft", "network.loss=0.1", "network.transport=tcp"),
    "raft": ("consensus.protocol=raft", f"validators={sized(3, 7)}", "network.loss=0.01"),
    "copies": ("network.duplicate=0.1", "network.reorder=0.1"),
    "paxos": (PAXOS, "validators=5", CRASH),
    "hotstuff": (HOTSTUFF, CRASH, "network.loss=0.02"),
}


def scenario(*settings: str):
    return load_text(QUIET, overrides=settings)


@pytest.mark.parametrize("seed", range(sized(1, 5)))
@pytest.mark.parametrize("case", CASES)
def test_skipped_and_unskipped_runs_have_equal_verdicts_and_balances(case, seed) -> None:
    settings = *CASES[case], f"seed={seed}"
    fast, slow = run(scenario(*settings)), run(scenario(*settings, "skip_idle=false"))
    assert fast.skipped
    assert (fast.safe, fast.live) == (slow.safe, slow.live) == (True, True)
    assert fast.balances == slow.balances


@pytest.mark.parametrize(
    "setting", ["network.transport=tcp", *sized([], ["consensus.protocol=raft", PAXOS])]
)
def test_loss_delays_payments_between_skipped_periods(setting) -> None:
    clean = run(scenario(setting, MANY_PAYMENTS))
    lossy = run(scenario(setting, MANY_PAYMENTS, "network.loss=0.1"))
    assert lossy.skipped
    assert sum(lossy.finals_us) > sum(clean.finals_us) + SECOND // 2


def test_request_ends_a_pause_of_losses_before_it_is_sent() -> None:
    recorder, moves, losses = Recorder(), [], []
    recorder.subscribe(MessageMoved, moves.append)
    recorder.subscribe(Lost, losses.append)
    # The gaps are too short for a skip, whose end would also end the pause.
    given = scenario(
        "workload[0].rate=120/h", f"workload[0].stop={sized(15, 30)}m", "network.loss=20%"
    )
    simulation = build(given, recorder)
    simulation.run()
    assert simulation.world.network.transmission.spared > 0
    first_copies = [it.what for it in moves if it.type == "request" and it.at_us % SECOND < 50_000]
    assert first_copies.count("dropped") / first_copies.count("sent") > 0.13
    assert losses[-1].share_ppm == pytest.approx(200_000, rel=0.1)


@pytest.mark.parametrize(
    "settings", [(PAXOS, "duration=1h"), (f"{NODES}:Counting", "network.loss=0.1")]
)
def test_node_is_fully_simulated_in_a_short_run_or_with_undeclared_handlers(settings) -> None:
    world = build(scenario(*settings)).world
    world.run(100 * SECOND)
    assert world.network.skipped == world.network.transmission.spared == 0


@pytest.mark.parametrize(
    "setting", ["network.jitter=0", 'faults=[{kind="drift", node="v1", rate=1.05, at="1s"}]']
)
def test_skip_neither_delays_a_single_timer_nor_expires_a_restarted_one(setting) -> None:
    world = build(scenario(f"{NODES}:Watchful", setting)).world
    world.run(500 * SECOND)
    assert world.network.skipped > world.traffic()[0] // 2
    for host in world.validators:
        assert host.node.replica.node.expired_us == {"alarm": pytest.approx(ALARM_US, abs=10_000)}


def test_saved_test_that_ended_within_an_hour_skips_as_its_original_did() -> None:
    cluster = Cluster(scenario(PAXOS, "workload=[]"))
    cluster.run_for("60s")
    assert cluster.reproduces()
