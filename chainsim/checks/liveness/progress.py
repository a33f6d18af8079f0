"""A live quorum serves every client that can reach it within the progress bound.

Validators that lag behind catch up within the same bound, and light observers within a longer one.
The run ends with a quorum and without open requests of such clients. Timers follow the protocol's
rules, and no replica leaves a due step undone. ``expect.within`` additionally demands that
everything is final that long after the last fault.
"""

from __future__ import annotations

from typing import NamedTuple

from msgspec.structs import replace

from chainsim.checks.base import CheckResult, Finding, moment, seconds
from chainsim.checks.context import CheckContext, RunEnd
from chainsim.checks.liveness.bounds import STEPS
from chainsim.checks.liveness.cluster import ClusterCheck, ClusterState
from chainsim.checks.liveness.connectivity import Quorum
from chainsim.checks.liveness.diagnosis import Diagnosis, Failure, names
from chainsim.checks.liveness.invariants import Invariants
from chainsim.checks.liveness.observers import ObserverProgress
from chainsim.checks.liveness.round_rules import RoundRules
from chainsim.checks.liveness.timer_rules import TimerRules
from chainsim.text.moments import Clock
from chainsim.text.quantities import plural
from chainsim.text.quantities import seconds as rounded
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Executed, Final, Installed, Record, Refused, Signed, Skipped
from consensus.messages import Request
from consensus.types import NodeId, Sequence


class Deadline(NamedTuple):
    """A wait that a live quorum must have ended by ``due_us``."""

    since_us: int
    due_us: int
    quorum: Quorum

    def describe(self, clock: Clock) -> str:
        since = moment(clock, self.since_us)
        return (
            f"it has waited since {since}, longer than the bound of "
            f"{seconds(self.due_us - self.since_us)}, and no fault touched "
            f"{names(sorted(self.quorum.members))} since {since}"
        )


class Liveness(ClusterCheck):
    """Checks that requests become final and that lagging validators catch up."""

    name = "liveness"
    needs_honest = False
    subscribes: tuple[type[Record], ...] = (Signed, Executed, Installed)
    names = (Request.TYPE,)

    def __init__(self, context: CheckContext, cluster: ClusterState | None = None) -> None:
        super().__init__(context, cluster)
        self._diagnosis = Diagnosis(self.cluster)
        self._timers = TimerRules(self.cluster)
        self._rounds = RoundRules(self.cluster)
        self._invariants = Invariants(self.cluster)
        self._observers = ObserverProgress(self.cluster)
        self._shortest_us = self.cluster.bounds.shortest_us
        self._next_due_us = 0
        """No deadline can pass before this time."""
        self._overdue: dict[tuple[NodeId, int], tuple[int, Deadline]] = {}
        """(client, request) or (validator, height) -> index of its finding, and its deadline."""
        self._slow: dict[tuple[NodeId, int], tuple[int, int, str]] = {}
        """Waits longer than ``within``: (start, end, description). Validators have the number 0."""
        self._timeout_us = self._flap_us = 0
        self.cluster.before_change.append(self._check_deadlines)
        self.cluster.before_result.append(self._on_result)

    def listen(self, recorder: Recorder) -> None:
        super().listen(recorder)
        recorder.subscribe(Skipped, self._timers.time_skipped)
        self._rounds.listen(recorder)
        self._invariants.listen(recorder)
        self._observers.listen(recorder)

    def on_record(self, record: Record) -> None:
        if isinstance(record, Signed):
            self._timers.request_sent(record)
        elif isinstance(record, Executed | Installed) and record.node in self.context.honest:
            since_us = self.cluster.block_us.get(record.sequence, record.at_us)
            if self._exceeds_within(record.at_us - since_us):
                what = f"reached height {record.sequence}"
                self._slow[record.node, 0] = since_us, record.at_us, what

    def forget(self, last: Sequence) -> None:
        self.cluster.forget(last)

    def _on_result(self, record: Final | Refused) -> None:
        since_us = self.cluster.requests.sent.get(record.node, {}).get(record.number, record.at_us)
        if self._exceeds_within(record.at_us - since_us):
            what = f"had the result of request {record.number}"
            self._slow[record.node, record.number] = since_us, record.at_us, what

    def _exceeds_within(self, took_us: int) -> bool:
        return self.context.within_us is not None and took_us > self.context.within_us

    # Deadlines under a live quorum

    def _check_deadlines(self, now_us: int) -> None:
        if now_us <= self._next_due_us:
            return
        cluster = self.cluster
        self._next_due_us = now_us + self._shortest_us
        for client, number, since_us in cluster.requests.oldest():
            if missed := self._missed_deadline(now_us, client, number, since_us):
                self.fail(
                    missed.due_us, client, cluster.top, *self._describe(client, number, missed)
                )
        for node, height, since_us in cluster.laggards():
            if missed := self._missed_deadline(now_us, node, height, since_us):
                what = f"lags behind height {cluster.top} and makes no step: "
                what += missed.describe(self.context.clock)
                self.fail(missed.due_us, node, height, what, Failure.LAGGARD)

    def _describe(self, client: NodeId, number: int, missed: Deadline) -> tuple[str, Failure]:
        category, why = self._diagnosis.overdue(client, number, missed.since_us, missed.due_us)
        return (
            f"request {number} is overdue: {why}; {missed.describe(self.context.clock)}",
            category,
        )

    def _missed_deadline(
        self, now_us: int, node: NodeId, number: int, since_us: int
    ) -> Deadline | None:
        """The progress deadline that a waiting node has missed, or None. Each is returned once."""
        if (node, number) in self._overdue:
            return None
        if missed := self._deadline_before(now_us, node, number, since_us):
            self._overdue[node, number] = len(self.findings), missed
        return missed

    def _deadline_before(
        self, now_us: int, node: NodeId, number: int, since_us: int
    ) -> Deadline | None:
        """The deadline of a waiting node, if it has one before ``now_us``. A validator can fetch
        its next block only from a quorum that has it."""
        cluster, is_client = self.cluster, node in self.context.clients
        for quorum in cluster.connectivity.quorums():
            connected_us = cluster.connectivity.connected_since(node, quorum)
            available_us = 0 if is_client else cluster.available_us(number + 1, quorum.members)
            if connected_us is None or available_us is None:
                continue
            start_us = max(since_us, connected_us, available_us)
            due_us = start_us + cluster.bounds.shortest_us
            if due_us < now_us:
                due_us = start_us + cluster.progress_bound_us(quorum, start_us, node)
            if due_us < now_us:
                return Deadline(start_us, due_us, quorum)
            self._next_due_us = min(self._next_due_us, due_us)
        return None

    # The end of the run

    def is_waiting(self) -> bool:
        return self.cluster.requests.count > 0

    def is_decided(self, now_us: int) -> bool:
        self._check_deadlines(now_us)
        if self._overdue:
            return True
        is_over = self.cluster.is_done_except_cut_off() or self._is_stuck(now_us)
        return (is_over or self._only_idles()) and not self._observers.is_pending(now_us)

    def _only_idles(self) -> bool:
        """Whether all validators follow a chain of empty blocks, and only lost clients wait."""
        cluster = self.cluster
        return (
            self.context.conduct.empty_block_us is not None
            and cluster.empty_blocks > cluster.connectivity.committee.n
            and cluster.block_us[cluster.top] > cluster.last_fault_us + cluster.bounds.shortest_us
            and cluster.requests.count > 0
            and not (cluster.servable() or cluster.epochs.is_changing)
            and not any(cluster.connectivity.is_reachable(it) for it, _, _ in cluster.laggards())
        )

    def on_message_cap(self, until_us: int) -> bool:
        return any(self._deadline_before(until_us, *it) for it in self.cluster.requests.oldest())

    def _is_stuck(self, now_us: int) -> bool:
        """Whether the cluster has made no progress for longer than a correct protocol may need."""
        cluster, bounds = self.cluster, self.cluster.bounds
        since_us = max(cluster.requests.changed_us, cluster.last_fault_us)
        if now_us - since_us <= bounds.repair_us:
            return False
        laggards = [it for it, _, _ in cluster.laggards() if cluster.connectivity.is_reachable(it)]
        since_us = max((since_us, *(cluster.validators[node].height_us for node in laggards)))
        if self.context.conduct.empty_block_us is not None:
            # Blocks appear without requests, so a validator may have begun to lag only now.
            since_us = max((since_us, *(at for it, _, at in cluster.laggards() if it in laggards)))
        waiting = [*cluster.requests.waiting_clients(), *laggards]
        quorum = cluster.connectivity.best_effort()
        if cluster.connectivity.may_have_quorum():
            bound_us = cluster.progress_bound_us(quorum, since_us, *waiting)
        else:  # only messages that are under way can still change anything
            conditions = bounds.conditions(quorum.members.union(waiting), since_us, since_us)
            bound_us = bounds.repair_us + STEPS * conditions.step_us
        return now_us - since_us > bound_us

    def at_end(self, end: RunEnd) -> None:
        cluster = self.cluster
        self._check_deadlines(end.at_us)
        self._timeout_us = self._leader_change_us(end)
        self._flap_us = max((it.last_change_us(end.at_us) for it in cluster.flapping), default=0)
        self._explain_overdue(end)
        is_stuck = self._is_stuck(end.at_us)
        is_dead = end.concluded and not cluster.connectivity.may_have_quorum()
        if is_dead:
            what = f"the run ends without a quorum ({self._diagnosis.quorum_size()})"
            self.fail(cluster.last_fault_us, "", cluster.top, what, Failure.NO_QUORUM)
        elif is_stuck:
            self._report_stuck_validators(end)
        if is_stuck or is_dead or self._overdue:
            self._report_open_requests(end)
        for it in (*self._timer_violations(end), *self._observers.at_end(end.at_us)):
            self.fail(it.at_us, it.node, it.height, it.what, it.category)
        self._check_within(end)  # last, so that its findings displace no others
        self.findings.sort(key=lambda finding: finding.at_us)

    def _leader_change_us(self, end: RunEnd) -> int:
        """The longest time-out that must expire to replace a leader: that of the last of f+1 other
        connected members, or of a quorum if the rest doesn't join them (rule 19)."""
        committee = self.cluster.connectivity.committee
        group = self.cluster.connectivity.largest_group() & self.context.honest
        timeouts = sorted(it.request_timeout_us for node, it in end.nodes.items() if node in group)
        joins = self.context.conduct.joins_early
        return max(
            timeouts[: 1 + (committee.weak_quorum if joins else committee.quorum)], default=0
        )

    def _timer_violations(self, end: RunEnd) -> tuple[Finding, ...]:
        lapses = self._invariants.findings.values()
        return (*self._timers.at_end(end), *self._rounds.at_end(end), *lapses)

    def _explain_overdue(self, end: RunEnd) -> None:
        """Add what the validators are waiting for to each finding about a still overdue wait."""
        for (node, number), (index, missed) in self._overdue.items():
            if index >= len(self.findings):
                return  # more than are kept
            status, finding = end.nodes.get(node), self.findings[index]
            if number in self.cluster.requests.sent.get(node, ()):
                cause = f"{self._diagnosis.request(end, node, number)}. So"
                what, category = self._describe(node, number, missed)
                if category is Failure.STARVATION:  # sparse traffic shows that only later
                    finding = replace(finding, what=what, category=str(category))
            elif status and status.waits_for and self.cluster.validators[node].height == number:
                cause = f"waits for {status.waits_for}. So it"
            else:
                continue
            self.findings[index] = replace(
                finding, what=f"{self.context.protocol.say(cause)} {finding.what}"
            )

    def _check_within(self, end: RunEnd) -> None:
        """Report waits longer than ``expect.within``, not counting time before the last fault."""
        waits = [(node, *wait) for (node, _), wait in self._slow.items()]
        if end.concluded and not self.findings:
            for client, number, _ in self.cluster.requests.oldest():
                if self.cluster.connectivity.is_lost(client):
                    continue
                since_us = self.cluster.requests.sent[client][number]
                waits.append((client, since_us, end.at_us, f"had no result of request {number}"))
        last_fault_us = self.cluster.last_fault_us
        for node, start_us, done_us, what in waits:
            since_us = max(start_us, last_fault_us)
            if self._exceeds_within(done_us - since_us):
                text = f"{what} after {seconds(done_us - since_us)}"
                text += f", counted from {moment(self.context.clock, since_us)}"
                text += f"; expect.within allows {seconds(self.context.within_us or 0)}"
                self.fail(done_us, node, 0, text, Failure.LATE)

    def _report_stuck_validators(self, end: RunEnd) -> None:
        cluster, connectivity = self.cluster, self.cluster.connectivity
        for node, height, _ in cluster.laggards():
            has_source = cluster.available_us(height + 1, connectivity.largest_group()) is not None
            if (
                (node, height) not in self._overdue
                and connectivity.is_reachable(node)
                and has_source
            ):
                what = f"lags behind height {cluster.top} at the end, under a permanent fault"
                self.fail(end.at_us, node, height, what, Failure.LAGGARD)
        # Rule 19: if f+1 validators leave a view, all follow, and the view change completes.
        for quorum in connectivity.quorums()[-1:]:
            nodes = sorted(node for node in quorum.members if not end.nodes[node].active)
            if len(nodes) > connectivity.committee.f:
                what = f"{self._diagnosis.waits(end)}. So {names(nodes)} stay between views"
                self.fail(end.at_us, nodes[0], end.nodes[nodes[0]].executed, what, Failure.DEADLOCK)

    def _report_open_requests(self, end: RunEnd) -> None:
        rest = [each for each in self.cluster.servable() if each not in self._overdue]
        if rest:
            client, number = rest[0]
            category, why = self._diagnosis.unserved(client, number, end.at_us)
            what = f"request {number}" if number else "a request that it couldn't send"
            what += " isn't final at the end"
            what += f", like {plural(len(rest) - 1, 'other')}" if rest[1:] else ""
            what += f": {why}; {self._diagnosis.request(end, client, number)}"
            self.fail(end.at_us, client, self.cluster.top, what, category)

    def result(self) -> CheckResult:
        result = super().result()
        notes = []
        if any(it.category == Failure.NO_QUORUM and not it.node for it in self.findings):
            notes.append("the run ends without a quorum")
        elif not result.judged and self.cluster.servable():
            notes.append(f"liveness is not judged: {result.detail}")
        if result.ok and self._diagnosis.outage:
            notes.append(self.context.protocol.say(self._diagnosis.outage))
        if lost := self._diagnosis.lost_clients():
            notes.append(lost)
        epochs = self.cluster.epochs
        if self.context.conduct.follows_besu and (epochs.is_changing or epochs.all()[1:]):
            notes.append(
                "the time that a change of validators takes is not Besu's: here it waits for the "
                "window and a checkpoint, in Besu for the votes of over half of the proposers"
            )
        return replace(result, notes=tuple(notes))

    def empty(self) -> str:
        count = len(self.cluster.servable())
        if count:
            requests = "1 request is" if count == 1 else f"{count} requests are"
            return f"{requests} open and not overdue yet"
        if self.cluster.requests.finals:
            return ""
        return self._diagnosis.lost_clients() or "no honest client submitted anything"

    def held(self) -> str:
        detail = f"{self.cluster.requests.finals} requests final"
        at = self.context.clock.at if self.context.clock.is_real else rounded
        if self._flap_us:
            detail += f"; links flap to the end, last at {at(self._flap_us)}"
        elif self.cluster.last_fault_us:
            detail += f"; the last fault began or ended at {at(self.cluster.last_fault_us)}"
        factor = self._timeout_us // self.context.parameters.request_timeout_us
        if factor > 1:
            detail += (
                f"; time-outs are still up to {factor} times as long: the next leader that fails "
                f"costs up to {rounded(self._timeout_us)}"
            )
        return detail
