"""Tracks the simulated clusters that the running test uses, to warn of oversights at its end.

An *oversight* is something that a passing test has missed, such as an injected fault that touched
nothing, or a violation of safety that no ``check()`` saw. The pytest plugin announces each test
with ``begin``, and a cluster calls ``note`` whenever it runs.
"""

# ruff: noqa: SLF001 - these methods of a cluster are private to hide them from tests, not from us

from __future__ import annotations

import os
import sys
import warnings
from typing import Final, Protocol
from weakref import ReferenceType, ref

from chainsim.support.user_warnings import Untested
from chainsim.testing.failure_reports.kept_runs import Savable
from chainsim.testing.false_passes.oversights import Oversight

MAX_KEPT: Final = 16
"""The maximum number of clusters that are kept alive until the test ends, since a test may make
thousands. Beyond that, the least recently used one is dropped, and only its oversights are kept."""


class Used(Savable, Protocol):
    """The members of ``Cluster`` that the end of a test needs."""

    def _overlooked(self) -> list[Oversight]: ...


class _Test:
    """The clusters of the running test."""

    def __init__(self, name: str) -> None:
        self.name: Final = name
        self.last: Used | None = None
        self.kept: Final[list[Used]] = []
        """The latest clusters, in the order of their last use."""
        self.released: Final[dict[ReferenceType[Used], list[Oversight]]] = {}
        """The oversights of the clusters that were dropped from ``kept``."""


_test: _Test | None = None
if "PYTEST_CURRENT_TEST" in os.environ and "chainsim.pytest_plugin" in sys.modules:
    # The kit was first imported inside a running test, so the plugin has not called ``begin``.
    _test = _Test("")


def begin(test: str) -> None:
    """Start tracking the test with the id ``test``, or stop tracking if the id is empty."""
    global _test  # noqa: PLW0603 - a process runs one test at a time
    if not test:
        _test = None
    elif _test is None or _test.name not in (test, ""):
        _test = _Test(test)


def note(cluster: Used) -> None:
    """Note that the running test, if there is one, uses ``cluster``."""
    if _test is None or _test.last is cluster:
        return
    forget(cluster)
    _test.last = cluster
    if _is_drawn_example():  # Hypothesis draws many faults without effect, so don't warn of them
        return
    _test.kept.append(cluster)
    if len(_test.kept) > MAX_KEPT:
        oldest = _test.kept.pop(0)
        if oversights := oldest._overlooked():
            _test.released[ref(oldest)] = oversights


def _is_drawn_example() -> bool:
    """Whether Hypothesis is running an example, of a function or of a state machine."""
    is_running = getattr(sys.modules.get("hypothesis"), "currently_in_test_context", None)
    return is_running is not None and bool(is_running())


def forget(cluster: Used) -> None:
    """Stop tracking ``cluster``, until it is used again."""
    if _test is not None:
        _test.released.pop(ref(cluster), None)
        if cluster in _test.kept:
            _test.kept.remove(cluster)


def last() -> list[Savable]:
    """Return the cluster that the running test used last, as a list of at most one."""
    return [] if _test is None or _test.last is None else [_test.last]


def warn_of_oversights() -> None:
    """Warn with ``Untested`` of what the running test has overlooked in any of its clusters."""
    if _test is None:
        return
    oversights = [oversight for earlier in _test.released.values() for oversight in earlier]
    for cluster in _test.kept:
        oversights += cluster._overlooked()
    for place, text in oversights:
        warnings.warn_explicit(text, Untested, place.file, place.line)
