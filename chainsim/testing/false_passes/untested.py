"""Tells a test that one of its calls or arguments has no effect."""

from __future__ import annotations

from chainsim.support.advisories import Untested, advise


def warn_untested(text: str) -> None:
    """Warn with ``Untested`` at the line that called the kit. ``text`` includes the remedy."""
    advise(Untested(text))
