"""Splits a run into *service periods*, each with one state such as serving, stalled or no-quorum.

Uptime and outages are computed from these periods. The service is *down* while none of the run's
parties could get a new transaction finalised on the current business day. There are three sources:

- A *blockage* is a period in which the faults make service impossible, as without a quorum.
- A *gap* is a period in which requests wait and none becomes final. A *stall* is one kind of gap.
- A business day is not opened on the ledger in time.

A gap is visible only while a request waits, so these periods are those that the run's requests met.
An *absence* is a period in which one client has no service because of its own trouble.
"""

from bisect import bisect_left
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from datetime import date
from typing import Final

from msgspec import UNSET
from msgspec.structs import replace

from chainsim.checks.liveness.cluster import ClusterState
from chainsim.results.history.request_log import RequestLog, RequestRow
from chainsim.results.history.service.absences import Absences
from chainsim.results.history.service.blockages import Blockages
from chainsim.results.history.service.censors import Censors
from chainsim.results.history.service.combining import combine
from chainsim.results.history.service.doubling import Doubling
from chainsim.results.history.service.expected_pace import ExpectedPace
from chainsim.results.history.service.gaps import Gaps
from chainsim.results.history.service.handovers import handed_by
from chainsim.results.history.service.outage_causes import OutageCauses
from chainsim.results.history.service.saturation import Saturation
from chainsim.results.values.service.periods import (
    OUTAGE_STATES,
    Absence,
    Outage,
    Period,
    Service,
    append_uncovered,
    overlay,
    uncovered,
)
from chainsim.results.values.service.reasons import Reason
from chainsim.results.values.service.triggers import Trigger, trigger_of
from chainsim.results.values.service.voters import VoterLog
from chainsim.results.values.spans import NEVER_US, Membership, Spans
from chainsim.trace import records
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed, Reached
from consensus.declaration import LEADER_ELECTED
from consensus.types import NodeId
from nodes.ledger.transactions import DayOpen, decode_body
from scenarios.calendar.opening_hours import OpeningHours
from scenarios.faults import Fault


class ServiceTracker:
    """Builds a run's service periods from its trace. It reads the state of ``cluster`` and ``log``,
    so call ``listen`` only after they have subscribed to the trace."""

    def __init__(
        self,
        cluster: ClusterState,
        log: RequestLog,
        fault: Callable[[int], Fault],
        hours: OpeningHours | None,
        days: Mapping[date, tuple[int, int]],
        lengthened_from_us: int | None,
    ) -> None:
        """``fault`` looks up a scenario's fault by its index. ``days`` maps each planned business
        day to its (opening, closing) time. ``lengthened_from_us`` is the scenario's own duration,
        if the run was made longer."""
        self.hours: Final = hours
        self._lengthened_from_us: Final = lengthened_from_us
        self._days: Final = days
        self._opened: Final[list[tuple[date, int, str]]] = []
        """Each day that the ledger has opened, with the time and the party that opened it."""
        self._cluster: Final = cluster
        self._context: Final = cluster.context
        self._log: Final = log
        self._history: Final = log.history
        self._availability: Final = cluster.context.availability(fault)
        self.voting: Final = self._availability.voting
        self.voting.tracks_newcomers = True
        self._voters: Final = VoterLog(self.voting)
        self._revision = 0
        """The last seen value of ``_availability.revision``, a counter of changes."""
        self._pace: Final = ExpectedPace(cluster.context)
        self.normal_wait: Final = self._pace.normal_wait
        self._blockages: Final = Blockages(self._context)
        self._saturation: Final = Saturation(self.normal_wait, log.history.settings)
        self.censors: Final = Censors(cluster, log, self._availability, fault)
        self.absences: Final = Absences(self._availability, cluster, self.normal_wait, self.censors)
        self._trigger: Trigger | None = None
        """The event, such as a repair or a restart, that caused the current trace record."""
        self._barriers: tuple[object, ...] = ()
        """The last seen values of the conditions that can block all service, to detect changes."""
        self._triggers: Final[dict[int, Trigger | None]] = {}
        """The event that caused each change of ``_barriers``, by time."""
        self.sidelined: Final = Membership()
        """The validators that are down, can't vote or are cut off."""
        self._gaps: Final = Gaps(
            cluster, log, self.voting, self._blockages, self.absences, self._saturation, self._pace
        )
        self._doubling: Final = Doubling(cluster, log.history, self.voting)
        """Finds the parts of outages in which validators only wait for a doubled time-out."""
        self.untraced: Final = self.voting.untraced
        """The real validators whose traces are missing, so that it is unknown whether they run."""
        self.inferred: Final[list[Period]] = []
        """Sorted periods that the command ``collect`` adds for a network of real nodes. It infers
        them from waits whose end no client recorded."""

    @property
    def late_us(self) -> int:
        """The waiting time after which a request counts as late, under the present settings."""
        return self._pace.late_us

    def listen(self, recorder: Recorder) -> None:
        subscribe, gaps = recorder.subscribe, self._gaps
        self._cluster.outage_since_us = self._outage_since_us
        self._cluster.censors_of = self.censors.of
        subscribe(records.Submitted, lambda record: self.censors.on_request(record.node))
        for kind in (records.Submitted, records.Refused):
            subscribe(kind, lambda record: gaps.update(record.at_us))
        subscribe(records.Final, self._on_final)
        subscribe(records.Delayed, self._on_delay)
        subscribe(Reached, gaps.on_view_entered, ("new-view-entered", "epoch-entered"))
        # This comes before ``on_view_left``, so that a view is judged before it is left.
        self._availability.subscribe(recorder, self._on_change)
        subscribe(records.FaultChanged, lambda _: self.censors.on_fault())
        subscribe(Executed, self._on_block)
        subscribe(Reached, gaps.on_view_left, ("view-change-started",))
        subscribe(Reached, self._doubling.on_view, ("view-change-started", "new-view-entered"))
        subscribe(Reached, gaps.on_election, (LEADER_ELECTED,))

    def read(self, now_us: int, end_us: int = 0, traffic_us: int = 0) -> Service:
        """Return the service periods up to ``now_us``.

        If a run stopped early, its last state is assumed to go on: until the scenario's end
        (``end_us``) if the quorum is lost, and otherwise until the end of the measured window
        (``traffic_us``).
        """
        until_us = max(now_us, min(traffic_us, end_us) if self._blockages.working else end_us)
        blockages, gaps = self._blockages.periods(until_us), self._gaps.outages(now_us)
        outages = overlay(gaps, blockages)
        saturated = list(self._saturated_periods(now_us, outages))
        unopened = append_uncovered([], self._unopened_day_stalls(until_us))
        # Paint the layers over a run that is serving throughout; later layers win.
        periods = [Period("serving", 0, until_us)]
        for layer in (self.inferred, self._blockages.unknown(until_us), saturated, unopened):
            periods = overlay(periods, layer)
        periods = append_uncovered([], overlay(periods, outages))
        periods = append_uncovered([], overlay(periods, list(self._doubling.parts(periods))))
        periods = self._relabel_first_election(periods)
        service = Service(tuple(periods), hours=self.hours or UNSET, voters=self._voters.read())
        if self._lengthened_from_us and self._lengthened_from_us < until_us:
            service = replace(service, lengthened_from_us=self._lengthened_from_us)
        absences = self.absences.read(service)
        service = replace(service, periods=self._with_faults(periods, absences))
        return self.absences.with_client_downtime(service, absences)

    def with_resumption(self, service: Service) -> Service:
        """Marks the last outage of a run as over, if service resumed just as the run stopped."""
        end_us, down = service.length_us, service.spans(*OUTAGE_STATES)
        if end_us - 1 in down and end_us not in self.read(end_us + 1).spans(*OUTAGE_STATES):
            return replace(service, resumed_us=end_us)
        return service

    def with_probe(
        self, service: Service, probe: Service, rows: Iterable[RequestRow], *, is_lossy: bool
    ) -> Service:
        """Adds the probe's service to that of the run, whose requests are ``rows``, and combines
        their outages."""

        def is_overloaded(outage: Outage) -> bool:
            late_us = self.normal_wait.at(outage.from_us)
            span = outage.from_us - late_us, outage.until_us
            # On ordered links, a lost message appears as a queueing delay.
            return self._saturation.queue(*span, late_us, links=not is_lossy) is not None

        causes = OutageCauses(self._history.faults, rows, is_lossy=is_lossy)
        combined = combine(service, probe, causes, is_overloaded)
        return replace(service, probe=probe, combined=combined)

    def _relabel_first_election(self, periods: list[Period]) -> list[Period]:
        """Relabel the wait for the first leader's election as serving. A real network would elect
        its leader before it opens for business."""
        start_up = [
            Period("serving", outage.from_us, outage.until_us)
            for outage in Service(tuple(periods)).outages()
            if outage.is_start_up(self._history.faults)
        ]
        return append_uncovered([], overlay(periods, start_up))

    def _outage_since_us(self, now_us: int) -> int:
        """Return the start of the outage that is going on, or ``now_us`` if there is none."""
        outages = self.read(now_us).of_network.outages()
        return outages[-1].from_us if outages and not outages[-1].is_over else now_us

    def _unopened_day_stalls(self, until_us: int) -> Iterator[Period]:
        """Yield a stall for the part of each day's opening hours before the ledger opened that
        day."""
        for day, (opens_us, closes_us) in self._days.items():
            index = bisect_left(self._opened, (day,))
            end_us = min(closes_us, until_us, *(us for _, us, _ in self._opened[index : index + 1]))
            if self.normal_wait.is_exceeded(opens_us, end_us):
                reason = Reason("day-not-opened", subject=str(day))
                yield Period("stalled", opens_us, end_us, reason=reason)

    def _with_faults(
        self, periods: list[Period], absences: Mapping[NodeId, Sequence[Absence]]
    ) -> tuple[Period, ...]:
        """Complete the reason of each period that is not serving, with the faults that were active
        in it and the event that ended it. If the reason names nodes, faults of other nodes are left
        out."""
        times: dict[tuple[int, frozenset[NodeId]], list[tuple[int, int]]] = {}
        for line in self._history.faults:
            span = line.from_us, NEVER_US if line.until_us is None else line.until_us
            times.setdefault((line.index, frozenset(line.nodes)), []).append(span)
        active = {fault: Spans.merged(spans) for fault, spans in times.items()}

        def with_causes(period: Period) -> Period:
            named = period.reason.nodes
            faults = {
                index
                for (index, nodes), spans in active.items()
                if spans.within(period.from_us, period.until_us)
                and not (named and nodes and nodes.isdisjoint(named))
            }
            cut_by = self._blockages.causes(period)
            if period.reason.kind in ("links-cut", "leaders-out"):
                faults.update(cut_by)  # a partition may name only the other side
            reason = replace(period.reason, faults=tuple(sorted(faults)), cut_by=cut_by)
            ended_by = self._ending_trigger(period, absences)
            reason = replace(reason, ended_by=ended_by)
            if change := handed_by(period, self._history, self.sidelined):
                return replace(period, cause="", reason=replace(reason, handed_by=change))
            return replace(period, reason=reason)

        return tuple(
            period if period.state == "serving" else with_causes(period) for period in periods
        )

    def _ending_trigger(
        self, period: Period, absences: Mapping[NodeId, Sequence[Absence]]
    ) -> Trigger | None:
        """Return the repair, restart or site switch that ended ``period``, if one did.

        For a day that was not opened, it is the event that brought back the party that opens the
        days.
        """
        trigger = self._triggers.get(period.until_us) if period.rules_out_service else None
        if period.reason.kind == "day-not-opened" and self._opened:
            for client, client_absences in absences.items():
                if self._context.clients[client] == self._opened[-1][2]:
                    ended = [
                        absence
                        for absence in client_absences
                        if period.from_us < absence.until_us <= period.until_us
                    ]
                    trigger = ended[-1].ended_by if ended else None
        return trigger if trigger and trigger.kind != "fault" else None

    def _saturated_periods(self, now_us: int, outages: list[Period]) -> Iterable[Period]:
        """Yield the periods outside ``outages`` in which requests were late because of overload."""
        sent = self._cluster.requests.sent.items()
        oldest = (self._log.sent(node, next(iter(open_))) for node, open_ in sent)
        apart = self._availability.singled_out | self._availability.down
        waits = (self._waited_us(row, now_us) for row in oldest if row and row.client not in apart)
        for period in uncovered(self._saturation.late(now_us, max(waits, default=0)), outages):
            timeout_us = self._history.settings.at(period.from_us).request_timeout_us
            is_long = period.length_us >= timeout_us
            if is_long and (cause := self._saturation.reason(period)):
                yield Period("saturated", period.from_us, period.until_us, reason=cause)

    def _waited_us(self, row: RequestRow, now_us: int) -> int:
        """The time for which a request has waited, not counting its client's downtime."""
        since_us = row.offered_us or row.due_us
        return now_us - since_us - self._history.downtime(row.client).within(since_us, now_us)

    def _on_delay(self, record: records.Delayed) -> None:
        # A *singled out* client has trouble of its own, so its delays say nothing about the
        # network.
        if record.node not in self._availability.singled_out:
            self._saturation.delayed(record, self._spare_followers(record.node))

    def _spare_followers(self, node: NodeId) -> int:
        """The number of working honest validators beyond a quorum, and so the number that may be
        slow without delaying blocks.

        Returns 0 if requests may depend on ``node`` itself: it leads or takes turns to lead, it is
        no working validator, or clients send through entry nodes.
        """
        committee, working = self.voting.committee, self.voting.working
        leads = self._context.protocol.rounds or node == self._history.leads[-1].node
        if node not in working or leads or self._cluster.requests.entry_nodes:
            return 0
        return len(working.intersection(self._context.honest)) - committee.quorum

    def _on_final(self, record: records.Final) -> None:
        if record.node not in self._context.clients:
            return
        self.absences.answered(record.node, record.at_us - record.latency_us, record.at_us)
        row = self._log.sent(record.node, record.number)
        self._gaps.on_result(record.at_us, row.executed_us if row else None)
        if row is not None and self.normal_wait.is_exceeded(row.due_us, record.at_us):
            waited_us = self._waited_us(row, record.at_us)
            if self.normal_wait.is_exceeded(record.at_us - waited_us, record.at_us):
                is_own = self.absences.was_singled_out(record.node, row.due_us)
                self._saturation.result(record.at_us, waited_us, record.latency_us, is_own=is_own)

    def _on_block(self, record: Executed) -> None:
        if record.sequence <= self._saturation.height or record.sequence != self._cluster.top:
            return
        block = record.block
        limit = self._context.block_limit(block.batch, record.sequence) if block else ""
        self._saturation.block(record.at_us, record.sequence, limit)
        if block:
            self.censors.on_block(block)
        self._gaps.on_block(record.at_us, block, self._log.batches[record.batch_digest])
        # An epoch's last block is still judged by the old settings, so this comes after the gaps.
        self._pace.follow(record.at_us, self._history.settings.now)
        if block and self._days:
            for request, receipt in zip(block.batch.requests, block.receipts, strict=False):
                is_opening = receipt.type == "DAY_OPEN" and receipt.code == "OK"
                if is_opening and isinstance(body := decode_body(request.operation), DayOpen):
                    self._opened.append((body.date, record.at_us, request.sender))

    def _on_change(self, record: records.Record) -> None:
        """Update the state after a record that may change which nodes and links work."""
        self._trigger = trigger_of(record, self._trigger)
        is_late_boot = record.node in self.absences.now and isinstance(record, records.NodeChanged)
        if not (self._availability.follow(record) or is_late_boot):
            return
        self.absences.update(record.at_us, self._trigger)
        self._voters.update_views(record.at_us)
        voting = self.voting
        barriers = bool(voting.working), self.absences.blocks_all, voting.links.dropped
        if barriers != self._barriers:
            self._barriers, self._triggers[record.at_us] = barriers, self._trigger
        if self._revision != self._availability.revision or isinstance(record, records.Hindered):
            self._revision = self._availability.revision
            self._voters.update(record.at_us)
            self.sidelined.update(record.at_us, self._availability.sidelined())
            self._gaps.on_change(record.at_us)
        self._gaps.update(record.at_us)
