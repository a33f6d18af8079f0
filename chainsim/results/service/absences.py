"""Follows the faults of clients' own machines and links: the time that they lose, and whose wait
says something of the service. Such a *witness* is running and has no fault of its own.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from functools import reduce
from operator import and_
from typing import Final

from msgspec.structs import replace

from chainsim.checks.liveness.cluster import ClusterState
from chainsim.results.service.periods import ClientDowntime, Period
from chainsim.results.spans import NEVER_US, Membership, Spans
from chainsim.results.summary import MAX_CLIENTS
from chainsim.trace.availability import Availability
from chainsim.trace.entry_access import Loss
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
        self._late_us: Final = late_us
        self._users: Final = frozenset(users if len(users) > 1 else availability.clients)
        self._back_off_us: Final = (
            cluster.context.client_retry_us + cluster.context.link_recovery_us
        )
        self.blocks_all = False
        """Whether no user can get a result, and that is not the trouble of one party."""
        self._down: Final = Membership()
        self._blocked: Final = Membership()
        self._cut_off: Final = Membership()
        """The blocked clients, except where a filter on everyone's messages blocks them."""
        self._singled_out: Final = Membership()
        self._apart: Final = Membership()
        """The clients whose own links or machines keep them from being witnesses."""
        self._entry_troubles: Final[dict[str, Membership]] = {}
        """For each state of entry nodes, such as ``down``, the nodes that are in it."""
        self._entry_nodes: Final = cluster.context.entry_nodes
        self._answered_us: Final[dict[NodeId, int]] = {}
        self._late_waits: Final[dict[NodeId, list[tuple[int, int]]]] = {}

    def update(self, at_us: int) -> None:
        """Take account of a change in the availability."""
        now = self._availability
        self._down.update(at_us, now.down)
        self._blocked.update(at_us, now.blocked)
        self._cut_off.update(at_us, now.cut_off | (now.blocked & now.singled_out))
        self._singled_out.update(at_us, now.singled_out)
        for state in {*self._entry_troubles, *now.entry_states.values()}:
            nodes = [node for node, its in now.entry_states.items() if its == state]
            self._entry_troubles.setdefault(state, Membership()).update(at_us, nodes)
        apart = now.blocked | now.singled_out
        is_shared = self._users <= apart and (len(self._users) > 1 or not now.singled_out)
        self.blocks_all = is_shared and bool(now.blocked) and self._users <= now.blocked
        self._apart.update(at_us, () if self.blocks_all else now.blocked if is_shared else apart)

    def obstacles(self) -> frozenset[Loss]:
        """The losses that keep all users from a result; none if some user can get one."""
        if not self.blocks_all:
            return frozenset()
        return frozenset().union(*(self._availability.obstacles[user] for user in self._users))

    def answered(self, node: NodeId, sent_us: int, at_us: int) -> None:
        """Record a client's result."""
        self._answered_us[node] = at_us
        if at_us - sent_us > self._late_us:
            self._late_waits.setdefault(node, []).append((sent_us, at_us))

    def witnessed_us(self, at_us: int) -> int:
        """The first time from ``at_us`` on at which a witness waits, if nothing changes. After its
        own fault, a client is a witness once it has had a result, or the time to send again."""
        first_us = NEVER_US
        for node in (node for node in self._requests.sent if node not in self._down.now):
            left_us = self._apart.left_us(node)
            if left_us < max(at_us - self._back_off_us, self._answered_us.get(node, 0)):
                return at_us
            first_us = min(first_us, left_us + self._back_off_us)
        return first_us

    def are_some(self, nodes: Collection[NodeId]) -> bool:
        """Whether ``nodes`` are clients, but not all users."""
        are_clients = bool(nodes) and all(node in self._availability.clients for node in nodes)
        return are_clients and not self._users.issubset(nodes)

    def was_singled_out(self, node: NodeId, since_us: int) -> bool:
        """Whether a fault has singled out a client at any time since ``since_us``."""
        return self._singled_out.left_us(node) >= since_us

    def down_and_cut_off(self, now_us: int) -> dict[NodeId, list[tuple[int, int]]]:
        """By client, the intervals up to ``now_us`` in which it was both down and blocked."""
        clients = sorted(self._down.ever)
        both = {node: self._down.spans(node) & self._blocked.spans(node) for node in clients}
        return {node: [*spans.between(0, now_us)] for node, spans in both.items() if spans}

    def totals(self, now_us: int, impaired: Iterable[Period]) -> tuple[ClientDowntime, ...]:
        """The clients with the most downtime. Waits in ``impaired`` periods are not their own."""
        served = ~Spans((period.from_us, period.until_us) for period in impaired)
        totals = []
        for node in {*self._down.ever, *self._cut_off.ever, *self._singled_out.ever}:
            down, cut_off = self._down.spans(node), self._cut_off.spans(node)
            degraded = self._singled_out.spans(node) & ~(down | cut_off)
            oldest_us = next(iter(self._requests.sent.get(node, {}).values()), now_us)
            waits = (*self._late_waits.get(node, ()), (oldest_us, now_us)) if degraded else ()
            parts = (part for wait in waits for part in degraded.between(*wait))
            late = Spans.merged(part for part in parts if part[1] - part[0] > self._late_us)
            lost = (cut_off & ~down) | (late & served)
            total = ClientDowntime(node, down.within(0, now_us), lost.within(0, now_us))
            totals.append(self._with_entry_nodes(total, lost.between(0, now_us)))
        totals.sort(key=lambda client: (-client.down_us - client.cut_off_us, client.id))
        return tuple(each for each in totals[:MAX_CLIENTS] if each.down_us or each.cut_off_us)

    def _with_entry_nodes(self, total: ClientDowntime, lost: Spans) -> ClientDowntime:
        """Name the entry nodes that were in trouble while a client was cut off."""
        entry_nodes = self._entry_nodes.get(total.id, ())
        # A client that is cut off although it has a sound node has a fault of its own.
        troubled = {node: Spans() for node in entry_nodes}
        for members in self._entry_troubles.values():
            for node in entry_nodes:
                troubled[node] |= members.spans(node)
        all_troubled = reduce(and_, troubled.values(), lost)
        lost &= all_troubled | ~self._cut_off.spans(total.id)
        states, explained = {}, Spans()
        for node in entry_nodes:
            if part := troubled[node] & lost:
                times_us = {
                    state: (members.spans(node) & part).within(0, NEVER_US)
                    for state, members in sorted(self._entry_troubles.items())
                }
                states[node] = max(times_us, key=times_us.__getitem__)
                explained |= part
        if not states:
            return total
        return replace(total, entry_us=explained.within(0, NEVER_US), entry_nodes=states)
