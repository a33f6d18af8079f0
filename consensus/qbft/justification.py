"""Pure functions that validate ROUND-CHANGEs and justify proposals (QBFT rules 8 and 9).

A validator that gives up on a round (field ``view``) reports the block that it has prepared, if
any. A decided block was prepared by a quorum, so every quorum of such reports shows it. A proposal
after round 0 must therefore come with a quorum of reports, its *justification*, and must repeat the
block that was prepared in the highest round among them.
"""

from collections.abc import Collection, Iterable
from functools import partial

from consensus.certificates import Accepts, Authentic, VerifyOnce, mask_of
from consensus.messages import Message
from consensus.qbft.messages import Prepare, Proposal, RoundChange
from consensus.types import Committee, Digest, Sequence, View


def are_a_quorum(messages: Collection[Message], committee: Committee) -> bool:
    """Whether ``messages`` come from at least a quorum of members, one from each."""
    signers = mask_of(committee, (message.sender for message in messages)).bit_count()
    return committee.quorum <= signers == len(messages)


def prepares_are_valid(
    prepares: tuple[Prepare, ...],
    place: tuple[View, Sequence, Digest],
    committee: Committee,
    authentic: Authentic,
) -> bool:
    """Whether a quorum of distinct members signed PREPAREs for the (round, height, digest)."""
    if not are_a_quorum(prepares, committee):
        return False
    return all(
        (vote.view, vote.sequence, vote.digest) == place and authentic(vote) for vote in prepares
    )


def round_change_is_valid(
    message: RoundChange,
    committee: Committee,
    authentic: Authentic,
    accepts: Accepts,
    verify_once: VerifyOnce,
) -> bool:
    """Whether a ROUND-CHANGE is authentic and proves any block that it claims as prepared."""
    if message.prepared_view is None:
        if message.prepared_digest or message.batch is not None or message.prepares:
            return False
        return authentic(message)
    if not 0 <= message.prepared_view < message.view:
        return False
    if message.batch is None or message.batch.digest != message.prepared_digest:
        return False
    place = (message.prepared_view, message.sequence, message.prepared_digest)
    if not authentic(message):
        return False
    check = partial(prepares_are_valid, message.prepares, place, committee, authentic)
    return accepts("prepared", message.prepares, verify_once(message, committee, check))


def highest_prepared(changes: Iterable[RoundChange]) -> RoundChange | None:
    """The ROUND-CHANGE with the highest prepared round; None if nothing is prepared."""
    prepared = [change for change in changes if change.prepared_view is not None]
    return max(prepared, key=lambda change: change.prepared_view or 0, default=None)


def is_justified(proposal: Proposal, committee: Committee, authentic: Authentic) -> bool:
    """Whether the proposal's quorum of ROUND-CHANGEs allows its block: the one prepared in the
    highest round or, if none is prepared, a new one."""
    changes = proposal.changes
    if proposal.view == 0:
        return not changes and not proposal.prepares and _is_new_block(proposal)
    if not are_a_quorum(changes, committee):
        return False
    if not all(_supports_proposal(change, proposal) and authentic(change) for change in changes):
        return False
    if not _are_consistent(changes):
        return False
    best = highest_prepared(changes)
    if best is None or best.prepared_view is None:
        return not proposal.prepares and _is_new_block(proposal)
    if proposal.digest != best.prepared_digest:
        return False
    place = (best.prepared_view, proposal.sequence, proposal.digest)
    return prepares_are_valid(proposal.prepares, place, committee, authentic)


def _are_consistent(changes: Iterable[RoundChange]) -> bool:
    """Whether the ROUND-CHANGEs name one digest for each prepared round, and none without one."""
    digests: dict[View | None, Digest] = {None: b""}
    return all(
        digests.setdefault(change.prepared_view, change.prepared_digest) == change.prepared_digest
        for change in changes
    )


def _supports_proposal(change: RoundChange, proposal: Proposal) -> bool:
    """Whether ``change`` is a ROUND-CHANGE for the proposal's round, stripped of attachments."""
    if change.batch is not None or change.prepares:
        return False
    if change.prepared_view is not None and not 0 <= change.prepared_view < change.view:
        return False
    return (change.view, change.sequence) == (proposal.view, proposal.sequence)


def _is_new_block(proposal: Proposal) -> bool:
    """Whether the block names the sender as its proposer, as every new block must."""
    return proposal.batch is not None and proposal.batch.proposer == proposal.sender
