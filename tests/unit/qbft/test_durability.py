"""Rules 12 and 13: a replica never contradicts its own signatures, whenever it crashes."""

from itertools import product

import pytest

from consensus.effects import Broadcast, Persist
from consensus.qbft.core import SignGuard
from consensus.qbft.messages import Commit, Prepare, RoundChange
from consensus.qbft.records import AcceptedRecord, PreparedRecord, RoundChangeRecord
from consensus.qbft.replica import Replica
from tests.cases import sized
from tests.unit.pbft.cutting_bench import Cutting, effects_of, hosts, play
from tests.unit.pbft.message_paths import PATHS
from tests.unit.qbft.bench import SECOND, Bench, said

CUTS = [("r0", 4, 1), ("r1", 4, 1), ("r2", 7, 23)]
ALL_CUTS = [(path, *cuts) for path, cuts in product(PATHS, CUTS)]
SAMPLE = [("count-first", "r0", 4, 1), ("handle-alone", "r1", 4, 1), ("handle-alone", "r2", 7, 23)]


class CuttingQbft(Cutting):
    """One host dies after a number of effects, once."""

    maker = Replica
    guarded = SignGuard.TYPES


@pytest.mark.slow
@pytest.mark.parametrize(
    ("message_path", "victim", "n", "step"), sized(SAMPLE, ALL_CUTS), indirect=["message_path"]
)
def test_rule_12_replica_crashed_after_any_effect_recovers_without_conflicting_votes(
    victim: str, n: int, step: int
) -> None:
    """With seven replicas, crash points are sampled."""
    total = effects_of(victim, n, CuttingQbft)
    assert total > 70
    torn = rounds = 0
    for after in range(0, total, step):
        bench = play(victim, after, n, CuttingQbft)
        torn += bool(bench[victim].torn)
        rounds += any(block.certificate.view for block in bench["r3"].blocks)
        assert len({tuple(host.history) for host in hosts(bench)}) == 1, f"cut after {after}"
        done = {r.number for b in bench["r3"].blocks for r in b.batch.requests}
        assert done == {1, 2, 3, 4, 5, 6}, f"cut after {after}"
        assert not any(host.reports or host.replica.halted for host in hosts(bench))
    assert rounds
    assert torn or step > 1  # cuts came in the middle of a record, too


def test_rule_12_each_vote_and_round_change_is_logged_before_it_is_sent() -> None:
    bench = Bench(4)
    backed = {Prepare: AcceptedRecord, Commit: PreparedRecord, RoundChange: RoundChangeRecord}
    seen = set()
    host = bench["r3"]
    apply = host._apply
    last: dict[type, int] = {}
    place = 0

    def watched(effect: object) -> None:
        nonlocal place
        place += 1
        if isinstance(effect, Persist):
            last[type(effect.record)] = place
        if isinstance(effect, Broadcast) and type(effect.message) in backed:
            kind = type(effect.message)
            assert last.pop(backed[kind]), f"nothing on the disk before {kind}"
            seen.add(kind)
        apply(effect)

    host._apply = watched
    bench.decide(1)
    bench.crash("r1")
    bench.submit(2)
    bench.run_for(3 * SECOND)
    assert seen == set(backed)


def test_rule_12_prepared_block_is_decided_after_all_replicas_crash() -> None:
    """All COMMITs are lost before the crash; a later round re-proposes the block."""
    bench = Bench(4)
    bench.rule = lambda _from, _to, message: message.TYPE != "commit"
    bench.submit(1)
    bench.settle()
    digests = {h.replica.core.agreement.current.prepared.proposal.digest for h in hosts(bench)}
    for name in bench.hosts:
        bench.crash(name)
    for name in bench.hosts:
        bench[name].start()
    bench.submit(2)
    bench.run_for(int(2.2 * SECOND))
    bench.rule = lambda _from, _to, _message: True
    bench.run_for(20 * SECOND)
    assert {host.history[0] for host in hosts(bench)} == digests


def test_rule_12_prepared_state_is_restored_once_lost_blocks_are_refetched() -> None:
    """r3 loses its blocks, and still knows what it prepared at the height after them."""
    bench = Bench(4)
    bench.decide(1, 2)
    bench.rule = lambda _from, _to, message: message.TYPE != "commit"
    bench.submit(3)
    bench.settle()
    host = bench["r3"]
    prepared = host.replica.core.agreement.current.prepared
    bench.crash("r3")
    host.blocks.clear()
    bench.rule = lambda _from, _to, message: message.TYPE in ("status", "certified-batch")
    host.start()
    core = host.replica.core
    assert (core.executed, core.agreement.restored.sequence) == (0, 3)
    bench.run_for(4 * SECOND)
    assert core.executed == 2
    assert core.agreement.restored is None
    assert core.agreement.current.prepared == prepared


def test_rule_12_prepared_block_survives_a_restart_that_lost_the_previous_block() -> None:
    """r3 seals at height 2, loses block 1, is sent its proposal again, and crashes once more."""
    bench = Bench(4)
    bench.decide(1)
    bench.rule = lambda _from, _to, message: message.TYPE != "commit"
    bench.submit(2)
    bench.run_for(150_000)
    host = bench["r3"]
    first, prepared = host.blocks[0].batch, host.replica.core.agreement.current.prepared
    assert prepared.proposal.sequence == 2
    bench.rule = lambda _from, _to, _message: False
    bench.crash("r3")
    host.blocks.clear()
    host.start()
    host.receive(bench.proposal(first))
    bench.crash("r3")
    host.start()
    assert host.replica.core.agreement.restored.prepared == prepared


def test_rule_13_sign_guard_refuses_conflicts_and_past_rounds_and_heights() -> None:
    guard = SignGuard()
    bench = Bench(4)
    first, other = bench.block(1), bench.block(2)
    assert guard.allows(bench.vote(Prepare, "r3", first))
    assert guard.allows(bench.vote(Prepare, "r3", first))
    assert not guard.allows(bench.vote(Prepare, "r3", other))
    assert guard.allows(bench.change("r3", 1))
    assert not guard.allows(bench.vote(Commit, "r3", first))
    assert guard.allows(bench.proposal(first, 0, 2, sender="r3"))  # the next height
    assert not guard.allows(bench.change("r3", 2))


@pytest.mark.parametrize("left", [1, 5])
def test_rule_13_replica_that_lost_blocks_does_not_propose_at_compacted_heights(left: int) -> None:
    """The checkpoint at 5 becomes stable when 7 is decided. Then r1 loses all blocks but the first
    ones, and it would be its turn to propose the next."""
    bench = Bench(4, checkpoint_interval=5, window=10)
    bench.rule = lambda _from, _to, message: message.TYPE != "checkpoint"
    bench.decide(*range(1, 8))
    bench.rule = lambda _from, _to, _message: True
    bench.run_for(4 * SECOND)
    host = bench["r1"]
    assert (host.replica.stable, host.replica.executed) == (5, 7)
    bench.crash("r1")
    del host.blocks[left:]
    bench.rule = lambda _from, to, message: to != "r1" or message.TYPE == "request"
    host.start()
    bench.submit(8)
    bench.run_for(SECOND)
    core = host.replica.core
    assert (core.executed, core.leader) == (left, "r1")
    assert core.agreement.current.proposal is None
    assert host.replica.waits_for() == "the blocks up to 7, which it had before"
    bench.rule = lambda _from, _to, _message: True
    bench.run_for(20 * SECOND)
    assert host.history == bench["r0"].history
    assert len(host.blocks) == 8


def test_round_that_was_entered_through_its_proposal_survives_a_restart() -> None:
    bench = Bench(4)
    host, changes = bench["r3"], tuple(bench.change(name, 1) for name in ("r0", "r1", "r2"))
    first, second = (bench.proposal(bench.block(n, by="r1"), 1, changes=changes) for n in (1, 2))
    assert said(host, first, Prepare)
    host.start()
    assert host.replica.view == 1
    assert not said(host, second, Prepare)


def test_rule_13_proposer_does_not_propose_in_a_round_in_which_it_has_signed_another_block() -> (
    None
):
    bench = Bench(4)
    assert bench["r0"].replica.core.sign(bench.proposal(bench.block(2)))
    bench.submit(1)
    assert not bench.sent["proposal"]
