"""Tells a test that one of its calls or arguments has no effect."""

from __future__ import annotations

import inspect

from chainsim.support.advisories import Untested, advise


def warn_untested(text: str) -> None:
    """Warn with ``Untested`` at the line that called the kit. ``text`` includes the remedy."""
    frame = inspect.currentframe()
    level = 1
    while frame and frame.f_globals.get("__name__", "").startswith(("chainsim.", "contextlib")):
        frame = frame.f_back
        level += 1
    advise(Untested(text), level)
