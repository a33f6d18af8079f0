"""Rule 17 on an idle network: who backs off, and what Byzantine peers can do about it."""

import pytest
from msgspec.structs import replace

from consensus.common.back_off import IDLE_INTERVALS, NOTIFY_INTERVALS, VALID_INTERVALS
from consensus.events import LeaveView
from consensus.messages import Status, signed
from tests.unit.pbft.bench import CHAIN, Bench

SECOND = 1_000_000


@pytest.fixture
def bench() -> Bench:
    """Four replicas that have backed off before their first block."""
    bench = Bench(4, checkpoint_interval=2, window=4, block_interval_us=1)
    bench.run_for(10 * SECOND)
    return bench


def status(bench: Bench, sender: str, executed: int = 0, signer: str = "") -> Status:
    message = Status(CHAIN, 0, sender, 0, True, 0, executed, b"", b"", ())
    return signed(message, bench.signers[signer or sender])


def backed_off(bench: Bench) -> list[str]:
    return [id_ for id_, host in bench.hosts.items() if host.replica.core.catch_up.back_off.active]


def statuses_in(bench: Bench, intervals: int) -> int:
    before = bench.sent["status"]
    bench.run_for(intervals * SECOND)
    return bench.sent["status"] - before


def isolate(bench: Bench, name: str) -> None:
    bench.rule = lambda source, to, _message: name not in (source, to)


def repair(bench: Bench) -> None:
    bench.rule = lambda _source, _to, _message: True


def test_rule_17_idle_replicas_broadcast_once_per_idle_period(bench: Bench) -> None:
    assert statuses_in(bench, 10 * IDLE_INTERVALS) == 10 * 4 * 3


def test_rule_17_status_messages_to_a_crashed_peer_back_off_some_time_after_a_block(
    bench: Bench,
) -> None:
    bench.crash("r3")
    bench.submit(1)
    bench.run_for(10 * SECOND)
    assert statuses_in(bench, 10) == 10 * 3
    bench.run_for(NOTIFY_INTERVALS * SECOND)
    assert statuses_in(bench, 10 * IDLE_INTERVALS) == 10 * 3 * 3


def test_rule_17_status_messages_back_off_although_one_replica_is_stuck_in_a_view_change(
    bench: Bench,
) -> None:
    isolate(bench, "r3")
    bench.submit(1, to="r3")
    bench.run_for(3 * SECOND)
    repair(bench)
    bench.run_for(2 * IDLE_INTERVALS * SECOND)
    assert not bench["r3"].replica.active
    assert bench["r0"].replica.core.views.received["r3"].view == 1
    assert backed_off(bench) == ["r0", "r1", "r2"]


@pytest.mark.parametrize("cut_s", [3, VALID_INTERVALS - 5, VALID_INTERVALS, NOTIFY_INTERVALS, 99])
def test_rule_17_false_claims_to_be_caught_up_do_not_delay_a_replica(
    bench: Bench, cut_s: int
) -> None:
    """r2 confirms each side's state to it, in its own name and with forged signatures."""
    isolate(bench, "r3")
    bench.submit(1)
    bench.run_for(SECOND // 2)
    bench.crash("r2")
    for _ in range(cut_s):
        for sender in ("r0", "r1", "r2"):
            bench["r3"].receive(status(bench, sender, 0, signer="r2"))
        for to in ("r0", "r1"):
            for sender in ("r2", "r3"):
                bench[to].receive(status(bench, sender, 1, signer="r2"))
        bench.run_for(SECOND)
    assert bench["r3"].replica.executed == 0
    repair(bench)
    bench.run_for(SECOND)
    assert bench["r3"].replica.executed == 1


def test_rule_17_replayed_status_messages_delay_catching_up_by_at_most_one_idle_period(
    bench: Bench,
) -> None:
    isolate(bench, "r3")
    bench.submit(1)
    for second in range(100 + IDLE_INTERVALS):
        if second == 100:
            assert "r3" in backed_off(bench)
            repair(bench)
        for sender in ("r0", "r1", "r2"):
            bench["r3"].receive(status(bench, sender))
        bench.run_for(SECOND)
    assert bench["r3"].replica.executed == 1


def test_rule_17_a_forged_status_does_not_end_back_off(bench: Bench) -> None:
    bench["r0"].receive(replace(status(bench, "r1"), executed=9))
    assert "r0" in backed_off(bench)
    bench["r0"].receive(status(bench, "r1", 9))
    assert "r0" not in backed_off(bench)


def test_rule_17_idle_replica_asks_for_a_proposal_that_a_peers_status_shows(bench: Bench) -> None:
    bench.crash("r2")  # so the block needs r3's votes
    isolate(bench, "r3")
    bench.submit(1)
    bench.settle()
    repair(bench)
    bench.run_for(SECOND)
    assert bench["r3"].replica.executed == 1
    assert bench["r3"].replica.view == 0


def test_rule_17_idle_replica_asks_for_a_view_change_that_a_peers_status_shows(
    bench: Bench,
) -> None:
    # After this time, r0 no longer notifies peers whose state differs from its own.
    bench.run_for(NOTIFY_INTERVALS * SECOND)
    isolate(bench, "r3")
    bench["r3"].handle(LeaveView(bench.now_us, 1))
    bench.settle()
    views = bench["r0"].replica.core.views
    assert "r3" not in views.received
    repair(bench)
    bench.run_for(SECOND)
    assert "r3" in views.received


def test_rule_17_a_member_that_missed_its_removal_is_notified(bench: Bench) -> None:
    isolate(bench, "r3")
    bench.observe("r4").start()
    bench.changes[1] = tuple(map(bench.member, ("r0", "r1", "r2", "r4")))
    bench.submit(1)
    bench.run_for(15 * SECOND)
    assert backed_off(bench)[:4] == ["r0", "r1", "r2", "r3"]
    repair(bench)
    bench.run_for(4 * SECOND)
    assert bench["r3"].replica.committee.epoch == 1


@pytest.mark.parametrize("claim", ["later epoch", "later block"])
def test_rule_17_an_unproven_lag_expires(bench: Bench, claim: str) -> None:
    message = status(bench, "r3", executed=5)
    if claim == "later epoch":
        message = replace(message, epoch=7)  # which also breaks the signature
    bench.queue.append(("r3", "r0", message))
    bench.settle()
    assert "r0" not in backed_off(bench)
    bench.run_for(IDLE_INTERVALS * SECOND)
    assert "r0" in backed_off(bench)


def test_rule_17_a_proven_lag_never_expires(bench: Bench) -> None:
    bench["r0"].replica.core.catch_up.lagging(5)
    bench.run_for(3 * IDLE_INTERVALS * SECOND)
    assert backed_off(bench) == ["r1", "r2", "r3"]
