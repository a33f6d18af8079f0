"""The liveness check on synthetic traces: deadlines, open requests, timers and diagnosis."""

from copy import copy
from datetime import date
from typing import Any

import pytest
from msgspec.structs import replace

from chainsim.checks.base import CheckResult
from chainsim.checks.context import NodeStatus
from chainsim.checks.liveness.cluster import ClusterState
from chainsim.checks.liveness.diagnosis import Diagnosis
from chainsim.support.text.moments import Clock
from chainsim.trace.records import (
    Delayed,
    FaultChanged,
    FaultTouched,
    Hindered,
    Lost,
    NodeChanged,
    Reached,
    Record,
    Signed,
    TimerExpired,
)
from consensus.protocol import Parameters
from tests.unit.checks.liveness_story import ACT, LATER, told, verdict
from tests.unit.checks.story import NAMES, SECOND, Act, Story, executed, judge, stall_cause

BOUND_S = 20
"""2^2 x 2 s, 4 status intervals of 1 s and 2 client retries of 4 s: no leader fails."""
ONE_FAILS_S = 28


def impaired(at_s: int, *lines: tuple[str, str], **changes: Any) -> Hindered:
    fields = {"machines": (), "lines": lines, "latency_us": 0, "loss_ppm": 0, "cut": lines}
    fields |= changes
    return Hindered(at_s * SECOND, "", **fields)


def left(at_s: int, node: str, view: int, cause: str = "no valid NEW-VIEW in time") -> Reached:
    return Reached(at_s * SECOND, node, "view-change-started", view, 1, b"", cause)


def delayed(at_s: int, node: str, queue: str, delay_s: int) -> Delayed:
    at_us = at_s * SECOND
    return Delayed(at_us, node, queue, at_us, at_us + delay_s * SECOND, delay_s * SECOND)


def cut_off(node: str) -> list[tuple[str, str]]:
    return [(node, other) for other in (*NAMES, "alice") if other != node]


def with_records(story: Story, *records: Record) -> Story:
    """The same story with more in it."""
    more = copy(story)
    more.records = [*story.records, *records]
    return more


def status(executed_: int, up: bool = True, active: bool = True, waits: str = "") -> NodeStatus:
    return NodeStatus(up=up, view=3, active=active, executed=executed_, waits_for=waits)


# -- what is overdue ---------------------------------------------------------------------


@pytest.mark.parametrize(
    ("took_us", "ok"), [(BOUND_S * SECOND, True), (BOUND_S * SECOND + 1, False)]
)
def test_liveness_passes_only_if_a_request_is_final_within_the_progress_bound(
    took_us: int, ok: bool
) -> None:
    result = verdict(told(SECOND + took_us), 60 * SECOND)
    assert result.ok == ok
    if not ok:
        finding = result.findings[0]
        assert (finding.at_us, finding.node) == ((1 + BOUND_S) * SECOND, "alice")
        assert "longer than the bound of 20 s" in finding.what


def test_a_fault_after_the_deadline_does_not_excuse_an_overdue_request() -> None:
    story = told(30 * SECOND)
    story.add(
        impaired(25, machines=("v1",)), impaired(26), FaultChanged(25 * SECOND, "", 0, "slow", True)
    )
    result = verdict(story, 60 * SECOND)
    assert result.findings[0].at_us == (1 + BOUND_S) * SECOND


def test_the_deadline_starts_only_when_a_quorum_is_live() -> None:
    halves = [("v0", "v2"), ("v0", "v3"), ("v1", "v2"), ("v1", "v3")]

    def after(heal_s: int, final_s: int) -> CheckResult:
        story = told(final_s * SECOND)
        story.add(impaired(2, *halves), impaired(heal_s))
        return verdict(story, 200 * SECOND)

    assert after(100, 100 + BOUND_S).ok
    assert not after(100, 101 + BOUND_S).ok


def test_the_deadline_runs_only_while_the_same_quorum_stays_live() -> None:
    """Each leader is cut off in turn, for ten seconds: there is always a quorum, never the same."""
    story = told(90 * SECOND)
    for turn in range(8):
        story.add(impaired(10 * turn, *cut_off(NAMES[turn % 4])))
    story.add(impaired(80))
    assert verdict(story, 200 * SECOND).ok
    steady = told(90 * SECOND)
    steady.add(impaired(10, *cut_off("v3")), impaired(80))  # the other three went on undisturbed
    steady.add(left(3, "v1", 1))
    result = verdict(steady, 200 * SECOND)
    assert result.findings[0].at_us == (1 + ONE_FAILS_S) * SECOND


def test_liveness_bound_counts_only_the_leaders_that_actually_fail() -> None:
    """A larger committee that has nobody out is not given more time."""
    down = NodeChanged(0, "v3", "down")
    story = told((1 + ONE_FAILS_S) * SECOND)
    story.add(down)
    assert not verdict(story, 60 * SECOND, v3=status(0, up=False)).ok  # no view was left
    story.add(left(3, "v1", 1))
    assert verdict(story, 60 * SECOND, v3=status(0, up=False)).ok
    story = told((2 + ONE_FAILS_S) * SECOND)
    story.add(down, left(3, "v1", 1))
    assert not verdict(story, 60 * SECOND, v3=status(0, up=False)).ok


def test_slow_or_lossy_links_extend_the_progress_bound() -> None:
    """A message of 3 s needs time-outs of 24 s; if half are lost, 16 times as long."""
    late = told(100 * SECOND)
    assert not verdict(late, 200 * SECOND).ok
    assert verdict(late, 200 * SECOND, delay_us=3 * SECOND).ok
    assert verdict(late, 200 * SECOND, loss_ppm=500_000).ok
    late.add(impaired(50, latency_us=3 * SECOND), impaired(51))  # the worst meanwhile counts
    assert not verdict(late, 200 * SECOND).ok  # it was overdue before
    late.records[-2:] = [impaired(5, latency_us=3 * SECOND), impaired(6)]
    assert verdict(late, 200 * SECOND).ok


def test_the_bound_uses_the_doubled_timeouts_at_the_start_of_the_wait() -> None:
    story = told(46 * SECOND, submitted_us=10 * SECOND)
    assert not verdict(story, 60 * SECOND).ok
    for second in (1, 2):
        story.add(
            TimerExpired(second * SECOND, "v1", "new-view"),
            Reached(second * SECOND, "v1", "view-change-started", second, 0, b""),
        )
    assert verdict(story, 60 * SECOND).ok  # 4 x 8 s + 12 s
    block = told(3 * SECOND).blocks[0]
    story.add(executed(3 * SECOND, "v1", block))
    assert verdict(story, 60 * SECOND).ok  # it executes what others agreed on, and still wants on
    story.add(Reached(3 * SECOND, "v1", "new-view-entered", 2, 0, b""))
    story.add(executed(4 * SECOND, "v1", block))  # the view worked
    assert not verdict(story, 60 * SECOND).ok


def test_liveness_reports_a_starved_client_even_if_other_clients_are_served() -> None:
    story = told(15 * SECOND)
    story.submit(2 * SECOND, LATER, "v1.desk")
    result = verdict(story, (3 + BOUND_S) * SECOND)
    assert (result.findings[0].node, result.findings[0].category) == ("v1.desk", "starvation")


def test_only_the_oldest_request_of_a_client_has_a_deadline() -> None:
    """A queue that moves is slow, not dead."""
    story = told(15 * SECOND)
    story.submit(SECOND, LATER)
    block = story.block(34 * SECOND, [LATER])
    story.decide(34 * SECOND, block)
    story.final(34 * SECOND + 90, LATER, block)
    assert verdict(story, 60 * SECOND).ok


def test_a_byzantine_clients_request_has_no_deadline() -> None:
    assert verdict(told(None), 60 * SECOND, clients={}).ok


# -- what stays open ---------------------------------------------------------------------


def test_an_open_request_before_its_deadline_is_not_judged() -> None:
    result = verdict(told(None), 10 * SECOND)
    assert not result.judged
    assert result.detail == "1 request is open and not overdue yet"


def test_two_crashes_or_an_even_partition_are_diagnosed_as_no_quorum() -> None:
    story = told(None)
    story.add(NodeChanged(SECOND, "v0", "down"), NodeChanged(SECOND, "v1", "down"))
    down = {name: status(0, up=False) for name in ("v0", "v1")}
    assert not verdict(story, 10 * SECOND, **down).judged
    result = verdict(story, 100 * SECOND, **down)
    assert "v0, v1 were not running, which left 2 of the 3 validators that" in result.detail
    assert result.findings[0].category == "no-quorum"
    story = told(None)
    story.add(impaired(1, ("v0", "v2"), ("v0", "v3"), ("v1", "v2"), ("v1", "v3")))
    assert stall_cause(verdict(story, 100 * SECOND)) == "partition"


def test_a_quorum_that_needs_a_byzantine_member_is_diagnosed_as_no_quorum() -> None:
    story = told(None)
    story.add(NodeChanged(SECOND, "v0", "down"))
    result = verdict(story, 100 * SECOND, v0=status(0, up=False), honest=frozenset(NAMES[:3]))
    assert result.findings[0].category == "no-quorum"
    assert "v0 was not running and v3 was Byzantine, which left 2 of the 3" in result.detail


def test_impaired_but_uncut_links_are_not_diagnosed_as_no_quorum() -> None:
    everywhere = [line for name in NAMES for line in cut_off(name)]
    story = told(None)
    story.add(impaired(2, *everywhere))
    assert verdict(story, 100 * SECOND).findings[0].category == "no-quorum"
    story.records[-1] = impaired(2, *everywhere, cut=())
    assert verdict(story, 100 * SECOND).findings[0].category == "deadlock"


@pytest.mark.parametrize(
    "loss",
    [
        NodeChanged(30 * SECOND, "alice", "down"),
        NodeChanged(30 * SECOND, "alice", "paused"),
        impaired(30, *((name, "alice") for name in NAMES)),
    ],
)
def test_request_of_a_lost_client_fails_only_if_it_was_overdue_before(loss: Record) -> None:
    story = with_records(told(2 * SECOND), loss)
    story.submit(29 * SECOND, LATER)
    result = verdict(story, 90 * SECOND, within_us=20 * SECOND)
    assert (result.ok, result.judged) == (True, True)
    assert result.notes == ("client alice was lost with 1 open request",)
    stalled = verdict(with_records(told(None), loss), 90 * SECOND)
    assert [it.category for it in stalled.findings] == ["deadlock"]


def test_liveness_is_not_judged_if_the_only_client_is_lost_before_any_result() -> None:
    result = verdict(with_records(told(None), NodeChanged(SECOND, "alice", "down")), 60 * SECOND)
    assert (result.judged, result.detail) == (False, "client alice was lost with 1 open request")


def test_an_open_request_is_blamed_on_its_clients_links_if_they_are_impaired_but_uncut() -> None:
    story = told(None)
    story.add(impaired(2, *((name, "alice") for name in NAMES), cut=()))
    assert verdict(story, 60 * SECOND).findings[0].category == "client-cut-off"


def test_finding_names_a_validators_client_by_party_in_text_and_by_id_in_the_node_field() -> None:
    story = Story()
    story.submit(SECOND, Act("bob", 1), "v1.desk")
    story.add(impaired(2, *((name, "v1.desk") for name in NAMES), cut=()))
    result = verdict(story, 60 * SECOND)
    assert result.findings[0].node == "v1.desk"
    assert result.detail.startswith("at 60 s, v1's client: From 1 s on, v1's client waited until")
    assert stall_cause(result) == "client-cut-off"
    assert ".desk" not in result.detail


@pytest.mark.parametrize(
    ("day_s", "fault", "sent", "due"),
    [
        (86_400, "2027-03-29 00:01:10", "2027-03-29 00:00:01", "2027-03-29 00:00:21.25"),
        (20, "70 s", "1.25 s (2027-03-29)", "21.25 s"),
    ],
)
def test_findings_show_clock_times_only_if_simulated_days_last_24_hours(
    day_s: int, fault: str, sent: str, due: str
) -> None:
    clock = Clock(first=date(2027, 3, 29), day_us=day_s * SECOND)
    served = with_records(told(2 * SECOND), NodeChanged(70 * SECOND, "v3", "down"))
    assert verdict(served, 71 * SECOND, clock=clock).detail.endswith(f"began or ended at {fault}")
    detail = verdict(told(30 * SECOND, 1_250_000), 60 * SECOND, clock=clock).detail
    assert detail.startswith(f"at {due}, node alice")
    assert f"From {sent} on, alice waited longer than the bound of 20 s" in detail


def test_a_stall_with_more_than_f_byzantine_validators_is_beyond_the_model() -> None:
    result = verdict(told(None), 100 * SECOND, honest=frozenset(NAMES[:2]))
    assert result.findings[0].category == "lost-state"
    assert stall_cause(result) == "byzantine"


def test_a_stall_is_a_livelock_if_views_change_and_otherwise_a_deadlock() -> None:
    story = told(None)
    waiting = {"v2": status(0, active=False, waits="a NEW-VIEW from v3")}
    assert verdict(story, 100 * SECOND, **waiting).findings[0].category == "deadlock"
    story.submit(2 * SECOND, LATER)  # not overdue: it never was the oldest
    rest = verdict(story, 100 * SECOND, **waiting).findings[-1]
    assert "v2 was waiting for a NEW-VIEW from v3" in rest.what
    for view in (1, 2):
        story.add(TimerExpired((1 + view) * SECOND, "v2", "new-view"))
        story.add(Reached((1 + view) * SECOND, "v2", "view-change-started", view, 0, b""))
    assert verdict(story, 100 * SECOND, **waiting).findings[0].category == "livelock"


def test_a_halted_validator_is_not_called_idle() -> None:
    halted = replace(status(0, waits="nothing: halted"), halted=True)
    what = verdict(told(None), 60 * SECOND, v2=halted).findings[0].what
    assert "v2 was halted at height 0" in what


def test_a_finding_without_a_fault_groups_the_missing_messages_and_calls_the_cause_unknown() -> (
    None
):
    vote = "slot 1 in view 3: 1 more COMMIT, with none yet from v2 (rule 5)"
    nodes = {name: status(0, waits=vote) for name in ("v0", "v1", "v3")}
    nodes["v2"] = replace(status(0, waits="nothing: no open request is known here"), idle=True)
    what = verdict(told(None), 60 * SECOND, **nodes).findings[0].what
    assert what == (
        "From 1 s on, alice waited longer than the bound of 20 s for the result of request 1. "
        f"At 60 s, no block had been decided since 0 s; v0, v1, v3 were waiting for {vote}; "
        "v2 was idle at height 0 in view 3. "
        "The cause is unknown: no fault or delay explains it, "
        "so suspect the protocol or its settings."
    )


def test_the_diagnosis_of_a_large_committee_abbreviates_node_lists() -> None:
    nodes = {f"w{i:02}": status(0, waits="the same") for i in range(20)}
    nodes |= {f"x{i}": status(0, waits=f"vote {i}") for i in range(8)}
    cluster = ClusterState(told(None).context(honest=frozenset(nodes)))
    cluster.connectivity.running.update(nodes)
    waits = Diagnosis(cluster).waits(nodes)
    assert waits.startswith(
        "w00, w01, w02, w03, w04, w05, w06 and 13 more were waiting for the same;"
    )
    assert waits.endswith("; and 5 more")


@pytest.mark.parametrize(
    ("having", "words"),
    [
        ((), "0 s; no working validator had request 1; v0"),
        (("v1", "v2"), "0 s; only v1, v2 had request 1; v0"),
        (NAMES, "0 s; v0, v1, v2, v3 were at height 0"),
    ],
)
def test_the_diagnosis_names_the_validators_that_hold_the_request(
    having: tuple[str, ...], words: str
) -> None:
    story = told(None)
    nodes = {
        name: replace(status(0), requests={"alice": 1} if name in having else {}) for name in NAMES
    }
    end = story.end(60 * SECOND, **nodes)
    up = [NodeChanged(0, name, "up") for name in (*NAMES, "alice")]
    result = judge("liveness", story.context(), [*up, *story.records], end)
    assert words in result.findings[0].what


def test_a_laggard_finding_names_the_missing_batch() -> None:
    behind = {"v3": status(1, waits="the certified batch 2, which v0 executed (rule 17)")}
    result = verdict(lagging(), (4 + BOUND_S) * SECOND, **behind)
    assert "at height 2, and v3 at 1; it was waiting for the certified batch 2" in result.detail


# -- what the scenario promises ----------------------------------------------------------


def test_expect_within_is_measured_from_the_end_of_the_last_fault() -> None:
    story = told(18 * SECOND)
    story.add(
        FaultChanged(2 * SECOND, "", 0, "partition", True, ("v0", "v1")),
        FaultChanged(9 * SECOND, "", 0, "partition", False, ("v0", "v1")),
    )
    assert verdict(story, 20 * SECOND, within_us=10 * SECOND).ok
    result = verdict(story, 20 * SECOND, within_us=8 * SECOND)
    assert result.findings[0].category == "late"
    assert "expect.within allows 8 s" in result.detail
    idle = FaultTouched(9 * SECOND, "", 0, "partition", 2 * SECOND, {}, "no message")
    assert not verdict(with_records(story, idle), 20 * SECOND, within_us=10 * SECOND).ok


def test_longer_expect_within_replaces_the_default_liveness_bound() -> None:
    late = told(60 * SECOND)
    assert not verdict(late, 80 * SECOND, within_us=10 * SECOND).ok
    assert verdict(late, 80 * SECOND, within_us=100 * SECOND).ok


# -- laggards and views ------------------------------------------------------------------


def lagging() -> Story:
    """v3 misses the second of two blocks."""
    story = told(2 * SECOND)
    story.submit(2 * SECOND, LATER)
    block = story.block(3 * SECOND, [LATER])
    story.decide(3 * SECOND, block, NAMES[:3])
    story.final(3 * SECOND + 10, LATER, block)
    return story


def test_lagging_validator_must_catch_up() -> None:
    behind = {"v3": status(1)}
    assert verdict(lagging(), (3 + BOUND_S) * SECOND, **behind).ok
    result = verdict(lagging(), (4 + BOUND_S) * SECOND, **behind)
    finding = result.findings[0]
    assert (finding.node, finding.height, finding.category) == ("v3", 1, "laggard")
    # It doesn't have to if it is down, hostile, cut off, or under a fault of its own.
    end_us = (9 + BOUND_S) * SECOND
    assert verdict(lagging(), end_us, honest=frozenset(NAMES[:3]), **behind).ok
    for excuse in (
        NodeChanged(3 * SECOND, "v3", "down"),
        impaired(3, *cut_off("v3")),
        delayed(3, "v3", "cpu", 10),
    ):
        story = lagging()
        story.add(excuse)
        assert verdict(story, end_us, **behind).ok, excuse


def test_each_executed_block_restarts_the_deadline_of_a_laggard() -> None:
    story = lagging()
    third = Act("alice", 3)
    block = story.block(3 * SECOND, [third])
    story.decide(3 * SECOND + 100, block, NAMES[:3])
    story.add(executed(8 * SECOND, "v3", story.blocks[1]))
    behind = {"v3": status(2)}
    assert verdict(story, (8 + BOUND_S) * SECOND, **behind).ok
    assert not verdict(story, (9 + BOUND_S) * SECOND, **behind).ok


def test_a_view_change_long_after_the_last_fault_is_a_livelock() -> None:
    story = told(2 * SECOND)
    story.add(TimerExpired(45 * SECOND, "v2", "request"))
    story.add(Reached(45 * SECOND, "v2", "view-change-started", 1, 1, b"", "bored"))
    result = verdict(story, 50 * SECOND)
    finding = result.findings[0]
    assert (finding.at_us, finding.node, finding.height) == (45 * SECOND, "v2", 1)
    assert "bored" in finding.what
    assert verdict(story, 50 * SECOND, lossless=False).ok
    assert verdict(story, 50 * SECOND, honest=frozenset(NAMES) - {"v2"}).ok
    story.add(FaultChanged(0, "", 0, "slow", True, ("v0",)))
    assert verdict(story, 50 * SECOND).ok  # a fault that goes on may depose a primary
    idle = FaultTouched(50 * SECOND, "", 0, "slow", 0, {}, "the CPU had nothing to do")
    assert not verdict(with_records(story, idle), 50 * SECOND).ok  # one that did nothing may not
    story.add(FaultChanged(1, "", 0, "slow", False, ("v0",)))
    assert not verdict(story, 50 * SECOND).ok  # nor may one that ended


def test_more_than_f_validators_stuck_between_views_are_mute() -> None:
    """Rule 19: f+1 who want to leave a view take all with them."""

    def verdict_at(end_s: int, *waiting: str, **changes: Any) -> CheckResult:
        story = told(2 * SECOND)
        for node in waiting:
            story.add(TimerExpired(3 * SECOND, node, "request"))
            story.add(Reached(3 * SECOND, node, "view-change-started", 1, 1, b"", "bored"))
        changes = {**dict.fromkeys(waiting, status(1, active=False)), **changes}
        return verdict(story, end_s * SECOND, **changes)

    late_s = 3 + BOUND_S
    assert verdict_at(late_s, "v1").ok
    assert verdict_at(late_s - 1, "v1", "v2").ok
    finding = verdict_at(late_s, "v1", "v2").findings[0]
    assert (finding.at_us, finding.node, finding.height) == (late_s * SECOND, "v1", 1)
    assert "From 3 s on, v1, v2 stayed between views" in finding.what
    assert finding.category == "mute"  # no request waits, and the others may still be a quorum
    assert verdict_at(late_s, "v1", "v3", honest=frozenset(NAMES[:3])).ok


@pytest.mark.parametrize(
    ("took_ms", "fsync_ms", "timeout_s"), [(400, 0, 2), (500, 0, 4), (350, 20, 2), (350, 50, 4)]
)
def test_liveness_reports_timeouts_that_stay_doubled_after_all_requests_are_served(
    took_ms: int, fsync_ms: int, timeout_s: int
) -> None:
    """Rule 20: once nothing waits that they were doubled for. A block may have been proposed two
    fsyncs before the trace tells it."""
    done_us = 2 * SECOND - 48  # by v2, the third to execute it
    accepted = Reached(done_us - took_ms * 1000, "v2", "pre-prepare-accepted", 0, 1, b"")
    expiries = [left(1, "v2", view) for view in (1, 2, 3)]
    entered = Reached(SECOND, "v2", "new-view-entered", 3, 0, b"")
    story = with_records(told(2 * SECOND), *expiries, entered, accepted)

    def after(story: Story, timeout_us: int, **changes: Any) -> CheckResult:
        idle = replace(status(1), requests={}, request_timeout_us=timeout_us)
        known = {"v2": replace(idle, **changes), "fsync_us": fsync_ms * 1000}
        return verdict(story, 3 * SECOND, **known)

    longest_us = timeout_s * SECOND
    assert after(story, longest_us).ok
    (finding,) = after(story, 2 * longest_us).findings
    assert (finding.node, finding.height, finding.category) == ("v2", 1, "long-timeouts")
    assert f"time-out is {2 * timeout_s} s" in finding.what
    assert after(story, 2 * longest_us, requests={"bob": 3}).ok
    busy = replace(status(1), requests={}, request_timeout_us=2 * longest_us)
    assert verdict(story, 3 * SECOND, v2=busy, cpu_us=2 * SECOND).ok  # its records were late
    left_view = Reached(2 * SECOND, "v2", "view-change-started", 1, 1, b"")
    assert after(with_records(story, left_view), 2 * longest_us).ok
    slow = [delayed(1, "v2", "disk", 1)]
    assert after(with_records(story, *slow), 2 * longest_us).ok


@pytest.mark.parametrize(
    ("timeouts_s", "joins", "isolated", "cost_s"),
    [
        ((2, 2, 2, 64), True, False, 0),  # the last one joins the two that time out first
        ((2, 2, 8, 64), True, False, 8),  # the leader that fails may be one of the first two
        ((2, 2, 2, 64), False, False, 64),
        ((2, 2, 2, 64), False, True, 0),
        ((8, 8, 8, 64), False, True, 8),
    ],
)
def test_doubled_timeout_warning_ignores_timers_that_cannot_delay_a_leader_change(
    timeouts_s: tuple[int, ...], joins: bool, isolated: bool, cost_s: int
) -> None:
    story = told(2 * SECOND)
    story.add(impaired(3, *(cut_off("v3") if isolated else ())))
    nodes = {
        name: replace(status(1), requests={"bob": 1}, request_timeout_us=timeout_s * SECOND)
        for name, timeout_s in zip(NAMES, timeouts_s, strict=True)
    }
    parameters = Parameters()
    parameters = replace(parameters, qbft=replace(parameters.qbft, early_round_change=joins))
    result = verdict(story, 4 * SECOND, parameters=parameters, **nodes)
    assert result.ok
    cost = result.detail.partition("the next leader that fails costs up to ")[2]
    assert cost == (f"{cost_s} s" if cost_s else "")


def test_a_client_that_skips_a_retransmission_is_reported() -> None:
    """Rule 21. Their longest interval is 4 s here; twice that is too long."""

    def sending(*at_s: int, final_s: int | None = None) -> Story:
        story = told(None if final_s is None else final_s * SECOND)
        story.add(*(Signed(s * SECOND, "alice", "request", 0, 0, 1, b"") for s in at_s))
        return story

    def silences(story: Story, end_s: int = 19) -> list[str]:
        found = verdict(story, end_s * SECOND).findings
        return [each.what for each in found if each.category == "silent-client"]

    assert not silences(sending(1, 9, 17))
    (what,) = silences(sending(1, 10, 17))
    assert what.startswith("sent request 1 at 1 s and not again for 9 s")
    assert silences(sending(1, 9), end_s=18)
    assert not silences(sending(1, 9, final_s=12), end_s=40)
    late = Signed(13 * SECOND, "alice", "request", 0, 0, 1, b"")  # it waited for her disk
    assert not silences(with_records(sending(1, 9, final_s=12), late), end_s=40)
    down = [NodeChanged(s * SECOND, "alice", state) for s, state in ((3, "down"), (8, "up"))]
    assert not silences(with_records(sending(1, 10, 17), *down))


def test_a_late_view_change_is_allowed_if_the_primary_had_left_the_view() -> None:
    story = with_records(told(2 * SECOND), left(45, "v2", 1))
    assert not verdict(story, 90 * SECOND).ok
    assert verdict(with_records(story, left(3, "v0", 1)), 90 * SECOND).ok


@pytest.mark.parametrize(
    ("node", "queue"),
    [("v1", "cpu"), ("v1", "link"), ("v1", "disk"), ("v0", "requests"), ("alice", "link")],
)
def test_queueing_delay_extends_the_bound_only_if_it_overlaps_the_wait(node, queue) -> None:
    late = told(60 * SECOND, submitted_us=20 * SECOND)
    assert verdict(with_records(late, delayed(21, node, queue, 10)), 70 * SECOND).ok
    assert not verdict(with_records(late, delayed(1, node, queue, 10)), 70 * SECOND).ok


def test_a_queue_that_grows_for_ever_does_not_hide_a_deadlock() -> None:
    growing = (delayed(at_s, "v1", "link", at_s) for at_s in range(1, 1000))
    result = verdict(with_records(told(None), *growing), 1000 * SECOND)
    assert result.findings[0].category == "deadlock"


def test_loss_extends_the_bound_only_if_a_message_was_lost_during_the_wait() -> None:
    late = told(60 * SECOND, submitted_us=20 * SECOND)
    assert verdict(with_records(late, Lost(21 * SECOND, "", 300_000)), 70 * SECOND).ok
    assert not verdict(with_records(late, Lost(SECOND, "", 300_000)), 70 * SECOND).ok


def test_timeouts_too_short_for_the_block_time_must_double_at_each_expiry() -> None:
    """A block takes 2 s, so the floor is above 4 s: two expiries must double 2 s twice."""
    accepted = Reached(2 * SECOND, "v2", "pre-prepare-accepted", 0, 1, b"")

    def after(causes: list[str], timeout_s: int, *more: Record) -> CheckResult:
        left = [
            Reached((60 + view) * SECOND, "v2", "view-change-started", view, 1, b"", cause)
            for view, cause in enumerate(causes, 1)
        ]
        story = with_records(told(4 * SECOND), accepted, *left, *more)
        v2 = replace(status(1), request_timeout_us=timeout_s * SECOND)
        return verdict(story, 90 * SECOND, v2=v2, delay_us=SECOND)

    expired, followed = "no valid NEW-VIEW in time", "2 others changed view"
    assert after([followed], 2).ok
    assert after([expired, followed], 4).ok
    assert after([expired] * 5, 8).ok
    result = after([expired] * 2, 4)
    assert result.findings[0].category == "short-timeouts"
    assert "its request time-out is 4 s" in result.detail
    assert "double to 8 s" in result.detail
    assert after([expired] * 2, 4, delayed(2, "v2", "disk", 1)).ok
    assert after([expired] * 2, 4, Reached(5 * SECOND, "v2", "epoch-entered", 0, 1, b"")).ok
    quick = [r for r in told(70 * SECOND).records if r.node == "v2"]
    assert after([expired] * 2, 2, replace(accepted, at_us=70 * SECOND - 100), *quick).ok


@pytest.mark.parametrize(("first_s", "is_overdue"), [(2, False), (30, True)])
def test_only_work_queued_early_in_a_wait_extends_the_deadline_of_an_opaque_protocol(
    first_s: int, is_overdue: bool
) -> None:
    queues = (delayed(at_s, "v0", "link", at_s + 100) for at_s in range(first_s, 400, 10))
    story = with_records(told(None), *queues)
    opaque = replace(story.context().protocol, opaque=True)
    assert verdict(story, 400 * SECOND, protocol=opaque).ok != is_overdue


def test_a_laggard_has_a_deadline_only_from_when_a_reachable_validator_has_its_next_block() -> None:
    """v0 alone decides a block, and is then cut off together with the client."""
    story = Story()
    block = story.block(SECOND, [ACT])
    story.decide(SECOND, block, NAMES[:1])
    story.add(impaired(2, *cut_off("v0")))
    behind = dict.fromkeys(NAMES[1:], status(0))
    assert verdict(story, 200 * SECOND, **behind).ok
    story.add(executed(100 * SECOND, "v1", block))
    late = verdict(story, 200 * SECOND, **behind).findings
    assert [(it.node, it.at_us // SECOND) for it in late] == [
        (node, 100 + BOUND_S) for node in ("v2", "v3")
    ]
