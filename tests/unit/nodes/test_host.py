"""The host's ordering of effects: some act at once, others wait for an fsync."""

from collections.abc import Iterable

import pytest
from hypothesis import given
from hypothesis import strategies as st

from consensus.effects import (
    AwaitSync,
    Broadcast,
    CancelTimer,
    Claim,
    Compact,
    Compute,
    Effect,
    Milestone,
    Persist,
    Send,
    SetTimer,
)
from nodes.host import Disk, EffectHost, Timers, Write
from tests.unit.simulation.dummies import ping


class Driver:
    """The driver loop from the docstring of ``nodes.host``, with manually completed fsyncs."""

    def __init__(self) -> None:
        self.disk = Disk()
        self.host = EffectHost(self.disk)
        self.written: list[Write] = []
        self.left: list[tuple[Effect, int]] = []
        """(message, how many writes were durable when it left)"""
        self.told: list[tuple[Effect, int]] = []
        """(trace record, the number of durable writes when it was emitted)"""
        self.mark = 0

    def work(self, effects: Iterable[Effect], now_us: int = 0) -> None:
        for effect in self.host.apply(now_us, effects):
            if isinstance(effect, Persist | Compact):
                self.disk.append(effect)
                self.written.append(effect)
            elif isinstance(effect, Send | Broadcast | Claim):
                self.left.append((effect, self.disk.synced))
            elif not self.host.withhold(effect):
                self.told.append((effect, self.disk.synced))
        self.mark = self.host.sync() or self.mark

    def fsync_ends(self) -> None:
        self.disk.complete(self.mark)
        self.told += ((effect, self.disk.synced) for effect in self.host.disclose())
        self.left += ((effect, self.disk.synced) for effect in self.host.release())
        self.mark = self.host.sync() or self.mark


def send(number: int) -> Send:
    return Send("b", ping("a", number))


def test_claim_waits_for_earlier_writes_to_sync_just_like_a_message() -> None:
    driver = Driver()
    early, late, eager = Claim("a", 1), Claim("b", 1), Claim("c", 1, waits_for_disk=False)
    driver.work([early, Persist("log", 1), late, send(1), eager])
    driver.fsync_ends()
    assert driver.left == [(early, 0), (eager, 0), (late, 1), (send(1), 1)]


def test_crash_drops_a_waiting_claim_even_if_its_write_survives() -> None:
    driver = Driver()
    driver.work([Persist("log", 1), Claim("vote", "a")])
    assert driver.host.end(outlives=1) == []
    driver.fsync_ends()
    assert driver.left == []


def test_messages_wait_for_earlier_writes_but_timers_and_writes_do_not() -> None:
    driver = Driver()
    first, second = send(1), Broadcast(("b", "c"), ping("a", 2))
    driver.work([first, Persist("log", 1), second, SetTimer(("t",), 5), Compact((), "blocks")], 10)
    assert driver.written == [Persist("log", 1), Compact((), "blocks")]
    assert driver.left == [(first, 0)]
    assert driver.host.timers.due_us == {("t",): 15}
    driver.fsync_ends()
    assert driver.left == [(first, 0), (second, 2)]


def test_await_sync_timer_starts_after_the_fsync_and_is_dropped_by_a_crash() -> None:
    driver = Driver()
    driver.work([AwaitSync(("idle",), 1), Persist("log", 1), AwaitSync(("first",), 2)], 10)
    driver.work([Persist("log", 2), AwaitSync(("second",), 3)], 10)
    assert not driver.host.arm_synced(15)
    driver.fsync_ends()
    assert driver.host.arm_synced(20)
    assert driver.host.timers.due_us == {("idle",): 11, ("first",): 22}
    driver.host.end()
    driver.fsync_ends()
    assert not driver.host.arm_synced(30)


def test_one_fsync_covers_all_that_was_appended_when_it_started() -> None:
    driver = Driver()
    driver.work([Persist("log", 1), Persist("log", 2), send(2)])
    assert driver.mark == 2
    driver.work([Persist("log", 3), send(3)])
    driver.work([Persist("log", 4), send(4)])
    assert driver.mark == 2, "one at a time"
    driver.fsync_ends()
    assert [synced for _, synced in driver.left] == [2]
    assert driver.mark == 4
    driver.fsync_ends()
    assert [synced for _, synced in driver.left] == [2, 4, 4]
    assert driver.host.sync() == 0, "nothing is left to sync"


def test_new_message_does_not_overtake_a_queued_one() -> None:
    driver = Driver()
    driver.work([Persist("log", 1), send(1)])
    driver.disk.complete(driver.mark)
    assert list(driver.host.apply(0, [send(2)])) == []
    assert list(driver.host.release()) == [send(1), send(2)]


def test_trace_omits_steps_whose_writes_a_crash_lost() -> None:
    driver = Driver()
    reached = [Milestone("prepared", 0, number) for number in range(3)]
    driver.work([reached[0], Persist("log", 1), reached[1], Persist("log", 2), reached[2]])
    assert driver.told == [(reached[0], 0)]
    assert driver.host.end(1) == [reached[1]], "the first write survived the crash"
    driver.disk.complete(2)
    assert list(driver.host.disclose()) == []


def test_crash_drops_queued_messages_and_timers() -> None:
    driver = Driver()
    driver.work([Persist("log", 1), send(1), SetTimer(("t",), 5)])
    driver.host.end()
    driver.fsync_ends()
    assert driver.left == []
    assert driver.host.timers.next_us is None


def test_host_applies_effects_one_at_a_time_so_a_crash_can_separate_them() -> None:
    host = EffectHost(Disk())
    rest = host.apply(0, [Milestone("prepared", 0), SetTimer(("t",), 5), send(1)])
    assert next(rest) == Milestone("prepared", 0)
    assert host.timers.next_us is None, "later effects haven't acted"


def test_timers_expire_in_order_once_each_and_not_early() -> None:
    timers = Timers()
    for name, delay_us in (("late", 30), ("b", 20), ("a", 20), ("gone", 5), ("moved", 1)):
        timers.set(100, (name,), delay_us)
    timers.forget(("gone",))
    timers.forget(("unknown",))
    timers.set(110, ("moved",), 15)
    assert timers.next_us == 120
    assert timers.expire(119) is None
    assert [timers.expire(125) for _ in range(4)] == [("a",), ("b",), ("moved",), None]
    assert timers.next_us == 130


def test_cancelled_timer_and_compute_effect_leave_no_timer_or_record() -> None:
    driver = Driver()
    driver.work([SetTimer(("t",), 5), CancelTimer(("t",)), Compute(signatures=1)])
    assert driver.host.timers.next_us is None
    assert driver.told == []


STEPS = st.lists(st.sampled_from(["write", "send", "reach", "fsync ends"]), max_size=30)


@pytest.mark.slow
@given(STEPS)
def test_messages_and_records_leave_in_order_after_their_writes_are_durable(
    steps: list[str],
) -> None:
    driver = Driver()
    needs: list[tuple[int, int]] = []
    """(number of a message or milestone, how many writes came before it)"""
    for number, step in enumerate(steps):
        if step == "write":
            driver.work([Persist("log", number)])
        elif step == "fsync ends":
            if driver.disk.started != driver.disk.synced:
                driver.fsync_ends()
        else:
            needs.append((number, len(driver.written)))
            driver.work([send(number) if step == "send" else Milestone("prepared", 0, number)])
    while driver.disk.started != driver.disk.synced:
        driver.fsync_ends()
    assert driver.disk.synced == len(driver.written)
    before = dict(needs)
    left = [(effect.message.slot()[1], synced) for effect, synced in driver.left]  # type: ignore[attr-defined]
    told = [(effect.sequence, synced) for effect, synced in driver.told]  # type: ignore[attr-defined]
    assert all(before[number] <= synced for number, synced in left + told)
    assert [number for number, _ in left] == sorted(number for number, _ in left)
    assert [number for number, _ in told] == sorted(number for number, _ in told)
    assert {number for number, _ in left + told} == set(before)
