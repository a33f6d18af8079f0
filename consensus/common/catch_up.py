"""Repairs the loss of messages, and lets a lagging replica catch up.

Messages have no retransmission timers. Instead, a replica that lacks something or makes no progress
sends a periodic STATUS, which lists what it has. Peers resend an item only if two successive STATUS
messages lack it, because after one it may still be on its way. So a healthy network needs no
resends. An idle replica sends STATUS ever more rarely, which is called its *back-off*.

Missed blocks are sent as *certified batches*: with the quorum of votes that decided them, so the
receiver needn't trust the sender. A peer's unproven statement that it is ahead is a *claim*. A
*follower* is a node outside the committee (validator set); its STATUS is unsigned. Rule numbers
refer to ``consensus/pbft/README.md``, where rules 16 and 17 describe this module.
"""

from abc import ABC, abstractmethod
from typing import Final

from consensus.certificates import in_mask, mask_to_bytes
from consensus.common.answers import Answers
from consensus.common.back_off import IDLE_INTERVALS, BackOff
from consensus.common.block_feed import BlockFeed
from consensus.common.core import Core
from consensus.common.leases import Leases, asker_of
from consensus.effects import Broadcast, TimerKey
from consensus.idle import Skip
from consensus.limits import MAX_MASK_BYTES, MAX_VIEW
from consensus.messages import Batch, CertifiedBatch, Message, Request, SlotStatus, Status
from consensus.messages.common import Certificate
from consensus.outcomes import Reason
from consensus.types import NodeId, Sequence

STATUS: Final[TimerKey] = ("status",)
SILENCE: Final = 4
"""The number of status intervals that count as a long silence. After one, a peer's STATUS is
accepted even if it shows less progress, and a stalled replica sends its own to every known node."""
CLAIM_INTERVALS: Final = 8
"""The number of status intervals for which a replica believes a claim that it lags, although a
quorum reports the same height as its own. This leaves time to fetch a proof despite losses."""
QUESTIONS_PER_FOLLOWER: Final = 16
"""Maximum distinct unsigned STATUS messages answered per sender and half status interval."""


def _keeps_progress(now: Status, before: Status) -> bool:
    """Whether a peer's STATUS ``now`` shows at least the progress of its earlier one, ``before``.

    Progress is durable, so a STATUS with less progress is a replay, or its sender's disk lost data.
    """
    return (
        (now.epoch, now.view, now.active) >= (before.epoch, before.view, before.active)
        and now.stable >= before.stable
        and now.executed >= before.executed
    )


class CatchUp[C: Certificate = Certificate](ABC):
    """Sends this replica's STATUS, and resends the messages that peers report as missing."""

    def __init__(self, core: Core) -> None:
        self.core = core
        self._previous: dict[str, Status] = {}
        """Each peer's last valid STATUS; ``_heard_us`` has its time of arrival."""
        self._heard_us: dict[str, int] = {}
        self._caught: dict[Sequence, tuple[C, Batch]] = {}
        """Verified batches from peers, which wait for their turn to execute."""
        self._target: Sequence = 0
        """The highest sequence that others have executed, by proof or by a recent claim."""
        self._proven: Sequence = 0
        """The highest sequence that others have provably executed."""
        self._doubts = 0
        """The number of status intervals in which a quorum has contradicted the last claim."""
        self._progress: tuple[int, bool, int, int] = (-1, True, -1, -1)
        """(view, active, executed, stable) at the last expiry of the status timer."""
        self._followers: Final = Answers(core.parameters.status_interval_us // 2)
        """Rate limiter for responses to unsigned STATUS messages."""
        self._attempts: dict[str, int] = {}
        """Per peer, how many STATUS in a row showed no progress."""
        self._attempted: dict[str, tuple[NodeId, int]] = {}
        """For each key of ``_attempts``, the sender and time of its last STATUS."""
        self._ticks_us = (0, 0)
        """The last two expiries of the status timer."""
        self._turn_us: int | None = None
        """When ``is_my_turn`` was last called, which means that a peer lacked something."""
        self._silent = 0
        """Consecutive status intervals without progress and without a STATUS from this epoch."""
        self.back_off: Final = BackOff(core, self._previous, self._heard_us)
        self.feed: Final = BlockFeed(core)
        self.leases: Final = Leases(core.parameters.status_interval_us)

    # -- protocol hooks ----------------------------------------------------------------

    @abstractmethod
    def agrees(self) -> bool:
        """Whether agreement is in progress on an unexecuted slot."""

    @abstractmethod
    def view_changes(self) -> int:
        """Bit mask of the members whose request for the pending view has arrived."""

    @abstractmethod
    def slots(self) -> tuple[SlotStatus, ...]:
        """The proposal and votes received for each slot in progress."""

    @abstractmethod
    def fetch_missing(self) -> None:
        """Request missing data that peers do not resend unasked; called every status interval."""

    @abstractmethod
    def resend(self, before: Status, now: Status) -> None:
        """Resend the agreement messages that a peer lacked in two successive STATUS messages."""

    @abstractmethod
    def decision(self, sequence: Sequence) -> C | None:
        """The certificate that decided ``sequence``, if it is still in memory."""

    @abstractmethod
    def compare(self, certificate: C) -> None:
        """Report conflicts between a valid certificate and the stored votes (rule 33)."""

    @property
    def buffered_heights(self) -> int:
        """The number of blocks that a member may lag and still buffer the votes for later ones."""
        return self.core.parameters.window

    def shows_unknown_view(self, status: Status) -> bool:
        """Whether the sender of ``status`` may have a view-change message that is missing here."""
        return status.view > self.core.view

    # -- sending STATUS ----------------------------------------------------------------

    def watch(self) -> None:
        """Start the status timer at its full rate, as the replica may soon lack something."""
        self._end_back_off(self.core.parameters.status_interval_us)

    def _end_back_off(self, first_tick_us: int) -> None:
        self.back_off.end()
        self.core.set_timer(STATUS, first_tick_us)

    def review_back_off(self, message: Message | None) -> None:
        """End the STATUS back-off if the idle replica has work or hears of a later block.

        The next tick comes after half an interval, the mean wait for a periodic timer.
        """
        core = self.core
        if type(message) is Status and self._target <= core.executed:
            return
        is_later = (
            message is not None
            and type(message) is not Request
            and message.slot()[1] > core.executed
        )
        progress = (core.view, core.active, core.executed, core.stable)
        if is_later or progress != self._progress or self.is_missing_something():
            self._end_back_off(core.parameters.status_interval_us // 2)

    def lagging(self, sequence: Sequence) -> None:
        """Record proof that peers have executed ``sequence``, which becomes the catch-up target."""
        self._proven = max(self._proven, sequence)
        self._claimed(sequence)

    def _claimed(self, sequence: Sequence) -> None:
        """Try to catch up to ``sequence``, although the message that names it may be false."""
        self._target = max(self._target, sequence)
        self._doubts = 0

    def _expire_claim(self) -> None:
        """Stop trying to reach a claimed height if a quorum keeps reporting this replica's own
        height. If the claim was true after all, those reports end, and the replica asks again."""
        if self._target > max(self._proven, self.core.executed) and self.back_off.is_confirmed:
            self._doubts += 1
            if self._doubts >= CLAIM_INTERVALS:
                self._target = self._proven

    def behind_epoch(self) -> None:
        """Record a claim that a later epoch has begun. Its committee may be unknown here, so the
        next STATUS goes to every known node."""
        self._claimed(self.core.executed + 1)
        self._silent = SILENCE

    def status_timer_fired(self) -> None:
        """Send a STATUS if something is missing, or if nothing happened since the last tick."""
        core = self.core
        self._expire_claim()
        progress = (core.view, core.active, core.executed, core.stable)
        stalled, missing = progress == self._progress, self.is_missing_something()
        self._progress = progress
        self._ticks_us = self._ticks_us[1], core.now_us
        if not stalled:
            self.back_off.progressed()
        if missing or not stalled or not core.may.back_off:
            self.back_off.end()
        elif (delay_us := self.back_off.tick()) is not None:
            core.set_timer(STATUS, delay_us)
            return
        self._silent = self._silent + 1 if stalled else 0
        if missing or stalled or not core.votes:  # a non-member gets blocks only by asking
            self.send_status()
        self.fetch_missing()
        core.set_timer(STATUS, core.parameters.status_interval_us)

    def send_status(self) -> None:
        core = self.core
        status = core.sign(
            Status(
                *core.origin,
                core.view,
                core.active,
                core.stable,
                core.executed,
                mask_to_bytes(core.checkpoints.voters_mask(core.checkpoints.next_boundary())),
                mask_to_bytes(self.view_changes()),
                self.slots(),
            )
        )
        listeners = self._listeners()
        if status is None:
            return
        self.back_off.broadcast(status)
        if listeners:
            core.out.append(Broadcast(listeners, status))

    def _listeners(self) -> tuple[NodeId, ...]:
        """The recipients of STATUS: the current and the newest proven committee. After a long
        silence they may all have been replaced, so every known node is added (rule 29)."""
        core = self.core
        listeners = dict.fromkeys((*core.others, *core.configurations.newest.others(core.id)))
        if self._silent >= SILENCE:
            self._silent = 0
            listeners |= dict.fromkeys(core.directory)
        return tuple(listeners)

    def is_missing_something(self) -> bool:
        """Whether this replica waits for a view, a block, a request's decision or a checkpoint."""
        core = self.core
        return (
            not core.active
            or self._target > core.executed
            or bool(core.pool.oldest())
            or self.agrees()
            or core.executed >= core.checkpoints.next_boundary()
        )

    # -- skipping idle time ------------------------------------------------------------
    # The simulator jumps over time in which replicas only repeat themselves. It uses these methods
    # to detect such repetition, and to bring the replica up to date afterwards.

    def state(self) -> object:
        """The state that determines this replica's STATUS and what it resends to peers."""
        own = self.back_off.active, self._target, self._doubts, self.view_changes(), self.slots()
        return own, dict(self._previous)

    def period_us(self, now_us: int) -> int | None:
        """The time between two STATUS, including the CPU time of one; None if it will change."""
        if self.back_off.active:
            return self.back_off.period_us(now_us)
        interval_us = self.core.parameters.status_interval_us
        took_us = self._ticks_us[1] - self._ticks_us[0]
        return took_us if interval_us <= took_us < 2 * interval_us else None

    def short_period_us(self) -> int | None:
        """How long a stalled replica must be observed to see every message that it will repeat.

        A few status intervals suffice, since the second STATUS already gets all resends. Returns
        None if that doesn't hold: the replica has backed off, or may yet send a delayed answer.
        """
        core, interval_us = self.core, self.core.parameters.status_interval_us
        period_us = SILENCE * interval_us
        if len(core.directory) > core.committee.n:
            period_us *= 2  # nodes outside the committee get only one STATUS for each silence
        # Members answer a lagging peer in rotation, so this one's turn may be n - f STATUS away.
        if self._turn_us is not None and core.now_us - self._turn_us <= period_us:
            return None
        # A large block is not resent while it may still be under way.
        if self.back_off.active or core.pacer.is_in_transit(0, period_us):
            return None
        return period_us

    def skip(self, skip: Skip) -> None:
        """Update time stamps and counters as if the STATUS of the skipped idle time were sent."""
        core, moved_us = self.core, skip.moved_us[STATUS]
        # Only peers that were heard while the repetition was observed would have kept sending.
        longest_us = IDLE_INTERVALS * core.parameters.status_interval_us
        recent_us = core.now_us - min(longest_us, skip.sampled_us or longest_us)
        for asker, (sender, at_us) in self._attempted.items():
            if at_us >= recent_us:
                self._attempts[asker] += skip.periods.get(sender, {}).get(STATUS, 0)
                self._attempted[asker] = sender, at_us + skip.length_us
        for peer, at_us in self._heard_us.items():
            if at_us >= recent_us or self.back_off.active:
                self._heard_us[peer] += skip.length_us
        if not self.back_off.active:
            self._silent = (self._silent + skip.periods[core.id][STATUS]) % SILENCE
        self._ticks_us = self._ticks_us[0] + moved_us, self._ticks_us[1] + moved_us
        self.back_off.skip(moved_us)

    # -- answering STATUS --------------------------------------------------------------

    def on_status(self, message: Status) -> Reason:
        """Resend what both this STATUS and the previous one report as missing.

        A STATUS that follows the last one too soon is dropped. Answers are many times larger than a
        STATUS, so a flood of them would exhaust this replica's link (rule 32).
        """
        core, back_off = self.core, self.back_off
        if back_off.active and back_off.renews(message):
            return Reason.DUPLICATE
        if not self._is_plausible(message):
            return Reason.MALFORMED
        if not message.signature:
            return self._answer_follower(message)
        asker = message.sender
        heard_us = self._heard_us.get(asker, -core.parameters.status_interval_us)
        if core.now_us - heard_us < core.parameters.status_interval_us // 2:
            return Reason.RATE_LIMITED
        # Ignore a replayed older STATUS. After a long silence, accept one with less progress
        # anyway, as the peer's disk may have lost data.
        before = self._previous.get(asker)
        silent_us = core.now_us - heard_us
        was_heard_lately = silent_us < SILENCE * core.parameters.status_interval_us
        if before is not None and was_heard_lately and not _keeps_progress(message, before):
            return Reason.SUPERSEDED
        if flaw := core.membership.asker_flaw(message):
            return flaw
        self._heard_us[asker] = core.now_us
        if message.epoch == core.committee.epoch:
            self._silent = 0
        # The claim is unproven, so cap it: a Byzantine peer could name any height.
        if message.executed > core.executed:
            self._claimed(min(message.executed, core.executed + core.limits.batches_ahead))
        self._previous[asker] = message
        if back_off.active and (back_off.is_news(message) or self.shows_unknown_view(message)):
            self._end_back_off(back_off.next_allowed_us())
        if before is None:
            return Reason.ACCEPTED
        stuck = (message.executed, message.view) == (before.executed, before.view)
        self._attempts[asker] = self._attempts.get(asker, 0) + 1 if stuck else 0
        self._attempted[asker] = asker, core.now_us
        self._resend_blocks(before, message)
        self._resend_stable(before, message)
        if message.epoch == core.committee.epoch:
            self.resend(before, message)
        return Reason.ACCEPTED

    def _answer_follower(self, message: Status) -> Reason:
        """Answer a non-member's unsigned STATUS. As it may be forged, it is not compared with
        earlier ones, and each distinct request has its own rate limit."""
        core = self.core
        what = (message.epoch, message.executed, message.stable)
        asker = asker_of(message)
        if flaw := core.membership.asker_flaw(message):
            return flaw
        if not self._followers.allow(message.sender, what, core.now_us, QUESTIONS_PER_FOLLOWER):
            return Reason.RATE_LIMITED
        self._attempts[asker] = self._attempts.get(asker, 0) + 1
        self._attempted[asker] = message.sender, core.now_us
        self._resend_blocks(message, message)
        core.membership.newcomers.note(message)  # after the answer, which uses the old height
        self._resend_stable(message, message)
        return Reason.UNVERIFIED

    def _is_plausible(self, message: Status) -> bool:
        """Whether all numbers and masks are within the limits of the window and the committee."""
        return (
            0 <= message.view <= MAX_VIEW
            and message.stable >= 0
            and message.executed >= 0
            and len(message.slots) <= self.core.parameters.window
            and message.longest_mask <= MAX_MASK_BYTES
        )

    def is_my_turn(self, now: Status) -> bool:
        """Whether this replica is one of the f+1 members that should answer the STATUS ``now`` with
        data that all members have. The choice rotates while the peer makes no progress."""
        core = self.core
        self._turn_us = core.now_us
        # One of any f+1 members is honest, and answers from all would flood the lagging peer.
        n = core.committee.n
        distance = core.position - core.committee.position(now.sender) - 1
        return (distance - self._attempts.get(asker_of(now), 0)) % n < core.committee.weak_quorum

    def has_mine(self, mask: bytes) -> bool:
        """Whether a peer's vote mask has this replica's bit; always true for a non-voter."""
        return not self.core.votes or in_mask(self.core.position, mask)

    def _resend_blocks(self, before: Status, now: Status) -> None:
        """Send blocks to a lagging peer. If it is so far behind that it must fetch a snapshot
        instead, renew its *lease*, which keeps the history that it needs here (rule 22)."""
        core = self.core
        is_far = core.store is not None and core.stable - now.executed > core.parameters.window
        if is_far and not self.feed.is_gaining(now):
            self.leases.renew(asker_of(now), 0, core.now_us)
        elif self._lacks_blocks(before, now) and (is_far or self.is_my_turn(now)):
            self.feed.answer(now, now.executed)
        else:
            self.feed.note(now)

    def _lacks_blocks(self, before: Status, now: Status) -> bool:
        """Whether a peer's last two STATUS show a lag that normal voting will not close."""
        core = self.core
        lag = core.executed - now.executed
        if now.executed != before.executed:
            return lag > core.parameters.window or self.feed.is_unfinished(now)
        if lag == 1:
            return not core.pacer.is_in_transit(core.pacer.executed_us, core.now_us)
        return lag > 0

    def _resend_stable(self, before: Status, now: Status) -> None:
        """Send a peer the proof of a newer stable checkpoint, or the CHECKPOINT that it lacks."""
        core = self.core
        if now.stable < core.stable and before.stable < core.stable:
            if self.is_my_turn(now):
                core.membership.prove(now.sender, now.epoch)
        elif now.epoch == core.committee.epoch:
            had_it = self.has_mine(before.checkpoints) or self.has_mine(now.checkpoints)
            own = core.checkpoints.own.get(core.checkpoints.next_boundary())
            if now.stable == before.stable == core.stable and own is not None and not had_it:
                core.send(now.sender, own)

    # -- receiving certified batches ---------------------------------------------------

    def on_certified_batch(self, message: CertifiedBatch[C]) -> Reason:
        """Accept a certified batch from a peer, and execute it in order (rule 12)."""
        reason = self._accept(message)
        backlog = self.core.transfer.backlog
        if backlog is not None and self.has(message.sequence):
            backlog.arrived(message.sequence, message.sender)
        return reason

    def _accept(self, message: CertifiedBatch[C]) -> Reason:
        """Verify a certified batch, and queue it for execution."""
        core = self.core
        sequence, certificate = message.sequence, message.certificate
        if sequence > core.executed + core.limits.batches_ahead:
            return Reason.OUTSIDE_WINDOW
        if sequence in self._caught:
            return Reason.DUPLICATE
        decision = self.decision(sequence)
        # Two valid certificates for different batches mean that the chain has forked: more than f
        # validators are Byzantine, and going on would only deepen the damage (rule 33).
        if decision is not None:
            if certificate.digest == decision.digest or certificate.sequence != sequence:
                return Reason.OLD_HEIGHT
            if flaw := core.commits_flaw(certificate):
                return flaw
            self.compare(certificate)
            core.halt(f"a certificate contradicts what was decided at {sequence}")
            return Reason.CONTRADICTS_DECISION
        if sequence <= core.executed:
            return Reason.OLD_HEIGHT
        if certificate.sequence != sequence:
            return Reason.MISMATCHED_VOTE
        if certificate.digest != message.batch.digest:
            return Reason.WRONG_DIGEST
        if flaw := core.commits_flaw(certificate):
            return flaw
        self.compare(certificate)
        self._caught[sequence] = (certificate, message.batch)
        self.lagging(sequence)
        core.deliver_next()
        return Reason.UNVERIFIED

    def has(self, sequence: Sequence) -> bool:
        """Whether the batch at ``sequence`` is executed, or only waits for its turn."""
        core = self.core
        return sequence <= core.executed + core.execution.running or sequence in self._caught

    def take(self, sequence: Sequence) -> tuple[C, Batch] | None:
        """The certified batch at ``sequence``, if it has arrived. Earlier ones are dropped."""
        if not self._caught:
            return None
        for passed in [n for n in self._caught if n < sequence]:
            del self._caught[passed]
        return self._caught.pop(sequence, None)
