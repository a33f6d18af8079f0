"""Runs the event loop of a process, and bounds what waits in it."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from typing import TypeVar

import trio

T = TypeVar("T")


def run(main: Callable[[], Awaitable[T]]) -> T:
    """Like ``trio.run``, but the first error of a task comes out as it was, not in a group."""
    try:
        return trio.run(main)
    except BaseExceptionGroup as group:
        error: BaseException = group
        while isinstance(error, BaseExceptionGroup):
            error = error.exceptions[0]
        raise error from None


@contextmanager
def limited(seconds: float, waiting: list[trio.CancelScope], most: int) -> Iterator[None]:
    """Cancels the body after ``seconds``, or once it is the oldest of more than ``most`` that are
    ``waiting``. So idle connections keep nobody out."""
    with trio.move_on_after(seconds) as scope:
        waiting.append(scope)
        if len(waiting) > most:
            waiting.pop(0).cancel()
        try:
            yield
        finally:
            if scope in waiting:
                waiting.remove(scope)
