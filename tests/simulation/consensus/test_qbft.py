"""Behaviour specific to QBFT, in complete runs."""

import pytest

from chainsim.testing import CheckFailed, Cluster, cluster
from consensus.causes import Cause
from consensus.qbft import rounds
from tests.simulation.attacks.byzantine_cases import BRIEF
from tests.simulation.runs import Run

pytestmark = pytest.mark.slow


def test_a_silent_proposer_costs_a_round_at_each_of_its_turns() -> None:
    c = cluster(protocol="qbft")
    c.byzantine("r1", "silent")
    for word in "abcdefgh":
        c.submit(word)
        c.run_for("5s")
    c.settle()
    c.check()
    assert c.history("r0") == tuple("abcdefgh")
    changes = [line for line in c.transcript().splitlines() if "view-change-started" in line]
    assert len(changes) >= 6


@pytest.mark.parametrize(
    "behaviour",
    [
        "equivocate",
        "withhold",
        "delay-proposals",
        "stale-replay",
        "future-flood",
        "random-mutation",
        "twins",
        "collude",
    ],
)
def test_qbft_tolerates_f_byzantine_validators(behaviour: str) -> None:
    n, nodes = (7, ["v0", "v2"]) if behaviour == "collude" else (4, ["v0"])
    fault = f'[[faults]]\nkind = "byzantine"\nnodes = {nodes}\nbehaviour = "{behaviour}"\n'
    run = Run(fault, n=n, settings=("consensus.protocol=qbft", *BRIEF))
    assert run.result.exit_code == 0, run.why()
    assert set(run.proven()) <= set(nodes)


def test_rounds_without_a_decision_fail_the_liveness_check() -> None:
    c = cluster(protocol="qbft")
    c.drop("commit")
    c.submit("a")
    c.run_for("60s")
    try:
        c.check("liveness")
    except CheckFailed:
        return
    raise AssertionError("nothing is decided, and nobody says so")


def test_a_round_change_that_omits_a_prepared_block_fails_the_remembered_commits_check(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    _without_commits().check("remembered-commits")
    monkeypatch.setattr(rounds, "replace", lambda unprepared, **_: unprepared)
    with pytest.raises(CheckFailed, match="sent a COMMIT in round 0, but its ROUND-CHANGE"):
        _without_commits().check("remembered-commits")


def _without_commits() -> Cluster:
    c = cluster(protocol="qbft")
    c.drop("commit")
    c.submit("a")
    c.run_for("5s")
    return c


def _removal_with_v1_down() -> Run:
    faults = """
[[faults]]
kind = "crash"
node = "v1"
at = "0s"

[[faults]]
kind = "remove-validator"
node = "v6"
at = "4s"
"""
    return Run(faults, n=7, settings=("consensus.protocol=qbft", "workload[0].rate=5/s"))


def test_a_validator_that_is_down_costs_no_time_out_while_the_epoch_ends() -> None:
    run = _removal_with_v1_down()
    assert run.result.exit_code == 0, run.why()
    assert run.reached("epoch-entered", "v0")[0].at_us < 6_000_000
    causes = {it.cause for it in run.reached("view-change-started") if it.at_us > 4_700_000}
    assert Cause.ABSENT_PROPOSER in causes
    assert Cause.ROUND_TIMEOUT not in causes


@pytest.mark.parametrize(
    "is_skipped",
    [
        lambda it: it.core.view == 0 and it.core.leader in it.absent,
        lambda it: it.core.view == 0 and it.core.membership.must_fill,
    ],
    ids=["no change is pending", "the proposer is not absent"],
)
def test_skipping_any_other_round_fails_the_check_for_needless_view_changes(
    monkeypatch: pytest.MonkeyPatch, is_skipped
) -> None:
    monkeypatch.setattr(rounds.Rounds, "_is_skipped", property(is_skipped))
    run = _removal_with_v1_down()
    failed = [check.name for check in run.result.checks if not check.ok]
    assert failed == ["no-needless-view-change"]
