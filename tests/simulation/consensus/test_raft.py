"""The built-in Raft in whole runs, and what is refused under it."""

from pathlib import Path

import pytest

import chainsim
from chainsim.explore.exhaust.bound import NotExplorable, bound_of
from chainsim.explore.generate.model import model_of
from chainsim.explore.sweep.outcome import run_scenario
from chainsim.explore.sweep.strategies import drawn
from chainsim.processes.deployed.deploy import deploy
from chainsim.processes.deployed.folder import Unusable
from chainsim.runs.build import build
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Skipped
from scenarios.loader import load, load_text
from scenarios.schema import Scenario
from tests.properties.generated import run

RAFT = ("consensus.protocol=raft", "consensus.signatures=fast")
QUIET = """
schema = 6
name = "quiet"
calendar.day = "20s"
duration = "5m"
validators = 3
[network]
latency = { kind = "constant", value = "10ms" }
jitter = 0.0
[[workload]]
kind = "transfers"
arrivals = "even"
rate = "30/h"
start = "1s"
stop = "4m"
"""


def quiet(*settings: str) -> Scenario:
    return load_text(QUIET, overrides=(*RAFT, *settings))


@pytest.mark.slow
def test_quick_meets_its_expectations_under_raft() -> None:
    result = build(load("quick", RAFT), memoise=True).run()
    assert [it.name for it in (*result.checks, *result.expectations) if not it.ok] == []


@pytest.mark.slow
def test_raft_passes_all_checks_including_liveness_under_random_faults() -> None:
    base = load("explore-base", RAFT)
    for seed in range(3):
        outcome = run_scenario(drawn(base, "swarm", model_of(base), seed))
        assert (outcome.found, outcome.undecided) == ((), False), seed


def test_single_validator_decides_alone() -> None:
    assert build(quiet("validators=1")).run().metrics["transactions_final"] == 2


@pytest.mark.slow
def test_rule_03_raft_request_latency_includes_two_fsyncs() -> None:
    load = ("duration=60s", "workload[0].rate=1/s", "workload[0].start=5s", "workload[0].stop=15s")
    fast, slow = (build(quiet(*load, f"disk.fsync={ms}ms")).run().metrics for ms in (1, 101))
    assert 200_000 < slow["finality_p50"] - fast["finality_p50"] < 330_000


@pytest.mark.slow
def test_rule_14_leader_with_a_stalled_disk_goes_on_deciding_through_its_followers() -> None:
    fault = 'faults=[{kind="slow-fsync", node="v0", factor=2000.0, at="2s", for="5s"}]'
    load = ("duration=60s", "workload[0].rate=1/s", "workload[0].stop=6s")
    result = build(quiet(*load, fault)).run()
    assert (result.ok, result.metrics["view"]) == (True, 1)
    assert result.metrics["finality_max"] < 100_000


@pytest.mark.slow
def test_rule_14_entry_that_the_leader_sent_and_then_lost_was_not_committed() -> None:
    """Only v1 stores entry 2. v0 loses its copy in a crash, and goes on with v2 alone."""
    faults = """faults=[
        {kind="slow-fsync", node="v0", factor=2000.0, at="1s", for="2s"},
        {kind="isolate", node="v2", at="1s", until="2.5s"},
        {kind="isolate", node="v1", at="2.5s", until="12s"},
        {kind="crash", node="v0", at="2.5s", for="1s"}]"""
    load = ("duration=60s", "workload[0].rate=1/s", "workload[0].start=2s", "workload[0].stop=3s")
    result = build(quiet(*load, faults)).run()
    assert [check.name for check in result.checks if not check.ok] == []
    assert result.chain[1].batch.requests == ()


@pytest.mark.slow
def test_idle_time_is_skipped_while_a_validator_is_cut_off_and_finality_stays_equal() -> None:
    fault = 'faults=[{kind="isolate", node="v0", at="10s", for="220s"}]'
    recorder, skips = Recorder(), []
    recorder.subscribe(Skipped, skips.append)
    skipping = build(quiet(fault), recorder).run().metrics
    simulated = build(quiet(fault, "skip_idle=false")).run().metrics
    assert any(10_000_000 < skip.at_us < 230_000_000 for skip in skips)
    for name in ("finality_p50", "finality_max", "height", "view"):
        assert skipping[name] == simulated[name]


@pytest.mark.slow
def test_validator_removal_under_raft_adds_a_note_instead_of_a_violation() -> None:
    settings = (*RAFT, "workload[0].stop=14s", "duration=26s")
    result = build(load("revoked-validator-leaves", settings), memoise=True).run()
    chain = next(check for check in result.checks if check.name == "chain-integrity")
    assert chain.ok
    assert "this protocol has a fixed set" in chain.notes[0]


@pytest.mark.slow
def test_costs_say_that_the_disk_figure_assumes_pruning() -> None:
    costs = chainsim.costs(quiet("duration=5s", "workload[0].rate=2/s", "workload[0].stop=3s"))
    assert "assumes PBFT's pruning" in dict(costs.assumptions)["disk"]


def test_deployment_is_refused_before_anything_is_written(tmp_path: Path) -> None:
    with pytest.raises(Unusable, match="can't be deployed"):
        deploy(quiet(), tmp_path, (), 7000)
    assert list(tmp_path.iterdir()) == []


def test_model_checker_refuses_raft() -> None:
    with pytest.raises(NotExplorable, match='their subclasses can be explored, not "raft"'):
        bound_of(quiet(), views=1, timeouts=1, requests=1, plain=False, symmetry=True)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fault", "elections"),
    [
        ('kind = "crash", node = "primary"', 1),
        ('kind = "crash", node = "primary", for = "10ms"', 1),
        ('kind = "isolate", node = "primary"', 1),
        ('kind = "isolate", nodes = ["v1", "v2"], for = "5s"', 1),
        ('kind = "crash", node = "v2"', 0),
        ('kind = "isolate", nodes = ["v1", "v2"]', 0),
    ],
)
def test_a_run_ends_after_the_election_that_its_last_fault_causes(fault, elections) -> None:
    idle = '{ kind = "mangle", sequence = 999, drop = true, at = "15s", for = "1ms" }'
    short = "duration=20s", "workload[0].rate=5/s", "workload[0].stop=2s"
    plain, prolonged = (
        run(quiet(*short, f'faults=[{{ {fault}, at = "3s" }}, {more}]')).figures
        for more in ("", idle)
    )
    assert plain["height"] == prolonged["height"]
    assert plain["view_changes"] == prolonged["view_changes"] == str(elections)
