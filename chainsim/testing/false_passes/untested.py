"""Warns a test that one of its calls to the test kit, or an argument of that call, has no effect,
so that the test checks less than it seems to."""

from __future__ import annotations

from chainsim.support.user_warnings import Untested, warn_at_user_line


def warn_untested(text: str) -> None:
    """Issue an ``Untested`` warning at the test's line. ``text`` should say how to fix the test."""
    warn_at_user_line(Untested(text))
