"""Trio helpers: run the event loop, and limit the number and duration of pending tasks."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from typing import TypeVar

import trio

T = TypeVar("T")


def run(main: Callable[[], Awaitable[T]]) -> T:
    """Like ``trio.run``, but raises the first task error itself instead of an exception group."""
    try:
        return trio.run(main)
    except BaseExceptionGroup as group:
        error: BaseException = group
        while isinstance(error, BaseExceptionGroup):
            error = error.exceptions[0]
        raise error from None


@contextmanager
def limited(seconds: float, waiting: list[trio.CancelScope], limit: int) -> Iterator[None]:
    """Cancels the body after ``seconds``, or when it is the oldest of more than ``limit`` scopes in
    ``waiting``. This keeps idle connections from blocking new ones."""
    with trio.move_on_after(seconds) as scope:
        waiting.append(scope)
        if len(waiting) > limit:
            waiting.pop(0).cancel()
        try:
            yield
        finally:
            if scope in waiting:
                waiting.remove(scope)
