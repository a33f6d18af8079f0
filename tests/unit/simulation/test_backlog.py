"""The backlog gives its subscribers the same records as a recorder does, only later."""

from chainsim.trace.backlog import BATCH_SIZE, Backlog
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import NodeChanged, Reached, Record, TimerExpired


def reached(at_us: int, event: str) -> Reached:
    return Reached(at_us, "v0", event, 0, 1, b"", "")


def test_subscribers_get_the_records_that_they_name_once_and_in_order() -> None:
    recorder, backlog = Recorder(), Backlog()
    first: list[Record] = []
    second: list[Record] = []
    backlog.subscribe(Reached, first.append, ("prepared",))
    backlog.subscribe(NodeChanged, first.append)
    backlog.subscribe(Reached, second.append, ("prepared", "committed"))
    backlog.follow(recorder)
    crash = NodeChanged(2, "v0", "down")
    for record in (reached(1, "prepared"), crash, reached(3, "committed"), reached(4, "halted")):
        recorder.record(record)
    assert first == second == []
    backlog.catch_up()
    backlog.catch_up()
    assert [[it.at_us for it in found] for found in (first, second)] == [[1, 2], [1, 3]]


def test_a_full_backlog_catches_up_at_a_timer_although_no_block_is_executed() -> None:
    recorder, backlog = Recorder(), Backlog()
    found: list[Record] = []
    backlog.subscribe(Reached, found.append)
    backlog.follow(recorder)
    for at_us in range(BATCH_SIZE):
        recorder.record(reached(at_us, "view-change-started"))
        recorder.record(TimerExpired(at_us, "v0", "new-view"))
    assert len(found) == BATCH_SIZE
