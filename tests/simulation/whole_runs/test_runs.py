"""Complete runs: determinism, exact message counts, and detection of broken protocols."""

from collections.abc import Callable
from typing import Any

import msgspec
import pytest

from chainsim.results.figures.run_result import RunResult
from chainsim.runs.build import build
from chainsim.testing import Cluster
from consensus.common.ballot import Ballot
from consensus.messages import ViewChange
from consensus.outcomes import Reason
from consensus.pbft import view_change
from scenarios.loader import load
from tests.cases import sized

pytestmark = pytest.mark.slow

Make = Callable[..., Cluster]


@pytest.mark.parametrize(("n", "per_decision"), [(4, 24), (7, 84), *sized([], [(10, 180)])])
def test_fault_free_message_counts_match_the_pbft_formulas(
    cluster: Make, n: int, per_decision: int
) -> None:
    latency = 'network.latency={ kind = "constant", value = "1ms" }'
    c = cluster(n, settings=[latency, "consensus.checkpoint_interval=10", "consensus.window=20"])
    words = [f"word {number}" for number in range(20)]
    for word in words:
        c.submit(word)
        c.settle()
    height = c.check().height
    assert height == len(words) == len(c.final)
    sent = c.sent
    assert sent["pre-prepare"] == height * (n - 1)
    assert sent["prepare"] == height * (n - 1) ** 2
    assert sent["commit"] == height * n * (n - 1)
    assert sent["pre-prepare"] + sent["prepare"] + sent["commit"] == height * per_decision
    assert sent["checkpoint"] == (height // 10) * n * (n - 1)
    assert sent["reply"] == len(words) * n
    assert sent["request"] == len(words)
    assert not {"view-change", "new-view", "fetch-batch", "certified-batch"} & set(sent)


@pytest.mark.acceptance
def test_sovereign_day_has_the_same_digest_with_and_without_memoisation() -> None:
    scenario = load("sovereign-day", ["consensus.signatures=fast"])
    plain, memoised = build(scenario).run(), build(scenario, memoise=True).run()
    assert plain.exit_code == 0, _complaints(plain)
    assert plain.digest == memoised.digest


def test_another_seed_has_another_digest() -> None:
    assert len({build(load("explore-base", seed=seed)).run().digest for seed in (1, 2)}) == 2


def _complaints(result: RunResult) -> list[Any]:
    checks = [(c.name, c.detail) for c in result.checks if not c.ok]
    return checks + [(e.name, e.wanted, e.got) for e in result.expectations if not e.ok]


def split(c: Cluster) -> set[str]:
    """Split the cluster in half, then crash the primary; return the failed checks."""
    halves = ("r0", "r1", "dealer-a", "dealer-b"), ("r2", "r3", "dealer-c", "dealer-d")
    c.partition(*halves, at="1s", for_="10s")
    c.fault("crash", node="primary", at="13s", for_="3s")
    for number in range(140):
        c.submit(f"word {number}", client=f"dealer-{'abcd'[number % 4]}")
        c.run_for("100ms")
    c.run_for("15s")
    return {check.name for check in c.result().checks if not check.ok}


@pytest.mark.acceptance
def test_the_correct_protocol_survives_an_even_partition(cluster: Make) -> None:
    assert split(cluster(n=4)) == set()


@pytest.mark.acceptance
def test_a_quorum_one_too_small_violates_agreement_under_a_partition(
    cluster: Make, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(
        "consensus.types.quorum_size", lambda n, *_: (n + (n - 1) // 3 + 2) // 2 - 1
    )
    assert "agreement" in split(cluster(n=4))


@pytest.mark.acceptance
def test_counting_duplicate_votes_violates_chain_integrity(
    cluster: Make, monkeypatch: pytest.MonkeyPatch
) -> None:

    def take(ballot: Ballot[Any], vote: Any, core: Any) -> Reason:
        ballot.votes[100 + len(ballot.votes)] = vote
        return Reason.ACCEPTED

    monkeypatch.setattr(Ballot, "take", take)
    assert "chain-integrity" in split(cluster(n=4, settings=["network.duplicate=0.6"]))


def lone_decision(c: Cluster) -> set[str]:
    """Let only r0 decide "a", then isolate it; return the failed checks."""
    lost = c.drop("commit", to=("r1", "r2", "r3"))
    c.submit("a")
    c.run_until("committed", node="r0")
    c.isolate("r0")
    lost.heal()
    c.submit("b")
    c.run_for("10s")
    c.heal()
    c.run_for("10s")
    return {check.name for check in c.result().checks if not check.ok}


@pytest.mark.seeds(3)
def test_a_batch_decided_by_one_validator_survives_the_view_change(cluster: Make) -> None:
    c = cluster(n=4)
    assert lone_decision(c) == set()
    assert {c.history(node) for node in c.nodes} == {("a", "b")}


def test_view_changes_without_prepared_certificates_fail_the_remembered_commits_check(
    cluster: Make, monkeypatch: pytest.MonkeyPatch
) -> None:
    def without_p(*fields: Any) -> ViewChange:
        return msgspec.structs.replace(ViewChange(*fields), prepared=())

    monkeypatch.setattr(view_change, "ViewChange", without_p)
    # STATUS brings everybody the lost COMMITs; a NEW-VIEW that forgets "a" then contradicts what
    # all of them executed, and they stop rather than fork (rule 33). That VIEW-CHANGEs leave out
    # what their senders committed to is seen at once.
    c = cluster(n=4)
    assert lone_decision(c) == {"liveness", "participation", "remembered-commits", "specification"}
    assert "halted" in c.transcript()
