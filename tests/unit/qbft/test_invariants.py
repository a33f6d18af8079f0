"""Each invariant of a QBFT replica reports the corrupt state or the missed step that it covers."""

import pytest
from msgspec.structs import replace

from consensus.common.ballot import Ballot
from consensus.qbft.invariants import violations
from consensus.qbft.messages import Commit, Prepare
from tests.unit.pbft.bench import Host
from tests.unit.qbft.bench import Bench

PEERS = ("r0", "r2")


@pytest.fixture
def bench() -> Bench:
    return Bench(4)


def broken(host: Host) -> list[str]:
    return list(violations(host.replica.core, host.timers))


def awaiting(bench: Bench, kind: type) -> tuple[Host, Ballot]:
    """A healthy replica that has only its own vote of this type, and the ballot with that vote."""
    host, block = bench["r3"], bench.block(1)
    for message in (bench.proposal(block), *bench.prepares(block, PEERS if kind is Commit else ())):
        host.receive(message)
    assert broken(host) == []
    return host, host.replica.core.agreement.current.ballot(bench.vote(kind, "r3", block))


@pytest.mark.parametrize(
    ("kind", "text"),
    [
        (Prepare, "has a quorum of PREPAREs for a block that is not prepared (rule 5)"),
        (Commit, "has a quorum of seals in round 0, and has not decided (rule 6)"),
    ],
)
def test_quorum_of_votes_without_the_next_step_is_reported(
    bench: Bench, kind: type, text: str
) -> None:
    host, ballot = awaiting(bench, kind)
    for name in PEERS:
        ballot.take(bench.vote(kind, name, bench.block(1)), host.replica.core)
    assert set(broken(host)) == {text}


@pytest.mark.parametrize(
    ("kind", "text"),
    [
        (Prepare, "accepted a proposal without a PREPARE (rule 5)"),
        (Commit, "prepared a block without a COMMIT (rule 5)"),
    ],
)
def test_missing_own_vote_is_reported(bench: Bench, kind: type, text: str) -> None:
    host, ballot = awaiting(bench, kind)
    ballot.votes.clear()
    assert broken(host) == [text]


def test_dropped_commits_of_the_prepared_round_are_reported(bench: Bench) -> None:
    host, _ = awaiting(bench, Commit)
    for name in PEERS:
        host.receive(bench.change(name, 1))
    del host.replica.core.agreement.current.commits[0]
    assert broken(host) == ["no longer counts the seals of round 0, in which it prepared (rule 6)"]


def test_votes_of_another_round_than_the_replicas_are_reported(bench: Bench) -> None:
    bench["r3"].replica.core.agreement.current.view = 1
    assert broken(bench["r3"]) == ["holds the votes of round 1 at height 1"]


def test_buffered_vote_that_is_due_is_reported(bench: Bench) -> None:
    bench["r3"].replica.core.agreement.early.kept.add(bench.vote(Prepare, "r0", bench.block(1)))
    assert broken(bench["r3"]) == ["buffers a PREPARE for height 1 (rule 14)"]


def test_round_change_that_was_not_joined_is_reported(bench: Bench) -> None:
    changes = bench["r3"].replica.core.agreement.current.changes
    changes.update({name: bench.change(name, 1) for name in PEERS})
    assert broken(bench["r3"]) == ["has not joined 2 others that ask for a later round (rule 11)"]


def test_proposer_that_does_not_propose_is_reported(
    bench: Bench, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(bench["r0"].replica.core, "propose_soon", lambda: None)
    bench.submit(1)
    assert broken(bench["r0"]) == [
        "may propose in round 0, has work, and doesn't propose (rules 3 and 9)"
    ]


def test_prepared_certificate_without_its_block_is_reported(bench: Bench) -> None:
    host, _ = awaiting(bench, Commit)
    height = host.replica.core.agreement.current
    height.prepared = replace(height.prepared, proposal=height.prepared.proposal.header)
    assert broken(host) == ["has lost the block that it prepared at height 1 (rule 8)"]
