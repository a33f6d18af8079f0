"""Warns a test that one of its calls to the test kit, or an argument of that call, has no effect,
so that the test checks less than it seems to."""

from __future__ import annotations

from chainsim.support.advisories import Untested, issue_advisory


def warn_untested(text: str) -> None:
    """Issue an ``Untested`` warning at the test's line. ``text`` should say how to fix the test."""
    issue_advisory(Untested(text))
