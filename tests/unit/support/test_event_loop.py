"""The errors that ``event_loop.run`` raises."""

import traceback

import pytest
import trio

from chainsim.support import event_loop


def test_first_task_error_keeps_its_cause_and_shows_its_siblings() -> None:
    async def fail(name: str) -> None:
        raise ValueError(name) from OSError(f"cause of {name}")

    async def main() -> None:
        async with trio.open_nursery() as outer, trio.open_nursery() as inner:
            outer.start_soon(fail, "a")
            inner.start_soon(fail, "b")
            inner.start_soon(fail, "c")

    with pytest.raises(ValueError, match=r"^[abc]\n") as raised:
        event_loop.run(main)
    assert str(raised.value.__cause__) == f"cause of {raised.value}"
    shown = "".join(traceback.format_exception(raised.value))
    for name in "abc":
        assert shown.count(f"ValueError: {name}") == shown.count(f"OSError: cause of {name}") == 1
