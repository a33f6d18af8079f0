"""What arrives while something is withheld is read after it."""

from __future__ import annotations

from chainsim.checks.conformance.arrival_order import ArrivalOrder
from chainsim.trace.records import Arrived
from consensus.messages import Prepare

VOTE = Prepare(b"", 0, "v2", 0, 1, b"")


def read(*events: int | str) -> list[int | str]:
    """Numbers arrive; the rest is "withheld", "told" or "down". Returns what is read, in order."""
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


def test_what_came_after_a_step_is_read_after_it() -> None:
    assert read(1, "withheld", 3, "told", 5) == [1, "told", 3, 5]


def test_steps_that_are_withheld_keep_their_places() -> None:
    steps = ("withheld", 2, "withheld", 4, "withheld")
    assert read(*steps, "told", "told") == ["told", 2, "told", 4]
    assert read(*steps, "told", "told", "told", 9) == ["told", 2, "told", 4, "told", 9]


def test_a_step_that_is_told_at_once_changes_nothing() -> None:
    assert read(1, "told", 2) == [1, "told", 2]


def test_a_step_that_a_crash_undoes_is_not_waited_for() -> None:
    assert read("withheld", 2, "down", "told", 6) == [2, "down", "told", 6]
