"""The order of events, and how a run ends."""

import gc
from itertools import permutations
from typing import Any

import pytest

from chainsim.simulation import scheduler
from chainsim.simulation.scheduler import CLIENT, DISK, FAULT, MESSAGE, TIMER, Scheduler
from scenarios.support.rng import Stream


def note(now_us: int, event_id: int, payload: tuple[list[Any], int]) -> None:
    seen, priority = payload
    seen.append((now_us, priority, event_id))


@pytest.mark.slow
def test_events_run_by_time_then_priority_then_id_regardless_of_push_order() -> None:
    wanted = [
        (5, FAULT, 9),
        (5, DISK, 8),
        (5, TIMER, 7),
        (5, MESSAGE, 1),
        (5, MESSAGE, 6),
        (5, CLIENT, 2),
        (6, FAULT, 1),
    ]
    for order in permutations(wanted):
        seen: list[Any] = []
        queue = Scheduler()
        for at_us, priority, event_id in order:
            queue.push(at_us, priority, event_id, note, (seen, priority))
        queue.run(10)
        assert seen == wanted


def test_run_includes_its_last_microsecond_and_can_be_continued() -> None:
    seen: list[int] = []
    queue = Scheduler()
    for at_us in (1, 5, 6, 9):
        queue.push_own(at_us, MESSAGE, lambda now, *_: seen.append(now))
    queue.run(5)
    assert (seen, queue.now_us) == ([1, 5], 5)
    queue.run(4)
    assert queue.now_us == 5
    queue.run(20)
    assert (seen, queue.now_us, queue.heap, queue.events) == ([1, 5, 6, 9], 20, [], 4)


def test_future_submissions_stay_out_of_the_heap_and_run_in_order() -> None:
    draws = Stream(1, "far")
    seen: list[tuple[int, int]] = []
    most = 0
    queue = Scheduler()

    def act(now_us: int, event_id: int, further: int) -> None:
        nonlocal most
        most = max(most, len(queue.heap))
        queue.bring_near(event_id)
        seen.append((now_us, event_id))
        for _ in range(further):
            queue.push_far(now_us + draws.below(50), act, 0)

    for at_us in range(0, 1000, 5):
        queue.push_far(at_us + draws.below(20), act, draws.below(3))
    queue.run(2000)
    assert (seen, queue.heap) == (sorted(seen), [])
    assert len(seen) > 300
    assert most < 40


def test_finish_ends_a_run_early_and_removes_its_end_marker() -> None:
    seen: list[int] = []
    queue = Scheduler()
    queue.push_own(3, TIMER, queue.finish)
    queue.push_own(7, TIMER, lambda now, *_: seen.append(now))
    queue.run(100)
    assert (queue.now_us, seen, len(queue.heap)) == (3, [], 1)
    queue.run(100)
    assert (queue.now_us, seen) == (100, [7])


@pytest.mark.slow
@pytest.mark.usefixtures("collector")
def test_garbage_collector_is_disabled_only_during_a_run() -> None:
    states: list[bool] = []
    queue = Scheduler()
    queue.push_own(1, TIMER, lambda *_: states.append(gc.isenabled()))
    assert gc.isenabled()
    queue.run(2)
    assert states == [False]
    assert gc.isenabled()


@pytest.mark.slow
@pytest.mark.usefixtures("collector")
def test_garbage_collector_is_enabled_again_after_an_error() -> None:
    def fail(*_: object) -> None:
        raise RuntimeError

    queue = Scheduler()
    queue.push_own(1, TIMER, fail)
    try:
        queue.run(2)
    except RuntimeError:
        assert gc.isenabled()
    else:
        raise AssertionError("the error was swallowed")


def test_progress_callback_is_called_between_chunks_of_events() -> None:
    looks: list[int] = []
    queue = Scheduler()
    for at_us in range(2 * scheduler.CHUNK + 10):
        queue.push_own(at_us, MESSAGE, lambda *_: None)
    queue.run(10**6, lambda: looks.append(queue.now_us))
    assert looks == [scheduler.CHUNK - 1, 2 * scheduler.CHUNK - 1]
    assert queue.events == 2 * scheduler.CHUNK + 10
