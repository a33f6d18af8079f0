"""Rule 15: what proves misbehaviour, and what an honest validator may sign."""

import pytest
from msgspec.structs import replace

from consensus.accountability.evidence import Verdict, public_rules, verify
from consensus.accountability.forensics import Log, investigate_forks
from consensus.messages import Message
from consensus.misbehaviour import Misbehaviour
from consensus.qbft.declaration import QBFT
from consensus.qbft.evidence import KINDS
from consensus.qbft.messages import Commit, Prepare, Seals
from tests.unit.pbft.bench import CHAIN
from tests.unit.qbft.bench import Bench


@pytest.fixture
def bench() -> Bench:
    return Bench(4)


def judged(bench: Bench, kind: str, first: Message, second: Message) -> Verdict:
    rules = public_rules(CHAIN, bench.committee, None, 10, bench.verifier, KINDS)
    return verify(Misbehaviour(kind, first.sender, first, second), rules)


def test_rule_15_a_round_change_that_omits_a_block_its_sender_committed_proves_misbehaviour(
    bench: Bench,
) -> None:
    block, other = bench.block(1), bench.block(2)
    sealed = bench.vote(Commit, "r0", block, 1)
    hiding = [
        bench.change("r0", 2),
        bench.change("r0", 2, block, 0).header,
        bench.change("r0", 3, other, 1).header,
    ]
    for change in hiding:
        assert judged(bench, "forgotten-commit", sealed, change).holds
    allowed = [
        bench.change("r0", 1),  # before it sealed
        bench.change("r0", 2, block, 1).header,
        bench.change("r0", 3, other, 2).header,  # prepared in a later round
        bench.change("r1", 2),
        bench.change("r0", 2, block, 0),  # more than what is signed
    ]
    for change in allowed:
        assert not judged(bench, "forgotten-commit", sealed, change).holds


def test_rule_15_commit_and_prepare_for_different_blocks_in_one_round_prove_misbehaviour(
    bench: Bench,
) -> None:
    block, other = bench.block(1), bench.block(2)
    sealed = bench.vote(Commit, "r0", block)
    assert judged(bench, "contradicted-commit", sealed, bench.vote(Prepare, "r0", other)).holds
    for vote in (
        bench.vote(Prepare, "r0", block),
        bench.vote(Prepare, "r0", other, 1),
        bench.vote(Commit, "r0", other),
    ):
        assert not judged(bench, "contradicted-commit", sealed, vote).holds


def test_rule_15_forgotten_commit_needs_a_commit_and_valid_signatures(bench: Bench) -> None:
    block, change = bench.block(1), bench.change("r0", 1)
    sealed = bench.vote(Commit, "r0", block)
    assert judged(bench, "forgotten-commit", sealed, change).holds
    assert not judged(bench, "forgotten-commit", bench.vote(Prepare, "r0", block), change).holds
    assert not judged(bench, "forgotten-commit", sealed, replace(change, view=2)).holds


def test_rule_15_fork_convicts_those_that_committed_one_block_and_prepared_another(
    bench: Bench,
) -> None:
    block, other = bench.block(1), bench.block(2)
    first, second = ("r0", "r1", "r2"), ("r1", "r2", "r3")
    decisions = tuple(
        Seals(0, view, 1, batch.digest, tuple(bench.vote(Commit, id_, batch, view) for id_ in ids))
        for view, batch, ids in ((0, block, first), (2, other, second))
    )
    proposals = (
        bench.proposal(block, 1),
        bench.proposal(other, 2, prepares=bench.prepares(other, second)),
    )
    rules = public_rules(CHAIN, bench.committee, None, 10, bench.verifier, KINDS)
    log = Log(node="r3", decisions=decisions, records=proposals)
    findings = investigate_forks([log], lambda _epoch: rules, QBFT.forensics)
    assert findings.culprits == ("r1", "r2")
    assert {proof.kind for proof in findings.proofs} == {"contradicted-commit"}


def test_rule_15_proposal_of_a_later_round_is_recalled_until_the_next_decision(
    bench: Bench,
) -> None:
    bench.crash("r0")
    bench.submit(1)
    bench.run_for(3_000_000)
    milestone = (bench["r3"].replica, "pre-prepare-accepted", 1, 1)
    assert QBFT.forensics.recall(*milestone).digest == bench["r3"].history[0]
    bench.decide(2)
    assert QBFT.forensics.recall(*milestone) is None
