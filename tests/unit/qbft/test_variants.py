"""Rules 21 to 23: executing before voting, checked block times, and dropped COMMITs."""

import pytest

from consensus.effects import Compute, SupplyBlocks
from consensus.messages import CertifiedBatch, signed
from consensus.parameters import QbftOptions
from consensus.qbft.messages import Commit, Prepare, Seals
from tests.unit.pbft.bench import CHAIN
from tests.unit.qbft.bench import SECOND, Bench, said

QUORUM = ("r0", "r2", "r3")
CHECKS_TIMES = QbftOptions(max_clock_lead_us=SECOND)


@pytest.mark.parametrize(("executes", "count"), [(False, 0), (True, 2)])
def test_rule_21_block_is_executed_once_in_a_proposal_and_twice_in_a_round_change(executes, count):
    bench = Bench(4, qbft=QbftOptions(execute_before_voting=executes))
    block = bench.block(1, 2)
    change = bench.change("r2", 1, block, 0, bench.prepares(block, QUORUM))
    for message, times in ((bench.proposal(block), 1), (change, 2)):
        effects = bench["r1"].receive(message)
        assert sum(it.transactions for it in effects if isinstance(it, Compute)) == times * count


@pytest.mark.parametrize(
    ("time_us", "is_accepted"),
    [(99_999, False), (100_000, True), (SECOND, True), (SECOND + 1, False)],
)
def test_rule_22_proposal_with_a_block_time_too_early_or_too_far_ahead_is_refused(
    time_us, is_accepted
) -> None:
    bench = Bench(4, qbft=CHECKS_TIMES)
    proposal = bench.proposal(bench.block(1, time_us=time_us))
    assert bool(said(bench["r1"], proposal, Prepare)) == is_accepted
    bench.run_for(SECOND)
    assert bool(bench.sent["prepare"]) == is_accepted


def test_rule_22_certified_block_from_the_future_is_accepted_only_when_its_time_is_near() -> None:
    bench = Bench(4, qbft=CHECKS_TIMES)
    block = bench.block(1, time_us=3 * SECOND)
    seals = Seals(0, 0, 1, block.digest, tuple(bench.vote(Commit, it, block) for it in QUORUM))
    message = signed(CertifiedBatch(CHAIN, 0, "r0", 1, block, seals), bench.signers["r0"])
    bench["r1"].receive(message)
    assert not bench["r1"].blocks
    bench.run_for(2 * SECOND)
    bench["r1"].receive(message)
    assert len(bench["r1"].blocks) == 1


@pytest.mark.parametrize("counts", [True, False])
def test_rule_23_commits_of_an_abandoned_round_decide_only_with_the_late_commits_option(
    counts,
) -> None:
    bench = Bench(4, qbft=QbftOptions(late_commits=counts))
    host, block = bench["r1"], bench.block(1)
    for message in (bench.proposal(block), *bench.prepares(block, QUORUM)):
        host.receive(message)
    for sender in QUORUM:
        host.receive(bench.change(sender, 2))
    for sender in QUORUM:
        host.receive(bench.vote(Commit, sender, block))
    assert bool(host.blocks) == counts


@pytest.mark.parametrize(("counts", "sent"), [(True, []), (False, [SupplyBlocks("r2", 1, 1)])])
def test_rule_23_member_that_left_the_deciding_round_is_sent_the_block_once(counts, sent) -> None:
    bench = Bench(4, qbft=QbftOptions(late_commits=counts))
    bench.decide(1)
    effects = [it for view in (1, 2) for it in bench["r1"].receive(bench.change("r2", view))]
    assert [it for it in effects if isinstance(it, SupplyBlocks)] == sent


@pytest.mark.parametrize(("n", "is_relayed"), [(2, False), (3, True)])
def test_gossip_relays_a_proposal_only_if_there_is_a_third_member(n, is_relayed) -> None:
    bench = Bench(n, qbft=QbftOptions(gossip=True))
    proposal = bench.proposal(bench.block(1))
    assert (proposal in said(bench["r1"], proposal)) == is_relayed
