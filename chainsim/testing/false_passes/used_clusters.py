"""Tracks the simulated clusters that the running test uses, to find its oversights at its end.

An *oversight* is something that a passing test has missed, such as an injected fault that touched
nothing, or a violation of safety that no ``check()`` saw. The pytest plugin announces each test
with ``begin``, and a cluster calls ``note`` whenever it runs.

Hypothesis runs a test once for each *example*. An example fails at its own end, so that it can be
shrunk. Only idle faults wait for the end of the test: some examples are always too short for a
fault to act, so a line of the test is at fault only if its faults acted in no example.
"""

# ruff: noqa: SLF001 - these methods of a cluster are private to hide them from tests, not from us

import os
import sys
from collections.abc import Iterable
from functools import partial
from typing import Final, Protocol
from weakref import ReferenceType, ref

from chainsim.testing.failure_reports.kept_runs import Savable
from chainsim.testing.false_passes.oversights import Oversight, Review
from scenarios.faults import Fault

MAX_KEPT: Final = 16
"""The maximum number of clusters that are kept alive until the test ends, since a test may make
thousands. Beyond that, the least recently used one is dropped, and only its review is kept."""


class Used(Savable, Protocol):
    """The members of ``Cluster`` that the end of a test needs."""

    def _review(self) -> Review: ...


class _Clusters:
    """The clusters that a test or an example has used."""

    def __init__(self) -> None:
        self._kept: Final[list[Used]] = []
        """The latest clusters, in the order of their last use."""
        self._released: Final[dict[ReferenceType[Used], Review]] = {}
        """The reviews of the clusters that were dropped from ``_kept``."""

    def note(self, cluster: Used) -> None:
        if self._kept and self._kept[-1] is cluster:
            return
        self.forget(cluster)
        self._kept.append(cluster)
        if len(self._kept) > MAX_KEPT:
            oldest = self._kept.pop(0)
            self._released[ref(oldest)] = oldest._review()

    def forget(self, cluster: Used) -> None:
        self._released.pop(ref(cluster), None)
        if cluster in self._kept:
            self._kept.remove(cluster)

    def reviews(self) -> list[Review]:
        return [*self._released.values(), *(cluster._review() for cluster in self._kept)]


class _Test(_Clusters):
    """The running test."""

    def __init__(self, name: str) -> None:
        super().__init__()
        self.name: Final = name
        self.last: Used | None = None
        self.idle_lines: Final[dict[tuple[str, int], Oversight | None]] = {}
        """(file, line) -> the idle fault that examples injected there; None once one has acted."""
        self.has_failed_example = False
        """Whether an example has failed. If the test passes, it has expected that, so the idle
        faults of its other examples don't matter."""

    def note_faults_of_example(self, review: Review) -> None:
        for place, text in review.faults:
            if text:
                idle = Oversight(place, f"in every example, {text}")
                self.idle_lines.setdefault((place.file, place.line), idle)
            else:
                self.idle_lines[place.file, place.line] = None


class _Example(_Clusters):
    """The running example of Hypothesis."""

    def __init__(self) -> None:
        super().__init__()
        self.drawn: Final[list[Fault]] = []
        """The faults that the kit's strategies have drawn."""


_test: _Test | None = None
_example: _Example | None = None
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


def is_test_running() -> bool:
    """Whether the plugin is going to ask for a ``review``. In a script, nothing does."""
    return _test is not None


def note(cluster: Used) -> None:
    """Note that the running test or example, if there is one, uses ``cluster``."""
    if _test is not None:
        _test.last = cluster
    if clusters := _running_example() or _test:
        clusters.note(cluster)


def forget(cluster: Used) -> None:
    """Stop tracking ``cluster``, until it is used again."""
    if clusters := _example or _test:
        clusters.forget(cluster)


def last() -> list[Savable]:
    """Return the cluster that the running test used last, as a list of at most one."""
    return [] if _test is None or _test.last is None else [_test.last]


def review() -> Review:
    """Return the review of all clusters of the running test."""
    if _test is None:
        return Review()
    flaws = [] if _test.has_failed_example else list(filter(None, _test.idle_lines.values()))
    faults: list[Oversight] = []
    for of_cluster in _test.reviews():
        flaws += of_cluster.flaws
        faults += of_cluster.faults
    return Review(flaws, faults)


def note_drawn(faults: Iterable[Fault]) -> None:
    """Note that a strategy has drawn ``faults``, so that they need not act."""
    if example := _running_example():
        example.drawn.extend(faults)


def is_drawn(fault: object) -> bool:
    """Whether a strategy has drawn ``fault`` for the running example."""
    return _example is not None and fault in _example.drawn


def _running_example() -> _Example | None:
    """Return the example, of a function or of a state machine, that Hypothesis is running."""
    global _example  # noqa: PLW0603 - and one example at a time
    control = sys.modules.get("hypothesis.control")  # Hypothesis is optional
    if _example is None and control is not None and control.currently_in_test_context():
        _example = _Example()
        control.cleanup(partial(_end_example, _example, sys.exception()))
    return _example


def _end_example(example: _Example, earlier: BaseException | None) -> None:
    """Raise ``AssertionError`` if an example that has passed has a flaw. ``earlier`` is the
    exception that was already being handled when the example began."""
    global _example  # noqa: PLW0603
    _example = None
    error = None if sys.exception() is earlier else sys.exception()
    reviews = [] if error else example.reviews()  # a failed or rejected example stopped half-way
    flaws = [str(flaw) for review in reviews for flaw in review.flaws]
    if _test is not None:
        _test.has_failed_example |= bool(flaws) or isinstance(error, AssertionError)
        for review in reviews:
            _test.note_faults_of_example(review)
    if flaws:
        raise AssertionError("\n".join(flaws))
