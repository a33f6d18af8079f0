"""Regression tests for bugs that other implementations of this protocol family had."""

import pytest

from consensus.messages import Message
from consensus.parameters import DEFAULT_LIMITS
from consensus.qbft.messages import Commit, Prepare, Proposal
from consensus.qbft.rounds import ROUND
from tests.unit.qbft.bench import SECOND, Bench, said


def test_validators_split_between_two_prepared_rounds_still_decide_one_block() -> None:
    """IBFT 1 deadlocked with two halves locked on different blocks. Here only r0 and r1 prepare in
    round 0, only r2 and r3 in round 2, and all COMMITs up to round 3 are lost."""
    bench = Bench(4)
    halves = ({"r0", "r1"}, {"r2", "r3"})

    def rule(source: str, to: str, message: Message) -> bool:
        if message.TYPE == "prepare" and message.view == 0:  # type: ignore[attr-defined]
            return to in halves[0]
        if message.TYPE == "prepare" and message.view == 2:  # type: ignore[attr-defined]
            return to in halves[1]
        return message.TYPE != "commit" or message.view > 3  # type: ignore[attr-defined]

    bench.rule = rule
    bench.submit(1)
    bench.run_for(60 * SECOND)
    assert {len(host.blocks) for host in bench.hosts.values()} == {1}
    assert len({tuple(host.history) for host in bench.hosts.values()}) == 1


def test_commits_of_different_rounds_are_not_counted_together() -> None:
    """Counting them together allows a fork at n = 4 with one Byzantine validator."""
    bench = Bench(4)
    host, block = bench["r3"], bench.block(1)
    host.receive(bench.proposal(block))
    for vote in bench.prepares(block, ("r0", "r1", "r2")):
        host.receive(vote)
    host.receive(bench.vote(Commit, "r0", block))
    changes = tuple(
        bench.change(sender, 1, block, 0, bench.prepares(block, ("r0", "r1", "r2"))).header
        for sender in ("r0", "r1", "r2")
    )
    again = bench.proposal(
        block, 1, changes=changes, prepares=bench.prepares(block, ("r0", "r1", "r2"))
    )
    assert said(host, again, Prepare)
    host.receive(bench.vote(Commit, "r1", block, 1))
    assert not host.blocks  # r0 and r3 sealed round 0, r1 round 1: no quorum in either
    host.receive(bench.vote(Commit, "r2", block, 1))
    assert not host.blocks
    host.receive(bench.vote(Commit, "r0", block, 1))
    assert host.blocks[0].certificate.view == 1


@pytest.mark.slow
def test_round_timer_restarts_at_each_height() -> None:
    """Else the time of several quick heights adds up until a round is left for no reason."""
    bench = Bench(4)
    for number in range(1, 30):
        bench.submit(number)
        bench.submit(number, "c1")
        bench.run_for(150_000)
    assert not bench.sent["round-change"]
    bench.submit(31)
    bench.submit(32)
    assert bench["r1"].timers[ROUND] == bench.now_us + 2_100_000


def test_messages_of_future_heights_are_bounded() -> None:
    bench = Bench(4)
    host, block = bench["r3"], bench.block(1)
    for height in range(2, 200):
        for view in range(3):
            host.receive(bench.proposal(block, view, height, sender="r0"))
    kept = host.replica.core.agreement.early.kept
    assert 0 < len(kept) <= DEFAULT_LIMITS.early_per_sender
    assert host.replica.held()["future"] <= DEFAULT_LIMITS.early_per_sender
    bench.decide(*range(1, 8))
    bench.run_for(5 * SECOND)  # r3 has a false proposal of r0 for height 5, and gets that block
    assert len({tuple(each.history) for each in bench.hosts.values()}) == 1
    done = {r.number for block in host.blocks for r in block.batch.requests}
    assert done == set(range(1, 8))


def test_proposer_picks_the_highest_prepared_round_change_not_the_first() -> None:
    """A decision of round 1 must survive, though an older block was prepared in round 0."""
    bench = Bench(4)
    old, decided = bench.block(1, by="r0"), bench.block(2, by="r1")
    host = bench["r2"]
    host.receive(bench.change("r0", 2, old, 0, bench.prepares(old, ("r0", "r1", "r3"))))
    answers = said(
        host, bench.change("r1", 2, decided, 1, bench.prepares(decided, ("r0", "r1", "r3"), 1))
    )
    (proposal,) = [message for message in answers if isinstance(message, Proposal)]
    assert proposal.digest == decided.digest
    assert not any(isinstance(message, Commit) for message in answers)
