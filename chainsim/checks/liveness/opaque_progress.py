"""The liveness check for *opaque* protocols, whose messages the checks can't read, such as Raft.

A *stable* quorum (honest, at full speed and well connected; see ``stability.py``) must serve its
clients within a time bound. Without such a quorum, open requests normally don't fail the check.
Validators that lag behind must catch up too; if one is excused from that, the verdict says why.

Progress is required only while no fault impairs the client's links. From the last change to any
process, link or clock, each client's oldest request must be final within

    (P + 3 client retries + 16 steps + the scenario's clock errors
       + the recovery time of ordered links) / (1-p)^4

P is the ``progress_us`` that the protocol declares. Without one, it is 25 time-outs per member of a
quorum, because randomised elections have no worst case. A *step* is the time to send and process
one message, and p is the share of messages lost. Delay and loss extend the bound, but never suspend
it: a protocol whose time-outs are too short for its network fails.
"""

from collections.abc import Collection
from typing import Final

from msgspec.structs import replace

from chainsim.checks.base import CheckResult
from chainsim.checks.context import CheckContext, RunEnd
from chainsim.checks.liveness.bounds import STEPS
from chainsim.checks.liveness.cluster import ClusterState
from chainsim.checks.liveness.connectivity import Quorum
from chainsim.checks.liveness.progress import Deadline, Liveness
from chainsim.checks.liveness.stability import Stability
from chainsim.support.text.names import names
from chainsim.support.text.quantities import plural
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import FaultChanged, Hindered, NodeChanged, Submitted
from consensus.types import NodeId

TIMEOUTS_PER_VOTER: Final = 25
"""The default for P, in time-outs per member of a quorum. If only one of q voters has the newest
log, it wins an election round of one to two time-outs with a chance of about 1/q. So a correct
protocol exceeds the bound very rarely even then."""
ROUNDS: Final = 4
"""The message rounds in the bound, of ``STEPS`` (4) steps each: an election, a catch-up, a
decision, and one spare."""
RETRIES: Final = 3
"""Client retransmissions in the bound: one finds the leader, one the reply, and one is spare."""


class OpaqueLiveness(Liveness):
    """Checks that a stable quorum makes requests final, and that its members keep up."""

    def __init__(self, context: CheckContext, cluster: ClusterState | None = None) -> None:
        super().__init__(context, cluster)
        self._stability: Final = Stability(self.cluster)
        derived_us = TIMEOUTS_PER_VOTER * context.committee.quorum * self.cluster.bounds.timeout_us
        self._shortest_us = context.protocol.progress_us or derived_us
        self._backlog = 0
        """The largest number of requests that were open at once."""
        self._finals_at_cap: int | None = None
        """How many requests were final when the run last reached its cap on the number of messages.
        While that count stays the same, the protocol is flooding the network without progress."""
        self._unjudged = ""
        """Why no bound applies to the requests that are open at the end; empty if one does."""
        self._excused: Final[dict[NodeId, tuple[int, str]]] = {}
        """Lagging validator -> (blocks behind, the reason why no deadline applied to it)."""

    def listen(self, recorder: Recorder) -> None:
        super().listen(recorder)
        recorder.subscribe(Submitted, self._on_submitted)
        for kind in (NodeChanged, Hindered, FaultChanged):
            recorder.subscribe(kind, self._stability.on_record)

    def _on_submitted(self, _record: Submitted) -> None:
        self._backlog = max(self._backlog, sum(map(len, self.cluster.requests.sent.values())))

    def _bound_us(self, quorum: Quorum, step_us: int, since_us: int) -> int:
        """Returns the bound of the module's formula, for a wait that began at ``since_us``."""
        context, bounds = self.context, self.cluster.bounds
        imposed = bounds.imposed(max(since_us, quorum.since_us))
        bound_us = context.protocol.progress_us
        # A declared P holds for the network as the scenario configures it. If faults have made the
        # network slower, or no P is declared, allow at least the default number of time-outs.
        if not bound_us or self._stability.latency_us > context.delay_us:
            timeout_us = max(bounds.timeout_us, STEPS * imposed.step_us)
            bound_us = max(bound_us, TIMEOUTS_PER_VOTER * context.committee.quorum * timeout_us)
        if not context.protocol.progress_us:
            # Add the time without a stable quorum, because time-outs may have backed off that far.
            # A BFT protocol may double them once more, and again for each leader that fails.
            doublings = 1 + quorum.failed_leaders if context.committee.max_byzantine else 0
            bound_us += max(0, quorum.since_us - since_us) << doublings
        bound_us += context.clock_error_us + context.link_recovery_us
        bound_us += RETRIES * context.client_retry_us + ROUNDS * STEPS * step_us
        return imposed.with_loss(bound_us)

    def _step_us(self, nodes: Collection[NodeId], since_us: int) -> int:
        """The longest time that one message step among ``nodes`` took since ``since_us``.

        This includes time spent in queues. But a protocol that retransmits endlessly fills the
        queues itself, and must not gain time by that. So only work that was queued soon after
        ``since_us``, or after the last served request, counts. During a flood, no queueing counts.
        """
        bounds = self.cluster.bounds
        if self._finals_at_cap == self.cluster.requests.finals:
            return bounds.imposed(since_us).step_us
        queued_by_us = max(since_us, self.cluster.requests.ordered_us)
        queued_by_us += bounds.timeout_us + bounds.repair_us
        step_us = bounds.conditions(nodes, since_us, queued_by_us).step_us
        return step_us + bounds.request_queue_us(nodes, since_us, queued_by_us)

    def _deadline_before(
        self, now_us: int, node: NodeId, number: int, since_us: int
    ) -> Deadline | None:
        """Returns the deadline that ``node`` has missed by ``now_us``, if any. A client waits for
        its request ``number``; a validator waits for the block after height ``number``."""
        quorum = self._stability.quorum()
        is_client = node in self.context.clients
        if self._stability.obstacle(quorum, node):
            return None
        if not is_client and (reason := self._lag_excuse(quorum)):
            if now_us - max(since_us, quorum.since_us) > self._shortest_us:
                self._excused[node] = self.cluster.top - number, reason
            return None
        start_us = max(since_us, quorum.since_us)
        if not is_client:
            start_us = max(start_us, self._announced_us(quorum, number) or 0)
        step_us = self._step_us(quorum.members | {node}, start_us)
        # The request may be queued behind others, so time spent on serving those extends the
        # deadline, up to the time that the largest backlog needs.
        served_us = max(0, self.cluster.requests.ordered_us - start_us)
        due_us = start_us + self._bound_us(quorum, step_us, since_us)
        due_us += min(served_us, self._backlog_us(step_us)) + self.cluster.detour_us(node, since_us)
        if due_us >= now_us:
            self._next_due_us = min(self._next_due_us, due_us)
            return None
        return Deadline(start_us, due_us)

    def on_message_cap(self, until_us: int) -> bool:
        self._finals_at_cap = self.cluster.requests.finals
        return super().on_message_cap(until_us)

    def _backlog_us(self, step_us: int) -> int:
        """The time to serve the largest backlog, at worst one request after another."""
        block_us = self.context.parameters.block_interval_us + STEPS * step_us
        return self._backlog * block_us

    def _lag_excuse(self, quorum: Quorum) -> str:
        """The reason why members of a stable quorum needn't catch up; empty if they must."""
        if self._has_byzantine_member():
            return "a Byzantine validator may withhold decisions"
        if self._announced_us(quorum, self.cluster.top - 1) is None:
            return "no block was decided once the cluster was stable"
        return ""

    def _has_byzantine_member(self) -> bool:
        return not self.context.honest.issuperset(self.cluster.connectivity.committee.ids)

    def _announced_us(self, quorum: Quorum, height: int) -> int | None:
        """The time from which a laggard at ``height`` must be told of the blocks that it lacks.
        None if the protocol may still wait for a new block to do that."""
        # The built-in Raft needs no request: a new leader decides an empty block (its rule 10), and
        # heartbeats reveal laggards (rule 13). In an undisturbed run, no leader has been lost.
        if self.context.protocol.family == "raft" or not quorum.since_us:
            return quorum.since_us
        # Another protocol's new leader may announce earlier decisions only together with its own
        # first one. A block within the first time-out may stem from the previous leader.
        cluster = self.cluster
        settled_us = quorum.since_us + cluster.bounds.timeout_us
        times_us = (cluster.block_us.get(block, 0) for block in range(height + 1, cluster.top + 1))
        return next((at_us for at_us in times_us if at_us > settled_us), None)

    def needs_new_block(self, node: NodeId) -> bool:
        quorum = self._stability.quorum()
        if self._stability.obstacle(quorum, node) or self._has_byzantine_member():
            return False
        return self._announced_us(quorum, self.cluster.top - 1) is None

    def is_decided(self, now_us: int) -> bool:
        self._next_due_us = 0  # forces the base class to check all deadlines again
        return super().is_decided(now_us)

    def _is_stuck(self, now_us: int) -> bool:
        """Whether nothing has changed for twice the bound, so that waiting longer is pointless."""
        cluster, quorum = self.cluster, self._stability.quorum()
        waits = (since_us for _, _, since_us in cluster.requests.oldest())
        quiet_us = max(quorum.since_us, cluster.requests.changed_us, cluster.executed_us)
        running = cluster.connectivity.running
        if not cluster.connectivity.reach.possible or self._is_waiting_in_vain():
            # Only messages that are under way still matter.
            step_us = cluster.bounds.conditions(running, quiet_us, quiet_us).step_us
            return now_us - quiet_us > cluster.bounds.repair_us + STEPS * step_us
        since_us = min(waits, default=quiet_us)
        step_us = self._step_us(running, max(since_us, quorum.since_us))
        return now_us - quiet_us > 2 * self._bound_us(quorum, step_us, since_us)

    def at_end(self, end: RunEnd) -> None:
        self._next_due_us = 0
        super().at_end(end)
        quorum = self._stability.quorum()
        for node, height, _ in self.cluster.laggards():
            if node in self.cluster.connectivity.running and (node, height) not in self._overdue:
                reason = (
                    self._stability.obstacle(quorum, node)
                    or self._lag_excuse(quorum)
                    or "the run ends before the bound"
                )
                self._excused[node] = self.cluster.top - height, reason

    def _between_views(self, end: RunEnd, quorums: tuple[Quorum, ...]) -> list[NodeId]:
        """Overrides the test for unfinished view changes: without requests, no leader is needed."""
        return []

    def _report_stuck_validators(self, end: RunEnd) -> None:
        """Does nothing, because ``_deadline_before`` and ``at_end`` deal with all laggards."""

    def _report_open_requests(self, end: RunEnd) -> None:
        """Report requests that are open at the end, or note the fault that excuses them."""
        connectivity, quorum = self.cluster.connectivity, self._stability.quorum()
        waiting = sorted({client for client, _ in self.cluster.servable()})
        is_cut_off = not all(map(connectivity.is_reachable, waiting))
        if self.findings or is_cut_off or self._is_waiting_in_vain():
            super()._report_open_requests(end)
            return
        obstacles = (self._stability.obstacle(quorum, client) for client in waiting)
        self._unjudged = next(filter(None, obstacles), "")

    def _unjudged_lag_note(self) -> str:
        """A note that names the lagging validators for which no deadline applied, or ""."""
        if not self._excused:
            return ""
        blocks, reason = max(self._excused.values())
        lag = f"{'up to ' if len(self._excused) > 1 else ''}{plural(blocks, 'block')} behind"
        return f"catching up is not judged for {names(sorted(self._excused))} ({lag}): {reason}"

    def held(self) -> str:
        """The detail line that is shown if the check passed."""
        return "; ".join(filter(None, (super().held(), self._unjudged_lag_note())))

    def result(self) -> CheckResult:
        result, lag = super().result(), self._unjudged_lag_note()
        return replace(result, notes=(*result.notes, lag)) if result.ok and lag else result

    def empty(self) -> str:
        """The reason why the check had nothing to judge, or ""."""
        if self._unjudged:
            return f"requests are open, but no bound applies: {self._unjudged}"
        return super().empty()
