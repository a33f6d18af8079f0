"""Rule 28: a newcomer that follows the chain votes on the first proposal of its epoch.

QBFT shares the rule (its rule 17), so most tests run on both benches. No status interval passes
after the change is ordered: what the newcomer has, it has got without asking.
"""

from collections import Counter

import pytest

from consensus.common.backlog import TIP
from consensus.messages import CertifiedBatch, FetchState, Prepare, Status, signed
from consensus.parameters import Limits
from consensus.types import Member
from tests.unit.pbft.bench import CHAIN, Bench
from tests.unit.pbft.epochs import old, order
from tests.unit.qbft.bench import Bench as QbftBench

on_both = pytest.mark.parametrize("kind", [Bench, QbftBench], ids=["pbft", "qbft"])


def followed(kind=Bench, **parameters):
    """Four validators, which have had a STATUS of the observer r4."""
    bench = kind(4, checkpoint_interval=2, window=4, block_interval_us=1, **parameters)
    bench.observe("r4").start()
    bench.run_for(bench.parameters.status_interval_us + 10)
    return bench


def admit(bench):
    order(bench, *old(bench), bench.member("r4"))


def blocks_sent_to_r4(bench):
    """Count from now on how often r4 is sent each block."""
    copies = Counter()

    def count(_source, to, message):
        if to == "r4" and isinstance(message, CertifiedBatch):
            copies[message.sequence] += 1
        return True

    bench.rule = count
    return copies


@pytest.mark.slow
@on_both
@pytest.mark.parametrize("silent", ["r0", "r1", "r2", "r3"])
def test_rule_28_newcomer_enters_its_epoch_unasked_whichever_member_is_silent(kind, silent):
    bench = followed(kind)
    bench.rule = lambda source, to, _message: (source, to) != (silent, "r4")
    admit(bench)
    assert bench["r4"].replica.core.votes
    assert bench["r4"].history == bench["r0"].history


@pytest.mark.slow
@on_both
def test_rule_28_newcomer_votes_on_a_proposal_that_overtook_the_last_blocks(kind):
    bench, late = followed(kind), []

    def delay(_source, to, message):
        if to == "r4" and message.TYPE in ("certified-batch", "state-proof"):
            late.append(message)
            return False
        return True

    bench.rule = delay
    admit(bench)
    bench.crash("r3")  # the quorum of four needs the newcomer
    bench.submit(4, to="all")
    bench.run_for(10)
    assert (bench["r0"].replica.executed, bench["r4"].replica.executed) == (6, 0)
    bench.rule = lambda _source, _to, _message: True
    for message in reversed(late):
        bench["r4"].receive(message)
    bench.run_for(10)
    assert (bench["r0"].replica.executed, bench["r4"].replica.executed) == (7, 7)


def test_rule_28_forged_status_makes_no_member_send_a_block_twice():
    bench = followed()
    copies = blocks_sent_to_r4(bench)
    newcomers = bench["r0"].replica.core.membership.newcomers
    count = bench.rule

    def forge(source, to, message):
        newcomers.note(Status(CHAIN, 0, "r4", 0, True, 0, 0, b"", b"", ()))
        return count(source, to, message)

    bench.rule = forge
    admit(bench)
    assert copies == dict.fromkeys(range(1, 7), 2)


def blocks_withheld_from_r4(bench):
    """From now on, let nothing reach r4, and list the blocks that r0 sends it."""
    heights = []

    def withhold(source, to, message):
        if (source, to) == ("r0", "r4") and isinstance(message, CertifiedBatch):
            heights.append(message.sequence)
        return "r4" not in (source, to)

    bench.rule = withhold
    return heights


def ask_for_tip(bench, executed):
    """Let r0 answer the request that ends a state transfer; the bench itself stores no states."""
    core = bench["r0"].replica.core
    core.out = []
    core.catch_up.feed.answer(FetchState(CHAIN, 0, "r4", executed, TIP), executed, must_follow=True)
    effects, core.out = core.out, []
    bench["r0"].carry_out(effects)
    bench.run_for(10)


@on_both
def test_rule_28_member_that_answers_the_newcomer_sends_it_no_block_twice(kind):
    bench = followed(kind)
    heights = blocks_withheld_from_r4(bench)
    bench.submit(1, client="c1", to="all")
    bench.run_for(10)
    ask_for_tip(bench, 0)
    assert heights == [1]
    admit(bench)
    assert bench["r0"].replica.committee.epoch == 1
    assert len(heights) == len(set(heights)) > 1


@on_both
def test_rule_28_blocks_under_way_are_sent_again_only_if_the_newcomer_stands_still(kind):
    bench = followed(kind)
    heights = blocks_withheld_from_r4(bench)
    admit(bench)
    heights.clear()
    ask_for_tip(bench, 3)
    assert heights == []
    status = Status(CHAIN, 0, "r4", 0, True, 2, 3, b"", b"", ())
    for _ in range(bench["r0"].replica.committee.n):  # until it has been the turn of r0
        bench["r0"].receive(status)
        bench.run_for(bench.parameters.status_interval_us)
    assert set(heights) == {4, 5, 6}


def test_rule_28_observer_that_gets_no_seat_is_sent_nothing_unasked():
    bench = followed()
    copies = blocks_sent_to_r4(bench)
    order(bench, *old(bench)[::-1])
    assert bench["r0"].replica.committee.epoch == 1
    assert not copies


def test_rule_28_newcomer_that_lags_far_is_sent_nothing_unasked():
    bench = followed(limits=Limits(blocks_per_resend=2))
    copies = blocks_sent_to_r4(bench)
    admit(bench)
    assert bench["r0"].replica.committee.epoch == 1
    assert not copies


def test_rule_32_before_a_change_only_members_fill_the_next_epochs_buffer_and_each_its_share():
    bench = followed()
    host = bench["r1"]
    for sequence in range(1, 50):
        for sender, key, epoch in (
            ("r2", "r2", 1),
            ("r3", "r2", 1),
            ("r4", "r4", 1),
            ("r0", "r0", 2),
        ):
            vote = Prepare(CHAIN, epoch, sender, 0, sequence, b"d" * 32)
            host.receive(signed(vote, bench.signers[key]))
    early = host.replica.core.membership.early
    assert {sender: len(kept) for sender, kept in early.items() if kept} == {"r2": 12}


def test_rule_32_messages_under_a_retired_key_leave_the_next_epochs_buffer():
    bench = followed()
    host = bench["r1"]
    for sender in ("r2", "r3"):
        host.receive(signed(Prepare(CHAIN, 1, sender, 0, 7, b"d" * 32), bench.signers[sender]))
    bench.rule = lambda _source, _to, message: message.TYPE != "checkpoint" or message.sequence < 6
    rotated = Member("r3", bench.scheme.signer(b"n" * 32).public_key)
    order(bench, *old(bench)[:3], rotated)
    assert list(host.replica.core.membership.early) == ["r2"]
