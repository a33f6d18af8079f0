"""PBFT's exact message counts for a decision, a checkpoint and a view change."""

import pytest

from consensus.effects import Compute
from consensus.messages import Batch, PrePrepare, signed
from tests.unit.pbft.bench import CHAIN, Bench


@pytest.mark.parametrize(("n", "per_decision"), [(4, 24), (7, 84), (10, 180)])
def test_decision_takes_2n_times_n_minus_1_messages(n: int, per_decision: int) -> None:
    bench = Bench(n)
    decisions = 5
    for number in range(1, decisions + 1):
        bench.submit(number)
        bench.run_for(150_000)
    traffic = bench.view_traffic()
    assert {len(host.blocks) for host in bench.hosts.values()} == {decisions}
    assert traffic["pre-prepare"] == decisions * (n - 1)
    assert traffic["prepare"] == decisions * (n - 1) ** 2
    assert traffic["commit"] == decisions * n * (n - 1)
    assert 2 * n * (n - 1) == per_decision
    assert sum(traffic.values()) == decisions * per_decision


def test_checkpoint_takes_one_message_from_each_replica_to_each_peer() -> None:
    bench = Bench(4, checkpoint_interval=2, window=4)
    for number in range(1, 5):
        bench.submit(number)
        bench.run_for(150_000)
    assert bench.view_traffic()["checkpoint"] == 2 * 4 * 3
    assert {host.replica.stable for host in bench.hosts.values()} == {4}


def test_replacing_a_crashed_primary_of_four_takes_twelve_messages() -> None:
    bench = Bench(4)
    bench.crash("r0")
    bench.submit(1, to="all")
    bench.run_for(2_500_000)
    traffic = bench.view_traffic()
    assert traffic["view-change"] == 9
    assert traffic["new-view"] == 3
    assert {h.replica.view for h in bench.hosts.values() if h.up} == {1}


def test_backup_is_charged_one_signature_for_the_prepare_that_answers_a_proposal() -> None:
    bench = Bench(4)
    batch = Batch(0, (bench.request(1),))
    proposal = PrePrepare(CHAIN, 0, "r0", 0, 1, batch.digest, batch=batch)
    effects = bench["r1"].receive(signed(proposal, bench.signers["r0"]))
    assert [effect.signatures for effect in effects if isinstance(effect, Compute)] == [1]
