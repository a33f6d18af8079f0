"""Records when each client went unserved because of a problem of its own.

Bank A's client is down from 10:00 to 11:00, while the network serves all other banks. Reports show
that hour as an *absence* of Bank A, and not as an outage of the service.

The problem that causes an absence is an ``Obstacle``. Its ``kind`` is one of these:

- "down" or "paused": the client isn't running.
- "cut-off": faults on the client's links keep it from getting any result.
- "entry": the client sends through entry nodes, which relay its requests, and these nodes fail it.
- "degraded": the client's links or machine are slow or lossy, but it may still get results.

This module also helps to detect outages. A client that waits long for a result suggests an outage,
but a cut-off client would wait even if the network were healthy. So an outage needs a *witness*: a
waiting client whose wait can only be blamed on the network.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.checks.liveness.cluster import ClusterState
from chainsim.results.history.service.censors import Censors
from chainsim.results.values.normal_wait import NormalWait
from chainsim.results.values.service.periods import (
    OUTAGE_STATES,
    Absence,
    ClientDowntime,
    Service,
    absence_spans,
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
    """Follows the clients' obstacles during a run, and turns them into absences."""

    def __init__(
        self,
        availability: Availability,
        cluster: ClusterState,
        normal_wait: NormalWait,
        censors: Censors,
    ) -> None:
        self._availability: Final = availability
        self._requests: Final = cluster.requests
        """``sent`` maps each waiting client to its requests: number -> time sent, oldest first."""
        self.censors: Final = censors
        self._normal_wait: Final = normal_wait
        self._reconnect_and_resend_us: Final = (
            cluster.context.client_retry_us + cluster.context.link_recovery_us
        )
        self.now: Mapping[NodeId, Obstacle] = {}
        """The present obstacle of each client that has one."""
        self.blocks_all = False
        """Whether no client can get a result. That is a failure of the service as a whole."""
        self._changes: Final = defaultdict[NodeId, dict[int, _Change]](dict)
        """Client -> time -> change of its obstacle. A later change at the same time overwrites."""
        self._blocked: Final = Membership()
        """The clients that can get no result, because their requests or the replies are lost."""
        self._singled_out: Final = Membership()
        """The clients that a fault hits in particular, or whose entry nodes answer late."""
        self._non_witnesses: Final = Membership()
        self._last_result_us: Final[dict[NodeId, int]] = {}
        self._late_waits: Final[dict[NodeId, list[tuple[int, int]]]] = {}
        """For each client, the (time sent, time answered) of its late results."""

    def update(self, at_us: int, trigger: Trigger | None) -> None:
        """Record the clients' obstacles after ``trigger``, and decide which can be witnesses.

        If Bank A is cut off and Bank B is not, only Bank B can be a witness. But if all clients are
        cut off, the service has failed, and each of them can be a witness of that outage. Idle
        clients count too, or the uptime would depend on who happens to send.
        """
        state, clients = self._availability, set(self._availability.clients)
        before, self.now = self.now, state.obstacles()
        for client in {*before, *self.now}:
            if before.get(client) != self.now.get(client):
                self._changes[client][at_us] = self.now.get(client), trigger
        self._blocked.update(at_us, state.blocked)
        self._singled_out.update(at_us, state.singled_out.union(state.lagging))
        excluded = state.blocked | state.singled_out
        # A problem that all clients share is the service's. If the run has just one client, a fault
        # that is aimed at this client is still the client's own problem.
        is_shared = clients <= excluded and (len(clients) > 1 or not state.singled_out)
        self.blocks_all = is_shared and bool(state.blocked) and clients <= state.blocked
        if is_shared:
            # The degraded clients can be witnesses. The blocked ones can if all are blocked.
            excluded = frozenset() if self.blocks_all else state.blocked
        # Late entry nodes never count as an outage, even if they delay every client.
        self._non_witnesses.update(at_us, excluded.union(state.lagging))

    def shared_obstacle(self) -> tuple[frozenset[Loss], dict[NodeId, str]]:
        """Return the reasons why no user can get a result, as two collections.

        The first has a (message type, link) pair for each kind of message that a link loses. The
        second maps each entry node that is to blame to its state, such as "down". Both are empty
        while ``blocks_all`` is false.
        """
        users = sorted(self._availability.clients) if self.blocks_all else []
        losses = frozenset[Loss]().union(*(self._availability.losses[user] for user in users))
        return losses, dict(sorted(entry for user in users for entry in self.now[user].entry_nodes))

    def answered(self, node: NodeId, sent_us: int, at_us: int) -> None:
        self._last_result_us[node] = at_us
        if self._normal_wait.is_exceeded(sent_us, at_us):
            self._late_waits.setdefault(node, []).append((sent_us, at_us))

    def next_witness_us(self, at_us: int) -> int:
        """Return the first time from ``at_us`` on at which a waiting client is a witness, assuming
        that nothing else happens. Return ``NEVER_US`` if there is no such time.

        Usually a waiting client has had no problem, and the result is ``at_us`` itself. But suppose
        that the only waiting client was cut off until 10:00:00, and may need 4 seconds to reconnect
        and resend. It becomes a witness at 10:00:04, or as soon as it gets any result.
        """
        first_us = NEVER_US
        for node in (node for node in self._requests.sent if node not in self._availability.down):
            # The client's requests are censored, or stuck at an entry node. Others may be served.
            if self.censors.explain_wait(node):
                continue
            # When the client's problem ended: ``NEVER_US`` if it lasts, negative if there was none.
            left_us = self._non_witnesses.left_us(node)
            if left_us < max(
                at_us - self._reconnect_and_resend_us, self._last_result_us.get(node, 0)
            ):
                return at_us
            first_us = min(first_us, left_us + self._reconnect_and_resend_us)
        return first_us

    def excused_until_us(self, node: NodeId) -> int:
        """Return the time until which a client's own obstacle explains why it waits.

        The time is beyond any run's end while the obstacle lasts, and negative if there was none.
        """
        ended_us = NEVER_US if node in self.now else max(self._changes.get(node, [-NEVER_US]))
        has_recovered = ended_us < self._last_result_us.get(node, 0)
        return ended_us if has_recovered else ended_us + self._reconnect_and_resend_us

    def was_singled_out(self, node: NodeId, since_us: int) -> bool:
        return self._singled_out.left_us(node) >= since_us

    def read(self, service: Service) -> dict[NodeId, list[Absence]]:
        """Return each client's absences in the run so far, in order of time."""
        healthy, now_us = ~service.of_network.spans("saturated", *OUTAGE_STATES), service.length_us
        return {node: [*self._absences_of(node, now_us, healthy)] for node in sorted(self._changes)}

    def _absences_of(self, node: NodeId, now_us: int, healthy: Spans) -> Iterator[Absence]:
        """Yield a client's absences. ``healthy`` has the times without an outage or overload.

        A client that is down from 10:00 to 11:00 is absent for that whole hour. A degraded client
        may still be served, so it is absent only while it waits for a late result.
        """
        oldest_open_us = next(iter(self._requests.sent.get(node, {}).values()), now_us)
        waits = Spans.merged((*self._late_waits.get(node, ()), (oldest_open_us, now_us)))
        # Each change ends the previous obstacle. An extra change at ``NEVER_US`` ends the last one.
        obstacle, from_us, began_by = None, 0, None
        for at_us, (new, trigger) in (*self._changes[node].items(), (NEVER_US, (None, None))):
            if new == obstacle:
                continue
            if obstacle and obstacle.kind != "degraded":
                yield Absence(from_us, at_us, *obstacle, began_by, trigger)
            elif obstacle:
                # A wait during an outage doesn't count, since the client would have waited anyway.
                parts = waits.between(from_us, at_us)
                late = Spans(part for part in parts if self._normal_wait.is_exceeded(*part))
                yield from (Absence(start, end, *obstacle) for start, end in late & healthy)
            obstacle, from_us, began_by = new, at_us, trigger

    def with_client_downtime(
        self, service: Service, absences: Mapping[NodeId, Sequence[Absence]]
    ) -> Service:
        """Return a copy of ``service`` with the downtime of the clients that lost the most time.

        The copy also lists the periods in which a client was down and cut off at once. Such a
        client would have had no results even if it had been running.
        """
        totals = [_client_downtime(node, periods, service) for node, periods in absences.items()]
        totals.sort(key=lambda client: (-client.down_us - client.cut_off_us, client.id))
        clients = tuple(
            total for total in totals[:MAX_CLIENTS] if total.down_us or total.cut_off_us
        )
        overlaps = {}
        for node, periods in absences.items():
            if spans := absence_spans(periods, "down", "paused") & self._blocked.spans(node):
                overlaps[node] = [*spans.between(0, service.length_us)]
        return replace(service, clients=clients, down_and_cut_off=overlaps or UNSET)


def _client_downtime(node: NodeId, absences: Sequence[Absence], service: Service) -> ClientDowntime:
    """Add up a client's absences, as the time that it was down and the time that it was cut off.

    For example, 10 minutes down and 5 minutes with a failed entry node give a ``down_us`` of 10
    minutes, and a ``cut_off_us`` and an ``entry_us`` of 5 minutes each.
    """
    # Faults may rule out service for everybody, for example by leaving no quorum. That time is
    # reported once, as an outage, and isn't added to each client's time of being cut off.
    blockages = Spans(
        (period.from_us, period.until_us) for period in service.periods if period.rules_out_service
    )
    cut_off = absence_spans(absences, "cut-off", "entry", "degraded") & ~blockages
    served = ~service.spans(*OUTAGE_STATES)
    entry_us, lost_by_state = 0, Counter[tuple[NodeId, str]]()
    for absence in (absence for absence in absences if absence.entry_nodes):
        if lost_us := served.within(absence.from_us, min(absence.until_us, service.length_us)):
            entry_us += lost_us
            lost_by_state.update(dict.fromkeys(absence.entry_nodes, lost_us))
    return ClientDowntime(
        id=node,
        down_us=absence_spans(absences, "down", "paused").within(0, service.length_us),
        cut_off_us=cut_off.within(0, service.length_us),
        entry_us=entry_us or UNSET,
        # The pairs are sorted by lost time, so the dict keeps each node's most harmful state.
        entry_nodes=dict(sorted(lost_by_state, key=lost_by_state.__getitem__)) or UNSET,
        absences=tuple(
            replace(absence, until_us=service.length_us, is_over=False)
            if absence.until_us == NEVER_US
            else absence
            for absence in absences
            if absence.kind != "degraded"
        ),
    )
