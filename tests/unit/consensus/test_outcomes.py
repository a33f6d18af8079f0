"""A replica reports the reason of the branch that it took for each message."""

from collections.abc import Callable
from functools import partial
from typing import Any

import pytest
from msgspec.structs import replace

from consensus.messages import (
    Batch,
    CertifiedBatch,
    Checkpoint,
    Commit,
    CommitCertificate,
    FetchBatch,
    Message,
    Prepare,
    PrePrepare,
    signed,
)
from consensus.outcomes import Outcome, Reason
from consensus.qbft import messages as qbft
from consensus.raft.messages import AppendEntries, AppendReply, RequestVote, VoteReply
from tests.unit.pbft import bench as pbft_bench
from tests.unit.pbft.bench import CHAIN
from tests.unit.pbft.view_messages import certificate, new_view, view_change
from tests.unit.qbft import bench as qbft_bench
from tests.unit.raft import bench as raft_bench

EMPTY, OTHER = Batch(0, (), "r0"), Batch(1, (), "r0")
OWN = Batch(0, (), "r1")
"""A new block of QBFT's proposer in round 1."""
P, Q = pbft_bench.Bench(), qbft_bench.Bench()
"""Benches that only sign the messages of the tables below."""


class Observer:
    def __init__(self) -> None:
        self.received: list[Reason | None] = []
        self.resumed: list[tuple[Message, Reason | None]] = []

    def on_received(self, _message: Message, _handled: Message, reason: Reason | None) -> None:
        self.received.append(reason)

    def on_resumed(self, message: Message, _handled: Message, reason: Reason | None) -> None:
        self.resumed.append((message, reason))


def observed(bench: pbft_bench.Bench, messages: list[Message]) -> Observer:
    """The reports of r2 after it has received ``messages``."""
    observer = Observer()
    bench["r2"].replica.report_outcomes_to(observer)
    for message in messages:
        bench["r2"].receive(message)
    return observer


def altered(message: Any, **fields: Any) -> Any:
    """A changed message, signed by its sender; a stranger uses a client's key."""
    changed = replace(message, **fields)
    return signed(changed, P.signers.get(changed.sender, P.signers["c0"]))


def forged(message: Any) -> Any:
    return signed(replace(message), P.signers["c1"])


def proposal_cases(proposal: Any, prepare: Any) -> list[tuple[str, list[Message]]]:
    """The cases that PBFT and QBFT share, from r0's proposal and r1's PREPARE for it."""
    stolen = Batch(0, (forged(P.request(1)),), "r0")
    late = Batch(10**12, (), "r0")
    checkpoint = altered(Checkpoint(CHAIN, 0, "r1", P.parameters.checkpoint_interval, b"a" * 32))
    return [
        ("accepted", [proposal]),
        ("duplicate", [proposal, proposal]),
        ("not-the-leader", [altered(proposal, sender="r1")]),
        ("wrong-digest", [altered(proposal, batch=OTHER)]),
        ("missing-block", [proposal.header]),
        ("second-proposal", [proposal, altered(proposal, batch=OTHER, digest=OTHER.digest)]),
        ("bad-signature", [forged(proposal)]),
        ("forged-request", [altered(proposal, batch=stolen, digest=stolen.digest)]),
        ("ahead-of-clock", [altered(proposal, batch=late, digest=late.digest)]),
        ("accepted", [proposal, prepare]),
        ("awaits-proposal", [prepare]),
        ("other-digest", [proposal, altered(prepare, digest=OTHER.digest)]),
        ("conflicting", [prepare, altered(prepare, digest=OTHER.digest)]),
        ("bad-signature", [proposal, forged(prepare)]),
        ("future-view", [altered(prepare, view=2)]),
        ("duplicate", [altered(prepare, view=2)] * 2),
        ("bad-signature", [forged(altered(prepare, view=2))]),
        ("old-height", [altered(prepare, sequence=0)]),
        ("outside-window", [altered(prepare, sequence=10_000)]),
        ("future-epoch", [altered(prepare, epoch=1)]),
        ("not-a-member", [altered(prepare, sender="stranger")]),
        ("own-message", [altered(prepare, sender="r2")]),
        ("wrong-chain", [altered(prepare, chain=b"x" * 32)]),
        ("accepted", [checkpoint]),
        ("malformed", [altered(checkpoint, sequence=1)]),
        ("future-height", [altered(checkpoint, sequence=checkpoint.sequence * 1000)]),
        ("accepted", [P.request(1)]),
        ("forged-request", [forged(P.request(1))]),
    ]


def vote_cases(votes: Any, carry: Callable[[Any], Message]) -> list[tuple[str, list[Message]]]:
    """Each way to spoil a certificate's ``votes``; ``carry`` puts them into a message."""
    first, *rest = votes
    spoilt = {
        "too-few-votes": rest,
        "duplicate-vote": [rest[0], *rest],
        "non-member-vote": [altered(first, sender="stranger"), *rest],
        "mismatched-vote": [altered(first, digest=OTHER.digest), *rest],
        "badly-signed-vote": [forged(first), *rest],
    }
    return [(reason, [carry(tuple(shown))]) for reason, shown in spoilt.items()]


def pbft_cases() -> list[tuple[str, list[Message]]]:
    proposal = altered(PrePrepare(CHAIN, 0, "r0", 0, 1, EMPTY.digest, batch=EMPTY))
    prepare = altered(Prepare(CHAIN, 0, "r1", 0, 1, EMPTY.digest))
    commits = tuple(altered(Commit(CHAIN, 0, id_, 0, 1, EMPTY.digest)) for id_ in P.committee.ids)
    proof = certificate(P, EMPTY)
    plain = [view_change(P, id_) for id_ in ("r0", "r1", "r3")]
    locked = [view_change(P, "r0", prepared=(proof,)), *plain[1:]]

    def showing(prepares: Any) -> Message:
        return view_change(P, "r3", prepared=(replace(proof, prepares=prepares),))

    def block(votes: Any, batch: Batch = EMPTY) -> Message:
        seals = CommitCertificate(0, 0, 1, EMPTY.digest, votes)
        return CertifiedBatch(CHAIN, 0, "r1", 1, batch, seals)

    return [
        *proposal_cases(proposal, prepare),
        ("prepare-from-leader", [proposal, altered(prepare, sender="r0")]),
        ("future-height", [altered(prepare, sequence=P.parameters.window + 1)]),
        ("old-view", [*plain, prepare]),
        ("accepted", [showing(proof.prepares)]),
        *vote_cases(proof.prepares, showing),
        ("prepare-from-leader", [showing((altered(prepare, sender="r0"), prepare))]),
        ("wrong-prepared-view", [view_change(P, "r3", prepared=(certificate(P, EMPTY, 1),))]),
        ("superseded", [view_change(P, "r3", 2), plain[2]]),
        ("accepted", [*plain, new_view(P, plain)]),
        ("awaits-data", [new_view(P, plain)]),
        ("accepted", [new_view(P, plain), *plain]),  # the last one has let the view begin
        ("not-the-leader", [altered(new_view(P, plain), sender="r3")]),
        ("missing-justification", [new_view(P, [], offers=())]),
        ("too-few-changes", [new_view(P, plain[1:])]),
        ("duplicate-change", [new_view(P, [plain[1], *plain[1:]])]),
        ("not-highest-prepared", [*locked, new_view(P, locked, offers=((1, OTHER.digest),))]),
        ("unverified", [block(commits[:3])]),
        ("too-many-votes", [block(commits)]),
        ("wrong-digest", [block(commits[:3], OTHER)]),
        *vote_cases(commits[:3], block),
        ("unanswered", [altered(FetchBatch(CHAIN, 0, "r1", 1, EMPTY.digest))]),
    ]


def qbft_cases() -> list[tuple[str, list[Message]]]:
    prepares = Q.prepares(EMPTY, ("r0", "r1", "r3"))
    plain = tuple(Q.change(id_, 1) for id_ in ("r0", "r1", "r3"))
    locked = (Q.change("r0", 1, EMPTY, 0, prepares).header, *plain[1:])

    def showing(votes: Any) -> Message:
        return Q.change("r3", 1, EMPTY, 0, votes)

    def again(votes: Any) -> Message:
        return Q.proposal(EMPTY, 1, changes=locked, prepares=votes)

    def after(*changes: qbft.RoundChange) -> list[Message]:
        return [Q.proposal(OWN, 1, changes=changes)]

    return [
        *proposal_cases(Q.proposal(EMPTY), prepares[1]),
        ("future-height", [altered(prepares[1], sequence=2)]),
        ("old-view", [*plain, prepares[1]]),
        ("wrong-proposer", [Q.proposal(OWN)]),
        ("needless-justification", [Q.proposal(EMPTY, changes=plain)]),
        ("accepted", after(*plain)),
        ("missing-justification", after()),
        ("too-few-changes", after(*plain[1:])),
        ("duplicate-change", after(plain[1], *plain[1:])),
        ("non-member-change", after(altered(plain[0], sender="stranger"), *plain[1:])),
        ("mismatched-change", after(Q.change("r0", 2), *plain[1:])),
        ("badly-signed-change", after(forged(plain[0]), *plain[1:])),
        ("not-highest-prepared", after(*locked)),
        ("accepted", [again(prepares)]),
        *vote_cases(prepares, again),
        ("accepted", [showing(prepares)]),
        *vote_cases(prepares, showing),
        ("wrong-prepared-view", [Q.change("r3", 1, EMPTY, 1, prepares)]),
        ("wrong-digest", [replace(showing(prepares), batch=OTHER)]),
        ("conflicting", [plain[2], showing(prepares)]),
    ]


@pytest.mark.parametrize(
    ("make_bench", "cases"), [(pbft_bench.Bench, pbft_cases), (qbft_bench.Bench, qbft_cases)]
)
def test_each_flaw_of_a_message_has_its_reason(make_bench, cases) -> None:
    expected = [reason for reason, _ in cases()]
    assert [observed(make_bench(), messages).received[-1] for _, messages in cases()] == expected


def test_an_early_vote_gets_its_outcome_when_the_proposal_is_accepted() -> None:
    right, wrong = Q.vote(qbft.Prepare, "r1", EMPTY), Q.vote(qbft.Commit, "r3", OTHER)
    observer = observed(qbft_bench.Bench(), [right, wrong, Q.proposal(EMPTY)])
    assert observer.resumed == [(right, Reason.ACCEPTED), (wrong, Reason.OTHER_DIGEST)]


@pytest.mark.parametrize(
    ("offers", "reason"), [((), "accepted"), (((1, OTHER.digest),), "not-highest-prepared")]
)
def test_a_new_view_gets_its_outcome_when_its_view_changes_arrive(offers, reason) -> None:
    changes = [view_change(P, id_) for id_ in ("r0", "r1", "r3")]
    message = new_view(P, changes, offers=offers)
    assert observed(pbft_bench.Bench(), [message, *changes]).resumed == [(message, reason)]


@pytest.mark.parametrize("make_bench", [pbft_bench.Bench, qbft_bench.Bench])
def test_no_message_with_a_false_signature_has_the_reason_accepted(make_bench) -> None:
    """Each message of a run with a view change and a laggard is preceded by a forgery of it."""
    bench, observer = make_bench(checkpoint_interval=2, window=4), Observer()
    types = set()

    def forge_first(_sender: str, to: str, message: Message) -> bool:
        bench[to].replica.report_outcomes_to(observer)
        bench[to].receive(forged(message))
        assert observer.received[-1] not in (None, Reason.ACCEPTED), message
        types.add(message.TYPE)
        return True

    bench.rule = forge_first
    bench.crash("r0")
    for number in range(1, 4):
        bench.submit(number, to="all")
        bench.run_for(5_000_000)
    bench["r0"].start()
    bench.run_for(5_000_000)
    assert None not in observer.received
    assert types > {"prepare", "commit", "checkpoint", "status", "certified-batch"}


def test_a_raft_replica_gives_the_reason_for_each_refusal() -> None:
    node, observer = raft_bench.Node(1, 2), Observer()
    node.replica.report_outcomes_to(observer)
    append = partial(node.receive, AppendEntries, "a", entries=(), commit_index=0)
    ask = partial(node.receive, RequestVote, pre_vote=False)
    ask("a", 3, 1, last_term=1)
    ask("a", 3, 2, last_term=2)
    ask("c", 3, 2, last_term=2)
    append(2, 2, previous_term=2)
    append(3, 2, previous_term=1)
    ask("c", 4, 2, last_term=2)
    node.receive(VoteReply, "c", 3, 0, pre_vote=False, granted=True)
    node.receive(AppendReply, "c", 1, 0, success=True, match_index=0)
    assert observer.received == [
        *("log-behind", "accepted", "already-voted", "old-view", "log-mismatch"),
        *("leader-alive", "not-awaited", "old-view"),
    ]


@pytest.mark.parametrize("name", [Reason.BAD_SIGNATURE, Outcome.REFUSED])
def test_a_comparison_with_a_misspelt_name_raises(name) -> None:
    assert name != "accepted"
    with pytest.raises(ValueError, match='"acepted" is no'):
        assert name != "acepted"
