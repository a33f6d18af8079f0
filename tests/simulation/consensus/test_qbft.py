"""Behaviour specific to QBFT, in complete runs."""

from __future__ import annotations

import pytest

from chainsim.testing import CheckFailed, Cluster, cluster
from consensus.qbft import rounds
from tests.simulation.runs import Run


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
    run = Run(fault, n=n, settings=("consensus.protocol=qbft",))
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
