"""Sets of time intervals, in microseconds, such as the times at which a node was down.

``Spans`` supports ``&``, ``|`` and ``~`` like a set. ``Spans([(0, 10), (20, 30)]).within(5, 25)``
is 10, the time that the intervals cover between 5 and 25.
"""

from bisect import bisect_right
from collections.abc import Iterable, Iterator
from itertools import accumulate
from typing import Final

NEVER_US: Final = 1 << 62
"""A time later than the end of any run."""


class Spans:
    """Sorted, disjoint, half-open time intervals. Queries take logarithmic time."""

    def __init__(self, spans: Iterable[tuple[int, int]] = ()) -> None:
        self._spans: Final = [span for span in spans if span[0] < span[1]]
        self._starts: Final = [from_us for from_us, _ in self._spans]
        self._totals: Final = [0, *accumulate(until - since for since, until in self._spans)]
        """``_totals[n]`` is the total length of the first n intervals."""

    def __bool__(self) -> bool:
        return bool(self._spans)

    def __contains__(self, at_us: int) -> bool:
        return self.within(at_us, at_us + 1) > 0

    def __and__(self, other: Spans) -> Spans:
        return Spans(part for span in self._spans for part in other._clipped_spans(*span))

    def __invert__(self) -> Spans:
        ends = [0, *(until_us for _, until_us in self._spans)]
        return Spans(zip(ends, [*self._starts, NEVER_US], strict=True))

    def __or__(self, other: Spans) -> Spans:
        return Spans.merged((*self, *other))

    @staticmethod
    def merged(spans: Iterable[tuple[int, int]]) -> Spans:
        """The union of intervals that may overlap, in any order."""
        merged: list[tuple[int, int]] = []
        for since, until in sorted(spans):
            if merged and since <= merged[-1][1]:
                merged[-1] = merged[-1][0], max(until, merged[-1][1])
            else:
                merged.append((since, until))
        return Spans(merged)

    def __iter__(self) -> Iterator[tuple[int, int]]:
        return iter(self._spans)

    def between(self, from_us: int, until_us: int) -> Spans:
        """The parts of the intervals between two times."""
        return Spans(self._clipped_spans(from_us, until_us)) if self._spans else self

    def within(self, from_us: int, until_us: int) -> int:
        """The total time that the intervals cover between ``from_us`` and ``until_us``."""
        return self._before(until_us) - self._before(from_us) if self._spans else 0

    def _before(self, at_us: int) -> int:
        """The total time that the intervals cover before ``at_us``."""
        begun = bisect_right(self._starts, at_us)
        return self._totals[begun] - max(0, self._spans[begun - 1][1] - at_us) if begun else 0

    def _clipped_spans(self, from_us: int, until_us: int) -> Iterator[tuple[int, int]]:
        first, last = (bisect_right(self._starts, at_us) for at_us in (from_us, until_us))
        for since, until in self._spans[max(0, first - 1) : last]:
            yield max(since, from_us), min(until, until_us)


class Membership:
    """A set of nodes that changes over time, and the intervals in which each node was in it."""

    def __init__(self) -> None:
        self.now: frozenset[str] = frozenset()
        self._changes_us: Final[dict[str, list[int]]] = {}
        """The times at which each node entered and left the set, alternately."""

    def update(self, at_us: int, nodes: Iterable[str]) -> None:
        before, self.now = self.now, frozenset(nodes)
        for node in sorted(before ^ self.now):
            self._changes_us.setdefault(node, []).append(at_us)

    @property
    def ever(self) -> Iterable[str]:
        """The nodes that have been in the set."""
        return self._changes_us.keys()

    def left_us(self, node: str) -> int:
        """When a node last left the set: ``NEVER_US`` while it is in, negative if it never was."""
        return NEVER_US if node in self.now else self._changes_us.get(node, [-NEVER_US])[-1]

    def spans(self, node: str) -> Spans:
        times_us = self._changes_us.get(node, [])
        return Spans(zip(times_us[::2], [*times_us[1::2], NEVER_US], strict=False))
