"""Rule 17: checkpoints, state transfer and changes of the committee work for QBFT as for PBFT."""

import pytest

from consensus.types import Member
from tests.unit.pbft.transfer_bench import TransferBench
from tests.unit.qbft import bench
from tests.unit.qbft.bench import SECOND, Bench, Replica

CHANGE = 3
"""Number of the request whose execution orders the change."""


class TransferQbft(TransferBench, bench.Bench):
    """Whole validators, which agree by QBFT."""

    maker = Replica
    protocol = "consensus.qbft.replica:Replica"


def ordered(*, joiner: bool = False) -> Bench:
    """Three blocks, the last of which orders a change: r3 leaves, and r4 may join."""
    found = Bench(4, checkpoint_interval=2, window=4, block_interval_us=1)
    members: list[Member] = list(found.committee.members[:3])
    if joiner:
        found.observe("r4").start()
        members.append(found.member("r4"))
    found.changes[CHANGE] = tuple(members)
    for number in range(1, CHANGE + 1):
        found.submit(number)
        found.run_for(10)
    found.run_for(10)
    return found


def test_rule_17_the_log_is_dropped_up_to_a_stable_checkpoint() -> None:
    found = Bench(4, checkpoint_interval=2, window=4)
    found.decide(1, 2, 3, 4, 5)
    for host in found.hosts.values():
        assert host.replica.stable == 4
        assert list(host.replica.core.agreement.decisions) == [5]
        assert len(host.log) < 8


def test_rule_17_no_height_beyond_the_window_can_be_decided() -> None:
    found = Bench(4, checkpoint_interval=2, window=4)
    found.rule = lambda _from, _to, message: message.TYPE != "checkpoint"
    found.decide(1, 2, 3, 4, 5, 6)
    assert {len(host.blocks) for host in found.hosts.values()} == {4}
    assert not found.sent["round-change"]
    found.rule = lambda _from, _to, _message: True
    found.run_for(10 * SECOND)
    for host in found.hosts.values():
        done = {r.number for block in host.blocks for r in block.batch.requests}
        assert done == {1, 2, 3, 4, 5, 6}


def test_rule_17_the_next_committee_takes_over_after_the_boundary() -> None:
    found = ordered()
    for name in ("r0", "r1", "r2", "r3"):
        replica = found[name].replica
        assert replica.executed == replica.stable == 6
        assert (replica.committee.epoch, replica.committee.n) == (1, 3)
        assert [block.batch.requests for block in found[name].blocks[3:]] == [()] * 3
    found.submit(4)
    found.run_for(5 * SECOND)
    assert {len(found[name].blocks) for name in ("r0", "r1", "r2")} == {7}


def test_rule_17_replicas_agree_on_the_next_proposer_after_members_are_removed() -> None:
    found = ordered()
    assert found["r0"].blocks[5].batch.proposer == "r1"
    assert {found[name].replica.core.leader for name in ("r0", "r1", "r2", "r3")} == {"r2"}
    found.changes[4] = found.committee.members[:2]
    found.submit(4)
    found.run_for(5 * SECOND)
    leaders = {found[name].replica.core.leader for name in ("r0", "r1", "r2")}
    assert found["r0"].replica.committee.ids == ("r0", "r1")
    assert leaders <= {"r0", "r1"}
    assert len(leaders) == 1


def test_rule_17_a_newly_added_validator_catches_up_and_votes() -> None:
    found = ordered(joiner=True)
    found.run_for(5 * SECOND)
    joiner = found["r4"]
    assert joiner.replica.committee.epoch == 1
    found.crash("r0")  # now it takes the joiner's votes
    found.submit(4)
    found.run_for(10 * SECOND)
    assert joiner.history == found["r1"].history
    assert {r.number for b in joiner.blocks for r in b.batch.requests} == {1, 2, 3, 4}


@pytest.mark.slow
def test_rule_17_state_transfer_restores_the_next_proposer() -> None:
    found = TransferQbft(4)
    found.without("r3")
    for number in range(1, 31):
        found.submit(number)
        found.run_for(3 * SECOND)  # each fourth proposer is r3
    found.heal()
    found.run_for(5 * SECOND)
    host = found["r3"]
    assert [state.header.height for state in host.installed] == [30]
    assert host.replica.core.leader == found["r0"].replica.core.leader
    found.without("r1")  # now it takes r3's votes
    found.submit(31)
    found.run_for(5 * SECOND)
    assert host.height == 31
    assert host.roots == found["r0"].roots


@pytest.mark.slow
def test_rule_17_restart_from_a_snapshot_restores_the_next_proposer() -> None:
    found = TransferQbft(4, checkpoint_interval=2)
    found.rewrite_after = 0
    found.blocks(1, 12)
    for name in found.hosts:
        found.crash(name)
    for name in found.hosts:
        found[name].start()
    assert {found[name].replica.core.leader for name in found.hosts} == {"r0"}
    found.submit(13)
    found.run_for(SECOND)
    assert {found[name].height for name in found.hosts} == {13}
