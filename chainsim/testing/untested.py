"""Tells a test that one of its calls or arguments has no effect."""

from __future__ import annotations

import inspect
from typing import NamedTuple

from chainsim.support.advisories import Untested, advise


class Caller(NamedTuple):
    """The line of a test that called the kit."""

    file: str
    line: int
    stacklevel: int


def caller() -> Caller:
    """The innermost line on the stack that is not chainsim's own."""
    frame, level = inspect.currentframe(), 0
    assert frame is not None
    own = ("chainsim.", "contextlib", "collections")
    while frame.f_back and frame.f_globals.get("__name__", "").startswith(own):
        frame = frame.f_back
        level += 1
    return Caller(frame.f_code.co_filename, frame.f_lineno, level)


def warn_untested(text: str) -> None:
    """Warn with ``Untested`` at the line that called the kit. ``text`` includes the remedy."""
    advise(Untested(text), caller().stacklevel)
