"""State transfer: fetching a stable state instead of executing the blocks before it (rule 22).

If a replica lags by more than a window, no other one has the blocks that it lacks. W matching
CHECKPOINTs show that there is a later state, or Q of them (STATE-PROOF) that this state is
stable. It fetches the state in pieces from several members at once. The ``StateStore`` checks each
piece against the signed digest; a member that sent a wrong one isn't asked again. Once all pieces
and Q CHECKPOINTs are there, the validator installs the state in one step with reply table and
epoch. Meanwhile this replica votes on nothing.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

import msgspec

from consensus.checkpoint_state import CheckpointState
from consensus.common.answers import Answers
from consensus.common.core import Core
from consensus.common.membership import LATER_EPOCHS
from consensus.effects import Install, TimerKey
from consensus.events import Installed
from consensus.messages import CertifiedState, Checkpoint, FetchState, Message, State
from consensus.parameters import DEFAULT_LIMITS
from consensus.protocol import TransferStatus
from consensus.types import Digest, NodeId, Sequence

TRANSFER: Final[TimerKey] = ("transfer",)
PIECES_PER_SOURCE: Final = DEFAULT_LIMITS.pieces_per_source
MAX_PIECE_BYTES: Final = 1 << 20
"""Maximum size of a state piece; larger ones are rejected unread."""
MAX_PATH: Final = 128
"""Maximum length of a piece's path; requests for longer ones are ignored."""
ANSWERS_PER_INTERVAL: Final = 1024
"""Maximum pieces sent to one requester per half status interval."""
MANIFEST: Final = ""
"""The piece path that denotes the ``CheckpointState``."""


class Target(msgspec.Struct, frozen=True):
    """A state to fetch. ``state`` is the preimage of ``digest``, once known. ``proof`` is its
    quorum of CHECKPOINTs, empty until that many have arrived."""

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
        self._asked: dict[str, dict[NodeId, int]] = {}
        """For each missing piece, the members asked and when; the last request is outstanding."""
        self._refused: dict[NodeId, None] = {}
        """Members that sent an invalid piece."""
        self._without: dict[NodeId, None] = {}
        """Members that reported not having the target state."""
        self._silent: dict[NodeId, None] = {}
        """Members that owed a piece when a target was given up, and have sent none since."""
        self._fresh = False
        """Whether a valid piece arrived since the timer was armed."""
        self._turn = 0
        self._started_us = self._restarts = self._pieces = 0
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
        if not self.is_far(sequence):
            return
        found = Target(sequence, digest, proof, state)
        if self.target is None:
            self._aim(found)
        elif (sequence, digest) == (self.target.sequence, self.target.digest):
            self._learn(found)
        elif sequence > self.target.sequence:
            if self._later is None or sequence >= self._later.sequence:
                self._later = found
            self.due = True
        elif proof and not self.target.proof and self._later is None:
            self._later = found  # the target may never become stable

    def _aim(self, target: Target) -> None:
        """Start fetching, or change to another target; pieces that both have in common are kept."""
        core = self.core
        self._restarts += 1
        if self.target is None:
            self._started_us, self._restarts, self._pieces = core.now_us, 0, 0
            why = f"executed {core.executed}"
            core.milestone("state-transfer-started", core.view, target.sequence, target.digest, why)
            core.set_timer(TRANSFER, core.parameters.status_interval_us)
        self.target, self._later = target, None
        self._asked.clear()
        self._without.clear()
        self._fresh = True
        self.due = core.transferring = True
        if target.state is not None and core.store is not None:
            core.store.aim(target.state)

    def _learn(self, found: Target) -> None:
        """Merge a newly learnt proof or state summary into the current target."""
        assert self.target is not None
        known = self.target.state
        self.target = Target(
            found.sequence,
            found.digest,
            self.target.proof or found.proof,
            known or found.state,
        )
        if known is None and found.state is not None and self.core.store is not None:
            self._asked.pop(MANIFEST, None)
            self.core.store.aim(found.state)
        self.due = True

    # -- fetching -----------------------------------------------------------------------

    def proceed(self) -> None:
        """Request the missing pieces, or install the state once it is complete."""
        self.due = False
        core = self.core
        if self.target is None or core.halted:
            return
        if self.target.sequence <= core.executed and not core.suspect:
            self._stop()
            core.propose_soon()
            return
        if any(True for _ in self._missing()):
            self._ask_missing()
        elif self.target.proof and self.target.state is not None and not core.execution.running:
            certified = CertifiedState(self.target.state, self.target.proof)
            epochs = core.configurations.until(certified.sequence)
            core.out.append(Install(certified, epochs))

    def _ask_missing(self) -> None:
        """Ask for all missing pieces that weren't asked for yet. If no member has them, or W
        members lack them, change to a newer state."""
        self._ask([path for path in self._missing() if path not in self._asked])
        is_gone = len(self._without) >= self.core.configurations.newest.weak_quorum
        if (is_gone or not self._asked) and self._later is not None:
            self._aim(self._later)
            self.due = False
            self._ask(list(self._missing()))

    def _missing(self) -> Iterable[str]:
        assert self.target is not None
        assert self.core.store is not None
        return (MANIFEST,) if self.target.state is None else self.core.store.missing()

    def _ask(self, paths: Iterable[str]) -> None:
        core = self.core
        assert self.target is not None
        for path in paths:
            source = self._source(path)
            if source is None:
                continue  # all are busy: answers make room
            self._asked.setdefault(path, {})
            self._asked[path].pop(source, None)
            self._asked[path][source] = core.now_us
            message = core.sign(FetchState(*core.origin, self.target.sequence, path))
            assert message is not None
            core.send(source, message)

    def _source(self, path: str) -> NodeId | None:
        """Pick a member to ask for a state piece: one not busy, preferably not yet asked for it."""
        members = self.core.configurations.newest.others(self.core.id)
        load = dict.fromkeys(members, 0)
        for asked in self._asked.values():
            latest = next(reversed(asked), "")
            if latest in load:
                load[latest] += 1
        before = self._asked.get(path, {})
        able = [
            source
            for source in members
            if source not in self._refused
            and source not in self._without
            and load[source] < self.core.limits.pieces_per_source
        ]
        able = [source for source in able if source not in before] or able
        able = [source for source in able if source not in self._silent] or able
        if not able:
            return None
        self._turn += 1
        return able[self._turn % len(able)]

    def on_state(self, message: State) -> None:
        """Handle a STATE response: a piece, or notice that the member doesn't have it."""
        target = self.target
        asked = self._asked.get(message.path)
        if target is None or message.sequence != target.sequence or asked is None:
            return
        if message.sender not in asked:
            return
        if len(message.piece) <= MAX_PIECE_BYTES and self._take(message.path, message.piece):
            self._asked.pop(message.path, None)
            self._silent.pop(message.sender, None)
            self._fresh = True
            self._pieces += 1
        elif self._authentic(message):
            if message.piece:
                self._refuse(message)
            else:
                self._without[message.sender] = None
            self._ask_others(message.sender)
        self.due = True

    def _take(self, path: str, piece: bytes) -> bool:
        """Verify and store the target's piece at ``path``; return whether it was valid."""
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
        self._refused[message.sender] = None
        cause = f'{message.sender} sent a wrong piece "{message.path}"'
        self.core.milestone("state-piece-refused", self.core.view, message.sequence, cause=cause)

    def _ask_others(self, source: NodeId) -> None:
        """Reassign the piece requests outstanding at ``source`` to other members."""
        waiting = [path for path, asked in self._asked.items() if next(reversed(asked)) == source]
        for path in waiting:
            self._asked[path].pop(source)
            if not self._asked[path]:
                del self._asked[path]
        self._ask(waiting)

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
        """Ask another member for pieces that are late; change to a newer state if nothing
        arrives."""
        core = self.core
        if self.target is None:
            return
        core.set_timer(TRANSFER, core.parameters.status_interval_us)
        newest = core.configurations.newest
        left = [
            source
            for source in newest.others(core.id)
            if source not in self._refused and source not in self._without
        ]
        # With at most f possible sources left, all of them may be Byzantine and stalling.
        lone = len(left) < newest.weak_quorum
        if not left:
            self._refused.clear()  # no source is left: try all of them again
            self._without.clear()
        if self._later is not None and (lone or not self._fresh):
            self._silent |= {next(reversed(asked)): None for asked in self._asked.values()}
            self._aim(self._later)
        else:
            since = core.now_us - core.parameters.status_interval_us
            overdue = [
                path for path, asked in self._asked.items() if asked[next(reversed(asked))] <= since
            ]
            self._ask(overdue)
        self._fresh = False
        self.due = True

    # -- finishing ---------------------------------------------------------------------

    def _stop(self) -> None:
        """End the transfer and resume voting."""
        core = self.core
        self.target = self._later = None
        self._asked.clear()
        self._refused.clear()
        self._without.clear()
        self._silent.clear()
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
        core.deliver_next()
        core.propose_soon()
        core.requests.forward_waiting()

    # -- serving others -------------------------------------------------------------------

    def on_fetch_state(self, message: FetchState) -> None:
        """Send the requested piece, or an empty one if it is unavailable; rate-limited."""
        core = self.core
        if core.store is None or len(message.path) > MAX_PATH or not self._may_answer(message):
            return
        if message.path == LATER_EPOCHS:
            epoch = core.configurations.at(message.sequence + 1).epoch
            core.membership.prove(message.sender, epoch)
            return
        piece = core.store.piece(message.sequence, message.path) or b""
        answer = core.sign(State(*core.origin, message.sequence, message.path, piece))
        assert answer is not None
        core.send(message.sender, answer)

    def _may_answer(self, message: FetchState) -> bool:
        core = self.core
        asker = message.sender if message.signature else f"{message.sender} (unsigned)"
        what = (message.sequence, message.path)
        return core.membership.may_ask(message) and self._answers.allow(
            asker, what, core.now_us, ANSWERS_PER_INTERVAL
        )


_STATES: Final = msgspec.msgpack.Decoder(CheckpointState)


def _decode_state(data: bytes) -> CheckpointState | None:
    try:
        return _STATES.decode(data)
    except (ValueError, OverflowError, RecursionError):
        return None
