"""Pure functions that validate ROUND-CHANGEs and justify proposals (QBFT rules 8 and 9).

A validator that gives up on a round (field ``view``) reports the block that it has prepared, if
any. A decided block was prepared by a quorum, so every quorum of such reports shows it. A proposal
after round 0 must therefore come with a quorum of reports, its *justification*, and must repeat the
block that was prepared in the highest round among them. A function named ``..._flaw`` returns the
first reason to refuse a message, or None.
"""

from collections.abc import Collection, Iterable
from functools import partial

from consensus.certificates import (
    FLAW_OF_CHANGES,
    Accepts,
    Authentic,
    VerifyOnce,
    final_flaw,
    signers_flaw,
)
from consensus.messages import Message
from consensus.outcomes import Reason
from consensus.qbft.messages import Prepare, Proposal, RoundChange
from consensus.types import Committee, Digest, Sequence, View


def quorum_flaw(messages: Collection[Message], committee: Committee) -> Reason | None:
    """Check that ``messages`` come from at least a quorum of members, one from each."""
    senders = [message.sender for message in messages]
    return signers_flaw(senders, committee, committee.quorum, is_exact=False)


def prepares_flaw(
    prepares: tuple[Prepare, ...],
    place: tuple[View, Sequence, Digest],
    committee: Committee,
    authentic: Authentic,
) -> Reason | None:
    """Check that a quorum of distinct members signed PREPAREs for the (round, height, digest)."""
    if flaw := quorum_flaw(prepares, committee):
        return flaw
    for vote in prepares:
        if (vote.view, vote.sequence, vote.digest) != place:
            return Reason.MISMATCHED_VOTE
        if not authentic(vote):
            return Reason.BADLY_SIGNED_VOTE
    return None


def round_change_flaw(
    message: RoundChange,
    committee: Committee,
    authentic: Authentic,
    accepts: Accepts,
    verify_once: VerifyOnce,
) -> Reason | None:
    """Check that a ROUND-CHANGE is authentic and proves any block that it claims as prepared."""
    if message.prepared_view is None:
        if message.prepared_digest or message.batch is not None or message.prepares:
            return Reason.NEEDLESS_JUSTIFICATION
        return None if authentic(message) else Reason.BAD_SIGNATURE
    if not 0 <= message.prepared_view < message.view:
        return Reason.WRONG_PREPARED_VIEW
    if message.batch is None:
        return Reason.MISSING_BLOCK
    if message.batch.digest != message.prepared_digest:
        return Reason.WRONG_DIGEST
    place = (message.prepared_view, message.sequence, message.prepared_digest)
    if not authentic(message):
        return Reason.BAD_SIGNATURE
    check = partial(prepares_flaw, message.prepares, place, committee, authentic)
    return final_flaw(accepts, "prepared", message.prepares, verify_once(message, committee, check))


def highest_prepared(changes: Iterable[RoundChange]) -> RoundChange | None:
    """The ROUND-CHANGE with the highest prepared round; None if nothing is prepared."""
    prepared = [change for change in changes if change.prepared_view is not None]
    return max(prepared, key=lambda change: change.prepared_view or 0, default=None)


def justification_flaw(
    proposal: Proposal, committee: Committee, authentic: Authentic
) -> Reason | None:
    """Check that the proposal's quorum of ROUND-CHANGEs allows its block: the one prepared in the
    highest round or, if none is prepared, a new one."""
    changes = proposal.changes
    if proposal.view == 0:
        return Reason.NEEDLESS_JUSTIFICATION if changes else _new_block_flaw(proposal)
    if not changes:
        return Reason.MISSING_JUSTIFICATION
    if flaw := quorum_flaw(changes, committee):
        return FLAW_OF_CHANGES[flaw]
    for change in changes:
        if flaw := _support_flaw(change, proposal):
            return flaw
        if not authentic(change):
            return Reason.BADLY_SIGNED_CHANGE
    if not _are_consistent(changes):
        return Reason.INVALID_CHANGE
    best = highest_prepared(changes)
    if best is None or best.prepared_view is None:
        return _new_block_flaw(proposal)
    if proposal.digest != best.prepared_digest:
        return Reason.NOT_HIGHEST_PREPARED
    place = (best.prepared_view, proposal.sequence, proposal.digest)
    return prepares_flaw(proposal.prepares, place, committee, authentic)


def _are_consistent(changes: Iterable[RoundChange]) -> bool:
    """Whether the ROUND-CHANGEs name one digest for each prepared round, and none without one."""
    digests: dict[View | None, Digest] = {None: b""}
    return all(
        digests.setdefault(change.prepared_view, change.prepared_digest) == change.prepared_digest
        for change in changes
    )


def _support_flaw(change: RoundChange, proposal: Proposal) -> Reason | None:
    """Check that ``change`` is for the proposal's round, and stripped of attachments."""
    if (change.view, change.sequence) != (proposal.view, proposal.sequence):
        return Reason.MISMATCHED_CHANGE
    if change.prepared_view is not None and not 0 <= change.prepared_view < change.view:
        return Reason.WRONG_PREPARED_VIEW
    return Reason.INVALID_CHANGE if change.batch is not None or change.prepares else None


def _new_block_flaw(proposal: Proposal) -> Reason | None:
    """Check that a new block comes without PREPAREs, and names the sender as its proposer."""
    if proposal.prepares:
        return Reason.NEEDLESS_JUSTIFICATION
    is_own = proposal.batch is not None and proposal.batch.proposer == proposal.sender
    return None if is_own else Reason.WRONG_PROPOSER
