"""Validates certificates, and encodes sets of voters as bit masks (rules 2, 4, 5, 13).

A *certificate* is a quorum (Q) of matching signed votes, which proves a step of the protocol to any
reader. Distinct signers are counted, never messages: otherwise one Byzantine member could make a
quorum by repeating itself. All functions are pure, so observers and evidence checks can use them
too. The rule numbers refer to consensus/pbft/README.md.
"""

from collections.abc import Callable, Collection, Iterable
from typing import Any

from consensus.messages import (
    Certificate,
    CertifiedState,
    Checkpoint,
    Message,
    Prepare,
    PreparedCertificate,
    Vote,
)
from consensus.types import Committee, Digest, Sequence

Authentic = Callable[[Message], bool]
"""Whether a message carries its sender's valid signature under the committee's keys."""
Accepts = Callable[[str, tuple[Message, ...], bool], bool]
"""A replica's hook ``accepts_certificate``: (kind, votes, default verdict) -> final verdict."""
VerifyOnce = Callable[[Any, Committee, Callable[[], bool]], bool]
"""A replica's ``verify_once``: (proof, its committee, the check) -> the check's verdict."""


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


def are_a_quorum(messages: Collection[Message], committee: Committee) -> bool:
    """Whether ``messages`` come from exactly a quorum of members, one from each (rule 2)."""
    if len(messages) != committee.quorum:
        return False
    senders = [message.sender for message in messages]
    return mask_of(committee, senders).bit_count() == committee.quorum


def mask_to_bytes(mask: int) -> bytes:
    """Encode a bit mask for the wire: little-endian, minimal length."""
    return mask.to_bytes((mask.bit_length() + 7) // 8, "little")


def in_mask(position: int, mask: bytes) -> bool:
    """Whether the bit at ``position`` is set in a wire-encoded mask."""
    return position // 8 < len(mask) and mask[position // 8] >> position % 8 & 1 == 1


def prepared_certificate_is_valid(
    certificate: PreparedCertificate, committee: Committee, authentic: Authentic
) -> bool:
    """Check for the primary's PRE-PREPARE and Q-1 matching PREPAREs of backups (rule 4)."""
    proposal = certificate.pre_prepare
    primary = committee.primary(proposal.view)
    if proposal.sender != primary or proposal.view < 0:
        return False
    if len(certificate.prepares) != committee.quorum - 1:
        return False
    # The proposal is the primary's vote, so a PREPARE of the primary must not count again.
    backups = mask_of(committee, (p.sender for p in certificate.prepares if p.sender != primary))
    if backups.bit_count() != committee.quorum - 1:
        return False
    return all(
        _matches_prepared(vote, certificate) and authentic(vote) for vote in certificate.prepares
    ) and (authentic(proposal))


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
    votes = certificate.votes
    if certificate.epoch != committee.epoch or not are_a_quorum(votes, committee):
        return False
    return all(_matches_decision(vote, certificate) and authentic(vote) for vote in votes)


def _matches_decision(vote: Vote, certificate: Certificate) -> bool:
    return (
        vote.epoch == certificate.epoch
        and vote.view == certificate.view
        and vote.sequence == certificate.sequence
        and vote.digest == certificate.digest
    )


def stable_proof_is_valid(
    proof: tuple[Checkpoint, ...],
    sequence: Sequence,
    digest: Digest | None,
    committee: Committee,
    authentic: Authentic,
) -> bool:
    """Check for a quorum of matching CHECKPOINTs for ``sequence`` (rule 10).

    If ``digest`` is None, any common digest is accepted. Genesis (0) needs no proof.
    """
    if sequence == 0:
        return not proof
    if not are_a_quorum(proof, committee):
        return False
    wanted = proof[0].digest if digest is None else digest
    return all(c.sequence == sequence and c.digest == wanted and authentic(c) for c in proof)


def certified_state_is_valid(
    certified: CertifiedState, committee: Committee, authentic: Authentic
) -> bool:
    """Whether a quorum of ``committee``, in force at that sequence, signed exactly this state."""
    if certified.sequence <= 0 or not certified.state.names_committees:
        return False
    return stable_proof_is_valid(
        certified.proof, certified.sequence, certified.state.digest, committee, authentic
    )
