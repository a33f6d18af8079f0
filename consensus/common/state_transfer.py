"""State transfer: a replica that is far behind fetches a stable state instead of executing blocks.

Old blocks are pruned, so a replica that lags by more than a window can't count on getting them. It
learns that a later state exists from f+1 matching CHECKPOINTs, of which one must be honest. That
state becomes its *target*, and it fetches it in pieces from several members (*sources*) at once.
The ``StateStore`` checks each piece against the signed digest, so no member need be trusted. The
state is installed once all pieces have arrived, and a quorum of CHECKPOINTs proves it stable.
Meanwhile this replica votes on nothing. This is rule 22 of consensus/pbft/README.md.

The chain grows during the transfer. So the sources retain the target and the blocks after it
(``leases``), and the replica executes these blocks once it has the state (``backlog``).

A replica also fetches a state if its own is *suspect*: it differs from one that a quorum signed.
"""

from collections.abc import Iterable
from typing import Final

import msgspec

from consensus.checkpoint_state import CheckpointState
from consensus.common.answers import Answers
from consensus.common.backlog import BLOCK, TIP, Backlog, asks_for_blocks
from consensus.common.core import Core
from consensus.common.leases import asker_of
from consensus.common.membership import LATER_EPOCHS
from consensus.common.sources import Sources
from consensus.effects import Install, SupplyBlocks, TimerKey
from consensus.events import Installed
from consensus.messages import CertifiedState, Checkpoint, FetchState, Message, State
from consensus.outcomes import Reason
from consensus.protocol import TransferStatus
from consensus.types import Digest, Sequence

TRANSFER: Final[TimerKey] = ("transfer",)
MAX_PIECE_BYTES: Final = 1 << 20
"""Maximum size of a state piece; larger ones are rejected unread."""
MAX_PATH: Final = 128
"""Maximum length of a piece's path; requests for longer ones are ignored."""
ANSWERS_PER_INTERVAL: Final = 1024
"""Maximum pieces sent to one requester per half status interval."""
MANIFEST: Final = ""
"""The path of the first piece to fetch: the ``CheckpointState``, against whose hashes the other
pieces are checked."""


class Target(msgspec.Struct, frozen=True):
    """The state that a transfer fetches. ``state`` is the summary that hashes to ``digest``, once
    known. ``proof`` is its quorum of CHECKPOINTs, empty until that many have arrived."""

    sequence: Sequence
    digest: Digest
    proof: tuple[Checkpoint, ...] = ()
    state: CheckpointState | None = None


class StateTransfer:
    """Fetches a stable state in pieces from peers, and serves their piece requests."""

    def __init__(self, core: Core) -> None:
        self.core: Final = core
        self.target: Target | None = None
        """The state being fetched, if any."""
        self.due = False
        """Whether ``proceed`` must run at the end of the current event."""
        self._later: Target | None = None
        """A fallback target, in case no member still has the current target's pieces."""
        self.sources: Final = Sources(core)
        self.backlog: Backlog | None = None
        """Fetches the blocks after the installed state, until the replica has reached the tip."""
        self._newest: Sequence = 0
        """The highest checkpoint that peers have attested."""
        # Progress of this transfer: its start, the changes of target, the pieces received, and how
        # many of those have been reported in the trace.
        self._started_us = self._restarts = self._pieces = self._announced = 0
        self._answers: Final = Answers(core.parameters.status_interval_us // 2)

    def status(self) -> TransferStatus | None:
        """The progress of the running transfer, if any."""
        if self.target is None:
            return None
        running_us = self.core.now_us - self._started_us
        return TransferStatus(self.target.sequence, running_us, self._restarts, self._pieces)

    # -- choosing a target -------------------------------------------------------------

    def is_far(self, sequence: Sequence) -> bool:
        """Whether state transfer is needed: ``sequence`` is far ahead, or our state is wrong."""
        core = self.core
        if core.store is None:
            return False
        return core.suspect or sequence - core.executed > core.parameters.window

    def wanted(
        self,
        sequence: Sequence,
        digest: Digest,
        proof: tuple[Checkpoint, ...] = (),
        state: CheckpointState | None = None,
    ) -> None:
        """Fetch the checkpoint state that peers attest, if executing blocks cannot reach it."""
        self._newest = max(self._newest, sequence)
        if self.backlog is not None and not self.core.suspect:
            # A state was just installed, and the backlog will fetch the blocks up to the new one.
            self.due = True
            return
        if not self.is_far(sequence):
            return
        offered = Target(sequence, digest, proof, state)
        if self.target is None:
            self._aim(offered)
        elif (sequence, digest) == (self.target.sequence, self.target.digest):
            self._learn(offered)
        # Don't switch to each newer state, or the transfer might never finish on a busy chain. Keep
        # the best one as a fallback: a proven one before an unproven one, then the newest.
        elif sequence > self.target.sequence:
            later = self._later
            if later is None or (bool(proof), sequence) >= (bool(later.proof), later.sequence):
                self._later = offered
            self.due = True
        elif proof and not self.target.proof and self._later is None:
            self._later = offered  # the target may never become stable

    def _aim(self, target: Target) -> None:
        """Start fetching a state, or switch to another; pieces that both share are kept."""
        core = self.core
        self._restarts += 1
        if self.target is None:
            self._started_us = core.now_us
            self._restarts = self._pieces = self._announced = 0
            why = f"executed {core.executed}"
            core.milestone("state-transfer-started", core.view, target.sequence, target.digest, why)
            core.set_timer(TRANSFER, core.parameters.status_interval_us)
        self.target, self._later, self.backlog = target, None, None
        self.sources.restart()
        self.due = core.transferring = True
        if target.state is not None and core.store is not None:
            core.store.aim(target.state)

    def _learn(self, offered: Target) -> None:
        """Add a newly received proof or state summary to the state that is being fetched."""
        assert self.target is not None
        known = self.target.state
        self.target = Target(
            offered.sequence,
            offered.digest,
            self.target.proof or offered.proof,
            known or offered.state,
        )
        if known is None and offered.state is not None and self.core.store is not None:
            self.sources.close(MANIFEST)
            self.core.store.aim(offered.state)
        self.due = True

    # -- fetching -----------------------------------------------------------------------

    def proceed(self) -> None:
        """Request the missing pieces, or install the state once it is complete."""
        self.due = False
        core = self.core
        if self.backlog is not None and not core.halted:
            self.backlog.proceed(self._newest)
        if self.target is None or core.halted:
            return
        if self.target.sequence <= core.executed and not core.suspect:
            self._stop()
            core.propose_soon()
            return
        if any(True for _ in self._missing()):
            self._ask_missing(self.target)
        elif self.target.proof and self.target.state is not None and not core.execution.running:
            certified = CertifiedState(self.target.state, self.target.proof)
            epochs = core.configurations.until(certified.sequence)
            core.out.append(Install(certified, epochs))

    def _ask_missing(self, target: Target) -> None:
        """Request the missing pieces. Switch to the fallback target instead if f+1 members no
        longer have the current one, or no member is left to ask."""
        sources, later = self.sources, self._later
        is_gone = len(sources.without) >= self.core.configurations.newest.weak_quorum
        if later is not None and (is_gone or not sources.usable):
            self._aim(later)
            self.proceed()
        else:
            sources.ask(target.sequence, self._missing())

    def _missing(self) -> Iterable[str]:
        assert self.target is not None
        assert self.core.store is not None
        return (MANIFEST,) if self.target.state is None else self.core.store.missing()

    def on_state(self, message: State) -> Reason:
        """Handle a STATE response: a piece, or notice that the member doesn't have it."""
        target, sources = self.target, self.sources
        if target is None or message.sequence != target.sequence:
            return Reason.NOT_AWAITED
        if message.sender not in sources.asked.get(message.path, ()):
            return Reason.NOT_AWAITED
        self.due = True
        # A valid piece needs no signature, as its hash proves it. But a member is blamed for a
        # wrong piece only if it has signed it.
        if len(message.piece) <= MAX_PIECE_BYTES and self._take(message.path, message.piece):
            sources.answered(message.path, message.sender)
            self._pieces += 1
            return Reason.UNVERIFIED
        if not self._authentic(message):
            return Reason.BAD_SIGNATURE
        if message.piece:
            self._refuse(message)
        else:
            sources.without[message.sender] = None
        sources.withdraw(message.sender)
        return Reason.WRONG_DIGEST if message.piece else Reason.ACCEPTED

    def _take(self, path: str, piece: bytes) -> bool:
        """Verify and store a received piece of the state; return whether it was valid."""
        core, target = self.core, self.target
        assert core.store is not None
        assert target is not None
        if not piece:
            return False
        if path != MANIFEST:
            return core.store.add(path, piece)
        state = _decode_state(piece)
        if state is None or (state.sequence, state.digest) != (target.sequence, target.digest):
            return False
        if not state.names_committees:
            return False
        self._learn(Target(target.sequence, target.digest, (), state))
        return True

    def _refuse(self, message: State) -> None:
        """Stop asking the member that signed a wrong piece, and report it."""
        self.sources.refused[message.sender] = None
        cause = f'{message.sender} sent a wrong piece "{message.path}"'
        self.core.milestone("state-piece-refused", self.core.view, message.sequence, cause=cause)

    def _authentic(self, message: Message) -> bool:
        """Whether the member that a message names signed it, in whichever epoch."""
        core = self.core
        committee = core.configurations.of_epoch(message.epoch)
        return (
            committee is not None
            and message.sender in committee
            and core.authentic_of(committee)(message)
        )

    def timer_fired(self) -> None:
        """Repeat overdue requests to other members, and check that catching up still progresses."""
        core = self.core
        if self.target is not None:
            self._review(self.target)
        elif self.backlog is None or not self.backlog.goes_on(self._newest):
            self.backlog = None
            self.sources.clear()
            return
        core.set_timer(TRANSFER, core.parameters.status_interval_us)
        self.sources.expire()
        self.due = True

    def _review(self, target: Target) -> None:
        """Switch to the fallback target if ``target`` has too few sources, has stalled, or lacks
        the proof of stability that the fallback has."""
        core, sources, later = self.core, self.sources, self._later
        if self._pieces > self._announced:
            self._announced = self._pieces
            core.milestone("state-pieces-fetched", core.view, target.sequence)
        # With at most f possible sources left, all of them may be Byzantine and stalling.
        has_few_sources = len(sources.usable) < core.configurations.newest.weak_quorum
        if not sources.usable:
            sources.clear()  # no source is left: try all of them again
        # `quiet` counts the timer periods without an answer. Allow one more after each change of
        # target, so that a slow network is eventually given enough time.
        is_stalled = sources.quiet > 1 + self._restarts
        if later is not None and (
            has_few_sources or is_stalled or (later.proof and not target.proof)
        ):
            self._aim(later)

    # -- finishing ---------------------------------------------------------------------

    def _stop(self) -> None:
        """End the transfer and resume voting."""
        core = self.core
        self.target = self._later = None
        self.sources.clear()
        if core.store is not None:
            core.store.release()
        core.transferring = False
        core.checkpoints.sign_missing()
        core.cancel_timer(TRANSFER)
        core.vote_again()
        core.restart_deadlines()

    def on_installed(self, event: Installed) -> None:
        """Resume consensus from the newly installed state, in its epoch."""
        core, certified = self.core, event.certified
        before, core.executed = core.executed, certified.sequence
        core.milestone(
            "state-transferred",
            core.view,
            certified.sequence,
            certified.state.digest,
            f"from {before}",
        )
        core.transferring = core.suspect = False
        core.pool.drop_stale()
        core.installed(certified.state)
        core.membership.jumped(certified)
        core.checkpoints.installed(certified)
        core.restart_deadlines()
        self._stop()
        self.backlog = Backlog(core, self.sources, self._newest, core.now_us - self._started_us)
        core.set_timer(TRANSFER, core.parameters.status_interval_us)
        self.due = True
        core.membership.replay_early()
        core.deliver_next()
        core.propose_soon()
        core.requests.forward_waiting()

    # -- serving others -------------------------------------------------------------------

    def on_fetch_state(self, message: FetchState) -> Reason:
        """Send the requested piece, or an empty one if it is unavailable; rate-limited."""
        core = self.core
        if core.store is None:
            return Reason.UNANSWERED
        if flaw := self._query_flaw(message):
            return flaw
        answered = Reason.ACCEPTED if message.signature else Reason.UNVERIFIED
        if message.path == LATER_EPOCHS:  # the peer asks for proof of the later validator sets
            epoch = core.configurations.at(message.sequence + 1).epoch
            core.membership.prove(message.sender, epoch)
            return answered
        if asks_for_blocks(message.path):
            return answered if self._supply(message) else Reason.UNANSWERED
        piece = core.store.piece(message.sequence, message.path) or b""
        core.catch_up.leases.renew(asker_of(message), message.sequence if piece else 0, core.now_us)
        answer = core.sign(State(*core.origin, message.sequence, message.path, piece))
        assert answer is not None
        core.send(message.sender, answer)
        return answered

    def _supply(self, message: FetchState) -> bool:
        """Serve and retain the blocks that a peer requests after its state transfer. Return False
        if the request names none."""
        core, height = self.core, message.path.removeprefix(BLOCK)
        if not 0 <= message.sequence <= core.executed:
            return False
        core.catch_up.leases.renew(asker_of(message), message.sequence, core.now_us)
        if message.path == TIP:
            core.catch_up.feed.answer(message, message.sequence, must_follow=True)
        elif height.isdecimal() and str(int(height)) == height:
            core.out.append(SupplyBlocks(message.sender, int(height), int(height)))
        else:
            return False
        return True

    def _query_flaw(self, message: FetchState) -> Reason | None:
        """Check that the requester may ask, has not just asked the same, and is within its
        quota."""
        core = self.core
        if len(message.path) > MAX_PATH:
            return Reason.MALFORMED
        if flaw := core.membership.asker_flaw(message):
            return flaw
        what = (0 if asks_for_blocks(message.path) else message.sequence, message.path)
        is_allowed = self._answers.allow(asker_of(message), what, core.now_us, ANSWERS_PER_INTERVAL)
        return None if is_allowed else Reason.RATE_LIMITED


_STATES: Final = msgspec.msgpack.Decoder(CheckpointState)


def _decode_state(data: bytes) -> CheckpointState | None:
    try:
        return _STATES.decode(data)
    except ValueError, OverflowError, RecursionError:
        return None
