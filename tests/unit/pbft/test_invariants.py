"""Each invariant of a PBFT replica reports the corrupt state or the missed step that it covers."""

import pytest
from msgspec.structs import replace

from consensus.common.ballot import Ballot
from consensus.common.self_checks.invariants import batch_defects
from consensus.messages import Batch, Checkpoint, Commit, Message, Prepare, PrePrepare, signed
from consensus.outcomes import Reason
from consensus.pbft.invariants import violations
from consensus.pbft.view_entrance import PendingNewView
from consensus.records import AcceptedRecord
from tests.unit.pbft.bench import CHAIN, Bench, Host
from tests.unit.pbft.view_messages import certificate, new_view, view_change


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


def view_with_a_batch(bench: Bench) -> tuple[PrePrepare, list[Message]]:
    """A proposal of view 0, and the messages of a view 1 that proposes it again in slot 2."""
    batch = Batch(0, (bench.request(1),))
    prepared = certificate(bench, batch, sequence=2)
    voters = [view_change(bench, name, prepared=(prepared,)) for name in ("r0", "r1", "r3")]
    return prepared.pre_prepare.with_batch(batch), [*voters, new_view(bench, voters)]


@pytest.mark.parametrize(
    ("skipped", "text"),
    [
        ("_enter", "has all it needs for view 1, and has not entered (rule 15)"),
        ("check_entries", "has all it needs for view 1, and has not entered (rule 15)"),
        ("on_new_view", "has dropped the valid NEW-VIEW of view 1 (rule 15)"),
        ("_form_flaw", "has dropped the valid NEW-VIEW of view 1 (rule 15)"),
        ("_reagree", "entered view 1 without its slot 1 (rule 15)"),
    ],
)
def test_valid_new_view_that_is_not_entered_is_reported(
    skipped: str, text: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    bench = Bench(4)
    host, (proposal, messages) = bench["r2"], view_with_a_batch(bench)
    monkeypatch.setattr(host.replica.core.entrance, skipped, lambda *_arguments: Reason.MALFORMED)
    monkeypatch.setattr(host.replica.core.timeouts, "give_up", lambda _cause: None)
    host.receive(proposal)
    bench.now_us += 1
    for message in messages:
        assert broken(host) == []
        host.receive(message)
    assert broken(host)[0] == text


def test_new_view_whose_batch_comes_late_in_the_old_view_may_wait_for_the_timer() -> None:
    bench = Bench(4)
    host, (proposal, messages) = bench["r2"], view_with_a_batch(bench)
    host.replica.core.transferring = True  # so that it stays in view 0
    for message in (*messages, proposal):
        host.receive(message)
    host.replica.core.transferring = False
    assert host.replica.view == 0
    assert not any("rule 15" in text for text in broken(host))
    host.replica.core.catch_up.fetch_missing()
    assert host.replica.view == 1


def test_invalid_new_view_may_be_dropped() -> None:
    bench = Bench(4)
    *voters, valid = view_with_a_batch(bench)[1]
    forged = signed(replace(valid, signature=b""), bench.signers["r3"])
    for message in (*voters, forged, new_view(bench, voters, offers=())):
        bench["r2"].receive(message)
        assert broken(bench["r2"]) == []


def prepared_in_an_earlier_view() -> Host:
    """A replica in view 2, whose NEW-VIEW omits the batch that it prepared in view 0."""
    host, _ = backup_without(Commit)
    voters = [view_change(host.bench, name, 2) for name in ("r0", "r2", "r3")]
    for message in (*voters, new_view(host.bench, voters, 2)):
        host.receive(message)
    assert broken(host) == []
    return host


@pytest.mark.parametrize("batch", [None, Batch(1, ())])
def test_prepared_certificate_without_its_batch_is_reported(batch: Batch | None) -> None:
    host = prepared_in_an_earlier_view()
    host.replica.core.slots[1].certificate_batch = batch
    assert broken(host) == ["has lost the batch that it prepared for slot 1 (rule 13)"]


def test_compaction_that_would_drop_a_prepared_batch_is_reported() -> None:
    host = prepared_in_an_earlier_view()
    core = host.replica.core
    kept = [record for record in core.records() if not isinstance(record, AcceptedRecord)]
    core.records = lambda: kept
    assert broken(host) == ["would drop the prepared batch of slot 1 from its log (rule 23)"]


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
        texts = batch_defects(bench["r1"].replica.core, proposal)
        return [text.removeprefix("accepted a proposal for height 1 ") for text in texts]

    assert defects(Batch(0, (request,))) == []
    assert defects(Batch(0, (request,)), b"x" * 32) == ["without the batch of its digest"]
    assert defects(Batch(0, (request, bench.request(2)))) == ["with too many requests"]
    assert defects(Batch(0, (replace(request, number=2),))) == ["with a forged request"]
