"""Records each client's *absences*: periods in which a problem of its own kept it from being
served.

Such a problem is an *obstacle*: the client is down, *blocked* (no result can reach it), or
*degraded* (its links or machines are impaired). Reports keep absences apart from outages of the
whole service.

The module ``gaps`` infers outages from clients that wait, so it must know whose wait to believe. A
*witness* is such a client: it has no obstacle, and waits for a request that isn't being censored.
A client is *singled out* if it is blocked, or degraded by a fault that doesn't affect all alike.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Final

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.checks.liveness.cluster import ClusterState
from chainsim.results.history.service.censors import Censors
from chainsim.results.values.service.periods import (
    OUTAGE_STATES,
    Absence,
    ClientDowntime,
    Service,
    spans_of,
)
from chainsim.results.values.service.triggers import Trigger
from chainsim.results.values.spans import NEVER_US, Membership, Spans
from chainsim.results.values.summary import MAX_CLIENTS
from chainsim.trace.availability import Availability
from chainsim.trace.entry_access import Loss, Obstacle
from consensus.types import NodeId

_Change = tuple[Obstacle | None, Trigger | None]
"""A client's new obstacle (None if it has ended), and the fault or repair that caused it."""


class Absences:
    """The absences of each client. A client that is down or blocked is absent for all that time. A
    degraded client may still be served, so it is absent only while it waits for late results."""

    def __init__(
        self,
        availability: Availability,
        cluster: ClusterState,
        users: Collection[NodeId],
        late_us: int,
        censors: Censors,
    ) -> None:
        """``users`` are the clients with planned transactions; if there are fewer than two, all
        clients count as users. A wait longer than ``late_us`` is late."""
        self._availability: Final = availability
        self._requests: Final = cluster.requests
        self.censors: Final = censors
        self._late_us: Final = late_us
        self.users: Final = set(users if len(users) > 1 else availability.clients)
        self._back_off_us: Final = (
            cluster.context.client_retry_us + cluster.context.link_recovery_us
        )
        self.now: Mapping[NodeId, Obstacle] = {}
        """The present obstacle of each client that has one."""
        self.blocks_all = False
        """Whether all users are blocked, so that the service and not a single client has failed."""
        self._changes: Final = defaultdict[NodeId, dict[int, _Change]](dict)
        """The changes of each client's obstacle by time. Of one instant, only the last counts."""
        # Each ``Membership`` is a set of clients that remembers when they entered and left it.
        self._blocked: Final = Membership()
        self._singled_out: Final = Membership()
        self._excluded: Final = Membership()
        """The clients that can't be witnesses, because of a problem of their own."""
        self._answered_us: Final[dict[NodeId, int]] = {}
        self._late_waits: Final[dict[NodeId, list[tuple[int, int]]]] = {}

    def update(self, at_us: int, trigger: Trigger | None) -> None:
        """Record the clients' obstacles after ``trigger``, such as the start of a fault."""
        state = self._availability
        before, self.now = self.now, state.obstacles()
        for client in {*before, *self.now}:
            if before.get(client) != self.now.get(client):
                self._changes[client][at_us] = self.now.get(client), trigger
        self._blocked.update(at_us, state.blocked)
        self._singled_out.update(at_us, state.singled_out.union(state.lagging))
        excluded = state.blocked | state.singled_out
        # A problem that all users have is the service's, so their waits do count as evidence.
        is_shared = self.users <= excluded and (len(self.users) > 1 or not state.singled_out)
        self.blocks_all = is_shared and bool(state.blocked) and self.users <= state.blocked
        if is_shared:
            excluded = frozenset() if self.blocks_all else state.blocked
        self._excluded.update(at_us, excluded.union(state.lagging))

    def shared_obstacle(self) -> tuple[frozenset[Loss], dict[NodeId, str]]:
        """Return why all users are blocked: the message types that each link loses, and what is
        wrong with each entry node (a node that relays requests). Both are empty unless
        ``blocks_all``."""
        users = sorted(self.users) if self.blocks_all else []
        losses = frozenset[Loss]().union(*(self._availability.losses[user] for user in users))
        return losses, dict(sorted(entry for user in users for entry in self.now[user].entry_nodes))

    def answered(self, node: NodeId, sent_us: int, at_us: int) -> None:
        """Record a client's result."""
        self._answered_us[node] = at_us
        if at_us - sent_us > self._late_us:
            self._late_waits.setdefault(node, []).append((sent_us, at_us))

    def witnessed_us(self, at_us: int) -> int:
        """Return the first time from ``at_us`` on at which a witness waits, if nothing changes.

        A client whose obstacle has just ended may still be waiting because of it. So it becomes a
        witness only when it gets a result, or has had the time to reconnect and resend.
        """
        first_us = NEVER_US
        for node in (node for node in self._requests.sent if node not in self._availability.down):
            if self.censors.explain_wait(node):
                continue
            left_us = self._excluded.left_us(node)
            if left_us < max(at_us - self._back_off_us, self._answered_us.get(node, 0)):
                return at_us
            first_us = min(first_us, left_us + self._back_off_us)
        return first_us

    def excused_until_us(self, node: NodeId) -> int:
        """Until when a client's own obstacle explains its wait, as in ``witnessed_us``."""
        ended_us = NEVER_US if node in self.now else max(self._changes.get(node, [-NEVER_US]))
        is_back = ended_us < self._answered_us.get(node, 0)
        return ended_us if is_back else ended_us + self._back_off_us

    def are_only_some_clients(self, nodes: Collection[NodeId]) -> bool:
        """Whether ``nodes`` contains only clients, and at least one user is not among them."""
        are_clients = bool(nodes) and all(node in self._availability.clients for node in nodes)
        return are_clients and not self.users.issubset(nodes)

    def was_singled_out(self, node: NodeId, since_us: int) -> bool:
        """Whether a fault has singled out a client at any time since ``since_us``."""
        return self._singled_out.left_us(node) >= since_us

    def read(self, service: Service) -> dict[NodeId, list[Absence]]:
        """Return each client's absences, in order. A degraded client's waits during an outage or
        overload of the network are left out, because the client isn't their cause."""
        served, now_us = ~service.of_network.spans("saturated", *OUTAGE_STATES), service.length_us
        return {node: [*self._absences_of(node, now_us, served)] for node in sorted(self._changes)}

    def _absences_of(self, node: NodeId, now_us: int, served: Spans) -> Iterator[Absence]:
        oldest_us = next(iter(self._requests.sent.get(node, {}).values()), now_us)
        waits = Spans.merged((*self._late_waits.get(node, ()), (oldest_us, now_us)))
        obstacle, from_us, began_by = None, 0, None
        for at_us, (new, trigger) in (*self._changes[node].items(), (NEVER_US, (None, None))):
            if new == obstacle:
                continue
            if obstacle and obstacle.kind != "degraded":
                yield Absence(from_us, at_us, *obstacle, began_by, trigger)
            elif obstacle:
                parts = waits.between(from_us, at_us)
                late = Spans(part for part in parts if part[1] - part[0] > self._late_us)
                yield from (Absence(*part, *obstacle) for part in late & served)
            obstacle, from_us, began_by = new, at_us, trigger

    def added_to(self, service: Service, absences: Mapping[NodeId, Sequence[Absence]]) -> Service:
        """Return ``service`` with the downtime of the clients that lost most time."""
        totals = [_total(node, periods, service) for node, periods in absences.items()]
        totals.sort(key=lambda client: (-client.down_us - client.cut_off_us, client.id))
        clients = tuple(
            total for total in totals[:MAX_CLIENTS] if total.down_us or total.cut_off_us
        )
        overlaps = {}
        for node, periods in absences.items():
            if spans := spans_of(periods, "down", "paused") & self._blocked.spans(node):
                overlaps[node] = [*spans.between(0, service.length_us)]
        return replace(service, clients=clients, down_and_cut_off=overlaps or UNSET)


def _total(node: NodeId, absences: Sequence[Absence], service: Service) -> ClientDowntime:
    # A time in which no party can be served is reported as an outage, and not for each client.
    blockages = Spans(
        (period.from_us, period.until_us) for period in service.periods if period.rules_out_service
    )
    cut_off = spans_of(absences, "cut-off", "entry", "degraded") & ~blockages
    # Time lost to entry nodes counts only outside outages.
    served = ~service.spans(*OUTAGE_STATES)
    entry_us, harms_us = 0, Counter[tuple[NodeId, str]]()
    for absence in (absence for absence in absences if absence.entry_nodes):
        if lost_us := served.within(absence.from_us, min(absence.until_us, service.length_us)):
            entry_us += lost_us
            harms_us.update(dict.fromkeys(absence.entry_nodes, lost_us))
    return ClientDowntime(
        id=node,
        down_us=spans_of(absences, "down", "paused").within(0, service.length_us),
        cut_off_us=cut_off.within(0, service.length_us),
        entry_us=entry_us or UNSET,
        entry_nodes=dict(sorted(harms_us, key=harms_us.__getitem__)) or UNSET,
        absences=tuple(
            replace(absence, until_us=service.length_us, is_over=False)
            if absence.until_us == NEVER_US
            else absence
            for absence in absences
            if absence.kind != "degraded"
        ),
    )
