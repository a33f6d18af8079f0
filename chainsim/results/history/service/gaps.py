"""Finds the outages of a run that show only because requests wait: leader changes and stalls.

Some outages follow from the faults alone, such as a lost quorum; those are *blockages*. The others
must be inferred from the trace. For example, the leader crashes at 10 s, a request arrives at 12 s,
and a new leader serves it at 15 s. The *gap* is the time from 12 to 15 s, in which work waited and
nothing became final. The outage is the part of the gap after the next block was due.

Work waits while the validators replace their leader, or while a *witness* has an open request. A
witness is a client that no fault of its own hinders, so that the network is to blame for its wait.
The start of a gap may be moved back later, when a view change or a slow block reveals the wait.

A gap counts as an outage if a failed leader or a blockage still held a request up after the next
block was due. Otherwise it counts only if it is longer than network delays can explain.

*Working* members are the validators that can vote. The messages of an *opaque* protocol, such as
Raft, can't be inspected.
"""

from collections import Counter
from typing import Final

from msgspec.structs import replace

from chainsim.checks.liveness.cluster import ClusterState
from chainsim.results.history.request_log import Agreement, RequestLog
from chainsim.results.history.service.absences import Absences
from chainsim.results.history.service.blockages import Blockages
from chainsim.results.history.service.elections import is_planned, with_election_details
from chainsim.results.history.service.expected_pace import ExpectedPace
from chainsim.results.history.service.saturation import Saturation
from chainsim.results.values.service.periods import (
    HALTED_STATES,
    Period,
    State,
    append_uncovered,
    overlay,
)
from chainsim.results.values.service.reasons import Kind, Reason
from chainsim.results.values.spans import NEVER_US
from chainsim.trace.inability import Inability
from chainsim.trace.records import Reached
from chainsim.trace.voting import Voting
from consensus.types import NodeId
from nodes.block import Block
from scenarios.support.rng import PPM


class Gaps:
    """Follows the current gap, and keeps the outages of the earlier ones."""

    def __init__(
        self,
        cluster: ClusterState,
        log: RequestLog,
        voting: Voting,
        blockages: Blockages,
        absences: Absences,
        saturation: Saturation,
        pace: ExpectedPace,
    ) -> None:
        self._cluster: Final = cluster
        self._context: Final = cluster.context
        self._history: Final = log.history
        self._voting: Final = voting
        self._blockages: Final = blockages
        self._absences: Final = absences
        self._saturation: Final = saturation
        self._pace: Final = pace
        self._served_us = -1
        """The time of the last result, or of the last block with requests."""
        self._after_result_us = 0
        """The earliest start of the next outage: just after the last result, so that two outages
        with a result between them don't merge."""
        self._ended: Final[list[Period]] = []
        self._since_us = self._due_us = NEVER_US
        """The start of the current gap, and when its next block was due."""
        self._parent_us: int | None = None if self._context.protocol.opaque else 0
        """When the last block was proposed, if the protocol shows that."""
        self._replaced: Reason | None = None
        """Why the leader is being replaced in the current gap, if it is."""
        self._blocked_us = 0
        """The last time at which a request waited without a working leader or without a quorum."""
        self._led_us = NEVER_US
        """When the leader was elected, if that was in the current gap and it still works."""
        self._regrouped_us = 0
        """When the set of working members last changed. No election is dated earlier than this."""
        self._rejoined_us = 0
        """When validators last rejoined a working quorum. Their timers ran while they were cut off,
        so their time-outs are no evidence of a gap before then."""
        self._returned_us: int | None = None
        """When a lost quorum came back, if nothing has been decided and no member lost since."""
        self._returned_in_one_round = False
        """Whether a quorum of validators was in the same round when the quorum last came back."""

    @property
    def _interval_us(self) -> int:
        return self._pace.parameters.block_interval_us

    @property
    def _timeout_us(self) -> int:
        return self._pace.parameters.request_timeout_us

    def outages(self, now_us: int) -> list[Period]:
        """The sorted outages up to ``now_us``."""
        is_blocked = self._blame_leader() and self._absences.next_witness_us(now_us) == now_us
        return append_uncovered(
            [*self._ended], self._outages(now_us, now_us if is_blocked else self._blocked_us)
        )

    # Events

    def update(self, at_us: int) -> None:
        """Begin or end the gap, according to the work that waits now."""
        is_changing = self._voting.is_changing and not self._absences.censors.explain_view_change()
        since_us = at_us if is_changing else self._absences.next_witness_us(at_us)
        if since_us == NEVER_US:
            if self._voting.is_changing and self._blame_leader():
                self._blocked_us = at_us  # A censor has taken over, but nobody was served so far.
            self._end(at_us)
        self._begin_gap(since_us)

    def on_result(self, at_us: int, executed_us: int | None) -> None:
        """End the gap with a result, whose block was first executed at ``executed_us``."""
        # The results of one block arrive one by one. If the block is older than the gap, only its
        # replies were awaited, and they need no leader, even if validators give up on it meanwhile.
        if executed_us is not None and executed_us <= self._since_us <= at_us:
            self._blocked_us = min(self._blocked_us, self._since_us)
        self._end(at_us)
        self._after_result_us = at_us + 1
        self._served_us = at_us
        self.update(at_us)

    def on_block(self, at_us: int, block: Block | None, agreement: Agreement) -> None:
        """If a block was proposed on time, update when the next one is due. If it was also decided
        in its first round, stop blaming a leader for the current gap."""
        # The empty blocks that fill up an epoch can share a digest, and with it the agreement of
        # the first one.
        is_repeat = block and not block.batch.requests and agreement.executed_us != at_us
        prepared_us = at_us if is_repeat else agreement.prepared_us or at_us
        # A block that was prepared long ago reveals a gap, even if no witness was waiting.
        if self._since_us > at_us and prepared_us < at_us - self._pace.needed_us:
            self._begin_gap(max(prepared_us, self._served_us))
        self._parent_us = parent_us = agreement.proposed_us
        if parent_us is not None and parent_us - self._interval_us <= self._since_us <= at_us:
            if self._context.protocol.rounds and block and not block.certificate.view:
                self._replaced = None
            if not self._replaced:
                self._due_us = self._next_block_us(self._since_us)
        if block and block.batch.requests:
            self._served_us = at_us
            self._returned_us = None
        self.update(at_us)

    def on_election(self, record: Reached) -> None:
        """Count an election as a leader change in the gap, unless it was a planned handover."""
        at_us, lead = record.at_us, self._history.leads[-1]
        if (lead.at_us, lead.node) != (at_us, record.node):
            return
        waits_since_us = self._since_us if self._since_us <= at_us else None
        was_led = self._history.leads[-2].node in self._blockages.working and not self._replaced
        if was_led and is_planned(self._cluster, self._history, waits_since_us):
            return
        self._end_term(at_us)
        called_us = self._history.terms.get(self._history.leads[-2].view + 1, at_us)
        if self._pace.normal_wait.is_exceeded(called_us, at_us):
            self._begin_gap(max(called_us, self._served_us, self._regrouped_us))
        # If the quorum came back without a leader, its outage lasts until this election, even if
        # no request waits. An election that was called much later has another cause.
        returned_us, self._returned_us = self._returned_us, None
        if returned_us and not self._pace.normal_wait.is_exceeded(returned_us, called_us):
            self._since_us = min(self._since_us, returned_us)
            self._due_us, self._blocked_us = min(self._due_us, returned_us), at_us
        before = self._history.leader_before(at_us)
        self._blame_leader(before)
        self._note_blocked(at_us)
        if self._since_us <= at_us:
            lost = Reason("term-lost", (before,)) if before else Reason("first-election")
            self._replaced, self._led_us = self._replaced or lost, at_us
        self.update(at_us)

    def on_view_left(self, record: Reached) -> None:
        """Move the gap's start back when a validator gives up on its leader.

        That proves that some request has waited for a whole time-out, even if its client has gone
        since. After an earlier stall, the time-out may have been longer than the configured one.
        """
        if not self._history.replaces_leader(record):
            return
        at_us = record.at_us
        censors = self._absences.censors
        asked_us = self._cluster.requests.unordered_since(censors.may_have_singled_out)
        if self._voting.is_changing and asked_us is not None:
            timeouts, served_us = self._cluster.validators[record.node].timeouts, self._served_us
            was_stalled = self._ended and self._ended[-1].until_us > served_us
            waited_us = timeouts.longest_at(at_us - 1) if was_stalled else self._timeout_us
            since_us = max(asked_us, served_us, at_us - waited_us - self._timeout_us)
            self._begin_gap(max(since_us, self._rejoined_us))
        if record.node in self._context.honest and self._blame_leader():
            self._note_blocked(at_us)

    def on_view_entered(self, record: Reached) -> None:
        before = self._history.leader_before(record.at_us)
        if self._history.replaces_leader(record) and self._blame_leader(before):
            self._note_blocked(record.at_us)

    def on_change(self, at_us: int) -> None:
        """Pass a change of the members, their processes or the links on to the blockages."""
        before = self._blockages.working
        if self._blame_leader() or not before:
            self._note_blocked(at_us)
        self._blockages.change(at_us, self._voting, *self._absences.shared_obstacle())
        working = self._blockages.working
        if working != before:
            self._regrouped_us = at_us
        if before < working and self._history.leads[-1].node in before:
            self._rejoined_us = at_us
        if before - working:
            self._returned_us = None
        if working and not before:
            self._returned_us = at_us if self._history.elected else None
            rounds = Counter(self._cluster.validators[node].view for node in working)
            quorum = self._voting.committee.quorum
            self._returned_in_one_round = max(rounds.values()) >= quorum
        if self._history.elected and working and self._history.elected not in working:
            self._end_term(at_us)

    # The current gap

    def _begin_gap(self, since_us: int) -> None:
        if since_us < self._since_us:
            self._since_us, self._due_us = since_us, self._next_block_us(since_us)

    def _end(self, at_us: int) -> None:
        append_uncovered(self._ended, self._outages(at_us, self._blocked_us))
        self._since_us = self._due_us = self._led_us = NEVER_US
        self._replaced = None

    def _end_term(self, at_us: int) -> None:
        """When a leader's term ends, record any stall in it separately from the leader change."""
        if self._stall(self._led_us, self._led_us + self._interval_us, at_us):
            self._end(at_us)
            self._since_us, self._due_us = at_us - self._interval_us, at_us
        self._led_us = NEVER_US

    def _next_block_us(self, since_us: int) -> int:
        """When a block is due for work that has waited since ``since_us``. Leaders count the block
        interval from the last proposal."""
        interval_us = self._interval_us
        if self._parent_us is None:
            return since_us + interval_us
        delay_us = self._context.conduct.block_delay_us(interval_us, since_us - self._parent_us)
        return min(max(since_us, self._parent_us + delay_us), since_us + interval_us)

    def _blame_leader(self, leader: NodeId | None = None) -> bool:
        """If the leader is unable to work while a quorum is able, record it as the reason for the
        current gap, unless that has a reason already. Return whether it is to blame."""
        leader = self._history.leads[-1].node if leader is None else leader
        working = self._blockages.working
        if self._since_us == NEVER_US or not working or not leader:
            return False
        if working.isdisjoint(self._voting.committee.leaders):
            # No possible leader works. If one can send but not receive, no blockage records this.
            reason = self._blockages.lack_of_leaders()
        elif leader not in working:
            state = self._blockages.out.get(leader, Inability.CUT_OFF).words
            reason = Reason("leader-out", (leader,), states=(state,))
        elif self._voting.is_changing:
            reason = Reason("leader-abandoned", (self._history.abandoned(leader),))
        else:
            return False
        self._replaced = self._replaced or reason
        return True

    def _note_blocked(self, at_us: int) -> None:
        """Update ``_blocked_us`` if a witness is waiting now."""
        is_abandoned = self._replaced is not None and self._replaced.kind == "leader-abandoned"
        if is_abandoned and self._absences.censors.explain_view_change():
            return  # only a censor is being replaced, so the next leader may serve at once
        if self._absences.next_witness_us(at_us) == at_us:
            self._blocked_us = at_us

    # The outages in a gap

    def _outages(self, until_us: int, blocked_us: int) -> list[Period]:
        """The outages in the current gap. It is split where its first blockage begins, or where a
        newly elected leader stalls."""
        since_us, due_us = self._since_us, max(self._due_us, self._after_result_us)
        # Allow for normal delays, unless a request is known to have been blocked after ``due_us``.
        explained_us = 0 if blocked_us > due_us else self._pace.needed_us - self._interval_us
        if until_us - due_us <= explained_us:
            return []
        if blockage := self._blockages.first(since_us, until_us):
            from_us = max(due_us, blockage.from_us)
            parts = self._stall(since_us, due_us, from_us, self._replaced)
            recovery = self._recovery(blockage, from_us, until_us)
            return parts + overlay(recovery, self._stall_after(blockage, from_us, until_us))
        stall = self._stall(self._led_us, self._led_us + self._interval_us, until_us)
        if stall and (change := self._stall(since_us, due_us, stall[0].from_us, self._replaced)):
            return change + stall
        return self._stall(since_us, due_us, until_us, self._replaced)

    def _recovery(self, blockage: Period, from_us: int, until_us: int) -> list[Period]:
        """The outage from the start of a blockage until service resumes, with the reason why the
        protocol needed time to recover."""
        # ``joins_early``: f+1 validators pull the others into their round. ``resends``: lost
        # messages are sent again. Without these, validators must wait for their round timers.
        conduct = self._context.conduct
        kind: Kind = "unexplained" if self._context.protocol.opaque else "recovering"
        if blockage.reason.kind == "clients-cut-off":
            kind = "reconnecting" if self._context.link_recovery_us else kind
        elif not (conduct.joins_early and conduct.resends):
            can_meet = conduct.joins_early or self._returned_in_one_round
            kind = "next-round" if can_meet and not conduct.resends else "rounds-apart"
        elif self._replaced and blockage.state in HALTED_STATES:
            reason = self._replaced
            if reason.kind == "leader-out" and reason.nodes[0] in self._blockages.working:
                reason = Reason("leader-abandoned", reason.nodes)  # it is back with the quorum
            return self._stall(self._since_us, from_us, until_us, reason)
        return [Period("stalled", from_us, until_us, reason=Reason(kind))]

    def _stall_after(self, blockage: Period, from_us: int, until_us: int) -> list[Period]:
        """Any stall of an opaque protocol after a blockage has ended and a leader works."""
        since_us, leader = max(from_us, blockage.until_us), self._history.elected
        if self._led_us != NEVER_US:
            since_us = max(since_us, self._led_us)
        elif leader and leader not in self._blockages.working:
            return []
        stall = self._stall(since_us, since_us, until_us) if self._context.protocol.opaque else []
        return [period for period in stall if period.state == "stalled"]

    def _stall(
        self, since_us: int, due_us: int, until_us: int, replaced: Reason | None = None
    ) -> list[Period]:
        """The outage in a wait, as a list of one period; empty if normal delays explain the wait.
        ``replaced`` is the reason for a leader change in the wait, if there was one."""
        cluster, bounds = self._cluster, self._cluster.bounds
        late_us = self._pace.normal_wait.during(since_us, until_us)
        length_us = until_us - since_us
        if until_us <= due_us:
            return []
        if replaced or (length_us > late_us and self._history.failed_elections(since_us, until_us)):
            reason = replaced or Reason("elections")
            reason = with_election_details(reason, cluster, self._history, since_us, until_us)
            state: State = "no-leader" if reason.kind == "leaders-out" else "changing-leader"
            return [Period(state, due_us, until_us, reason=reason)]
        # Compute the longest normal wait. Count only queues from early in the wait, because a
        # deadlock fills them with retransmissions, and would otherwise excuse itself.
        working = self._blockages.working
        conditions = bounds.conditions(working, since_us, since_us + late_us, shared=True)
        # On ordered links, a lost message appears as a queueing delay, so cap that at ``late_us``.
        excess_us = max(0, bounds.queue_us("", "link", since_us, since_us + late_us) - late_us)
        conditions = conditions._replace(step_us=conditions.step_us - excess_us)
        allowed_us = (
            max(late_us, self._pace.bounds.needed_timeout_us(conditions)) + self._timeout_us
        )
        # Loss excuses a wait only as long as a further attempt can succeed.
        if conditions.delivery_ppm < PPM and not self._context.loses_all_messages:
            allowed_us = conditions.with_loss(allowed_us + bounds.repair_us)
        if length_us <= allowed_us:
            return []
        fault_us, recovery_us = cluster.last_fault_us, self._context.link_recovery_us
        is_empty = cluster.empty_blocks > 1 and cluster.filled_us <= since_us
        if fault_us and recovery_us and until_us <= fault_us + recovery_us + allowed_us:
            reason = Reason("reconnecting")
        elif is_empty and cluster.is_growing(since_us, until_us):
            reason = Reason("empty-blocks")
        elif full := self._saturation.queue(since_us, until_us, late_us):
            reason = replace(full, kind="queue-stuck")
        else:
            reason = Reason("unanswered" if self._voting.untraced else "unexplained")
        return [Period("stalled", due_us, until_us, reason=reason)]
