"""Valid and invalid causes of a view change, on synthetic traces."""

from typing import Any

import msgspec
import pytest

from chainsim.checks.base import CheckResult
from chainsim.checks.suite import CheckSuite
from chainsim.trace.records import (
    Accused,
    Delayed,
    FaultChanged,
    Hindered,
    Installed,
    NodeChanged,
    Reached,
    Record,
    Refused,
    Signed,
    Submitted,
    TimerExpired,
)
from consensus.declaration import Declaration
from consensus.declaring.lookup import declaration_of
from consensus.messages import NULL_DIGEST, NewView, Prepare
from consensus.misbehaviour import Misbehaviour
from nodes.ledger.values.receipts import EPOCH_END
from tests.unit.checks.story import NAMES, SECOND, Act, Story, executed, hear, judge, values

D = b"\x01" * 32
BOUND_S = 12
"""12 status intervals of a second: who had been away is back by then."""


def left(node: str, view: int, at_s: float) -> Reached:
    return Reached(int(at_s * SECOND), node, "view-change-started", view, 1, b"", "so it says")


def entered(node: str, view: int, at_s: float) -> Reached:
    return Reached(int(at_s * SECOND), node, "new-view-entered", view, 1, b"")


def expired(node: str, key: str, at_s: float) -> TimerExpired:
    return TimerExpired(int(at_s * SECOND), node, key)


def wanted(at_s: float, number: int = 9, node: str = "alice") -> Submitted:
    """A request that nobody executes."""
    return Submitted(int(at_s * SECOND), node, number, D)


def accepted(node: str, at_s: float, digest: bytes = D) -> Reached:
    return Reached(int(at_s * SECOND), node, "pre-prepare-accepted", 0, 2, digest)


def judged(*records: Record, **context: Any) -> CheckResult:
    """After one block at 100 ms that all have."""
    story = Story()
    story.submit(50_000, Act("alice", 1))
    story.decide(100_000, story.block(100_000, [Act("alice", 1)]))
    up = [NodeChanged(0, name, "up") for name in (*NAMES, "alice")]
    return judge(
        "no-needless-view-change",
        story.context(**context),
        [*up, *story.records, *records],
        story.end(60 * SECOND),
    )


def test_spurious_view_change_is_reported_once_even_if_the_checks_subscribe_twice() -> None:
    """Sealing the trace drops its subscribers, but not the callbacks of the cluster."""
    suite = CheckSuite(Story().context(), ["no-needless-view-change"])
    hear(suite, [])
    hear(suite, [left("v1", 1, 3)])
    assert len(suite.violations()) == 1


def test_a_request_timeout_justifies_a_view_change() -> None:
    result = judged(wanted(1), expired("v1", "request", 3), left("v1", 1, 3))
    assert result.ok
    assert result.judged
    assert "left 1 times, always for a reason" in result.detail
    assert "no validator left a view" in judged().detail


def test_a_view_change_without_cause_is_reported_with_node_and_time() -> None:
    result = judged(wanted(1), left("v1", 1, 3))
    (finding,) = result.findings
    assert (finding.at_us, finding.node, finding.height) == (3 * SECOND, "v1", 1)
    assert finding.category == "groundless-view-change"
    assert "left for view 1 (so it says) though none of its timers had expired" in finding.what


def test_executing_a_forged_request_leaves_the_real_one_pending() -> None:
    """The right one waits on: it carries another signature, so another digest."""
    story = Story()
    forged = story.block(100_000, [Act("alice", 1, code="E_SIG")])
    records = [wanted(0.05, 1), *(executed(100_000, name, forged) for name in NAMES)]
    leave = [expired("v1", "request", 3), left("v1", 1, 3)]
    end, name = story.end(60 * SECOND), "no-needless-view-change"
    assert judge(name, story.context(), [*records, *leave], end).ok
    records[0] = Submitted(50_000, "alice", 1, forged.batch.requests[0].digest)
    assert not judge(name, story.context(), [*records, *leave], end).ok


# -- timers ------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "refused",
    [
        (),
        (wanted(2),),  # it came a second ago
        (wanted(0.5), Refused(SECOND, "alice", 0, 9, "window-passed")),
        (Signed(SECOND, "mallory", "request", 0, 0, 7, D),),  # hostile, and its leader would serve
        (accepted("v1", 1, NULL_DIGEST),),
        (accepted("v2", 1),),
    ],
)
def test_an_unexecutable_request_does_not_justify_a_view_change(
    refused: tuple[Record, ...],
) -> None:
    result = judged(*refused, expired("v1", "request", 3), left("v1", 1, 3))
    assert "no executable request had waited" in result.detail


def test_pending_proposals_and_byzantine_requests_can_justify_a_timeout() -> None:
    leave = (expired("v1", "request", 3), left("v1", 1, 3))
    assert judged(accepted("v1", 1), *leave).ok
    hostile = Signed(SECOND // 2, "mallory", "request", 0, 0, 7, D)
    assert not judged(hostile, *leave).ok
    # Where the leader is hostile, down or held up, it may have been valid, and ignored.
    assert judged(hostile, *leave, honest=frozenset(NAMES[1:])).ok
    assert judged(NodeChanged(SECOND, "v0", "down"), hostile, *leave).ok
    assert judged(Hindered(SECOND, "", (), (("v0", "v1"),), 0, 0), hostile, *leave).ok
    # It may have come too late to an honest one, or not at all.
    assert judged(hostile, *leave, delay_us=SECOND // 2).ok
    assert judged(hostile, *leave, loss_ppm=10_000).ok
    assert judged(Hindered(SECOND, "", (), (), SECOND // 2, 0), hostile, *leave).ok
    assert judged(hostile, *leave, fsync_us=SECOND // 4).ok


def test_a_pending_proposal_justifies_a_timeout_only_in_its_own_view() -> None:
    """What the next view begins with is proposed in it again."""
    before = (accepted("v1", 1), expired("v1", "request", 3), left("v1", 1, 3))
    entry, leave = entered("v1", 1, 3.1), (expired("v1", "request", 5.2), left("v1", 2, 5.2))
    assert judged(*before, entry, accepted("v1", 3.2), *leave).ok
    assert not judged(*before, entry, *leave).ok


def test_a_primary_gets_time_to_catch_up_after_a_fault() -> None:
    """Peers resend it after some STATUSes: until then its window may be full, or a vote missing."""
    hostile = Signed(SECOND // 2, "mallory", "request", 0, 0, 7, D)
    healed = (Hindered(0, "", (), (("v0", "v1"),), 0, 0), Hindered(SECOND, "", (), (), 0, 0))

    def leaves(at_s: int) -> tuple[Record, ...]:
        return expired("v1", "request", at_s), left("v1", 1, at_s)

    assert judged(*healed, hostile, *leaves(1 + BOUND_S)).ok
    assert not judged(*healed, hostile, *leaves(1 + BOUND_S + 2)).ok


def test_a_repeated_executed_request_does_not_justify_a_view_change() -> None:
    """Another request may be one, under the same number too: it may be in another's name."""
    story = Story()
    block = story.block(SECOND, [Act("alice", 1)])  # alice is hostile here
    digest = block.batch.requests[0].digest_bytes
    context = story.context(clients={}, loss_ppm=10_000)
    leave = [expired("v1", "request", 4), left("v1", 1, 4)]

    def verdict(again: bytes) -> bool:
        first = Signed(SECOND // 2, "alice", "request", 0, 0, 1, digest)
        second = Signed(3 * SECOND // 2, "alice", "request", 0, 0, 1, again)
        told = [first, *(executed(SECOND, name, block) for name in NAMES), second, *leave]
        return judge("no-needless-view-change", context, told, story.end(60 * SECOND)).ok

    assert not verdict(digest)
    assert verdict(D)


def test_a_lagging_primary_may_be_timed_out() -> None:
    """Its window ends too early, so it proposes nothing."""
    story = Story()
    first = story.block(100_000, [Act("alice", 1)])
    second = story.block(200_000, [Act("alice", 2)])
    records = [executed(150_000, name, first) for name in NAMES]
    records += [executed(250_000, name, second) for name in NAMES[1:]]
    hostile = Signed(SECOND // 2, "mallory", "request", 0, 0, 7, D)
    leave = [expired("v1", "request", 3), left("v1", 1, 3)]
    up = [NodeChanged(0, name, "up") for name in (*NAMES, "alice")]

    def verdict(*more: Record) -> bool:
        told = [*up, *records, hostile, *more, *leave]
        name = "no-needless-view-change"
        return judge(name, story.context(), told, story.end(60 * SECOND)).ok

    assert verdict()
    assert not verdict(executed(SECOND, "v0", second))


def test_a_primary_that_left_its_view_may_be_timed_out() -> None:
    """It may wait for an honest client's request, and the others for a hostile one's alone."""
    hostile = Signed(SECOND // 2, "mallory", "request", 0, 0, 7, D)
    waits = (wanted(0.7), hostile)
    over = Refused(int(2.8 * SECOND), "alice", 0, 9, "window-passed")

    def leaves(node: str, at_s: float) -> tuple[Record, ...]:
        return expired(node, "request", at_s), left(node, 1, at_s)

    assert judged(*waits, *leaves("v0", 2.7), over, *leaves("v1", 6)).ok
    # Neither another backup nor the primary itself is excused by having left.
    assert not judged(*waits, *leaves("v2", 2.7), over, *leaves("v1", 6)).ok
    assert not judged(hostile, *leaves("v0", 3)).ok


def test_a_lagging_validator_may_start_a_view_change() -> None:
    story = Story()
    first = story.block(100_000, [Act("alice", 1)])
    second = story.block(200_000, [Act("alice", 2)])
    records = [executed(150_000, name, first) for name in NAMES]
    leave = [expired("v1", "request", 3), left("v1", 1, 3)]

    def verdict(*more: Record) -> bool:
        told = [*records, executed(250_000, "v0", second), *more, *leave]
        name = "no-needless-view-change"
        return judge(name, story.context(), told, story.end(60 * SECOND)).ok

    assert verdict()
    assert not verdict(executed(260_000, "v1", second))
    state = (second.header.hash, second.header.state_root, second.reply_root)
    assert not verdict(Installed(260_000, "v1", 2, *state, False))


def test_an_unfinished_epoch_change_justifies_a_timeout() -> None:
    """Its last slots must be filled (rule 27)."""
    story = Story()
    scheduled = story.block(100_000, [Act("alice", 1)], [Act("", 0)])
    change = [_typed(scheduled.system_receipts[0], "VALIDATOR_REMOVAL")]
    scheduled = _with(scheduled, change)
    over = story.block(200_000, [Act("alice", 2)], [Act("", 0)])
    members = tuple((m.id, m.public_key.hex()) for m in story.committee.members)
    end = _typed(over.system_receipts[0], EPOCH_END, (("epoch", "1"), *members))
    over = _with(over, [end])
    leave = [expired("v1", "request", 3), left("v1", 1, 3)]
    before = [executed(150_000, name, scheduled) for name in NAMES]
    after = [executed(250_000, name, over) for name in NAMES]

    def verdict(records: list[Record]) -> bool:
        name = "no-needless-view-change"
        return judge(name, story.context(), records, story.end(60 * SECOND)).ok

    assert verdict([*before, *leave])
    assert not verdict([*before, *after, *leave])


def _typed(receipt: Any, kind: str, data: Any = ()) -> Any:
    return msgspec.structs.replace(receipt, type=kind, data=data)


def _with(block: Any, system: list[Any]) -> Any:
    return msgspec.structs.replace(block, system_receipts=tuple(system))


def test_a_timer_from_an_earlier_view_does_not_justify_a_view_change() -> None:
    """A request has a whole time-out in each view (rule 18)."""
    before = (wanted(0.5), expired("v1", "request", 3), left("v1", 1, 3), entered("v1", 1, 3.1))
    assert judged(*before, expired("v1", "request", 5.1), left("v1", 2, 5.1)).ok
    result = judged(*before, expired("v1", "request", 3.5), left("v1", 2, 3.5))
    assert values(result)[2:] == ["request", "2 s", "0.4 s", 1]
    on_its_way = before[:3]
    assert judged(*on_its_way, expired("v1", "new-view", 5), left("v1", 2, 5)).ok
    assert not judged(*on_its_way, expired("v1", "new-view", 4), left("v1", 2, 4)).ok
    result = judged(*on_its_way, expired("v1", "request", 6), left("v1", 2, 6))
    assert "is of a view before 1" in result.detail
    # The timer of a new view runs on in it, until a request is executed.
    assert judged(*before, expired("v1", "new-view", 5), left("v1", 2, 5)).ok


def test_a_timer_justifies_only_the_view_change_that_directly_follows_it() -> None:
    waits = (wanted(0.5), expired("v1", "request", 3))
    later = executed(4 * SECOND, "v1", Story().block(1, []))
    assert not judged(*waits, later, left("v1", 1, 5)).ok
    assert not judged(*waits, left("v1", 1, 3), left("v1", 2, 3)).ok  # one reason, two views
    for key in ("status", "batch", "held", "forward", "transfer"):
        assert not judged(wanted(0.5), expired("v1", key, 3), left("v1", 1, 3)).ok, key
    assert judged(expired("v1", "round", 3), left("v1", 1, 3)).ok  # another protocol's


def test_stale_timer_check_tolerates_records_delayed_by_up_to_two_fsyncs() -> None:
    before = (wanted(0.5), expired("v1", "request", 3), left("v1", 1, 3), entered("v1", 1, 4))
    leave = (expired("v1", "request", 5.2), left("v1", 2, 5.2))
    assert judged(*before, *leave, fsync_us=SECOND * 2 // 5).ok
    assert not judged(*before, *leave, fsync_us=SECOND * 3 // 10).ok


def test_clock_faults_restarts_and_slow_machines_excuse_an_early_timer() -> None:
    wait = wanted(0.5)
    early = (entered("v1", 1, 2), expired("v1", "request", 3), left("v1", 2, 3))
    assert not judged(wait, *early).ok
    assert judged(wait, FaultChanged(SECOND, "", 0, "drift", True, ("v1",)), *early).ok
    assert judged(wait, early[0], Hindered(2 * SECOND + 1, "", ("v1",), (), 0, 0), *early[1:]).ok
    # Who restarts on its way to a view may find on its disk that it has entered it.
    away = (wait, expired("v1", "request", 3), left("v1", 1, 3))
    again = (NodeChanged(4 * SECOND, "v1", "down"), NodeChanged(5 * SECOND, "v1", "up"))
    assert judged(*away, *again, expired("v1", "request", 7), left("v1", 2, 7)).ok
    assert judged(*away, *again, expired("v1", "new-view", 7), left("v1", 2, 7)).ok


def test_a_slow_disk_excuses_a_seemingly_early_timer() -> None:
    """Swarm, seeds 2857 and 4014 of explore-base."""
    slow = Hindered(0, "", ("v1",), (), 0, 0)
    leave = (entered("v1", 1, 5), expired("v1", "request", 6), left("v1", 2, 6))
    assert judged(wanted(0.5), slow, accepted("v1", 4), *leave).ok
    assert not judged(wanted(0.5), accepted("v1", 4), *leave).ok


def test_a_slow_fsync_that_outlasts_its_fault_excuses_an_early_timer() -> None:
    fsync = Delayed(0, "v1", "disk", 0, 5 * SECOND, 5 * SECOND)
    slow = (Hindered(0, "", ("v1",), (), 0, 0), Hindered(SECOND, "", (), (), 0, 0))
    leave = (entered("v1", 1, 5), expired("v1", "request", 5), left("v1", 2, 5))
    assert judged(wanted(0.5), fsync, *slow, *leave).ok
    assert not judged(wanted(0.5), *slow, *leave).ok


def test_timing_out_an_honest_primary_on_a_timely_network_is_reported() -> None:
    goes_on = FaultChanged(0, "", 0, "flood", True, ("mallory",))

    def deposed(at_s: int, *more: Record, **context: Any) -> CheckResult:
        leave = (wanted(at_s - 3), expired("v1", "request", at_s), left("v1", 1, at_s))
        return judged(goes_on, *more, *leave, **context)

    late_s = BOUND_S + 3
    assert deposed(late_s - 1).ok
    assert "its primary v0 is honest and had time to serve it" in deposed(late_s).detail
    assert deposed(late_s, Installed((late_s - 3) * SECOND, "v1", 1, D, D, D, False)).ok
    assert deposed(late_s, lossless=False).ok
    for slow in ("delay_us", "fsync_us", "cpu_us"):  # time-outs grow only when they expire
        assert deposed(59, **{slow: SECOND}).ok
    assert deposed(late_s, Delayed(0, "v0", "requests", 0, late_s * SECOND, 3 * SECOND)).ok
    assert deposed(late_s, honest=frozenset(NAMES[1:])).ok
    assert deposed(late_s, Hindered(5 * SECOND, "", (), (("v0", "v1"),), 0, 0)).ok


# -- lies --------------------------------------------------------------------------------


def accusation(at_s: float, culprit: str, view: int, epoch: int = 0) -> Accused:
    message = NewView(b"", epoch, culprit, view, (), ())
    evidence = Misbehaviour("bogus-new-view", culprit, message, message)
    return Accused(int(at_s * SECOND), "v1", culprit, "bogus-new-view", evidence)


def test_primary_misbehaviour_justifies_leaving_only_that_view() -> None:
    waits = (wanted(0.5), expired("v1", "request", 3), left("v1", 1, 3))
    assert judged(*waits, accusation(4, "v1", 1), left("v1", 2, 4)).ok
    # It is reported once, and is a reason whenever its view comes to be the pending one.
    assert judged(accusation(1, "v1", 1), *waits, left("v1", 2, 4)).ok
    result = judged(*waits, accusation(4, "v2", 2), left("v1", 2, 4))
    assert values(result)[2:] == ["v2", "bogus-new-view", 1]
    assert not judged(*waits, accusation(4, "v1", 1, epoch=1), left("v1", 2, 4)).ok


def test_backup_misbehaviour_does_not_justify_a_view_change() -> None:
    def vote(culprit: str) -> Accused:
        one, other = (Prepare(b"", 0, culprit, 0, 1, digest) for digest in (D, b"\x02" * 32))
        evidence = Misbehaviour("conflicting-prepare", culprit, one, other)
        return Accused(2 * SECOND, "v1", culprit, evidence.kind, evidence)

    assert not judged(vote("v3"), left("v1", 1, 2)).ok
    assert judged(vote("v0"), left("v1", 1, 2)).ok  # the primary of view 0


# -- others ------------------------------------------------------------------------------


def test_joining_a_view_change_is_justified_only_after_f_plus_1_others_started_it() -> None:
    def leaves(node: str, view: int, at_s: float) -> tuple[Record, ...]:
        return expired(node, "request", at_s), left(node, view, at_s)

    wait = wanted(0.5)
    two = (wait, *leaves("v1", 1, 3), *leaves("v2", 1, 3))
    assert judged(*two, left("v3", 1, 3.1)).ok
    assert not judged(*two, left("v3", 2, 3.1)).ok  # nobody left for that one
    one = (wait, *leaves("v1", 1, 3))
    assert not judged(*one, left("v3", 1, 3.1)).ok
    # A hostile one may have told it, and nobody else.
    assert judged(*one, left("v3", 1, 3.1), honest=frozenset(("v0", "v1", "v3"))).ok
    assert not judged(left("v2", 1, 3), left("v3", 1, 3), honest=frozenset(("v0", "v1", "v3"))).ok
    assert judged(left("v2", 1, 3), honest=frozenset(("v0", "v1", "v3"))).ok


def test_spurious_view_change_check_does_not_judge_a_round_based_protocol() -> None:
    """They count from 0 with each block."""
    result = judged(left("v1", 1, 3), protocol=Declaration(rounds=True))
    assert not result.judged


@pytest.mark.parametrize(
    ("protocol", "byzantine", "is_valid"),
    [("pbft", 1, False), ("pbft", 2, True), ("qbft", 1, False), ("qbft", 2, True)],
)
def test_more_than_f_byzantine_validators_alone_justify_a_change(
    protocol: str, byzantine: int, is_valid: bool
) -> None:
    honest = frozenset(NAMES[:-byzantine])
    declared = declaration_of(protocol)
    assert judged(wanted(1), left("v1", 1, 3), honest=honest, protocol=declared).ok == is_valid
