"""Follows the faults of clients' own machines and links: the time that they lose, and whose wait
says something of the service. Such a *witness* is running and has no fault of its own.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable
from typing import Final

from chainsim.checks.liveness.cluster import ClusterState
from chainsim.results.service.periods import ClientDowntime, Period
from chainsim.results.spans import NEVER_US, Spans
from chainsim.results.summary import MAX_CLIENTS
from chainsim.trace.availability import Availability
from consensus.types import NodeId


class Absences:
    """The downtime of each client. One that is down or blocked loses all of that time. One that is
    only degraded may still be served, so it loses the time that it waits for late results."""

    def __init__(
        self,
        availability: Availability,
        cluster: ClusterState,
        users: Collection[NodeId],
        late_us: int,
    ) -> None:
        """``users`` have business in the plan. With fewer than two, all clients stand in."""
        self._availability: Final = availability
        self._requests: Final = cluster.requests
        self._users: Final = frozenset(users if len(users) > 1 else availability.clients)
        self._back_off_us: Final = (
            cluster.context.client_retry_us + cluster.context.link_recovery_us
        )
        self.blocks_all = False
        """Whether no user can get a result, and that is not the trouble of one party."""
        self._apart: frozenset[NodeId] = frozenset()
        """The clients whose own links or machines keep them from being witnesses."""
        self._ready_us: Final[dict[NodeId, int]] = {}
        """When each of them is a witness again after its fault, unless it gets a result sooner."""
        self._late_us: Final = late_us
        self._absent: Final[dict[NodeId, tuple[int, bool]]] = {}
        """For clients that are down or blocked: since when, and whether they are down."""
        self._downtime: Final[Counter[tuple[NodeId, bool]]] = Counter()
        self._degraded: dict[NodeId, int] = {}
        """For the other clients that a fault singles out: since when."""
        self._waits: Final[dict[NodeId, list[tuple[int, int]]]] = {}
        self._singled_out: frozenset[NodeId] = frozenset()
        self._restored_us: Final[dict[NodeId, int]] = {}
        """When each client last ceased to be singled out."""
        self._down_and_blocked: frozenset[NodeId] = frozenset()
        self._overlaps: Final[dict[NodeId, list[tuple[int, int]]]] = {}
        """The intervals in which each client was both down and blocked."""

    def update(self, at_us: int) -> None:
        """Take account of a change in the availability."""
        now = self._availability
        blocked = now.cut_off | (now.blocked & now.singled_out)
        absent = dict.fromkeys(blocked, False) | dict.fromkeys(now.down, True)
        for node, (since_us, was_down) in self._absent.items():
            self._downtime[node, was_down] += at_us - since_us
        self._absent.clear()
        self._absent.update((node, (at_us, is_down)) for node, is_down in absent.items())
        degraded = now.singled_out.difference(absent)
        for node in self._degraded.keys() - degraded:
            self._waited(node, self._oldest_us(node, at_us), at_us)
        self._degraded = {node: self._degraded.get(node, at_us) for node in degraded}
        self._restored_us.update(dict.fromkeys(self._singled_out - now.singled_out, at_us))
        self._singled_out = now.singled_out
        both = now.blocked & now.down
        for node in both - self._down_and_blocked:
            self._overlaps.setdefault(node, []).append((at_us, NEVER_US))
        for node in self._down_and_blocked - both:
            self._overlaps[node][-1] = self._overlaps[node][-1][0], at_us
        self._down_and_blocked = both
        apart = now.blocked | now.singled_out
        is_shared = self._users <= apart and (len(self._users) > 1 or not now.singled_out)
        self.blocks_all = is_shared and bool(now.blocked) and self._users <= now.blocked
        if is_shared:
            apart = frozenset() if self.blocks_all else now.blocked
        self._ready_us.update(dict.fromkeys(self._apart - apart, at_us + self._back_off_us))
        self._apart = apart

    def witnessed_us(self, at_us: int) -> int:
        """The first time from ``at_us`` on at which a witness waits, if nothing changes."""
        first_us = NEVER_US
        for node in self._requests.sent:
            if node not in self._apart and node not in self._availability.down:
                first_us = min(first_us, self._ready_us.get(node, 0))
                if first_us <= at_us:
                    return at_us
        return first_us

    def are_some(self, nodes: Collection[NodeId]) -> bool:
        """Whether ``nodes`` are clients, but not all users."""
        are_clients = bool(nodes) and all(node in self._availability.clients for node in nodes)
        return are_clients and not self._users.issubset(nodes)

    def down_and_cut_off(self, now_us: int) -> dict[NodeId, list[tuple[int, int]]]:
        """By client, the intervals up to ``now_us`` in which it was both down and blocked."""
        found = ((node, Spans(it).between(0, now_us)) for node, it in self._overlaps.items())
        return dict(sorted((node, list(spans)) for node, spans in found if spans))

    def was_singled_out(self, node: NodeId, since_us: int) -> bool:
        """Whether a fault has singled out a client at any time since ``since_us``."""
        return node in self._singled_out or self._restored_us.get(node, -1) >= since_us

    def answered(self, node: NodeId, sent_us: int, at_us: int) -> None:
        """Record a client's result."""
        self._ready_us.pop(node, None)
        self._waited(node, sent_us, at_us)

    def _waited(self, node: NodeId, sent_us: int, until_us: int) -> None:
        if lost := self._lost(node, sent_us, until_us):
            self._waits.setdefault(node, []).extend(lost)

    def totals(self, now_us: int, impaired: Iterable[Period]) -> tuple[ClientDowntime, ...]:
        """The clients with the most downtime. Waits in ``impaired`` periods are not their own."""
        times = self._downtime.copy()
        for node, (since_us, is_down) in self._absent.items():
            times[node, is_down] += now_us - since_us
        shared = Spans((it.from_us, it.until_us) for it in impaired)
        for node in self._waits.keys() | self._degraded.keys():
            open_ = self._lost(node, self._oldest_us(node, now_us), now_us)
            for from_us, until_us in (*self._waits.get(node, ()), *open_):
                times[node, False] += until_us - from_us - shared.within(from_us, until_us)
        nodes = dict.fromkeys(node for node, _ in +times)
        found = (ClientDowntime(node, times[node, True], times[node, False]) for node in nodes)
        ranked = sorted(found, key=lambda it: (-it.down_us - it.cut_off_us, it.id))
        return tuple(ranked[:MAX_CLIENTS])

    def _oldest_us(self, node: NodeId, now_us: int) -> int:
        return next(iter(self._requests.sent.get(node, {}).values()), now_us)

    def _lost(self, node: NodeId, sent_us: int, until_us: int) -> list[tuple[int, int]]:
        """The uncounted part of a wait in which the client was degraded, if that made it late."""
        from_us = max(sent_us, self._degraded.get(node, until_us))
        if until_us - from_us <= self._late_us:
            return []
        counted_us = waits[-1][1] if (waits := self._waits.get(node)) else 0
        return [(max(from_us, counted_us), until_us)]
