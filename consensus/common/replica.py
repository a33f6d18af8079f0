"""Base class of replicas: dispatches each event to a component and returns the effects.

A replica does no I/O. Its validator calls ``handle`` with an event (a message, a timer, an executed
block), and carries out the returned effects. ``core`` holds the state and all the components.

PBFT and QBFT build on this class. Users who write a variant of a protocol override its hooks, the
methods from ``before_signing`` to ``restores_record``, and ``before_handling``. Raft's replica has
that one and the first three. Rule numbers are those of ``consensus/pbft/README.md``.
"""

from abc import abstractmethod
from collections.abc import Callable, Iterable, Mapping
from typing import Any, ClassVar, Final

from consensus.common.back_off import IDLE_INTERVALS
from consensus.common.catch_up import STATUS
from consensus.common.checkpoints import Checkpoints
from consensus.common.core import Core
from consensus.common.discards import departures
from consensus.common.execution import Execution
from consensus.common.membership import Membership
from consensus.common.reception import Reception
from consensus.common.requests import FORWARD
from consensus.common.self_checks.containers import Bound, LedgerFacts, bounds
from consensus.common.state_transfer import TRANSFER, StateTransfer
from consensus.effects import Effect, TimerKey, timer_name
from consensus.errors import ConfigurationError
from consensus.events import Boot, Event, Executed, Installed, LeaveView, Receive, TimerFired
from consensus.hooks import Epoch, EpochPath, ProposalFlaw, RecordKind
from consensus.idle import Idle, Skip
from consensus.messages import (
    CertifiedBatch,
    CertifiedState,
    Checkpoint,
    FetchState,
    Message,
    Proposal,
    Request,
    State,
    StateProof,
    Status,
    Vote,
)
from consensus.outcomes import REFUSALS, OutcomeObserver, Reason
from consensus.protocol import Parameters, TransferStatus
from consensus.types import Committee, NodeId, Sequence, View


def check_parameters(parameters: Parameters) -> None:
    """Raise ``ConfigurationError`` for parameters with which no protocol can work."""
    if parameters.checkpoint_interval < 1:
        raise ConfigurationError("checkpoint_interval must be at least 1")
    # With a smaller window, proposals could stall while each checkpoint collects its votes.
    if parameters.window < 2 * parameters.checkpoint_interval:
        raise ConfigurationError(
            f"window ({parameters.window}) must be at least twice checkpoint_interval "
            f"({parameters.checkpoint_interval})"
        )


SHARED_TIMERS: Final = (FORWARD[0], STATUS[0], TRANSFER[0])
"""The names of the timers that PBFT and QBFT share. A replica's ``TIMER_NAMES`` adds its own, so
that the test kit can refuse any other."""


class Replica(Reception):
    """The protocol-independent part of a ``ConsensusProtocol``."""

    VIEW_TIMERS: ClassVar[tuple[TimerKey, ...]]
    """The timers that can end a view."""
    core: Core

    def __init__(
        self,
        core: Core,
        messages: dict[type[Message], Callable[[Any], Reason]],
        timers: dict[str, Callable[[], None]],
    ) -> None:
        """Add the shared components to ``core``. ``messages`` and ``timers`` are the protocol's
        handlers, by message type and by the first item of the timer key."""
        super().__init__()
        check_parameters(core.parameters)
        core.checkpoints = Checkpoints(core)
        core.execution = Execution(core)
        core.membership = Membership(core)
        core.transfer = StateTransfer(core)
        core.route = self._route
        core.resume = self._resume
        core.before_signing = self.before_signing
        core.counts_vote = self.counts_vote
        core.accepts_certificate = self.accepts_certificate
        core.accepts_proposal = self._ask_accepts_proposal
        core.before_entering_epoch = self.before_entering_epoch
        core.restores_record = self.restores_record
        self._messages: Final[dict[type[Message], Callable[[Any], Reason]]] = {
            Checkpoint: core.checkpoints.on_checkpoint,
            Status: core.catch_up.on_status,
            CertifiedBatch: core.catch_up.on_certified_batch,
            StateProof: core.membership.on_state_proof,
            FetchState: core.transfer.on_fetch_state,
            State: core.transfer.on_state,
            **messages,
        }
        self._timers: Final[dict[str, Callable[[], None]]] = {
            FORWARD[0]: core.requests.timer_fired,
            STATUS[0]: core.catch_up.status_timer_fired,
            TRANSFER[0]: core.transfer.timer_fired,
            **timers,
        }

    @abstractmethod
    def boot(self, event: Boot) -> None:
        """Rebuild the replica from its disk."""

    @abstractmethod
    def on_executed(self, event: Executed) -> None:
        """Continue after the validator has executed the delivered block."""

    def before_signing(self, message: Message) -> Message:
        """Gets each message that the replica signs. Return it, or a changed copy to sign and use.

        The replica still refuses to sign two messages that conflict (rule 24).
        """
        return message

    def before_replying(self, message: Message) -> Message:
        """Gets each reply to a client, also a repeated one, with its ``view``, ``client``,
        ``number`` and ``result``. Return it, or a changed copy."""
        return message

    def counts_vote(self, vote: Message) -> bool:
        """Whether a peer's PREPARE, COMMIT or CHECKPOINT counts. The hook also gets the votes of
        non-members and of another ``epoch``, which don't count by default. A sender counts once in
        any case. Raft's hook gets each ``vote-reply`` and ``append-reply``, of any term (``view``).

        To check a signature yourself, keep ``environment.verifier`` in ``__init__``, and call
        ``verifier.verify(committee.public_key(vote.sender), vote.signing_bytes, vote.signature)``.
        """
        return self.core.authentic(vote)

    def accepts_certificate(self, kind: str, votes: tuple[Message, ...], is_valid: bool) -> bool:
        """Whether the ``votes`` that a peer shows prove what it claims; ``is_valid`` is the shipped
        verdict.

        For the ``kind`` ``prepared``, the votes are the PREPAREs for one block in a view or round
        change, without the proposal; PBFT's leader sends no PREPARE. For ``committed``, they are
        the COMMITs that come with a block when the replica catches up, without that block. For
        ``checkpoint``, they are the CHECKPOINTs that prove a stable state. For ``new-view``, they
        are the view or round changes behind a new leader's proposals.
        """
        del kind, votes
        return is_valid

    def accepts_proposal(self, proposal: Proposal, flaw: ProposalFlaw | None) -> bool:
        """Whether to vote for a peer's proposal, whose block is its ``batch``. The hook is asked
        about each ``flaw`` until it refuses, and at last with None, which alone passes by default.

        The flaws are ``not-the-leader``, ``second-proposal`` (for one slot and view; it replaces
        the first), ``wrong-digest``, ``too-many-requests``, ``bad-signature``, ``ahead-of-clock``,
        ``too-soon`` (after its parent, under QBFT's ``max_clock_lead``) and ``forged-request``. The
        proposals in a NEW-VIEW don't come here.
        """
        del proposal
        return flaw is None

    def before_entering_epoch(self, old: Epoch, new: Epoch, path: EpochPath) -> Epoch:
        """Gets each change of validators, keys or settings. Return ``new``, or a changed copy to
        use. Each has a ``number``, ``members``, ``quorum``, ``view`` and ``settings``, which has
        what ``configure`` has changed.

        The ``path`` is ``checkpoint``, ``state-transfer`` or ``boot``; a boot starts from the first
        epoch. Fetched blocks and states are still verified against the true validators.
        """
        del old, path
        return new

    def restores_record(self, kind: RecordKind, record: object) -> bool:
        """Whether a booting replica remembers a ``record`` on its disk, oldest first. The ``kind``
        is ``vote`` (a proposal that it made or accepted), ``lock`` (a prepared block), ``view``
        (a change of view or round), ``checkpoint`` (one that it signed) or ``halt``."""
        del kind, record
        return True

    def leave_view(self, view: View) -> None:
        """Start a change to ``view``; needed only with ``Declaration.leaves_on_request``."""
        raise NotImplementedError

    def timer_names(self, key: TimerKey) -> dict[str, int]:
        """Name a running timer for tests and faults (``FullProtocol.timer_names``)."""
        return {timer_name(key): 0}

    def _expire_early(self, key: TimerKey) -> None:
        """Handle a timer that a fault has cut short. A protocol overrides this for the timers whose
        handlers would look at the clock, and only wait again."""
        self._timers[key[0]]()

    @abstractmethod
    def reason_to_leave(self, timer: TimerFired, waiting: Mapping[NodeId, int]) -> str:
        """For the simulator: describe why one of ``VIEW_TIMERS`` must end the view now, or return
        "". ``waiting`` has each client's oldest request that the ledger can still execute."""

    @abstractmethod
    def held(self) -> dict[str, int]:
        """Peak size of each buffer for early messages, by name (rule 32)."""

    @abstractmethod
    def waits_for(self) -> str:
        """Describe what this replica needs to make progress, for stall reports."""

    def containers(self, ledger: LedgerFacts) -> Iterable[Bound]:
        """The limits that each pool, cache and index of the replica must respect (rule 32)."""
        return bounds(self.core, ledger)

    def inside(self, most: int) -> Iterable[tuple[str, str]]:
        """Describe the internal state in about ``most`` (label, text) rows; none by default."""
        del most
        return ()

    def idle(self, now_us: int) -> Idle | None:
        """Describe the replica's periodic activity, so that the simulator can skip idle time."""
        core = self.core
        status_us = core.catch_up.period_us(core.elapsed.peek(now_us))
        if status_us is None or core.transferring or core.transfer.backlog is not None:
            return None
        # An idle replica broadcasts STATUS every IDLE_INTERVALS intervals. Members take turns to
        # answer a lagging peer, so the period is lengthened until each of the n has had its turn.
        period_us = IDLE_INTERVALS * core.parameters.status_interval_us
        period_us *= -(-core.committee.n // IDLE_INTERVALS)
        timers = {STATUS: status_us}
        # Waiting requests are forwarded periodically. That timer may be skipped while its period is
        # short. Once the time-out has doubled beyond ``period_us``, it is simulated normally.
        if len(core.pool) and 0 < core.request_timeout_us // 2 <= period_us:
            timers[FORWARD] = core.request_timeout_us // 2
        return Idle(
            state=(self.status(), dict(core.pool.oldest()), len(core.pool), core.catch_up.state()),
            timers=timers,
            period_us=period_us,
            short_period_us=core.catch_up.short_period_us(),
        )

    def skip(self, skip: Skip) -> None:
        """Update the replica's time stamps after the simulator has skipped idle time."""
        self.core.catch_up.skip(skip)
        self.core.requests.skip(skip.moved_us.get(FORWARD, 0))

    @property
    def ignores_repeats(self) -> bool:
        """Whether nothing is sent when a client retransmits a request that is in the pool."""
        return not self.core.requests.passes_on

    def status(self) -> tuple[View, bool, Sequence, Sequence]:
        """Return (view, whether it is active, last executed sequence, stable checkpoint)."""
        core = self.core
        return core.view, core.active, core.executed, core.stable

    @property
    def view(self) -> View:
        return self.core.view

    @property
    def active(self) -> bool:
        return self.core.active

    @property
    def executed(self) -> Sequence:
        return self.core.executed

    @property
    def stable(self) -> Sequence:
        """The sequence of the latest stable checkpoint (PBFT's low watermark h)."""
        return self.core.stable

    @property
    def committee(self) -> Committee:
        return self.core.committee

    def states_since(self, epoch: int) -> tuple[CertifiedState, ...]:
        return self.core.membership.states_since(epoch)

    @property
    def changing(self) -> bool:
        """Whether a change of the validator set is under way."""
        return self.core.boundary is not None

    @property
    def fetching(self) -> bool:
        return self.core.transferring

    @property
    def transfer(self) -> TransferStatus | None:
        return self.core.transfer.status()

    @property
    def request_timeout_us(self) -> int:
        return self.core.request_timeout_us

    @property
    def halted(self) -> str:
        """The reason why the replica has stopped voting; empty if it hasn't."""
        return self.core.halted or self.core.muted

    def report_outcomes_to(self, observer: OutcomeObserver) -> None:
        self.core.observer = observer

    def departures(self, kept: Iterable[Message]) -> Iterable[tuple[Message, Reason]]:
        return departures(self.core, kept)

    def handle(self, event: Event) -> list[Effect]:
        core = self.core
        arrived = message = event.message if type(event) is Receive else None
        if arrived is not None and self.screens_messages and not core.halted:
            message = self._screened(arrived)
            if message is None:
                self._conclude(arrived, arrived, Reason.DROPPED_BY_HOOK)
                return []
            event = Receive(event.now_us, message)
        core.begin(event.now_us)
        was_halted = core.halted
        if arrived is not None and message is not None:
            reason = Reason.HALTED if was_halted else self._receive(message)
            if core.observer is not None or reason in REFUSALS:
                self._conclude(arrived, message, reason)
        elif not was_halted:
            self._handle_local(event)
        if not was_halted:
            if core.transfer.due:
                core.transfer.proceed()
            if core.catch_up.back_off.active:
                core.catch_up.review_back_off(message)
        effects = core.finish()
        if core.transcript is not None:
            core.transcript += event, *effects
        return effects

    def _handle_local(self, event: Event) -> None:
        """Handle an event that is no message."""
        if type(event) is TimerFired:
            key = event.key
            if key[0] not in self._timers:
                raise ConfigurationError(
                    f"the shipped replica has no timer {key!r}: in your handle, answer a "
                    f"TimerFired with event.key == {key!r}, and don't pass it to super()"
                )
            if event.forced:
                self._expire_early(key)
            else:
                self._timers[key[0]]()
        elif type(event) is Executed:
            self.on_executed(event)
        elif type(event) is Boot:
            self.boot(event)
        elif type(event) is Installed:
            self.core.transfer.on_installed(event)
        elif type(event) is LeaveView:
            self.leave_view(event.view)

    def _receive(self, message: Message) -> Reason:
        """Route a message after the cheap checks: type, chain, sender, epoch and membership."""
        core = self.core
        if type(message) is Request:
            return core.requests.on_request(message)
        if message.chain != core.chain:
            return Reason.WRONG_CHAIN
        if message.sender == core.id:
            return Reason.OWN_MESSAGE
        if message.epoch == core.committee.epoch and message.sender in core.committee.positions:
            return self._route(message)
        if isinstance(message, Vote | Checkpoint) and core.counts_vote(message):
            return self._route(message)  # a user's hook accepts a non-member or another epoch
        return core.membership.other_epoch(message)

    def _route(self, message: Message) -> Reason:
        handler = self._messages.get(type(message))
        return Reason.MALFORMED if handler is None else handler(message)

    def _conclude(self, arrived: Message, handled: Message, reason: Reason) -> None:
        """Report the outcome of a message that has just arrived."""
        if self.core.observer is not None:
            self.core.observer.on_received(arrived, handled, reason)
        if reason in REFUSALS:
            self.core.refuse(handled, reason)

    def _resume(self, kept: Message, handler: Callable[[Any], Reason]) -> None:
        message = self._screened(kept) if self.screens_messages else kept
        if message is None:
            self.core.resolved(kept, kept, Reason.DROPPED_BY_HOOK)
        else:
            self.core.resolved(kept, message, handler(message))

    def _ask_accepts_proposal(self, proposal: Proposal, flaw: ProposalFlaw | None) -> bool:
        """Call the hook ``accepts_proposal``, which may rely on the batch."""
        return proposal.batch is not None and self.accepts_proposal(proposal, flaw)
