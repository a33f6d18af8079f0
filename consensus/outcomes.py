"""The outcome of a received message, and the reason for it.

Each handler of a message returns the ``Reason`` of the branch that it took, so the type checker
finds a path that gives none. A handler stops at the first flaw, and checks signatures as late as it
can, so a message may have further flaws. Reasons are only observed, and steer nothing.

A *view* is also QBFT's round and Raft's term, and a *height* is a block's sequence number. A
*change* is a VIEW-CHANGE or ROUND-CHANGE. A *certificate* is a quorum of votes inside a message.
"""

from enum import StrEnum
from typing import Final, Protocol, Self

from consensus.messages import Message


class _CheckedName(StrEnum):
    """Names that raise ``ValueError`` if they are compared with a text that is none of them.
    Otherwise a test that asserts ``reason != "bad-signatrue"`` could never fail."""

    def __eq__(self, other: object) -> bool:
        names = type(self)
        if isinstance(other, str) and str(other) not in names:
            kind = names.__name__.lower()
            raise ValueError(f'"{other}" is no {kind}; the {kind}s are {", ".join(sorted(names))}')
        return str.__eq__(self, other)

    def __ne__(self, other: object) -> bool:
        is_equal = self == other
        return not is_equal

    __hash__ = str.__hash__


class Outcome(_CheckedName):
    """The treatment that a validator gave a message."""

    ACCEPTED = "accepted"
    KEPT = "kept"
    DISCARDED = "discarded"
    IGNORED = "ignored"
    REFUSED = "refused"
    UNKNOWN = "unknown"


class Reason(_CheckedName):
    """The reason for a message's ``outcome``."""

    outcome: Outcome

    def __new__(cls, value: str, outcome: Outcome) -> Self:
        member = str.__new__(cls, value)
        member._value_ = value
        member.outcome = outcome
        return member

    ACCEPTED = "accepted", Outcome.ACCEPTED
    """The receiver counted, stored or answered it."""
    UNVERIFIED = "unverified", Outcome.ACCEPTED
    """It was used without a check of its own signature: its content proves itself, it asks for
    public data, or it was only passed on."""

    FUTURE_VIEW = "future-view", Outcome.KEPT
    """Its view has not begun."""
    FUTURE_HEIGHT = "future-height", Outcome.KEPT
    """Its height is not open yet. Each sender's highest CHECKPOINT is kept, however far ahead."""
    FUTURE_EPOCH = "future-epoch", Outcome.KEPT
    """It is of the next epoch."""
    AHEAD_OF_CLOCK = "ahead-of-clock", Outcome.KEPT
    """Its block's time has not come."""
    AWAITS_PROPOSAL = "awaits-proposal", Outcome.KEPT
    """A vote came before an accepted proposal."""
    AWAITS_DATA = "awaits-data", Outcome.KEPT
    """A NEW-VIEW names changes, blocks or a checkpoint that the receiver lacks."""

    HEIGHT_PASSED = "height-passed", Outcome.DISCARDED
    """Its height became old."""
    VIEW_PASSED = "view-passed", Outcome.DISCARDED
    """Its view ended."""
    EPOCH_PASSED = "epoch-passed", Outcome.DISCARDED
    """Its epoch ended."""
    EVICTED = "evicted", Outcome.DISCARDED
    """It was removed sooner, as a CHECKPOINT is for its sender's higher one."""
    RECEIVER_STOPPED = "receiver-stopped", Outcome.DISCARDED
    """The receiver crashed or restarted."""

    DUPLICATE = "duplicate", Outcome.IGNORED
    """The receiver has it already."""
    OLD_VIEW = "old-view", Outcome.IGNORED
    """Its view is over, or it would begin a view that has begun."""
    OLD_HEIGHT = "old-height", Outcome.IGNORED
    """Its height is decided (QBFT), or a stable checkpoint covers it (PBFT)."""
    OLD_EPOCH = "old-epoch", Outcome.IGNORED
    """Its epoch is over."""
    ALREADY_EXECUTED = "already-executed", Outcome.IGNORED
    """A request's number is used. Its client may get the reply again."""
    SUPERSEDED = "superseded", Outcome.IGNORED
    """The receiver has a later one."""
    OWN_MESSAGE = "own-message", Outcome.IGNORED
    """It names the receiver as its sender."""
    NOT_AWAITED = "not-awaited", Outcome.IGNORED
    """It answers no open question."""
    UNANSWERED = "unanswered", Outcome.IGNORED
    """The receiver has no answer to this query, or none for this sender."""
    VOTE_DENIED = "vote-denied", Outcome.IGNORED
    """Raft: a reply grants no vote."""
    HALTED = "halted", Outcome.IGNORED
    """The receiver has halted."""
    DROPPED_BY_HOOK = "dropped-by-hook", Outcome.IGNORED
    """``before_handling`` returned None."""

    WRONG_CHAIN = "wrong-chain", Outcome.REFUSED
    """It names another chain."""
    NOT_A_MEMBER = "not-a-member", Outcome.REFUSED
    """Its sender is no validator."""
    BAD_SIGNATURE = "bad-signature", Outcome.REFUSED
    """Its signature is missing or invalid."""
    MALFORMED = "malformed", Outcome.REFUSED
    """Its type, a number, a size or an attachment is not allowed."""
    OUTSIDE_WINDOW = "outside-window", Outcome.REFUSED
    """It is over one epoch ahead, over ``consensus.limits.heights_ahead`` (4) past QBFT's open
    height, or over twice ``consensus.window`` past PBFT's stable checkpoint. A ``certified-batch``
    has its own limit, and a CHECKPOINT has none."""
    BUFFER_FULL = "buffer-full", Outcome.REFUSED
    """Its sender has too many early messages."""
    RATE_LIMITED = "rate-limited", Outcome.REFUSED
    """Its sender asks too often."""
    CONFLICTING = "conflicting", Outcome.REFUSED
    """The receiver has another vote, change or NEW-VIEW of this sender in its place."""
    CONTRADICTS_DECISION = "contradicts-decision", Outcome.REFUSED
    """Another block is decided at its height."""
    FORGED_REQUEST = "forged-request", Outcome.REFUSED
    """A request, alone or in a block, is not authentic."""
    NOT_ADMITTED = "not-admitted", Outcome.REFUSED
    """A request's client, key or number is unusable, or the pool is full."""

    NOT_THE_LEADER = "not-the-leader", Outcome.REFUSED
    """A proposal or NEW-VIEW is not from its view's leader."""
    SECOND_PROPOSAL = "second-proposal", Outcome.REFUSED
    """The receiver has another proposal for this height and view."""
    MISSING_BLOCK = "missing-block", Outcome.REFUSED
    """It lacks its block."""
    WRONG_DIGEST = "wrong-digest", Outcome.REFUSED
    """Its block or piece of state doesn't have the stated digest."""
    TOO_MANY_REQUESTS = "too-many-requests", Outcome.REFUSED
    """Its block exceeds ``block_max_txs``."""
    TOO_SOON = "too-soon", Outcome.REFUSED
    """Under ``max_clock_lead``, its block follows the parent too soon."""
    TOO_FAR_AHEAD = "too-far-ahead", Outcome.REFUSED
    """Its block's time exceeds ``max_clock_lead``."""
    WRONG_PROPOSER = "wrong-proposer", Outcome.REFUSED
    """A new QBFT block doesn't name the sender as its proposer."""
    PREPARE_FROM_LEADER = "prepare-from-leader", Outcome.REFUSED
    """PBFT's leader signed a PREPARE, alone or in a certificate."""
    OTHER_DIGEST = "other-digest", Outcome.REFUSED
    """A vote is not for the accepted proposal. It still uses up its sender's vote."""

    MISSING_JUSTIFICATION = "missing-justification", Outcome.REFUSED
    """A later round's proposal, or a NEW-VIEW, has no changes."""
    NEEDLESS_JUSTIFICATION = "needless-justification", Outcome.REFUSED
    """It has changes in round 0, or a proof although nothing is prepared."""
    TOO_FEW_CHANGES = "too-few-changes", Outcome.REFUSED
    """Its changes are fewer than a quorum."""
    TOO_MANY_CHANGES = "too-many-changes", Outcome.REFUSED
    """A NEW-VIEW names more than a quorum."""
    DUPLICATE_CHANGE = "duplicate-change", Outcome.REFUSED
    """Two of its changes have one sender."""
    NON_MEMBER_CHANGE = "non-member-change", Outcome.REFUSED
    """One of its changes is not from a validator."""
    MISMATCHED_CHANGE = "mismatched-change", Outcome.REFUSED
    """One of its changes is for another view or height."""
    BADLY_SIGNED_CHANGE = "badly-signed-change", Outcome.REFUSED
    """One of its changes is not signed for this chain and epoch."""
    INVALID_CHANGE = "invalid-change", Outcome.REFUSED
    """One of its changes is invalid in another way, or contradicts another."""
    NOT_HIGHEST_PREPARED = "not-highest-prepared", Outcome.REFUSED
    """It doesn't propose the block that its changes show as prepared in the highest view."""
    WRONG_PREPARED_VIEW = "wrong-prepared-view", Outcome.REFUSED
    """A change's block was not prepared in an earlier view."""
    INVALID_INNER_PROPOSAL = "invalid-inner-proposal", Outcome.REFUSED
    """A proposal in a certificate or NEW-VIEW has a wrong sender, view or signature."""

    TOO_FEW_VOTES = "too-few-votes", Outcome.REFUSED
    """A certificate has less than a quorum."""
    TOO_MANY_VOTES = "too-many-votes", Outcome.REFUSED
    """A certificate that must have exactly a quorum has more."""
    DUPLICATE_VOTE = "duplicate-vote", Outcome.REFUSED
    """A certificate has two votes of one sender."""
    NON_MEMBER_VOTE = "non-member-vote", Outcome.REFUSED
    """A certificate has a vote that is not from a validator."""
    MISMATCHED_VOTE = "mismatched-vote", Outcome.REFUSED
    """A certificate has a vote for another view, height or digest."""
    BADLY_SIGNED_VOTE = "badly-signed-vote", Outcome.REFUSED
    """A certificate has a vote that is not signed for this chain and epoch."""

    UNCOUNTED_VOTE = "uncounted-vote", Outcome.REFUSED
    """A variant's ``counts_vote`` returned False."""
    UNACCEPTED_PROPOSAL = "unaccepted-proposal", Outcome.REFUSED
    """A variant's ``accepts_proposal`` refused a flawless proposal."""
    UNACCEPTED_CERTIFICATE = "unaccepted-certificate", Outcome.REFUSED
    """A variant's ``accepts_certificate`` refused a valid proof."""

    LEADER_ALIVE = "leader-alive", Outcome.REFUSED
    """Raft: a candidate asks during the leader's lease."""
    ALREADY_VOTED = "already-voted", Outcome.REFUSED
    """Raft: another candidate has this term's vote."""
    LOG_BEHIND = "log-behind", Outcome.REFUSED
    """Raft: the candidate's log is older than the receiver's."""
    LOG_MISMATCH = "log-mismatch", Outcome.REFUSED
    """Raft: the entries don't connect to the receiver's log."""

    NOT_HANDLED = "not-handled", Outcome.UNKNOWN
    """It is under way, queued or lost."""
    UNREPORTED = "unreported", Outcome.UNKNOWN
    """A client, a light observer, an attacker or your own code handled it."""


REFUSALS: Final = frozenset(reason for reason in Reason if reason.outcome is Outcome.REFUSED)
_ORDER: Final = list(Reason)
PROOF_FLAWS: Final = tuple(
    _ORDER[_ORDER.index(Reason.MISSING_JUSTIFICATION) : _ORDER.index(Reason.BADLY_SIGNED_VOTE) + 1]
)
"""The flaws of justifications and certificates, which are declared in one run above."""


class OutcomeObserver(Protocol):
    """A host's listener for outcomes. A reason is None if a user's code gave none."""

    def on_received(self, message: Message, handled: Message, reason: Reason | None) -> None:
        """A message has arrived. ``handled`` is that message, or a hook's copy of it."""

    def on_unwrapped(self, message: Message, inner: Message) -> None:
        """The outcome of ``message`` will be that of the ``inner`` one, which it carries."""

    def on_resumed(self, message: Message, handled: Message, reason: Reason | None) -> None:
        """The replica has returned to a message that it had kept."""
