"""Finds the periods without a quorum from the state of processes and links, whatever clients do."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterator, Mapping
from itertools import chain
from typing import Final

from chainsim.results.service.periods import Period, extend
from chainsim.text.names import names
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
        self._causes: dict[tuple[bool, ...], str] = {}
        """Caches why there is no quorum ("" if there is one) by which flapping links are down."""
        self.working: frozenset[NodeId] = frozenset()
        """The members that take part while all flapping links are up; empty without a quorum."""

    def change(self, at_us: int, now: Availability) -> None:
        """Record which validators can vote from now on."""
        for period in self._pending(at_us):
            extend(self._periods, period)
        self._committee, self.out, self.working = now.committee, now.out, now.working
        self._cut, self._flapping = frozenset(now.links.cut), now.links.flapping
        self._since_us, self._causes = at_us, {}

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
        is_steady = not self.working or not self._cause((True,) * len(flapping))
        if is_steady or flaps > MAX_FLAPS:
            flapping = ()
        while at_us < until_us:
            next_us = min((until_us, *(it.next_change_us(at_us) for it in flapping)))
            if cause := self._cause(tuple(it.is_down(at_us) for it in flapping)):
                yield Period("no-quorum", at_us, next_us, cause)
            at_us = next_us

    def _cause(self, down: tuple[bool, ...]) -> str:
        if down not in self._causes:
            flapped = (it.links for it, off in zip(self._flapping, down, strict=False) if off)
            self._causes[down] = self._explain(self._cut.union(*flapped))
        return self._causes[down]

    def _explain(self, cut: frozenset[Link]) -> str:
        if voters(self._committee, self.out, cut, gossip=self._gossip):
            return ""
        groups: dict[str, list[NodeId]] = {}
        for node, why in self.out.items():
            groups.setdefault(why, []).append(node)
        parts = [
            f"{names(nodes)} {'are' if nodes[1:] else 'is'} {why}" for why, nodes in groups.items()
        ]
        if self._committee.n - len(self.out) >= self._committee.quorum:
            parts.append("links between validators are cut")
        return "; ".join(parts)
