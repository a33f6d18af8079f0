"""Rules 8 to 11: leaving a round, and what the next one may decide."""

import msgspec
import pytest

from consensus.messages import Batch, CertifiedBatch, Message, signed
from consensus.parameters import QbftOptions
from consensus.qbft.messages import Commit, Prepare, Proposal, RoundChange
from consensus.qbft.rounds import ROUND
from tests.unit.pbft.bench import CHAIN
from tests.unit.qbft.bench import SECOND, Bench, said

QUORUM = ("r0", "r2", "r3")


@pytest.fixture
def bench() -> Bench:
    return Bench(4)


def prepared(bench: Bench, batch: Batch, view: int = 0) -> tuple[Prepare, ...]:
    """A quorum's PREPAREs."""
    return bench.prepares(batch, QUORUM, view)


def bare(*changes: RoundChange) -> tuple[RoundChange, ...]:
    return tuple(change.header for change in changes)


def test_rule_08_round_change_carries_the_prepared_block_and_its_prepares(bench: Bench) -> None:
    """All replicas prepare in round 0, and all COMMITs are lost."""
    bench.rule = lambda _from, _to, message: message.TYPE != "commit"
    bench.submit(1)
    bench.run_for(int(2.2 * SECOND))
    change = bench["r3"].replica.core.agreement.current.own
    assert (change.view, change.sequence, change.prepared_view) == (1, 1, 0)
    assert change.batch.digest == change.prepared_digest
    assert len(change.prepares) == 3


def test_rule_08_round_change_without_valid_proof_of_its_prepared_block_is_ignored(
    bench: Bench,
) -> None:
    block, other = bench.block(1), bench.block(2)
    votes = prepared(bench, block)
    wrong = [
        bench.change("r0", 1, block, 0, ()),
        bench.change("r0", 1, block, 0, votes[:2]),
        bench.change("r0", 1, block, 0, (votes[0], votes[0], votes[1])),
        bench.change("r0", 1, block, 0, prepared(bench, other)),
        bench.change("r0", 2, block, 1, votes),
        bench.change("r0", 1, block, 1, prepared(bench, block, 1)),
        msgspec.structs.replace(bench.change("r0", 1, block, 0, votes), batch=other),
        msgspec.structs.replace(bench.change("r0", 1), prepares=votes),
        msgspec.structs.replace(bench.change("r0", 1), signature=b"x" * 64),
    ]
    host = bench["r1"]
    for message in wrong:
        host.receive(message)
        assert not host.replica.core.agreement.current.changes
    host.receive(bench.change("r0", 1, block, 0, votes))
    assert set(host.replica.core.agreement.current.changes) == {"r0"}


def test_rule_09_proposer_may_offer_its_own_new_block_if_none_is_prepared(bench: Bench) -> None:
    changes = bare(*(bench.change(sender, 1) for sender in QUORUM))
    host = bench["r3"]
    assert not said(host, bench.proposal(bench.block(1, by="r0"), 1, changes=changes))
    assert said(host, bench.proposal(bench.block(1, by="r1"), 1, changes=changes), Prepare)
    assert host.replica.view == 1


def test_rule_09_later_round_proposal_without_a_quorum_of_round_changes_is_refused(
    bench: Bench,
) -> None:
    block = bench.block(1, by="r1")
    changes = bare(*(bench.change(sender, 1) for sender in QUORUM))
    of_round_2 = bare(*(bench.change(sender, 2) for sender in QUORUM))
    forged = (*changes[:2], msgspec.structs.replace(changes[2], signature=b"x" * 64))
    for wrong in ((), changes[:2], (changes[0], changes[0], changes[1]), of_round_2, forged):
        assert not said(bench["r3"], bench.proposal(block, 1, changes=wrong))
    assert bench["r3"].replica.view == 0


def test_rule_09_only_the_highest_prepared_block_with_its_prepares_is_accepted(
    bench: Bench,
) -> None:
    low, high = bench.block(1, by="r0"), bench.block(2, by="r1")
    changes = bare(
        bench.change("r0", 2, low, 0, prepared(bench, low)),
        bench.change("r1", 2, high, 1, prepared(bench, high, 1)),
        bench.change("r2", 2),
    )
    host = bench["r3"]
    for block, votes in (
        (low, prepared(bench, low)),
        (bench.block(3, by="r2"), ()),
        (high, ()),
        (high, prepared(bench, high, 0)),
        (high, prepared(bench, low, 1)),
    ):
        assert not said(host, bench.proposal(block, 2, changes=changes, prepares=votes))
    votes = prepared(bench, high, 1)
    assert said(host, bench.proposal(high, 2, changes=changes, prepares=votes), Prepare)


@pytest.mark.parametrize("byzantine", [("r2",), ("r1", "r2")])
def test_rule_15_round_change_with_conflicting_prepares_convicts_their_signers(
    bench: Bench, byzantine: tuple[str, ...]
) -> None:
    """The equivocators sent r3 other PREPAREs. With two of them, both blocks are prepared."""
    host, block, other = bench["r3"], bench.block(1), bench.block(2)
    host.receive(bench.proposal(other))
    for vote in bench.prepares(other, byzantine):
        host.receive(vote)
    shown = bench.prepares(block, ("r0", "r1", "r2"))
    host.receive(bench.change("r0", 1, block, 0, shown))
    assert [report.culprit for report in host.reports] == list(byzantine)
    assert {report.kind for report in host.reports} == {"conflicting-prepare"}


def test_rule_09_the_proposer_takes_the_highest_prepared_block(bench: Bench) -> None:
    low, high = bench.block(1, by="r0"), bench.block(2, by="r1")
    host = bench["r2"]
    host.receive(bench.change("r0", 2, low, 0, prepared(bench, low)))
    bench["r1"].receive(bench.request(3))
    (proposal,) = said(host, bench.change("r1", 2, high, 1, prepared(bench, high, 1)), Proposal)
    assert proposal.digest == high.digest
    assert proposal.view == 2
    assert said(bench["r3"], proposal, Prepare)


def test_rule_10_round_timer_runs_only_while_work_is_pending(bench: Bench) -> None:
    assert all(ROUND not in host.timers for host in bench.hosts.values())
    bench.submit(1)
    assert all(ROUND in host.timers for host in bench.hosts.values())
    bench.settle()
    assert all(ROUND not in host.timers for host in bench.hosts.values())
    bench.run_for(60 * SECOND)
    assert not bench.sent["round-change"]


def test_rule_10_time_out_doubles_with_each_round(bench: Bench) -> None:
    """All messages are lost, so every timer expires."""
    bench.rule = lambda _from, _to, _message: False
    bench.submit(1)
    bench.run_for(64 * SECOND)
    host = bench["r1"]
    core = host.replica.core
    assert core.view == 5  # after 2.1 + 4 + 8 + 16 + 32 s
    assert core.rounds.timeout_us == 64 * SECOND


def test_rule_10_first_round_time_out_adapts_to_measured_block_times(bench: Bench) -> None:
    """The time-out at most doubles per height."""
    rounds = bench["r1"].replica.core.rounds
    given = []
    for took_us in (SECOND, SECOND, SECOND, SECOND, SECOND // 10):
        rounds.decided(took_us)
        given.append(rounds.timeout_us - bench.parameters.block_interval_us)
    assert given == [4_000_000, 4_100_000, 4_100_000, 4_100_000, 2_000_000]


def test_rule_10_validators_with_different_measured_block_times_still_decide(bench: Bench) -> None:
    """r3 is a round ahead of r0 and r1, whose last blocks took twice as long. If they doubled that,
    they would enter each round when r3 leaves it."""
    bench.crash("r2")
    for name in ("r0", "r1"):
        bench[name].replica.core.rounds.decided(SECOND)
    bench.submit(1, to="r3")
    bench.rule = lambda _from, _to, _message: False
    bench.run_for(int(2.1 * SECOND))
    assert bench["r3"].replica.view == 1
    bench.rule = lambda _from, _to, _message: True
    bench.submit(1)
    bench.run_for(30 * SECOND)
    assert {len(bench[name].blocks) for name in ("r0", "r1", "r3")} == {1}


def test_rule_10_replica_that_left_a_round_too_early_waits_longer_at_the_next_height(
    bench: Bench,
) -> None:
    """r3 receives nothing for 7 seconds, and is in round 2 when it gets the block of round 0."""
    bench.rule = lambda _from, to, _message: to != "r3"
    bench.submit(1)
    bench.run_for(7 * SECOND)
    host, (block,) = bench["r3"], bench["r0"].blocks
    assert host.replica.view == 2
    message = CertifiedBatch(CHAIN, 0, "r0", 1, block.batch, block.certificate)
    host.receive(signed(message, bench.signers["r0"]))
    assert host.replica.executed == 1
    assert host.replica.core.rounds.timeout_us == 8_100_000
    bench.rule = lambda _from, _to, _message: True
    bench.submit(2)
    bench.settle()
    host.replica.core.rounds.decided(0)  # its votes had been waiting: nothing was measured
    assert host.replica.core.rounds.timeout_us == 8_100_000
    host.replica.core.rounds.decided(1)
    assert host.replica.core.rounds.timeout_us == 2_100_000


def test_rule_10_block_accepted_before_a_restart_does_not_lengthen_the_time_out(
    bench: Bench,
) -> None:
    bench.rule = lambda _from, _to, message: message.TYPE != "commit"
    bench.submit(1)
    bench.run_for(SECOND)
    bench.crash("r3")
    host = bench["r3"]
    host.start()
    (accepted,) = {bench[name].replica.core.agreement.current.proposal for name in QUORUM}
    for name in ("r0", "r1"):
        host.receive(bench.vote(Commit, name, accepted.batch))
    assert host.replica.executed == 1
    assert host.replica.core.rounds.timeout_us == 2_100_000


def test_rule_11_replica_joins_the_lowest_round_requested_by_f_plus_one_peers(bench: Bench) -> None:
    host = bench["r3"]
    assert not said(host, bench.change("r0", 5), RoundChange)
    (own,) = said(host, bench.change("r1", 3), RoundChange)
    assert own.view == host.replica.view == 3


def test_rule_11_round_changes_from_a_single_peer_are_not_joined(bench: Bench) -> None:
    for view in range(1, 10):
        assert not said(bench["r3"], bench.change("r0", view), RoundChange)
    assert bench["r3"].replica.view == 0


def test_a_dead_proposer_costs_one_round(bench: Bench) -> None:
    bench.crash("r0")
    bench.submit(1)
    bench.run_for(int(2.2 * SECOND))
    assert {len(bench[name].blocks) for name in ("r1", "r2", "r3")} == {1}
    assert bench.sent["round-change"] == 9
    assert bench["r1"].blocks[0].batch.proposer == "r1"


@pytest.mark.parametrize("n", [4, 7])
def test_block_decided_by_one_validator_is_decided_by_all_in_a_later_round(n: int) -> None:
    """Only the last validator receives the seals of round 0, and all its messages are lost."""
    bench = Bench(n)
    lone = f"r{n - 1}"

    def rule(source: str, to: str, message: Message) -> bool:
        return source != lone and (to == lone or message.TYPE != "commit")

    bench.rule = rule
    bench.submit(1)
    bench.settle()
    assert [len(host.blocks) for host in bench.hosts.values()] == [0] * (n - 1) + [1]
    bench.submit(2)
    bench.rule = lambda source, _to, message: (
        source != lone and (message.TYPE != "commit" or message.view > 0)
    )
    bench.run_for(10 * SECOND)
    assert all(bench[f"r{number}"].blocks[0].certificate.view for number in range(n - 1))
    assert {host.history[0] for host in bench.hosts.values()} == {bench[lone].history[0]}


def test_late_commits_of_the_prepared_round_still_decide_after_a_round_change(bench: Bench) -> None:
    host, block = bench["r3"], bench.block(1)
    host.receive(bench.proposal(block))
    host.receive(bench.vote(Commit, "r0", block))
    for vote in prepared(bench, block):
        host.receive(vote)
    host.receive(bench.change("r0", 1))
    host.receive(bench.change("r1", 1))
    assert host.replica.view == 1
    host.receive(bench.vote(Commit, "r1", block))
    assert host.blocks[0].certificate.view == 0


@pytest.mark.parametrize(("remembers", "view"), [(True, 0), (False, 1)])
def test_rule_19_members_lowest_repeated_round_counts_only_if_restarts_forget_rounds(
    remembers: bool, view: int
) -> None:
    bench = Bench(4, qbft=QbftOptions(remember_round=remembers, early_round_change=False))
    for sender, wanted in (("r0", 5), ("r0", 1), ("r0", 2), ("r1", 1), ("r2", 1)):
        bench["r3"].receive(bench.change(sender, wanted))
    assert bench["r3"].replica.view == view


def test_rule_11_quorum_of_round_changes_during_a_state_transfer_is_joined_after_it() -> None:
    bench = Bench(4, qbft=QbftOptions(early_round_change=False))
    core = bench["r3"].replica.core
    core.transferring = True
    for sender in ("r0", "r1", "r2"):
        bench["r3"].receive(bench.change(sender, 1))
    assert core.view == 0
    core.transferring = False
    core.vote_again()
    assert core.view == 1


def test_rule_10_round_does_not_change_if_its_only_request_has_expired() -> None:
    bench = Bench(4)
    host = bench["r3"]
    host.is_open = lambda _request: bench.now_us < SECOND
    host.start()
    bench.rule = lambda _from, _to, _message: False
    bench.submit(1, to="r3")
    assert len(host.pool) == 1
    bench.run_for(5 * SECOND)
    assert (host.replica.view, len(host.pool)) == (0, 0)
