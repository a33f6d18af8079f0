"""Checkpoints and garbage collection (rules 9 to 11).

Every few blocks, each replica signs a CHECKPOINT with the digest of its state. A quorum of equal
ones makes that state *stable*: a lagging peer can fetch and verify it, so the votes up to there may
be dropped. The last stable checkpoint is the *low watermark*. Only the *window* of sequence numbers
from there to the *high watermark* may be in progress, which bounds the log.
"""

from typing import Any, Final

from consensus.certificates import mask_of
from consensus.checkpoint_state import CheckpointState
from consensus.common.core import Core
from consensus.effects import Compact, Milestone, Settle
from consensus.events import Executed
from consensus.messages import CertifiedState, Checkpoint
from consensus.outcomes import Reason
from consensus.records import CheckpointRecord, EpochRecord, MutedRecord, StableRecord
from consensus.types import NodeId, Sequence


class Checkpoints:
    """Collects CHECKPOINTs, moves the low watermark, truncates the log."""

    def __init__(self, core: Core) -> None:
        self.core: Final = core
        self.certified: CertifiedState | None = None
        """The stable state with its quorum of CHECKPOINTs; None before the first checkpoint."""
        self.own: dict[Sequence, Checkpoint] = {}
        """This replica's signed CHECKPOINTs above the low watermark."""
        self._votes: dict[Sequence, dict[NodeId, Checkpoint]] = {}
        self._ahead: dict[NodeId, Checkpoint] = {}
        """Each sender's highest CHECKPOINT beyond the high watermark (rule 11)."""
        self._states: dict[Sequence, CheckpointState] = {}
        """This replica's states at checkpoints above the low watermark."""
        self._pending: tuple[Checkpoint, ...] = ()
        """A quorum's proof of a checkpoint that this replica hasn't executed up to yet (rule
        10)."""

    @property
    def proof(self) -> tuple[Checkpoint, ...]:
        """The quorum of CHECKPOINTs for the low watermark; empty at genesis."""
        return () if self.certified is None else self.certified.proof

    @property
    def beyond_window(self) -> tuple[Checkpoint, ...]:
        """The CHECKPOINTs that are kept until the window reaches them."""
        return tuple(self._ahead.values())

    def unstable(self) -> list[tuple[CheckpointState, Checkpoint]]:
        """The states that this replica has signed, but for which it has seen no quorum yet."""
        return [(state, self.own[at]) for at, state in self._states.items() if at in self.own]

    def is_boundary(self, sequence: Sequence) -> bool:
        """Whether a checkpoint is taken at ``sequence``."""
        return sequence % self.core.parameters.checkpoint_interval == 0

    def next_boundary(self) -> Sequence:
        """The sequence of the first checkpoint above the low watermark."""
        interval = self.core.parameters.checkpoint_interval
        return (self.core.stable // interval + 1) * interval

    def executed(self, event: Executed) -> None:
        """Sign a checkpoint if the block just executed is at a checkpoint boundary (rule 9)."""
        core, sequence = self.core, event.state.sequence
        if not self.is_boundary(sequence):
            return
        self.sign_own(event.state)
        # The replica may already know the proof that this checkpoint ended an epoch.
        ended = core.configurations.ended_at(sequence)
        if ended is not None:
            self._adopt(ended.proof)
        if self._pending and self._pending[0].sequence <= core.executed and not core.halted:
            proof, self._pending = self._pending, ()
            self._adopt(proof)

    def sign_own(self, state: CheckpointState) -> None:
        """Sign and persist a CHECKPOINT for ``state``, unless a later one is stable."""
        core, sequence = self.core, state.sequence
        if sequence <= core.stable:
            return
        self._states[sequence] = state
        epoch = core.configurations.at(sequence).epoch
        vote = core.sign(Checkpoint(core.chain, epoch, core.id, sequence, state.digest))
        if vote is None:
            return
        self.own[sequence] = vote
        core.persist(CheckpointRecord(vote))
        core.broadcast(vote)
        self._count(vote)

    def sign_missing(self) -> None:
        """Sign the CHECKPOINTs skipped during a state transfer, when nothing is signed (rule 22).
        Without them, a checkpoint might never reach a quorum and become stable (rules 9 and 10)."""
        for sequence, state in sorted(self._states.items()):
            if sequence > self.core.stable and sequence not in self.own:
                self.sign_own(state)

    def restore_own(self, vote: Checkpoint, state: CheckpointState) -> None:
        """Restore this replica's CHECKPOINT and its state from the vote log at boot."""
        self.own[vote.sequence] = vote
        self._states[vote.sequence] = state
        self._count(vote)

    def on_checkpoint(self, message: Checkpoint) -> Reason:
        """Count a CHECKPOINT of another replica."""
        core = self.core
        if message.sequence <= core.stable:
            return Reason.OLD_HEIGHT
        if not self.is_boundary(message.sequence):
            return Reason.MALFORMED
        # Beyond the window only one vote per sender is kept, so that a flood takes no memory.
        if message.sequence > core.high:
            return self._remember_ahead(message)
        known = self._votes.get(message.sequence, {}).get(message.sender)
        if known is not None:
            if known.digest != message.digest:
                core.report("conflicting-checkpoint", known, message)
                return Reason.CONFLICTING
            return Reason.DUPLICATE
        if not core.counts_vote(message):
            return core.why_uncounted(message)
        self._count(message)
        return Reason.ACCEPTED

    def _remember_ahead(self, message: Checkpoint) -> Reason:
        """Store a CHECKPOINT beyond the window; f+1 such senders start a catch-up (rule 11).

        These votes also count towards a quorum. Otherwise a replica that catches up by fetching
        blocks could execute past its window, never move the window, and so never vote again.
        """
        core = self.core
        known = self._ahead.get(message.sender)
        if known is not None and known.sequence > message.sequence:
            return Reason.SUPERSEDED
        if known is not None and known.sequence == message.sequence:
            return Reason.DUPLICATE if known.digest == message.digest else Reason.CONFLICTING
        if not core.counts_vote(message):
            return core.why_uncounted(message)
        self._ahead[message.sender] = message
        # One of the f+1 highest senders is honest, so the lowest of their checkpoints is real.
        beyond = sorted((c.sequence for c in self._ahead.values()), reverse=True)
        weak = core.committee.weak_quorum
        if len(beyond) >= weak:
            core.catch_up.lagging(beyond[weak - 1])
        wanted = (message.sequence, message.digest)
        if sum(1 for c in self._ahead.values() if (c.sequence, c.digest) == wanted) >= weak:
            core.transfer.wanted(*wanted)
        self._adopt_if_quorum(message)
        return Reason.FUTURE_HEIGHT

    def _count(self, message: Checkpoint) -> None:
        votes = self._votes.setdefault(message.sequence, {})
        votes[message.sender] = message
        self._adopt_if_quorum(message)

    def _adopt_if_quorum(self, message: Checkpoint) -> None:
        """Adopt a checkpoint once a quorum has signed it, even beyond the window (rule 10)."""
        core = self.core
        wanted = (message.sequence, message.digest)
        votes = self._votes.get(message.sequence, {})
        if len(self._ahead) + len(votes) < core.committee.quorum:
            return  # the common case: avoid O(n) work for each of n votes
        by_sender = {**self._ahead, **votes}
        matching = [vote for vote in by_sender.values() if (vote.sequence, vote.digest) == wanted]
        if len(matching) >= core.committee.quorum:
            matching.sort(key=lambda vote: core.committee.position(vote.sender))
            self.adopt(tuple(matching[: core.committee.quorum]))

    def adopt(self, proof: tuple[Checkpoint, ...]) -> None:
        """Move the low watermark to a proven checkpoint, catching up first if needed (rule 10)."""
        core = self.core
        sequence = proof[0].sequence
        if sequence <= core.stable or core.halted:
            return
        # Keep the log until this replica has reached the checkpoint itself: it may still need those
        # slots to get there.
        if sequence > core.executed:
            if not self._pending or self._pending[0].sequence < sequence:
                self._pending = proof
                core.catch_up.lagging(sequence)
            core.transfer.wanted(sequence, proof[0].digest, proof)
            return
        self._adopt(proof)

    def adopt_state(self, certified: CertifiedState) -> None:
        """Adopt a state that is proven stable, or fetch it if this replica is behind it."""
        core = self.core
        if certified.sequence > core.executed:
            core.catch_up.lagging(certified.sequence)
            state = certified.state
            core.transfer.wanted(state.sequence, state.digest, certified.proof, state)
        self.adopt(certified.proof)

    def installed(self, certified: CertifiedState) -> None:
        """Make a state installed by state transfer the stable checkpoint."""
        if self._pending and self._pending[0].sequence <= certified.sequence:
            self._pending = ()
        self._move(certified)

    def _adopt(self, proof: tuple[Checkpoint, ...]) -> None:
        """Compare this replica's own state with a quorum's proof, and make it stable if equal."""
        core = self.core
        sequence, digest = proof[0].sequence, proof[0].digest
        state = self._states.get(sequence)
        if state is None or sequence <= core.stable:
            return
        # A quorum includes honest replicas, so the state that is wrong is this replica's own.
        if state.digest != digest:
            core.diverged(sequence)
            core.transfer.wanted(sequence, digest, proof)
            return
        self._move(CertifiedState(state, proof))

    def _move(self, certified: CertifiedState) -> None:
        """Move the low watermark to ``certified`` and drop everything below it (rule 10)."""
        core, state, sequence = self.core, certified.state, certified.sequence
        self.certified = certified
        core.stable = sequence
        core.stable_moved()
        tables: tuple[dict[Sequence, Any], ...] = (self._votes, self.own, self._states)
        for table in tables:
            for passed in [n for n in table if n <= sequence]:
                del table[passed]
        self._ahead = {s: c for s, c in self._ahead.items() if c.sequence > sequence}
        core.guard.forget(sequence)
        core.out.append(
            Milestone("checkpoint-stable", core.view, sequence, state.digest, certified=certified)
        )
        if core.store is not None:
            leased = core.catch_up.leases.heights(core.now_us)
            core.out.append(Settle(certified, core.configurations.until(sequence), leased))
        if state.epoch > core.committee.epoch:
            core.membership.ended(certified)
            return
        core.out.append(Compact(tuple(self.live_records())))
        # The window has moved, so votes that were beyond it may count now.
        due = [vote for vote in self._ahead.values() if vote.sequence <= core.high]
        self._ahead = {s: c for s, c in self._ahead.items() if c.sequence > core.high}
        for vote in due:
            core.resume(vote, self.on_checkpoint)
        core.window_moved()

    def live_records(self) -> list[Any]:
        """The checkpoint records that must survive compaction of the vote log (rule 23)."""
        epoch = self.core.committee.epoch
        records: list[Any] = [
            EpochRecord(ended)
            for ended in self.core.configurations.boundaries
            if ended.state.epoch <= epoch
        ]
        if self.certified is not None:
            records.append(StableRecord(self.certified))
        records.extend(self.core.records())
        records.extend(CheckpointRecord(vote) for _, vote in sorted(self.own.items()))
        if self.core.muted:
            records.append(MutedRecord(self.core.muted))
        return records

    def epoch_entered(self) -> None:
        """Drop the votes of the previous epoch (rule 27)."""
        self._votes.clear()
        self._ahead.clear()
        self.own.clear()
        self._states.clear()

    def voters_mask(self, sequence: Sequence) -> int:
        """Bit mask of the members whose CHECKPOINT for ``sequence`` has arrived."""
        return mask_of(self.core.committee, self._votes.get(sequence, ()))
