"""The three phases of the normal case: PRE-PREPARE, PREPARE, COMMIT (rules 3 to 8).

The primary proposes a batch for a *slot*, that is, a sequence number. The PREPAREs ensure that no
other batch can win that slot in this view. The COMMITs ensure that enough replicas know this for
every later view to keep the batch. Messages arrive in any order, so each step also checks whether
the votes for the next one are there already. Rule numbers refer to ``README.md`` in this folder.
"""

from typing import Final

from consensus.common.ballot import Ballot, standing_of
from consensus.effects import TimerKey
from consensus.events import Executed
from consensus.messages import (
    Batch,
    Commit,
    CommitCertificate,
    Prepare,
    PreparedCertificate,
    PrePrepare,
)
from consensus.outcomes import Reason
from consensus.pbft.core import Core
from consensus.pbft.future import FutureMessages
from consensus.pbft.slot import COMMITTED, EMPTY, PRE_PREPARED, PREPARED, Slot
from consensus.records import AcceptedRecord, PreparedRecord
from consensus.types import Sequence

HELD: Final[TimerKey] = ("held",)
"""The timer for proposals that are postponed because their block time is in the future."""


class NormalCase:
    """Agrees on batches in the active view and delivers decided ones in sequence."""

    def __init__(self, core: Core) -> None:
        self.core: Final = core
        self.future: Final = FutureMessages(core.parameters.window)
        self._held: dict[Sequence, PrePrepare] = {}
        """Postponed proposals, whose block time is too far ahead of the local clock."""

    # -- PRE-PREPARE (rule 3) ---------------------------------------------------------

    def on_pre_prepare(self, message: PrePrepare) -> Reason:
        """Accept the primary's proposal if it is valid and the first one for its slot."""
        core = self.core
        accepts = core.accepts_proposal  # refuses every flaw, unless a user has overridden it
        is_out_of_turn = message.sender != core.committee.primary(message.view)
        if message.sender == core.id:
            return Reason.OWN_MESSAGE
        if is_out_of_turn and not accepts(message, "not-the-leader"):
            return Reason.NOT_THE_LEADER
        in_active_view = core.active and message.view == core.view
        slot = core.slot(message.sequence) if in_active_view else None
        # A replica accepts one proposal per slot and view. If it voted for a second one, two
        # batches could both be prepared.
        known = slot.pre_prepare if slot is not None else None
        if known is not None:
            if known.digest == message.digest:
                return Reason.DUPLICATE
            core.report("conflicting-pre-prepare", known.header, message.header)
            if not accepts(message, "second-proposal"):
                return Reason.SECOND_PROPOSAL
        batch = message.batch
        if batch is None:
            return Reason.MISSING_BLOCK  # a relayed header must not displace the complete proposal
        if flaw := core.batch_flaw(message, batch):
            return flaw
        # There is no slot for a proposal of another view, or outside the window. The window keeps a
        # Byzantine primary from filling the log with far-off sequence numbers.
        if slot is None:
            return self._defer(message)
        if not core.authentic(message) and not accepts(message, "bad-signature"):
            return Reason.BAD_SIGNATURE
        self._compare_with_first(slot, message)
        # The slot may have been decided already, in an earlier view or by a peer's certificate.
        if slot.decision is not None and slot.decision.digest != message.digest:
            return Reason.CONTRADICTS_DECISION
        # Without this check, a Byzantine primary could move the ledger's time far ahead. Clocks
        # differ between replicas, so the proposal is only postponed, not refused.
        if self._is_ahead_of_clock(batch) and not accepts(message, "ahead-of-clock"):
            return self._hold(message)
        # The primary must not be able to invent requests in a client's name.
        is_forged = not all(map(core.requests.known_authentic, batch.requests))
        if is_forged and not accepts(message, "forged-request"):
            return Reason.FORGED_REQUEST
        if not accepts(message, None):
            return Reason.UNACCEPTED_PROPOSAL
        if known is not None:
            self._withdraw_votes(slot, known)
        # Write before voting. A replica that forgot the proposal in a crash could vote for a
        # different one afterwards (rule 23).
        core.persist(AcceptedRecord(message))
        core.pool.mark_selected(batch.requests)
        self.accept(slot, message)
        return Reason.ACCEPTED

    def _withdraw_votes(self, slot: Slot, first: PrePrepare) -> None:
        """Make room for a second proposal, which a user's hook has accepted against the rules."""
        slot.phase = EMPTY
        slot.prepares.votes.pop(self.core.position, None)
        slot.commits.votes.pop(self.core.position, None)
        self.core.guard.withdraw_votes(first)

    def _compare_with_first(self, slot: Slot, proposal: PrePrepare) -> None:
        """Report a primary that follows a refused or postponed proposal with another (rule 33)."""
        if slot.offered is None:
            slot.offered = proposal
        elif slot.offered.digest != proposal.digest:
            self.core.report("conflicting-pre-prepare", slot.offered.header, proposal.header)

    def _is_ahead_of_clock(self, batch: Batch) -> bool:
        return batch.time_us > self.core.clock_us + self.core.parameters.clock_drift_us

    def _hold(self, message: PrePrepare) -> Reason:
        """Buffer a proposal until the local clock nears its block time, one per slot (rule 8)."""
        if (known := self._held.get(message.sequence)) is not None:
            return Reason.DUPLICATE if known.digest == message.digest else Reason.SECOND_PROPOSAL
        # Drop entries below the stable checkpoint, so that at most one window is buffered.
        self._held = {n: held for n, held in self._held.items() if n > self.core.stable}
        self._held[message.sequence] = message
        earliest = min(held.batch.time_us for held in self._held.values() if held.batch)
        due = earliest - self.core.parameters.clock_drift_us
        self.core.set_timer(HELD, max(0, due - self.core.clock_us))
        return Reason.AHEAD_OF_CLOCK

    @property
    def postponed(self) -> tuple[PrePrepare, ...]:
        """The proposals that wait for the local clock."""
        return tuple(self._held.values())

    def held_timer_fired(self) -> None:
        held, self._held = self._held, {}
        for message in held.values():
            self.core.resume(message, self.on_pre_prepare)

    def accept(self, slot: Slot, proposal: PrePrepare) -> None:
        """Accept a proposal that is durable: vote for it, and count votes that arrived earlier."""
        core = self.core
        slot.pre_prepare, slot.accepted_us = proposal, core.now_us
        slot.advance(PRE_PREPARED)
        core.milestone("pre-prepare-accepted", proposal.view, proposal.sequence, proposal.digest)
        if core.observer is not None:
            slot.prepares.report_early_votes(core, proposal)
            slot.commits.report_early_votes(core, proposal)
        # The primary sends no PREPARE: its PRE-PREPARE is its vote.
        if proposal.sender != core.id:
            self._vote(Prepare, proposal, slot.prepares)
        self._check_prepared(slot)

    def _vote[V: (Prepare, Commit)](
        self, kind: type[V], proposal: PrePrepare, ballot: Ballot[V]
    ) -> None:
        """Send and count this replica's vote for ``proposal``, unless it must not sign it."""
        core = self.core
        chain, epoch, id_ = core.chain, core.committee.epoch, core.id
        vote = core.sign(kind(chain, epoch, id_, proposal.view, proposal.sequence, proposal.digest))
        if vote is not None:
            core.broadcast(vote)
            ballot.votes[core.position] = vote

    # -- PREPARE (rule 4) -------------------------------------------------------------

    def on_prepare(self, message: Prepare) -> Reason:
        """Count a backup's PREPARE, or buffer it if it is early."""
        core = self.core
        if not core.active or message.view != core.view:
            return self._defer(message)
        # The primary's PRE-PREPARE counts as its vote. With a PREPARE it would count twice, and a
        # certificate would have one signer too few.
        if message.sender == core.committee.primary(message.view):
            return Reason.PREPARE_FROM_LEADER
        slot = core.slot(message.sequence)
        if slot is None:
            return self._defer(message)
        reason = slot.prepares.take(message, core)
        if reason is Reason.ACCEPTED:
            reason = standing_of(message, slot.pre_prepare)
            self._check_prepared(slot)
        return reason

    def _check_prepared(self, slot: Slot) -> None:
        """Send COMMIT once a quorum backs the slot's proposal (rule 4)."""
        proposal = slot.pre_prepare
        if slot.phase is not PRE_PREPARED or proposal is None:
            return
        core = self.core
        # With the primary, Q-1 backups make a quorum. Any two quorums share an honest replica,
        # which votes only once, so no other batch can be prepared for this slot in this view.
        prepares = slot.prepares.matching(proposal.digest, core.committee.quorum - 1)
        if prepares is None:
            return
        slot.advance(PREPARED)
        slot.certificate = PreparedCertificate(proposal.header, prepares)
        slot.certificate_batch = proposal.batch
        # The COMMIT promises that this replica will show the certificate in every later view
        # change, so the certificate must be on disk first (rule 23).
        core.persist(PreparedRecord(slot.certificate))
        core.milestone("prepared", proposal.view, proposal.sequence, proposal.digest)
        self._vote(Commit, proposal, slot.commits)
        self._check_committed(slot)

    # -- COMMIT (rule 5) --------------------------------------------------------------

    def on_commit(self, message: Commit) -> Reason:
        """Count a COMMIT; those of the view last entered count during a view change too."""
        core = self.core
        # The replica may have left this view. Counting is still safe, because it casts no vote: a
        # quorum of COMMITs proves a decision, whoever collects them.
        if message.view != core.slot_view:
            return self._defer(message)
        slot = core.slot(message.sequence)
        if slot is None:
            return self._defer(message)
        reason = slot.commits.take(message, core)
        if reason is Reason.ACCEPTED:
            reason = standing_of(message, slot.pre_prepare)
            self._check_committed(slot)
        return reason

    def _check_committed(self, slot: Slot) -> None:
        """Decide the slot once it is prepared here and a quorum has sent COMMIT (rule 5)."""
        proposal = slot.pre_prepare
        if slot.phase is not PREPARED or proposal is None or proposal.batch is None:
            return
        core = self.core
        # Being prepared is not enough to execute: the next view may be formed without the few
        # replicas that have the certificate. Once a quorum has it, every quorum of VIEW-CHANGEs
        # includes an honest replica that shows it.
        commits = slot.commits.matching(proposal.digest, core.committee.quorum)
        if commits is None:
            return
        slot.advance(COMMITTED)
        view, sequence, digest = proposal.view, proposal.sequence, proposal.digest
        core.milestone("committed", view, sequence, digest)
        if slot.load:  # nonzero only if this replica proposed the batch
            core.proposer.committed(slot, proposal.batch)
        certificate = CommitCertificate(core.committee.epoch, view, sequence, digest, commits)
        self.decide(slot, proposal.batch, certificate)

    # -- execution (rule 6) -----------------------------------------------------------

    def decide(self, slot: Slot, batch: Batch, certificate: CommitCertificate) -> None:
        """Mark the slot as decided by a certificate, and execute it once, in order."""
        if slot.decision is None:
            slot.decision, slot.decided_batch = certificate, batch
        self.deliver_next()

    def deliver_next(self) -> None:
        """Start executing the next block, if it was decided here or a peer sent it with a proof."""
        core = self.core
        if not core.execution.may_begin:
            return
        # Slots may be decided in any order, but all replicas must execute them in the same one.
        sequence = core.executed + 1
        slot, fetched = core.slots.get(sequence), core.catch_up.take(sequence)
        if slot is not None and slot.decision is not None and slot.decided_batch is not None:
            decision, batch = slot.decision, slot.decided_batch
        else:
            if fetched is None:
                return
            decision, batch = fetched
            slot = core.slot(sequence)
            if slot is not None:
                slot.decision, slot.decided_batch = decision, batch
        core.execution.begin(batch, decision)

    def on_executed(self, event: Executed) -> None:
        """Update timers and checkpoints after a block has executed, and deliver the next one."""
        core = self.core
        batch = core.execution.ended(event)
        core.proposer.skip_to(core.executed + 1)
        slot = core.slots.get(core.executed)
        if slot is not None and slot.phase is COMMITTED:
            core.timeouts.block_us = core.now_us - slot.accepted_us
            if slot.load:
                core.proposer.executed(slot, batch)
        # A null batch is no sign that the primary serves clients, so it counts as progress only
        # while the last slots of an epoch are being filled.
        core.timeouts.executed(batch, fresh=bool(batch.requests) or core.boundary is not None)
        core.requests.executed()
        core.checkpoints.executed(event)
        self.deliver_next()
        core.proposer.propose_soon()
        if core.entrance.entries:
            core.entrance.check_entries()

    # -- views ------------------------------------------------------------------------

    def view_left(self) -> None:
        """Stop proposing and forwarding, and drop postponed proposals, as a view change starts."""
        self.core.proposer.view_left()
        self._held.clear()
        self.core.requests.view_left()

    def epoch_entered(self) -> None:
        """Start a new committee's normal case above the last epoch's final checkpoint (rule 27)."""
        core = self.core
        self.epoch_left()
        core.proposer.begin_at(core.stable + 1)
        core.proposer.propose_soon()
        # Requests that reached the old primary at the end of the epoch may exist nowhere else.
        core.requests.forward_waiting()

    def epoch_left(self) -> None:
        self.view_left()
        self.future.clear()
        self.core.pool.release_selected()

    def vote_again(self) -> None:
        """Vote on the proposals accepted during a state transfer that has now ended."""
        core = self.core
        for slot in list(core.slots.values()):
            proposal = slot.pre_prepare
            if not core.active or proposal is None or core.slots.get(slot.sequence) is not slot:
                continue
            if proposal.sender != core.id and core.position not in slot.prepares.votes:
                self._vote(Prepare, proposal, slot.prepares)
                self._check_prepared(slot)
            if slot.phase is PREPARED and core.position not in slot.commits.votes:
                self._vote(Commit, proposal, slot.commits)
                self._check_committed(slot)

    def resume(self) -> None:
        """After a boot, continue proposing above the highest slot in the vote log."""
        core = self.core
        taken = [s for s, slot in core.slots.items() if slot.pre_prepare or slot.certificate]
        core.proposer.begin_at(max([core.executed, core.stable, *taken]) + 1)
        self.deliver_next()

    def view_entered(self, max_sequence: Sequence) -> None:
        """Resume the normal case in a view whose NEW-VIEW re-proposed up to ``max_sequence``."""
        core = self.core
        core.pacer.restart()
        core.proposer.begin_at(max(max_sequence, core.stable, core.executed) + 1)
        self.replay_future()
        core.proposer.propose_soon()
        core.requests.forward_waiting()

    def replay_future(self) -> None:
        """Handle the buffered early messages that now fall in the current view and window."""
        core = self.core
        for message in self.future.take(core.view, core.high):
            core.resume(message, core.route)

    def _defer(self, message: PrePrepare | Prepare | Commit) -> Reason:
        """Buffer a message of a later view or window, within its sender's limit (rule 32)."""
        core = self.core
        later_view = message.view > core.slot_view and message.view >= core.view
        this_view = message.view == core.slot_view and core.active
        if not (later_view or this_view):
            # The replica's own view comes here only if a crash has interrupted entering it.
            return Reason.OLD_VIEW if message.view < core.view else Reason.NOT_AWAITED
        if message.sequence <= core.stable:
            return Reason.OLD_HEIGHT
        if message.sequence > core.high + core.parameters.window:
            return Reason.OUTSIDE_WINDOW
        if self.future.is_full(message.sender):
            known = self.future.known(message)
            if known is None:
                return Reason.BUFFER_FULL
        elif core.may_keep(message):
            known = self.future.add(message)
        else:
            return core.why_uncounted(message)
        if known is not None:
            return Reason.DUPLICATE if known.digest == message.digest else Reason.CONFLICTING
        return Reason.FUTURE_VIEW if later_view else Reason.FUTURE_HEIGHT
