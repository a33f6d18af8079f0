"""Rules 3 and 17: a change of the validators costs no time-outs beyond the ordinary ones."""

import pytest

from consensus.causes import Cause
from consensus.parameters import QbftOptions
from tests.unit.qbft.bench import SECOND, Bench

pytestmark = pytest.mark.slow

SKIPPED = Cause.ABSENT_PROPOSER.text()
TIMED_OUT = Cause.ROUND_TIMEOUT.text()


def changing_without_r1(**parameters):
    """r1 is down, and block 1 has ordered a change that takes effect after block 20."""
    bench = Bench(4, checkpoint_interval=10, window=20, **parameters)
    bench.crash("r1")
    bench.changes[1] = bench.committee.members[::-1]
    bench.submit(1)
    bench.run_for(10)
    return bench


def own_causes(bench):
    """Why validators left rounds, apart from following others."""
    left = (it for host in bench.hosts.values() for it in host.reached("view-change-started"))
    return {(it.sequence + 1, it.cause) for it in left if it.cause in (SKIPPED, TIMED_OUT)}


def test_rule_17_absent_proposer_costs_one_time_out_until_the_epoch_ends():
    bench = changing_without_r1()
    bench.run_for(3 * SECOND)
    assert bench["r0"].replica.committee.epoch == 1
    assert own_causes(bench) == {(2, TIMED_OUT), *((height, SKIPPED) for height in range(5, 21, 3))}


def test_rule_17_absent_proposer_gets_its_time_again_in_the_next_epoch():
    bench = changing_without_r1()
    bench.run_for(3 * SECOND)
    before = own_causes(bench)
    for number in (2, 3, 4):
        bench.submit(number)
        bench.run_for(3 * SECOND)
    assert {cause for _, cause in own_causes(bench) - before} == {TIMED_OUT}


def test_rule_17_fixed_time_outs_are_never_shortened():
    bench = changing_without_r1(qbft=QbftOptions(adaptive_timeout=False))
    bench.run_for(30 * SECOND)
    assert bench["r0"].replica.committee.epoch == 1
    assert own_causes(bench) == {(height, TIMED_OUT) for height in range(2, 21, 3)}


def test_rule_17_no_round_is_skipped_while_more_proposers_missed_a_turn_than_may_fail():
    bench = Bench(4, checkpoint_interval=10, window=20)
    bench.changes[1] = bench.committee.members[::-1]
    bench.crash("r0")
    bench.rule = lambda _from, _to, m: m.TYPE != "proposal" or m.view >= 2 or m.sequence > 1
    bench.submit(1)
    bench.run_for(10 * SECOND)
    # r0 and r1 miss their turns at height 1. From height 3 on, r0 is the only one absent.
    skipped = {(height, SKIPPED) for height in range(6, 21, 3)}
    assert own_causes(bench) == {(1, TIMED_OUT), (3, TIMED_OUT), *skipped}


def test_rule_03_proposer_that_clients_do_not_know_gets_their_request_early():
    bench = Bench(4, checkpoint_interval=2, window=4)
    bench.observe("r4").start()
    bench.run_for(2 * SECOND)
    bench.changes[1] = (*bench.committee.members, bench.member("r4"))
    bench.submit(1)
    bench.run_for(10)
    assert bench["r0"].replica.core.leader == "r4"
    for name in bench.committee.ids:
        bench.submit(2, to=name)
    bench.run_for(SECOND // 2)
    assert bench["r0"].replica.executed == 5
    assert not bench.sent["round-change"]
