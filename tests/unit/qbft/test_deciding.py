"""Rules 1 to 7: a height is decided, and the next one begins."""

import msgspec
import pytest

from consensus.messages import Batch, signed
from consensus.qbft.declaration import proposer_of
from consensus.qbft.messages import Commit, Prepare, Proposal
from consensus.types import Committee, Member, max_faulty, quorum_size
from tests.unit.pbft.bench import CHAIN
from tests.unit.qbft.bench import SECOND, TYPES, Bench, said


@pytest.fixture
def bench() -> Bench:
    return Bench(4)


def test_rule_01_the_quorum_is_two_thirds_rounded_up() -> None:
    for n in range(1, 200):
        assert quorum_size(n) == -(-2 * n // 3)
        assert 2 * quorum_size(n) - n > max_faulty(n)


@pytest.mark.parametrize(("n", "per_decision"), [(4, 27), (7, 90), (10, 189)])
def test_decision_takes_the_expected_number_of_messages(n: int, per_decision: int) -> None:
    bench = Bench(n)
    bench.decide(1, 2, 3)
    assert {len(host.blocks) for host in bench.hosts.values()} == {3}
    assert (n - 1) * (2 * n + 1) == per_decision
    assert sum(bench.sent[kind] for kind in TYPES) == 3 * per_decision


@pytest.mark.parametrize("n", [1, 2, 3, 4, 5, 6, 7, 10, 13])
def test_rule_01_every_committee_size_decides(n: int) -> None:
    bench = Bench(n)
    bench.decide(1, 2, 3)
    assert {len(host.blocks) for host in bench.hosts.values()} == {3}
    assert len({tuple(host.history) for host in bench.hosts.values()}) == 1


def test_rule_02_members_propose_in_turn() -> None:
    committee = Committee(0, (Member(name, name.encode()) for name in "abcd"))
    assert [proposer_of(committee, view, "") for view in range(5)] == list("abcda")
    assert [proposer_of(committee, view, "c") for view in range(3)] == list("dab")
    assert proposer_of(committee, 1, "removed") == "b"


def test_rule_02_next_proposer_follows_the_blocks_original_proposer(bench: Bench) -> None:
    """r0's block is decided in round 1, when r1 proposes it again: r1 is next all the same."""
    bench.rule = lambda _from, _to, message: not (message.TYPE == "commit" and message.view == 0)
    bench.submit(1)
    bench.run_for(3 * SECOND)
    (block,) = bench["r3"].blocks
    assert block.certificate.view == 1
    assert block.batch.proposer == "r0"
    assert {host.replica.core.leader for host in bench.hosts.values()} == {"r1"}


def test_rule_02_new_block_is_accepted_only_if_it_names_its_proposer(bench: Bench) -> None:
    assert not said(bench["r2"], bench.proposal(bench.block(1, by="r3")))
    assert not said(bench["r2"], bench.proposal(Batch(0, (bench.request(1),))))
    assert said(bench["r2"], bench.proposal(bench.block(1)), Prepare)


def test_rule_03_request_sent_to_one_non_proposer_is_decided_without_a_round_change(
    bench: Bench,
) -> None:
    bench.submit(1, to="r2")
    bench.settle()
    assert not bench.sent["request"]
    bench.run_for(2 * SECOND)
    assert {len(host.blocks) for host in bench.hosts.values()} == {1}
    assert not bench.sent["round-change"]


def test_rule_03_request_known_to_one_validator_is_decided_despite_crashed_proposers() -> None:
    """Only r6 has the request, and broadcasts it in round 1."""
    bench = Bench(7)
    bench.crash("r0")
    bench.crash("r1")
    bench.submit(1, to="r6")
    bench.run_for(12 * SECOND)
    assert {len(bench[name].blocks) for name in bench.hosts if bench[name].up} == {1}


def test_rule_03_proposer_forwards_a_request_that_did_not_fit_into_its_own_block() -> None:
    bench = Bench(4, block_max_txs=1)
    bench.submit(1, to="r0")
    bench.submit(2, to="r0")
    bench.run_for(5 * SECOND)
    assert {len(host.blocks) for host in bench.hosts.values()} == {2}
    assert not bench.sent["round-change"]


def test_rule_03_proposer_forwards_its_request_after_its_own_round_has_failed() -> None:
    bench = Bench(4)
    bench.rule = lambda sender, _to, message: (sender, message.TYPE) != ("r0", "proposal")
    bench.submit(1, to="r0")
    bench.run_for(20 * SECOND)
    assert {len(host.blocks) for host in bench.hosts.values()} == {1}


def test_rule_03_next_proposal_waits_for_the_block_interval(bench: Bench) -> None:
    bench.submit(1)
    bench.settle()
    bench.submit(2)
    bench.run_for(99_999)
    assert len(bench["r0"].blocks) == 1
    bench.run_for(1)
    assert len(bench["r0"].blocks) == 2


def test_rule_04_only_the_proposer_of_the_round_proposes(bench: Bench) -> None:
    host, block = bench["r2"], bench.block(1, by="r1")
    assert not said(host, bench.proposal(block, sender="r1"))
    forged = msgspec.structs.replace(bench.proposal(bench.block(1)), signature=b"x" * 64)
    assert not said(host, forged)
    assert host.replica.core.agreement.current.proposal is None


def test_rule_04_replica_keeps_the_first_proposal_and_reports_a_conflicting_one(
    bench: Bench,
) -> None:
    host = bench["r2"]
    first, second = bench.proposal(bench.block(1)), bench.proposal(bench.block(2))
    assert said(host, first, Prepare)
    assert not said(host, second)
    assert host.replica.core.agreement.current.proposal == first
    assert [report.kind for report in host.reports] == ["conflicting-proposal"]


def test_rule_04_proposal_whose_batch_does_not_match_its_digest_is_refused(bench: Bench) -> None:
    proposal = bench.proposal(bench.block(1))
    for batch in (None, bench.block(2)):
        assert not said(bench["r2"], msgspec.structs.replace(proposal, batch=batch))
    assert said(bench["r2"], proposal, Prepare)


def test_rule_04_proposal_with_a_forged_request_is_refused(bench: Bench) -> None:
    forged = msgspec.structs.replace(bench.request(1), signature=b"x" * 64)
    assert not said(bench["r2"], bench.proposal(Batch(0, (forged,), "r0")))


def test_rule_04_a_block_from_the_future_is_held_until_its_time(bench: Bench) -> None:
    block = bench.block(1, time_us=SECOND)
    assert not said(bench["r2"], bench.proposal(block))
    bench.run_for(499_999)
    assert not bench.sent["prepare"]
    bench.run_for(1)
    assert bench.sent["prepare"]


def test_rule_05_proposer_also_sends_a_prepare(bench: Bench) -> None:
    bench.submit(1)
    bench.settle()
    assert bench.sent["prepare"] == 4 * 3


def test_rule_05_a_quorum_of_prepares_allows_the_commit(bench: Bench) -> None:
    host, block = bench["r3"], bench.block(1)
    host.receive(bench.proposal(block))
    assert not said(host, bench.vote(Prepare, "r0", block), Commit)
    assert not said(host, bench.vote(Prepare, "r0", block), Commit)  # again
    assert not said(host, bench.vote(Prepare, "r1", bench.block(2)), Commit)  # another block
    assert said(host, bench.vote(Prepare, "r2", block), Commit)


def test_rule_06_quorum_of_commits_decides_the_block(bench: Bench) -> None:
    host, block = bench["r3"], bench.block(1)
    host.receive(bench.proposal(block))
    for sender in ("r0", "r1"):
        host.receive(bench.vote(Commit, sender, block))
        host.receive(bench.vote(Commit, sender, block))
        assert not host.blocks
    host.receive(bench.vote(Commit, "r2", block))
    (executed,) = host.blocks
    assert executed.certificate.view == 0
    assert [vote.sender for vote in executed.certificate.commits] == ["r0", "r1", "r2"]


def test_rule_07_each_height_begins_in_round_0(bench: Bench) -> None:
    bench.crash("r0")
    bench.submit(1)
    bench.run_for(3 * SECOND)
    assert bench["r1"].blocks[0].certificate.view == 1
    assert {bench[name].replica.view for name in ("r1", "r2", "r3")} == {0}


def test_rule_07_votes_for_a_future_height_are_buffered_and_counted_at_that_height(
    bench: Bench,
) -> None:
    """r3 gets the proposal last, when the others have decided the next height as well."""
    held = []

    def rule(_from: str, to: str, message: object) -> bool:
        late = to == "r3" and isinstance(message, Proposal) and message.sequence == 1
        held.extend([message] if late else [])
        return not late

    bench.rule = rule
    bench.decide(1, 2)
    assert (len(bench["r0"].blocks), len(bench["r3"].blocks)) == (2, 0)
    bench["r3"].receive(held[0])
    assert len(bench["r3"].blocks) == 2


@pytest.mark.parametrize("kind", [Prepare, Commit])
def test_rule_15_conflicting_votes_for_the_last_decided_height_are_reported(
    bench: Bench, kind: type
) -> None:
    """r2's votes are not needed for a quorum, and arrive after the next height has begun."""
    bench.rule = lambda source, _to, _message: source != "r2"
    bench.decide(1)
    host, block = bench["r3"], bench["r0"].blocks[0].batch
    assert host.replica.executed == 1
    for vote in (bench.vote(kind, "r2", block), bench.vote(kind, "r2", bench.block(2))):
        assert not host.reports
        host.receive(vote)
    (report,) = host.reports
    assert (report.kind, report.culprit) == (f"conflicting-{kind.TYPE}", "r2")


@pytest.mark.parametrize("kind", [Prepare, Commit, Proposal])
def test_rule_15_conflicting_messages_for_a_future_height_are_reported(
    bench: Bench, kind: type
) -> None:
    host = bench["r3"]
    for number in (1, 2):
        assert not host.reports
        block = bench.block(number, by="r1")
        message = bench.proposal(block, height=2, sender="r1")
        if kind is not Proposal:
            message = signed(kind(CHAIN, 0, "r1", 0, 2, block.digest), bench.signers["r1"])
        host.receive(message)
    (report,) = host.reports
    assert (report.kind, report.culprit) == (f"conflicting-{kind.TYPE}", "r1")


def test_signatures_cover_the_round_the_height_and_the_block(bench: Bench) -> None:
    vote = bench.vote(Commit, "r0", bench.block(1))
    for changed in ({"view": 1}, {"sequence": 2}, {"digest": b"x" * 32}, {"epoch": 1}):
        other = msgspec.structs.replace(vote, **changed)
        assert signed(other, bench.signers["r0"]).signature != vote.signature


@pytest.mark.parametrize(("numbers", "is_accepted"), [((1, 2), True), ((1, 2, 3), False)])
def test_rule_04_proposal_with_too_many_requests_is_refused(numbers, is_accepted) -> None:
    bench = Bench(4, block_max_txs=2)
    assert bool(said(bench["r1"], bench.proposal(bench.block(*numbers)), Prepare)) == is_accepted


def test_rule_04_second_proposal_from_the_future_does_not_replace_the_postponed_one() -> None:
    bench = Bench(4)
    first, second = (bench.block(number, time_us=5 * SECOND) for number in (1, 2))
    for block in (first, second):
        assert not said(bench["r1"], bench.proposal(block), Prepare)
    bench.run_for(5 * SECOND)
    assert [each.digest for each in bench["r1"].reached("pre-prepare-accepted")] == [first.digest]


def test_rule_15_a_postponed_proposal_and_a_valid_one_convict_the_proposer(bench: Bench) -> None:
    host = bench["r2"]
    postdated = msgspec.structs.replace(bench.block(1), time_us=10**12)
    assert not said(host, bench.proposal(postdated))
    assert said(host, bench.proposal(bench.block(2)), Prepare)
    assert [report.kind for report in host.reports] == ["conflicting-proposal"]
