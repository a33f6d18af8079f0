"""The shipped state transfer scenarios (rule 22), with and without mutants."""

import pytest

from chainsim.explore.mutants import Planted, planted
from chainsim.results.figures.run_result import RunResult
from chainsim.runs.build import build
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed, Installed, Reached, Record
from scenarios.loader import load
from tools.acceptance.catch_up import Point, measure

pytestmark = pytest.mark.slow

LAG = "checkpoint-lag-state-transfer"
FORGED = "state-transfer-source-lies"


def play(name: str) -> tuple[RunResult, list[Record]]:
    records: list[Record] = []
    recorder = Recorder()
    for kind in (Reached, Executed, Installed):
        recorder.subscribe(kind, records.append)
    scenario = load(name, ["consensus.signatures=fast"])
    return build(scenario, recorder, memoise=True).run(), records


@pytest.mark.runs_shipped("checkpoint-lag-state-transfer")
def test_rule_22_a_lagging_validator_installs_a_state_instead_of_pruned_blocks() -> None:
    result, records = play(LAG)
    assert result.exit_code == 0
    jumped = [r for r in records if isinstance(r, Installed) and r.node == "v3" and not r.replayed]
    assert jumped
    executed = {r.sequence for r in records if isinstance(r, Executed) and r.node == "v3"}
    assert result.height - len(executed) > 100  # of the blocks between it executed none
    at = {r.sequence: r.state_root for r in records if isinstance(r, Executed) and r.node == "v0"}
    assert all(r.state_root == at[r.sequence] for r in jumped)


@pytest.mark.runs_shipped("state-transfer-source-lies")
def test_rule_22_forged_state_pieces_are_refused_and_the_transfer_completes() -> None:
    result, records = play(FORGED)
    assert result.exit_code == 0
    refused = [r for r in records if isinstance(r, Reached) and r.event == "state-piece-refused"]
    assert {(r.node, r.cause.split()[0]) for r in refused} == {("v3", "v2")}


@pytest.mark.acceptance
@pytest.mark.parametrize(("number", "name"), [(24, LAG), (27, FORGED)])
def test_rule_22_state_transfer_mutants_violate_safety(number: int, name: str) -> None:
    """Several seeds are tried, because the seed decides which piece the Byzantine node serves."""
    broken = set()
    for seed in range(1, 7):
        with planted(Planted("tests.mutants", number)):
            scenario = load(name, ["consensus.signatures=fast"], seed)
            result = build(scenario, Recorder()).run()
        if result.exit_code == 3:
            broken |= {check.name for check in result.checks if not check.ok}
            break
    assert broken & {"agreement", "equal-state-roots", "chain-integrity"}


def test_rule_22_a_transfer_longer_than_the_rejoin_bound_ends_under_load_without_an_alarm() -> None:
    point = Point("qbft", "validator", accounts=300, rate=5, round_trip_ms=100, load_s=9, away_s=11)
    narrow = "consensus.limits.pieces_per_source=1", "consensus.limits.piece_bytes=1"
    quick = (
        "consensus.status_interval=250ms",
        "consensus.checkpoint_interval=1",
        "consensus.window=2",
    )
    took_s, findings = measure(point, (*narrow, *quick))
    assert took_s is not None
    assert took_s > 4.5  # the bound is 12 status intervals and 12 steps
    assert not findings
