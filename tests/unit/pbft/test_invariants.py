"""Each invariant of a PBFT replica reports the corrupt state or the missed step that it covers."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from consensus.common.ballot import Ballot
from consensus.common.invariants import invalid
from consensus.messages import Batch, Checkpoint, Commit, Message, Prepare, PrePrepare
from consensus.pbft.invariants import violations
from consensus.pbft.view_entrance import PendingNewView
from tests.unit.pbft.bench import CHAIN, Bench, Host
from tests.unit.pbft.view_messages import new_view, view_change


def broken(host: Host) -> list[str]:
    return list(violations(host.replica.core, host.timers))


def backup_without(lost: type[Message]) -> tuple[Host, list[Message]]:
    """A healthy backup that lost all messages of one type for block 1, and those messages."""
    bench, messages = Bench(4, checkpoint_interval=1), []

    def rule(_from: str, to: str, message: Message) -> bool:
        is_lost = to == "r1" and isinstance(message, lost)
        if is_lost:
            messages.append(message)
        return not is_lost

    bench.rule = rule
    bench.submit(1)
    bench.settle()
    assert broken(bench["r1"]) == []
    return bench["r1"], messages


def ballot_of(host: Host, kind: type[Message]) -> Ballot:
    slot = host.replica.core.slots[1]
    return slot.prepares if kind is Prepare else slot.commits


@pytest.mark.parametrize(
    ("kind", "text"),
    [
        (Prepare, "has enough PREPAREs for slot 1 in view 0, which is not prepared (rule 4)"),
        (Commit, "has a quorum of COMMITs for slot 1 in view 0, which is not committed (rule 5)"),
    ],
)
def test_quorum_of_votes_without_the_next_step_is_reported(kind: type, text: str) -> None:
    host, votes = backup_without(kind)
    for each in votes:
        ballot_of(host, kind).take(each, host.replica.core)
    assert broken(host) == [text]
    assert "makes nothing of them" in host.replica.waits_for()


@pytest.mark.parametrize(
    ("kind", "text"),
    [
        (Prepare, "accepted slot 1 in view 0 without a PREPARE (rule 3)"),
        (Commit, "prepared slot 1 in view 0 without a COMMIT (rule 4)"),
    ],
)
def test_missing_own_vote_is_reported(kind: type, text: str) -> None:
    host, _ = backup_without(kind)
    ballot_of(host, kind).votes.clear()
    assert broken(host) == [text]


def test_decided_block_that_is_not_executed_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    host, commits = backup_without(Commit)
    monkeypatch.setattr(host.replica.core, "deliver", lambda _order: None)
    for commit in commits:
        host.receive(commit)
    assert broken(host) == ["has decided the next slot 1 in view 0, and not executed it (rule 6)"]
    assert host.replica.waits_for().startswith("block 1 to be executed, which is decided here")


def test_missing_own_checkpoint_is_reported() -> None:
    host, _ = backup_without(Checkpoint)
    host.replica.core.checkpoints.own.clear()
    assert broken(host) == ["executed block 1 and signed no CHECKPOINT for it"]


def test_quorum_of_checkpoints_that_is_not_stable_is_reported() -> None:
    host, votes = backup_without(Checkpoint)
    host.replica.core.checkpoints._votes[1].update({each.sender: each for each in votes})
    assert broken(host) == ["has a quorum of CHECKPOINTs for 1, which is not stable"]


def test_buffered_vote_that_is_due_is_reported() -> None:
    host, votes = backup_without(Prepare)
    host.replica.core.normal.future.add(votes[0])
    assert broken(host) == ["still buffers a PREPARE of its view and window (rule 12)"]


def test_pending_new_view_of_a_view_that_was_entered_is_reported() -> None:
    bench = Bench(4)
    voters = [view_change(bench, name) for name in ("r0", "r1", "r3")]
    host, started = bench["r2"], new_view(bench, voters)
    for message in (*voters, started):
        host.receive(message)
    assert broken(host) == []
    host.replica.core.entrance.entries["r1"] = PendingNewView(started)
    assert broken(host) == ["still examines the NEW-VIEW of the past view 1 (rule 12)"]


def test_primary_that_does_not_propose_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    bench = Bench(4)
    monkeypatch.setattr(bench["r0"].replica.core.proposer, "propose_soon", lambda: None)
    bench.submit(1)
    assert broken(bench["r0"]) == [
        "is the primary with work and a free slot, and doesn't propose (rule 7)"
    ]


def test_primary_that_does_not_start_its_view_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    bench = Bench(4)
    monkeypatch.setattr(bench["r1"].replica.core.views, "_make_new_view", lambda: None)
    for name in ("r2", "r3"):
        bench["r1"].receive(view_change(bench, name))
    assert broken(bench["r1"]) == [
        "has a quorum for its own view 1, and sent no NEW-VIEW (rule 14)"
    ]


def test_accepted_proposal_with_an_invalid_batch_is_reported() -> None:
    bench = Bench(4, block_max_txs=1)
    request = bench.request(1)

    def defects(batch: Batch, digest: bytes = b"") -> list[str]:
        proposal = PrePrepare(CHAIN, 0, "r0", 0, 1, digest or batch.digest, batch=batch)
        texts = invalid(bench["r1"].replica.core, proposal)
        return [text.removeprefix("accepted a proposal for height 1 ") for text in texts]

    assert defects(Batch(0, (request,))) == []
    assert defects(Batch(0, (request,)), b"x" * 32) == ["without the batch of its digest"]
    assert defects(Batch(0, (request, bench.request(2)))) == ["with too many requests"]
    assert defects(Batch(0, (replace(request, number=2),))) == ["with a forged request"]
