"""Builds the service periods from the trace of a run.

A *gap* is a time in which work waits and no request becomes final. Work waits if a running,
connected client has an open request, or f+1 validators are between views. A gap is an outage if its
leader failed or was abandoned, if it follows a loss of the quorum, or if it is too long to be a
retransmission. An idle network with a dead leader counts as serving: the next request replaces it.
The request of a client that a fault singles out is waiting work only while it may have reached the
validators, no block contains it, and the validators have a fault of their own. While no client
can get a result, every due request is waiting work, even if its client is down.

A failed leader or a lost quorum does not always cause the gap around it, since a block may be under
way already. It certainly does if it still blocks a request after the next block was due. Otherwise
the gap must be longer than any that the slowest link could explain.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable
from typing import Final

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.checks.liveness.cluster import ClusterState
from chainsim.results.request_log import RequestLog, RequestRow
from chainsim.results.service.absences import Absences
from chainsim.results.service.elections import explained, is_planned
from chainsim.results.service.periods import (
    Period,
    Service,
    extend,
    overlay,
    uncovered,
)
from chainsim.results.service.quorum import QuorumLoss
from chainsim.results.service.reasons import Kind, Reason
from chainsim.results.service.saturation import Saturation
from chainsim.results.spans import NEVER_US, Spans
from chainsim.trace import records
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed, Reached
from consensus.declaration import LEADER_ELECTED
from consensus.types import NodeId
from scenarios.faults import Fault
from scenarios.opening_hours import OpeningHours
from scenarios.rng import PPM


class ServiceTracker:
    """Builds a run's service periods. Subscribe it after ``cluster``, ``log`` and the history."""

    def __init__(
        self,
        cluster: ClusterState,
        log: RequestLog,
        fault: Callable[[int], Fault],
        hours: OpeningHours | None = None,
    ) -> None:
        """``fault`` looks up a scenario's fault by its index."""
        self.hours: Final = hours
        self._cluster: Final = cluster
        self._context: Final = cluster.context
        self._log: Final = log
        self._history: Final = log.history
        self._availability: Final = cluster.context.availability(fault)
        self._revision = 0
        """The revision of ``_availability`` that the periods have taken account of."""
        bounds, parameters = cluster.bounds, cluster.context.parameters
        self._needed_us: Final = bounds.needed_timeout_us(bounds.conditions((), 0))
        """The longest time between results in a healthy network without load or loss."""
        late_us = max(self._needed_us, parameters.block_interval_us + parameters.request_timeout_us)
        self.late_us: Final = late_us
        """The waiting time after which a request counts as late."""
        self._quorum: Final = QuorumLoss(
            self._context.committee, gossip=self._context.conduct.relays
        )
        self._saturation: Final = Saturation(late_us, parameters.block_interval_us)
        self._absences: Final = Absences(self._availability, cluster.requests, late_us)
        self._gap_us: int | None = None
        self._is_gap_shared = False
        """False while all clients that waited in the gap had faults of their own."""
        self._were_all_blocked = False
        """Whether all clients were blocked at some time in the gap."""
        self._is_unreachable = False
        """Whether all clients are cut off from a working quorum."""
        self._due_us = 0
        """When the next block was due, during the current gap between results."""
        self._parent_us: int | None = None if self._context.protocol.opaque else 0
        """When the last block was proposed, if the protocol shows that."""
        self._gap_cause: Reason | None = None
        """Why the leader is being replaced in the current gap between results, if it is."""
        self._blocked_us = 0
        """The last time at which a request waited without a working leader or without a quorum."""
        self._led_us: int | None = None
        """When the leader was elected, if that was in the current gap and it still works."""
        self._gaps: Final[list[Period]] = []
        self._returned_in_one_round = False
        """Whether a quorum shared a round when it was last restored."""
        self.untraced: Final = self._availability.untraced
        """Validators that may be running, though no trace shows it, until they next boot."""
        self.inferred: Final[list[Period]] = []
        """Sorted periods that ``collect`` derives from waits whose ends no client recorded."""
        self._unknown: Final[list[Period]] = []
        """The periods in which a quorum depended on untraced validators."""
        self._unknown_since: tuple[int, Reason | None] = (0, None)
        """The start and cause of the current period in ``_unknown``; no cause if there is none."""

    def listen(self, recorder: Recorder) -> None:
        subscribe = recorder.subscribe
        subscribe(records.Offered, self._on_offer)
        subscribe(records.Submitted, self._on_request)
        subscribe(records.Refused, self._on_request)
        subscribe(records.Final, self._on_final)
        subscribe(records.Delayed, self._on_delay)
        subscribe(Reached, self._on_view_entered, ("new-view-entered", "epoch-entered"))
        self._availability.subscribe(recorder, self._follow)  # the view that ends is judged first
        subscribe(Executed, self._on_height)
        subscribe(records.Installed, self._on_height)
        subscribe(Reached, self._on_view_left, ("view-change-started",))
        subscribe(Reached, self._on_election, (LEADER_ELECTED,))

    def read(self, now_us: int, end_us: int = 0, traffic_us: int = 0) -> Service:
        """The service periods up to ``now_us``. After a run that ended early, the last state is
        extended to ``traffic_us``, or to ``end_us`` if the quorum is lost."""
        until_us = max(now_us, min(traffic_us, end_us) if self._quorum.working else end_us)
        gaps = [*self._gaps]
        is_blocked = self._blame_leader() and self._request_waits(now_us)
        gaps += self._outages(now_us, now_us if is_blocked else self._blocked_us)
        outages = overlay(gaps, self._quorum.periods(until_us))
        periods = overlay(self._saturated(now_us, outages), outages)
        since_us, cause = self._unknown_since
        unknown = [*self._unknown]
        if cause:
            unknown.append(Period("unknown", since_us, until_us, reason=cause))
        periods = overlay(self.inferred, overlay(unknown, periods))
        merged: list[Period] = []
        for period in overlay([Period("serving", 0, until_us)], periods):
            extend(merged, period)
        clients = self._absences.totals(until_us, periods)
        both = self._absences.down_and_cut_off(until_us) or UNSET
        return Service(
            self._with_faults(merged), clients, hours=self.hours or UNSET, down_and_cut_off=both
        )

    def _with_faults(self, periods: list[Period]) -> tuple[Period, ...]:
        """Adds to each reason the faults that were active in its period, on its nodes if any."""
        times: dict[tuple[int, frozenset[NodeId]], list[tuple[int, int]]] = {}
        for line in self._history.faults:
            span = line.from_us, NEVER_US if line.until_us is None else line.until_us
            times.setdefault((line.index, frozenset(line.nodes)), []).append(span)
        active = {fault: Spans(spans) for fault, spans in times.items()}

        def completed(period: Period) -> Period:
            named = period.reason.nodes
            faults = {
                index
                for (index, nodes), spans in active.items()
                if spans.within(period.from_us, period.until_us)
                and not (named and nodes and nodes.isdisjoint(named))
            }
            return replace(period, reason=replace(period.reason, faults=tuple(sorted(faults))))

        return tuple(each if each.state == "serving" else completed(each) for each in periods)

    def _saturated(self, now_us: int, outages: list[Period]) -> Iterable[Period]:
        sent = self._cluster.requests.sent.items()
        oldest = (self._log.sent(node, next(iter(open_))) for node, open_ in sent)
        apart = self._availability.singled_out | self._availability.down
        waits = (self._waited_us(it, now_us) for it in oldest if it and it.client not in apart)
        for period in uncovered(self._saturation.late(now_us, max(waits, default=0)), outages):
            is_long = period.length_us >= self._context.parameters.request_timeout_us
            if is_long and (cause := self._saturation.reason(period)):
                yield Period("saturated", period.from_us, period.until_us, reason=cause)

    def _waited_us(self, row: RequestRow, now_us: int) -> int:
        """The time for which a request has waited, not counting its client's downtime."""
        since_us = row.offered_us or row.due_us
        return now_us - since_us - self._history.downtime(row.client).within(since_us, now_us)

    def _on_delay(self, record: records.Delayed) -> None:
        if record.node not in self._availability.singled_out:
            self._saturation.delayed(record)

    # Gaps

    def _request_waits(self, at_us: int) -> bool:
        """Whether a request waits for the network, and not for its own client or links."""
        now, requests = self._availability, self._cluster.requests
        if now.blocks_all and (requests.sent or requests.count):
            return True
        for node, numbers in requests.sent.items():
            if node in now.down:
                continue
            if node not in now.singled_out:
                return True
            may_wait = node not in now.unheard and self._validators_falter(at_us)
            if may_wait and not all(requests.is_ordered(node, it) for it in numbers):
                return True
        return False

    def _validators_falter(self, at_us: int) -> bool:
        """Whether the leader lacks a sound quorum, or the quorum was lost in the current gap."""
        if self._history.leads[-1].node not in self._availability.sound:
            return True
        since_us = self._gap_us
        return since_us is not None and self._quorum.first_loss_us(since_us, at_us) is not None

    def _update_gap(self, at_us: int) -> None:
        if not (self._request_waits(at_us) or self._availability.is_changing):
            self._end_gap(at_us)
            return
        if self._gap_us is None:
            self._gap_us, self._due_us = at_us, self._next_block_us(at_us)
            self._is_gap_shared = self._were_all_blocked = False
        self._were_all_blocked |= self._availability.blocks_all
        if not self._is_gap_shared:
            self._is_gap_shared = not self._absences.explains_waits() or self._validators_falter(
                at_us
            )

    def _next_block_us(self, since_us: int) -> int:
        """When a block is due for work that has waited since ``since_us``. Leaders count the block
        interval from the last proposal."""
        interval_us = self._context.parameters.block_interval_us
        if self._parent_us is None:
            return since_us + interval_us
        delay_us = self._context.conduct.block_delay_us(interval_us, since_us - self._parent_us)
        return min(max(since_us, self._parent_us + delay_us), since_us + interval_us)

    def _on_block(self, record: Executed) -> None:
        """If a block was proposed on time, update when the next one is due. If it was also decided
        in its first round, stop blaming a leader for the current wait for results."""
        self._parent_us = self._log.batches[record.batch_digest].proposed_us
        since_us, block = self._gap_us, record.block
        if since_us is None or self._parent_us is None:
            return
        if self._parent_us <= since_us + self._context.parameters.block_interval_us:
            if self._context.protocol.rounds and block and not block.certificate.view:
                self._gap_cause = None
            if not self._gap_cause:
                self._due_us = self._next_block_us(since_us)

    def _end_gap(self, at_us: int) -> None:
        if self._gap_us is not None:
            self._gaps.extend(self._outages(at_us, self._blocked_us))
        self._gap_us, self._gap_cause, self._led_us = None, None, None

    def _outages(self, until_us: int, blocked_us: int) -> list[Period]:
        """Splits the current gap between results into a leader change and a later stall."""
        since_us, cause = self._gap_us, self._gap_cause
        if since_us is None:
            return []
        if stall := self._stall_after_election(until_us):
            if change := self._outage(since_us, self._due_us, stall.from_us, cause, blocked_us):
                return [change, stall]
            cause = None
        outage = self._outage(since_us, self._due_us, until_us, cause, blocked_us)
        return [outage] if outage else []

    def _stall_after_election(self, until_us: int) -> Period | None:
        if self._led_us is None:
            return None
        due_us = self._led_us + self._context.parameters.block_interval_us
        return self._outage(self._led_us, due_us, until_us)

    def _end_term(self, at_us: int) -> None:
        """When a leader's term ends, record any stall in it separately from the leader change."""
        if self._stall_after_election(at_us):
            self._end_gap(at_us)
            self._gap_us = at_us - self._context.parameters.block_interval_us
            self._due_us = at_us
        self._led_us = None

    def _outage(
        self,
        since_us: int,
        due_us: int,
        until_us: int,
        leader_cause: Reason | None = None,
        blocked_us: int = 0,
    ) -> Period | None:
        """The outage within a gap between results; None if normal delays explain the gap."""
        parameters, bounds = self._context.parameters, self._cluster.bounds
        conduct, length_us = self._context.conduct, until_us - since_us
        explained_us = 0 if blocked_us > due_us else self._needed_us - parameters.block_interval_us
        if until_us - due_us <= explained_us:
            return None
        if not (conduct.joins_early and conduct.resends):
            lost_us = self._quorum.first_loss_us(since_us, until_us)
            if lost_us is not None and lost_us <= due_us + parameters.request_timeout_us:
                can_meet = conduct.joins_early or self._returned_in_one_round
                kind: Kind = "next-round" if can_meet and not conduct.resends else "rounds-apart"
                return Period("stalled", max(due_us, lost_us), until_us, reason=Reason(kind))
        failed = length_us > self.late_us and self._history.failed_elections(since_us, until_us)
        if leader_cause or failed:
            cause = explained(
                leader_cause or Reason("elections"),
                self._cluster,
                self._history,
                since_us,
                until_us,
            )
            return Period("changing-leader", due_us, until_us, reason=cause)
        if (lost_us := self._quorum.first_loss_us(since_us, until_us)) is not None:
            return Period("stalled", max(due_us, lost_us), until_us, reason=Reason("recovering"))
        # Only work that was queued early counts: retransmissions can fill queues in a deadlock.
        late_us = self.late_us
        conditions = bounds.conditions(
            self._quorum.working, since_us, since_us + late_us, shared=self._is_gap_shared
        )
        allowed_us = max(late_us, bounds.needed_timeout_us(conditions))
        allowed_us += parameters.request_timeout_us
        if not self._is_gap_shared:  # a client has backed off during its own fault
            allowed_us += self._context.client_retry_us + self._context.link_recovery_us
        if conditions.delivery_ppm < PPM:
            allowed_us = conditions.with_loss(allowed_us + bounds.repair_us)
        # Ordered links report lost messages as delays, which can't excuse the loss of all of them.
        limit_us = late_us + parameters.request_timeout_us if self._were_all_blocked else allowed_us
        if length_us <= limit_us:
            return None
        if self._is_unreachable:
            return Period("stalled", due_us, until_us, reason=Reason("clients-cut-off"))
        fault_us, recovery_us = self._cluster.last_fault_us, self._context.link_recovery_us
        may_reconnect = fault_us and recovery_us and not self._were_all_blocked
        if may_reconnect and until_us <= fault_us + recovery_us + allowed_us:
            return Period("stalled", due_us, until_us, reason=Reason("reconnecting"))
        cluster = self._cluster
        is_empty = cluster.empty_blocks > 1 and cluster.filled_us <= since_us
        if is_empty and cluster.is_growing(since_us, until_us):
            return Period("stalled", due_us, until_us, reason=Reason("empty-blocks"))
        full = self._saturation.queue(since_us, until_us, late_us)
        cause = Reason("unanswered" if self.untraced else "unexplained")
        return Period(
            "stalled", due_us, until_us, reason=replace(full, kind="queue-stuck") if full else cause
        )

    def _blame_leader(self, leader: NodeId | None = None) -> bool:
        """If the leader is unable to work while a quorum is able, record it as the cause of the
        current wait for results, unless that has a cause already. Return whether it is to blame."""
        leader = self._history.leads[-1].node if leader is None else leader
        if self._gap_us is None or not self._quorum.working or not leader:
            return False
        if leader not in self._quorum.working:
            cause = Reason(
                "leader-out", (leader,), states=(self._quorum.out.get(leader, "cut off"),)
            )
        elif self._availability.is_changing:
            cause = Reason("leader-abandoned", (leader,))
        else:
            return False
        self._gap_cause = self._gap_cause or cause
        return True

    def _note_blocked(self, at_us: int) -> None:
        if self._request_waits(at_us):
            self._blocked_us = at_us

    def _on_offer(self, record: records.Offered) -> None:
        if self._availability.blocks_all:
            self._update_gap(record.at_us)

    def _on_request(self, record: records.Record) -> None:
        self._update_gap(record.at_us)

    def _on_final(self, record: records.Final) -> None:
        if record.node not in self._context.clients:
            return
        self._end_gap(record.at_us)
        self._update_gap(record.at_us)
        self._absences.waited(record.node, record.at_us - record.latency_us, record.at_us)
        row = self._log.sent(record.node, record.number)
        if row is not None and record.at_us - row.due_us > self.late_us:
            waited_us = self._waited_us(row, record.at_us)
            if waited_us > self.late_us:
                is_own = self._absences.was_singled_out(record.node, row.due_us)
                self._saturation.result(record.at_us, waited_us, record.latency_us, is_own=is_own)

    # Leaders

    def _on_election(self, record: Reached) -> None:
        lead = self._history.leads[-1]
        if (lead.at_us, lead.node) != (record.at_us, record.node):
            return
        before = self._history.leader_before(record.at_us)
        was_led = self._history.leads[-2].node in self._quorum.working and not self._gap_cause
        if was_led and is_planned(self._cluster, self._history, self._gap_us):
            return
        self._end_term(record.at_us)
        self._blame_leader(before)
        self._note_blocked(record.at_us)
        if self._gap_us is not None and not self._gap_cause:
            self._gap_cause = Reason("term-lost", (before,)) if before else Reason("first-election")
        self._led_us = None if self._gap_us is None else record.at_us
        self._update_gap(record.at_us)

    def _on_view_left(self, record: Reached) -> None:
        if record.node in self._context.honest and self._blame_leader():
            self._note_blocked(record.at_us)

    def _on_view_entered(self, record: Reached) -> None:
        if self._blame_leader(self._history.leader_before(record.at_us)):
            self._note_blocked(record.at_us)

    def _on_height(self, record: Executed | records.Installed) -> None:
        if record.sequence <= self._saturation.height or record.sequence != self._cluster.top:
            return
        block = record.block if isinstance(record, Executed) else None
        if isinstance(record, Executed):
            self._on_block(record)
        limit = self._context.block_limit(block.batch) if block else ""
        self._saturation.block(record.at_us, record.sequence, limit)
        self._update_gap(record.at_us)

    # Processes and links

    def _follow(self, record: records.Record) -> None:
        if not self._availability.follow(record):
            return
        if self._revision != self._availability.revision:
            self._revision = self._availability.revision
            self._members_changed(record.at_us)
        self._absences.update(record.at_us)
        if self._is_unreachable and not self._availability.is_unreachable:
            self._end_gap(record.at_us)
        self._is_unreachable = self._availability.is_unreachable
        self._update_gap(record.at_us)

    def _members_changed(self, at_us: int) -> None:
        if self._blame_leader() or not self._quorum.working:
            self._note_blocked(at_us)
        was_lost = not self._quorum.working
        self._quorum.change(at_us, self._availability)
        working = self._quorum.working
        self._note_unknown(at_us)
        if was_lost and working:
            rounds = Counter(self._cluster.validators[node].view for node in working)
            self._returned_in_one_round = (
                max(rounds.values()) >= self._availability.committee.quorum
            )
        if self._history.elected and working and self._history.elected not in working:
            self._end_term(at_us)

    def _note_unknown(self, at_us: int) -> None:
        since_us, cause = self._unknown_since
        if cause:
            extend(self._unknown, Period("unknown", since_us, at_us, reason=cause))
        working = self._quorum.working
        untraced = sorted(working & self.untraced)
        is_unknown = untraced and len(working) - len(untraced) < self._availability.committee.quorum
        self._unknown_since = at_us, Reason("untraced", tuple(untraced)) if is_unknown else None
