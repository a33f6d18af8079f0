"""Finds the periods without a quorum from the state of processes and links, whatever clients do."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterator, Mapping
from itertools import chain
from typing import Final

from chainsim.results.service.periods import Period, extend
from chainsim.results.service.reasons import Kind, Reason
from chainsim.trace.availability import Availability
from chainsim.trace.quorums import Link, voters
from chainsim.trace.records import FlappingLinks
from consensus.types import Committee, NodeId

MAX_FLAPS: Final = 20_000
"""The most changes of flapping links that are tracked while the faults stay the same. Beyond that
the links count as lossy, and an outage shows only if requests wait."""


class QuorumLoss:
    """The periods in which no quorum of validators could exchange votes."""

    def __init__(self, committee: Committee, *, gossip: bool = False) -> None:
        self._gossip: Final = gossip
        self._committee = committee
        self.out: Mapping[NodeId, str] = dict.fromkeys(committee.ids, "down")
        self._cut: frozenset[Link] = frozenset()
        self._flapping: tuple[FlappingLinks, ...] = ()
        self._since_us = 0
        self._periods: Final[list[Period]] = []
        self._reasons: dict[tuple[bool, ...], Reason | None] = {}
        """Caches why there is no quorum (None if there is one) by which flapping links are down."""
        self.working: frozenset[NodeId] = frozenset()
        """The members that take part while all flapping links are up; empty without a quorum."""

    def change(self, at_us: int, now: Availability) -> None:
        """Record which validators can vote from now on."""
        for period in self._pending(at_us):
            extend(self._periods, period)
        self._committee, self.out, self.working = now.committee, now.out, now.working
        self._cut, self._flapping = frozenset(now.links.cut), now.links.flapping
        self._since_us, self._reasons = at_us, {}

    def periods(self, until_us: int) -> list[Period]:
        """All periods without a quorum up to ``until_us``, at or after the last change."""
        periods = [*self._periods]
        for period in self._pending(until_us):
            extend(periods, period)
        return periods

    def first_loss_us(self, from_us: int, now_us: int) -> int | None:
        """The start of the first period without a quorum that lasted until ``from_us`` or later."""
        index = bisect_left(self._periods, from_us, key=lambda period: period.until_us)
        periods = chain(self._periods[index : index + 1], self._pending(now_us, from_us - 1))
        return next((period.from_us for period in periods), None)

    def _pending(self, until_us: int, from_us: int = 0) -> Iterator[Period]:
        at_us, flapping = max(from_us, self._since_us), self._flapping
        flaps = sum(2 * (until_us - self._since_us) // (it.down_us + it.up_us) for it in flapping)
        is_steady = not self.working or not self._reason((True,) * len(flapping))
        if is_steady or flaps > MAX_FLAPS:
            flapping = ()
        while at_us < until_us:
            next_us = min((until_us, *(it.next_change_us(at_us) for it in flapping)))
            if reason := self._reason(tuple(it.is_down(at_us) for it in flapping)):
                yield Period("no-quorum", at_us, next_us, reason=reason)
            at_us = next_us

    def _reason(self, down: tuple[bool, ...]) -> Reason | None:
        if down not in self._reasons:
            flapped = (it.links for it, off in zip(self._flapping, down, strict=False) if off)
            self._reasons[down] = self._explain(self._cut.union(*flapped))
        return self._reasons[down]

    def _explain(self, cut: frozenset[Link]) -> Reason | None:
        if voters(self._committee, self.out, cut, gossip=self._gossip):
            return None
        are_enough = self._committee.n - len(self.out) >= self._committee.quorum
        kind: Kind = "links-cut" if are_enough else "validators-out"
        return Reason(kind, tuple(self.out), states=tuple(self.out.values()))
