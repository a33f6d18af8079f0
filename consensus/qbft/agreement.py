"""QBFT's normal case: deciding one block by PROPOSAL, PREPARE and COMMIT (rules 4 to 7).

The *height* (field ``sequence``) is the number of the block being decided, and a *round* (field
``view``) is one attempt to decide it. A quorum of PREPAREs ensures that no other block can win the
round. A quorum of COMMITs, also called *seals*, decides the block. Rule numbers are those of
``consensus/qbft/README.md``.
"""

from collections.abc import Collection, Iterator
from functools import partial
from typing import Final

from consensus.certificates import final_flaw
from consensus.common.ballot import Ballot, compare, standing_of
from consensus.effects import TimerKey
from consensus.events import Executed
from consensus.messages import Batch, Message
from consensus.outcomes import Reason
from consensus.qbft.core import Core
from consensus.qbft.early import EarlyMessages, HeightMessage
from consensus.qbft.height import Height, Passed, Prepared
from consensus.qbft.justification import justification_flaw
from consensus.qbft.messages import Commit, Prepare, Proposal, Seals
from consensus.qbft.records import AcceptedRecord, PreparedRecord
from consensus.types import Sequence, View

HELD: Final[TimerKey] = ("held",)
"""The timer that ends the wait of a postponed proposal."""


class Agreement:
    """Decides one height at a time, and delivers its block."""

    def __init__(self, core: Core) -> None:
        self.core: Final = core
        self.current = Height(core.height)
        self.early: Final = EarlyMessages(core)
        self.decisions: dict[Sequence, Seals] = {}
        """Certificates of the heights decided above the stable checkpoint (rule 15)."""
        self.restored: Height | None = None
        """The highest height in the vote log, kept until the blocks before it arrive (rule 12)."""
        self._decided: Batch | None = None
        """The block of this height, once it is decided."""
        self._held: Proposal | None = None
        """A proposal that is postponed, because its block time is ahead of the local clock."""
        self.passed = Passed()
        """The votes of the previous height, kept only to detect double voting."""

    @property
    def is_undecided(self) -> bool:
        """Whether agreement on the current block height may run and has no decision yet."""
        return self.core.is_open and self._decided is None

    def why_not_due(self, message: HeightMessage) -> Reason | None:
        """Return None if ``message`` is for the undecided height, and for no past round. Otherwise
        return its outcome; an early one is buffered (rule 14)."""
        if message.sequence < self.core.height:
            return Reason.OLD_HEIGHT
        if self.early.is_early(message):
            return self.early.keep(message)
        if self._decided is not None:
            return Reason.OLD_HEIGHT
        return Reason.OLD_VIEW if message.view < self.core.view else None

    def kept_messages(self) -> Iterator[Message]:
        """The early messages, the postponed proposal, and the votes of the current height."""
        yield from self.early.kept
        if self._held is not None:
            yield self._held
        yield from self.current.prepares.votes.values()
        for ballot in self.current.commits.values():
            yield from ballot.votes.values()

    # -- PROPOSAL (rule 4) --------------------------------------------------------------

    def on_proposal(self, message: Proposal) -> Reason:
        """Accept the first valid proposal of this round, or follow one into a later round."""
        core = self.core
        if reason := self.why_not_due(message):
            return reason
        accepts = core.accepts_proposal  # refuses every flaw, unless a user has overridden it
        is_out_of_turn = message.sender != core.proposer_in(message.view)
        if is_out_of_turn and not accepts(message, "not-the-leader"):
            return Reason.NOT_THE_LEADER
        known = self.current.proposal if message.view == core.view else None
        if known is not None:
            if known.digest == message.digest:
                return Reason.DUPLICATE
            core.report("conflicting-proposal", known.header, message.header)
            if not accepts(message, "second-proposal"):
                return Reason.SECOND_PROPOSAL
        batch = message.batch
        if batch is None:
            return Reason.MISSING_BLOCK  # a relay may have stripped it
        if flaw := core.batch_flaw(message, batch):
            return flaw
        if not core.authentic(message) and not accepts(message, "bad-signature"):
            return Reason.BAD_SIGNATURE
        if message.view == core.view:
            self._compare_with_first(message)
        # After round 0, a block may already have been decided in an earlier round. The proposal's
        # ROUND-CHANGEs must prove that it doesn't replace such a block.
        check = partial(justification_flaw, message, core.committee, core.authentic)
        flaw = core.verify_once(message, core.committee, check) if message.changes else check()
        if message.view > 0:
            flaw = final_flaw(core.accepts_certificate, "new-view", message.changes, flaw)
        if reason := flaw or self._time_flaw(message, batch):
            return reason
        is_forged = not all(map(core.requests.known_authentic, batch.requests))
        if is_forged and not accepts(message, "forged-request"):
            return Reason.FORGED_REQUEST
        if not accepts(message, None):
            return Reason.UNACCEPTED_PROPOSAL
        core.preexecution.execute(batch)
        # Write before voting, or a crash could make this replica vote for a second block in this
        # round.
        core.remember(AcceptedRecord(message))
        if known is None:
            core.gossip.relay(message)
        else:  # If this were relayed, replicas would pass both proposals back and forth.
            self._withdraw_votes(known)
        if message.view > core.view:
            core.rounds.enter(message.view)
        self.accept(message)
        return Reason.ACCEPTED

    def _time_flaw(self, proposal: Proposal, batch: Batch) -> Reason | None:
        """Check that the block's time is acceptable now. A block ahead of the local clock is
        postponed, or refused under the option ``max_clock_lead`` (rule 22)."""
        core = self.core
        accepts = core.accepts_proposal
        if core.options.max_clock_lead_us is not None:
            if core.schedule.is_too_soon(batch) and not accepts(proposal, "too-soon"):
                return Reason.TOO_SOON
            if core.schedule.is_ahead(batch) and not accepts(proposal, "ahead-of-clock"):
                return Reason.TOO_FAR_AHEAD
            return None
        is_ahead = batch.time_us > core.clock_us + core.parameters.clock_drift_us
        if is_ahead and not accepts(proposal, "ahead-of-clock"):
            return self._hold(proposal, batch)
        return None

    def _withdraw_votes(self, first: Proposal) -> None:
        """Make room for a second proposal, which a user's hook has accepted against the rules."""
        core, current = self.core, self.current
        if current.prepared is not None and current.prepared.view == first.view:
            current.prepared = None
        current.prepares.votes.pop(core.position, None)
        current.commits[first.view].votes.pop(core.position, None)
        core.guard.withdraw_votes(first)

    def _compare_with_first(self, proposal: Proposal) -> None:
        """Report a proposer that sends two different proposals in one round, even if the first was
        refused or postponed (rule 15)."""
        current = self.current
        if current.offered is None:
            current.offered = proposal
        elif current.offered.digest != proposal.digest:
            self.core.report("conflicting-proposal", current.offered.header, proposal.header)

    def _hold(self, message: Proposal, batch: Batch) -> Reason:
        """Buffer the latest round's proposal until the local clock nears its block time."""
        core, held = self.core, self._held
        if held is not None and (held.sequence, held.view) >= (message.sequence, message.view):
            if held.slot() != message.slot():
                return Reason.SUPERSEDED
            return Reason.DUPLICATE if held.digest == message.digest else Reason.SECOND_PROPOSAL
        self._held = message
        core.set_timer(HELD, batch.time_us - core.parameters.clock_drift_us - core.clock_us)
        return Reason.AHEAD_OF_CLOCK

    def held_timer_fired(self) -> None:
        """Handle the postponed proposal, whose block time is now acceptable."""
        held, self._held = self._held, None
        if held is not None:
            self.core.resume(held, self.on_proposal)

    def accept(self, proposal: Proposal) -> None:
        """Accept a proposal that is durable, and vote for it."""
        core = self.core
        self.current.proposal, self.current.accepted_us = proposal, core.now_us
        if proposal.batch is not None:
            core.pool.mark_selected(proposal.batch.requests)
        if core.observer is not None:
            self.current.prepares.report_early_votes(core, proposal)
            self.current.commits[self.current.view].report_early_votes(core, proposal)
        core.proposer.accepted()
        core.rounds.accepted()
        core.milestone("pre-prepare-accepted", proposal.view, proposal.sequence, proposal.digest)
        self.advance()

    # -- PREPARE and COMMIT (rules 5 and 6) -----------------------------------------------

    def on_vote(self, message: Prepare | Commit) -> Reason:
        """Count a vote. One for the last decided height is stored too, but only to detect double
        voting (rule 15), so its outcome is that of any message for a decided height."""
        core, height = self.core, self.current
        if message.sequence < core.height:
            if self.passed.height is None:
                return Reason.OLD_HEIGHT
            height = self.passed.height
        elif self.early.is_early(message):
            return self.early.keep(message)
        if message.sequence != height.sequence:
            return Reason.OLD_HEIGHT
        is_current = height is self.current
        is_late = not is_current or self._decided is not None
        ballot = height.ballot(message)
        reason = Reason.OLD_VIEW if ballot is None else ballot.take(message, core)
        if reason is not Reason.ACCEPTED:
            return Reason.OLD_HEIGHT if is_late else reason
        if is_current:
            reason = standing_of(message, height.accepted_in(message.view))
            core.gossip.relay(message)
        # A COMMIT without its sender's PREPARE suggests lost messages, which flow control must
        # know.
        is_commit = type(message) is Commit and message.view == height.view
        if is_commit and core.committee.position(message.sender) not in height.prepares.votes:
            core.pacer.lost()
        self.advance()
        return Reason.OLD_HEIGHT if is_late else reason

    def compare(self, shown: tuple[Prepare, ...]) -> None:
        """Report members that voted twice: their PREPARE in a peer's certificate (``shown``)
        differs from the one that this replica holds."""
        current = self.current
        held: Collection[Prepare] = current.prepares.votes.values()
        if current.prepared is not None and shown[0].view == current.prepared.view:
            held = current.prepared.prepares
        compare(self.core, held, shown)

    def advance(self) -> None:
        """Take each step that is due at this height: send PREPARE for an accepted proposal, send
        COMMIT after a quorum of PREPAREs, and deliver the block after a quorum of COMMITs."""
        current = self.current
        if not self.is_undecided:
            return
        proposal = current.proposal
        if proposal is not None:
            self._vote(Prepare, proposal, current.prepares)
            if current.prepared is None or current.prepared.view != proposal.view:
                self._check_prepared(proposal)
        if current.prepared is not None and current.prepared.view == current.view:
            self._vote(Commit, current.prepared.proposal, current.commits[current.view])
        for view in current.commits:
            self._check_decided(view)

    def _vote[V: (Prepare, Commit)](
        self, kind: type[V], proposal: Proposal, ballot: Ballot[V]
    ) -> None:
        """Send a vote for ``proposal``, unless this replica already has, or must not sign it."""
        core = self.core
        if core.position in ballot.votes:
            return
        vote = core.sign(kind(*core.origin, proposal.view, proposal.sequence, proposal.digest))
        if vote is not None:
            core.broadcast(vote)
            ballot.votes[core.position] = vote

    def _check_prepared(self, proposal: Proposal) -> None:
        """Mark the proposal as prepared, durably, once a quorum has sent PREPARE for it."""
        core = self.core
        prepares = self.current.prepares.matching(proposal.digest, core.committee.quorum)
        if prepares:
            self.current.prepared = Prepared(proposal, prepares)
            core.remember(PreparedRecord(self.current.prepared.prepares))
            core.milestone("prepared", proposal.view, proposal.sequence, proposal.digest)

    def _check_decided(self, view: View) -> None:
        """Decide the block accepted in round ``view`` if that round has a quorum of COMMITs."""
        core, current = self.core, self.current
        proposal = current.accepted_in(view)
        if proposal is None or proposal.batch is None or self._decided is not None:
            return
        commits = current.commits[view].matching(proposal.digest, core.committee.quorum)
        if not commits:
            return
        place = (view, proposal.sequence, proposal.digest)
        core.milestone("committed", *place)
        self.decide(proposal.batch, Seals(core.committee.epoch, *place, commits))
        if view == current.view and current.accepted_us is not None:
            core.rounds.decided(core.now_us - current.accepted_us)
            core.proposer.round_ended(decided=True)
        self.deliver_next()

    def decide(self, batch: Batch, seals: Seals) -> None:
        """Make ``batch`` the block of the current height."""
        self.decisions[seals.sequence], self._decided = seals, batch

    # -- execution, and the next height (rule 7) ------------------------------------------

    def deliver_next(self) -> None:
        """Start executing this height's block, once it is decided here or fetched from a peer."""
        core = self.core
        if not core.execution.may_begin:
            return
        sequence = core.height
        fetched = core.catch_up.take(sequence)
        if self._decided is None:
            if fetched is None or core.schedule.is_ahead(fetched[1]):
                return
            self.decisions[sequence], self._decided = fetched
        seals = self.decisions[sequence]
        core.rounds.learnt(seals.view)
        core.execution.begin(self._decided, seals)

    def on_executed(self, event: Executed) -> None:
        """Start the next height after the validator has executed the block."""
        core = self.core
        batch = core.execution.ended(event)
        core.rounds.note_turns(batch.proposer)
        core.last = batch.proposer
        core.schedule.follow(batch.time_us)
        core.preexecution.importing(batch)
        self.begin_height()
        core.gossip.announce()
        core.requests.executed()
        core.checkpoints.executed(event)
        self.open()

    def begin_height(self) -> None:
        """Start the next height in round 0, or in the round restored from the vote log."""
        core, restored = self.core, self.restored
        self._decided = None
        ended = self.current.sequence == core.executed
        self.passed = Passed(self.current if ended else None)
        self.current = Height(core.height)
        if restored is not None and restored.sequence <= core.height:
            self.restored = None
            if restored.sequence == core.height:
                self.current = restored
        core.rounds.begin_height(self.current.view)

    def open(self) -> None:
        """Start work on the height: replay buffered messages, vote, arm the timer and propose."""
        self.early.take()
        self.advance()
        self.deliver_next()
        self.core.rounds.watch()
        self.core.proposer.propose_soon()

    def settle(self) -> None:
        """Drop the decisions at or below the stable checkpoint."""
        stable = self.core.stable
        self.decisions = {n: seals for n, seals in self.decisions.items() if n > stable}
