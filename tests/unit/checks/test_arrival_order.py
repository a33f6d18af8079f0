"""Messages are read after the earlier steps that await an fsync."""

from chainsim.checks.conformance.arrival_order import ArrivalOrder
from chainsim.trace.records import Arrived
from consensus.messages import Prepare

VOTE = Prepare(b"", 0, "v2", 0, 1, b"")


def read(*events: int | str) -> list[int | str]:
    """Apply messages (numbers) and "withheld", "told" or "down"; return the reading order."""
    order = ArrivalOrder()
    seen: list[int | str] = []
    for event in events:
        if isinstance(event, int):
            if order.waiting:
                order.waiting.append(Arrived(event, "v1", VOTE))
            else:
                seen.append(event)
        elif event == "withheld":
            order.withheld()
        else:
            due = [
                arrival.at_us for arrival in (order.published if event == "told" else order.ended)()
            ]
            seen += [event, *due] if event == "told" else [*due, event]
    return seen


def test_checks_read_a_message_after_an_earlier_step_whose_record_awaits_an_fsync() -> None:
    assert read(1, "withheld", 3, "told", 5) == [1, "told", 3, 5]


def test_checks_read_steps_that_await_an_fsync_in_their_original_order_among_messages() -> None:
    steps = ("withheld", 2, "withheld", 4, "withheld")
    assert read(*steps, "told", "told") == ["told", 2, "told", 4]
    assert read(*steps, "told", "told", "told", 9) == ["told", 2, "told", 4, "told", 9]


def test_a_step_recorded_without_an_fsync_wait_does_not_delay_messages_to_the_checks() -> None:
    assert read(1, "told", 2) == [1, "told", 2]


def test_a_crash_passes_messages_queued_behind_an_unsynced_step_to_the_checks() -> None:
    assert read("withheld", 2, "down", "told", 6) == [2, "down", "told", 6]
