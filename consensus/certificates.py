"""Validates certificates, and encodes sets of voters as bit masks (rules 2, 4, 5, 13).

A *certificate* is a quorum (Q) of matching signed votes, which proves a step of the protocol to any
reader. Distinct signers are counted, never messages: otherwise one Byzantine member could make a
quorum by repeating itself. All functions are pure, so observers and evidence checks can use them
too. The rule numbers refer to consensus/pbft/README.md.

A function named ``..._flaw`` returns the first reason to refuse a proof, or None if it is valid.
"""

from collections.abc import Callable, Collection, Iterable
from typing import Any, Final

from consensus.messages import (
    Certificate,
    CertifiedState,
    Checkpoint,
    Message,
    Prepare,
    PreparedCertificate,
    Vote,
)
from consensus.outcomes import Reason
from consensus.types import Committee, Digest, Sequence

Authentic = Callable[[Message], bool]
"""Whether a message carries its sender's valid signature under the committee's keys."""
Accepts = Callable[[str, tuple[Message, ...], bool], bool]
"""A replica's hook ``accepts_certificate``: (kind, votes, default verdict) -> final verdict."""
VerifyOnce = Callable[[Any, Committee, Callable[[], Reason | None]], Reason | None]
"""A replica's ``verify_once``: (proof, its committee, the check) -> the flaw that it finds."""

FLAW_OF_CHANGES: Final = {
    Reason.TOO_FEW_VOTES: Reason.TOO_FEW_CHANGES,
    Reason.TOO_MANY_VOTES: Reason.TOO_MANY_CHANGES,
    Reason.DUPLICATE_VOTE: Reason.DUPLICATE_CHANGE,
    Reason.NON_MEMBER_VOTE: Reason.NON_MEMBER_CHANGE,
}
"""The name of each result of ``signers_flaw`` if the signed messages are view or round changes."""


def final_flaw(
    accepts: Accepts, kind: str, votes: tuple[Message, ...], flaw: Reason | None
) -> Reason | None:
    """A certificate's flaw after the hook ``accepts_certificate`` has had the last word."""
    if accepts(kind, votes, flaw is None):
        return None
    return flaw or Reason.UNACCEPTED_CERTIFICATE


def signed_by_member(
    chain: bytes, committee: Committee, verify: Callable[..., bool], message: Message
) -> bool:
    """Whether ``message`` is of this chain and epoch, and signed by the member that it names."""
    if message.chain != chain or message.epoch != committee.epoch:
        return False
    if message.sender not in committee:
        return False
    key = committee.public_key(message.sender)
    return verify(key, message.signing_bytes, message.signature)  # type: ignore[attr-defined]


def mask_of(committee: Committee, senders: Iterable[str]) -> int:
    """Bit mask of the committee members among ``senders``; non-members are ignored (rule 2)."""
    mask, positions = 0, committee.positions
    for sender in senders:
        if sender in positions:
            mask |= 1 << positions[sender]
    return mask


def signers_flaw(
    senders: Collection[str], committee: Committee, needed: int, *, is_exact: bool = True
) -> Reason | None:
    """Check for ``needed`` distinct members, and if ``is_exact`` for no more (rule 2)."""
    count = len(senders)
    if is_exact and count > needed:
        return Reason.TOO_MANY_VOTES
    if mask_of(committee, senders).bit_count() < count:
        return Reason.DUPLICATE_VOTE if len(set(senders)) < count else Reason.NON_MEMBER_VOTE
    return Reason.TOO_FEW_VOTES if count < needed else None


def are_a_quorum(messages: Collection[Message], committee: Committee) -> bool:
    """Whether ``messages`` come from exactly a quorum of members, one from each (rule 2)."""
    senders = [message.sender for message in messages]
    return signers_flaw(senders, committee, committee.quorum) is None


def mask_to_bytes(mask: int) -> bytes:
    """Encode a bit mask for the wire: little-endian, minimal length."""
    return mask.to_bytes((mask.bit_length() + 7) // 8, "little")


def in_mask(position: int, mask: bytes) -> bool:
    """Whether the bit at ``position`` is set in a wire-encoded mask."""
    return position // 8 < len(mask) and mask[position // 8] >> position % 8 & 1 == 1


def prepared_certificate_flaw(
    certificate: PreparedCertificate, committee: Committee, authentic: Authentic
) -> Reason | None:
    """Check for the primary's PRE-PREPARE and Q-1 matching PREPAREs of backups (rule 4)."""
    proposal = certificate.pre_prepare
    primary = committee.primary(proposal.view)
    if proposal.sender != primary or proposal.view < 0:
        return Reason.INVALID_INNER_PROPOSAL
    senders = [vote.sender for vote in certificate.prepares]
    if flaw := signers_flaw(senders, committee, committee.quorum - 1):
        return flaw
    # The proposal is the primary's vote, so a PREPARE of the primary must not count again.
    if primary in senders:
        return Reason.PREPARE_FROM_LEADER
    for vote in certificate.prepares:
        if not _matches_prepared(vote, certificate):
            return Reason.MISMATCHED_VOTE
        if not authentic(vote):
            return Reason.BADLY_SIGNED_VOTE
    return None if authentic(proposal) else Reason.INVALID_INNER_PROPOSAL


def _matches_prepared(vote: Prepare, certificate: PreparedCertificate) -> bool:
    return (
        vote.view == certificate.view
        and vote.sequence == certificate.sequence
        and vote.digest == certificate.digest
    )


def commit_certificate_is_valid(
    certificate: Certificate, committee: Committee, authentic: Authentic
) -> bool:
    """Check for a quorum of matching votes in one view of the committee's epoch (rule 5)."""
    return commit_certificate_flaw(certificate, committee, authentic) is None


def commit_certificate_flaw(
    certificate: Certificate, committee: Committee, authentic: Authentic
) -> Reason | None:
    """The first reason why a certificate doesn't prove its decision."""
    votes = certificate.votes
    if certificate.epoch != committee.epoch:
        return Reason.MISMATCHED_VOTE
    if flaw := signers_flaw([vote.sender for vote in votes], committee, committee.quorum):
        return flaw
    for vote in votes:
        if not _matches_decision(vote, certificate):
            return Reason.MISMATCHED_VOTE
        if not authentic(vote):
            return Reason.BADLY_SIGNED_VOTE
    return None


def _matches_decision(vote: Vote, certificate: Certificate) -> bool:
    return (
        vote.epoch == certificate.epoch
        and vote.view == certificate.view
        and vote.sequence == certificate.sequence
        and vote.digest == certificate.digest
    )


def stable_proof_flaw(
    proof: tuple[Checkpoint, ...],
    sequence: Sequence,
    digest: Digest | None,
    committee: Committee,
    authentic: Authentic,
) -> Reason | None:
    """Check for a quorum of matching CHECKPOINTs for ``sequence`` (rule 10).

    If ``digest`` is None, any common digest is accepted. Genesis (0) needs no proof.
    """
    if sequence == 0:
        return Reason.TOO_MANY_VOTES if proof else None
    if flaw := signers_flaw([vote.sender for vote in proof], committee, committee.quorum):
        return flaw
    wanted = proof[0].digest if digest is None else digest
    for vote in proof:
        is_matching = vote.sequence == sequence and vote.digest == wanted
        if not is_matching:
            return Reason.MISMATCHED_VOTE
        if not authentic(vote):
            return Reason.BADLY_SIGNED_VOTE
    return None


def certified_state_is_valid(
    certified: CertifiedState, committee: Committee, authentic: Authentic
) -> bool:
    """Whether a quorum of ``committee``, in force at that sequence, signed exactly this state."""
    return certified_state_flaw(certified, committee, authentic) is None


def certified_state_flaw(
    certified: CertifiedState, committee: Committee, authentic: Authentic
) -> Reason | None:
    """The first reason why a state's CHECKPOINTs don't prove it stable."""
    if certified.sequence <= 0 or not certified.state.names_committees:
        return Reason.MALFORMED
    return stable_proof_flaw(
        certified.proof, certified.sequence, certified.state.digest, committee, authentic
    )
