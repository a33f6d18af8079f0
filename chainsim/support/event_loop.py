"""Trio helpers: run the event loop, and limit the number and duration of pending tasks."""

import traceback
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager

import trio


def run[T](main: Callable[[], Awaitable[T]]) -> T:
    """Like ``trio.run``, but raises the first task error itself instead of an exception group.

    That error keeps its cause. The tracebacks of tasks that failed at the same time are attached to
    it as notes.
    """
    try:
        return trio.run(main)
    except BaseExceptionGroup as group:
        first, *siblings = _leaf_exceptions(group)
    for sibling in siblings:
        trace = "".join(traceback.format_exception(sibling)).rstrip()
        first.add_note(f"Another task failed at the same time:\n{trace}")
    raise first  # inside the ``except`` block, the group would replace the error's ``__context__``


def _leaf_exceptions(error: BaseException) -> Iterator[BaseException]:
    """Yields the errors in nested exception groups."""
    if isinstance(error, BaseExceptionGroup):
        for member in error.exceptions:
            yield from _leaf_exceptions(member)
    else:
        yield error


@contextmanager
def limited(seconds: float, waiting: list[trio.CancelScope], limit: int) -> Iterator[None]:
    """Cancels the ``with`` block after ``seconds``, or earlier to make room for a newer block.

    ``waiting`` is shared by all such blocks, and lists those in progress. If it grows beyond
    ``limit``, the oldest is cancelled. Servers use this so that idle connections can't block new
    ones.
    """
    with trio.move_on_after(seconds) as scope:
        waiting.append(scope)
        if len(waiting) > limit:
            waiting.pop(0).cancel()
        try:
            yield
        finally:
            if scope in waiting:
                waiting.remove(scope)
