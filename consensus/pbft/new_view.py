"""Pure functions that validate VIEW-CHANGEs and derive a NEW-VIEW from them (rules 13 to 15).

The new primary uses ``select`` to find what its view must propose again. Backups repeat the
computation on the same VIEW-CHANGEs, so a Byzantine primary can't drop or replace a decision. The
names O, min-s and max-s are those of Castro and Liskov's paper.
"""

from collections.abc import Callable, Iterable
from functools import partial
from typing import Any

import msgspec

from consensus.certificates import (
    FLAW_OF_CHANGES,
    Accepts,
    Authentic,
    VerifyOnce,
    final_flaw,
    prepared_certificate_flaw,
    signers_flaw,
)
from consensus.limits import MAX_VIEW
from consensus.messages import NULL_DIGEST, Checkpoint, NewView, PrePrepare, ViewChange
from consensus.outcomes import Reason
from consensus.types import Committee, Digest, NodeId, Sequence, View


class Selection(msgspec.Struct, frozen=True):
    """The checkpoint and re-proposals that follow from a quorum of VIEW-CHANGEs."""

    min_sequence: Sequence
    """The highest stable checkpoint among the VIEW-CHANGEs (min-s)."""
    proof: tuple[Checkpoint, ...]
    """The CHECKPOINTs that prove ``min_sequence`` stable."""
    proposals: tuple[tuple[Sequence, Digest], ...]
    """(sequence, digest) of each slot to re-propose (O); the null digest if none was prepared."""

    @property
    def max_sequence(self) -> Sequence:
        """The highest re-proposed sequence (max-s), or ``min_sequence`` if there is none."""
        return self.proposals[-1][0] if self.proposals else self.min_sequence


def select(view_changes: Iterable[ViewChange]) -> Selection:
    """Select each slot's prepared digest of the highest view, or the null digest (rule 14)."""
    voters = list(view_changes)
    # Slots up to the highest proven checkpoint are settled, and need no new agreement.
    base = max(voters, key=lambda vc: vc.stable)
    # If a batch was decided, a quorum had prepared it, so at least one honest voter shows a
    # certificate for that slot. Certificates of earlier views may name other batches, but every
    # later view had to propose the decided one. So the certificate of the highest view is the safe
    # choice.
    best: dict[Sequence, tuple[int, Digest]] = {}
    for view_change in voters:
        for certificate in view_change.prepared:
            if certificate.sequence <= base.stable:
                continue
            known = best.get(certificate.sequence)
            if known is None or certificate.view > known[0]:
                best[certificate.sequence] = (certificate.view, certificate.digest)
    # A slot that no voter prepared can't have been decided. It gets the null batch, because blocks
    # are executed in order and a gap would block all later ones.
    last = max(best, default=base.stable)
    proposals = tuple(
        (sequence, best[sequence][1] if sequence in best else NULL_DIGEST)
        for sequence in range(base.stable + 1, last + 1)
    )
    return Selection(base.stable, base.checkpoints, proposals)


def view_change_is_valid(
    message: ViewChange,
    committee: Committee,
    window: int,
    authentic: Authentic,
    proves: Callable[[tuple[Checkpoint, ...], Sequence], bool],
) -> bool:
    """Whether a VIEW-CHANGE has no flaw by the shipped rules; ``proves`` judges its checkpoint."""

    def proof_flaw(proof: tuple[Checkpoint, ...], sequence: Sequence) -> Reason | None:
        return None if proves(proof, sequence) else Reason.INVALID_CHANGE

    return view_change_flaw(message, committee, window, authentic, proof_flaw) is None


def view_change_flaw(
    message: ViewChange,
    committee: Committee,
    window: int,
    authentic: Authentic,
    proof_flaw: Callable[[tuple[Checkpoint, ...], Sequence], Reason | None],
    accepts: Accepts = lambda _kind, _votes, is_valid: is_valid,
    verify_once: VerifyOnce = lambda _proof, _committee, check: check(),
) -> Reason | None:
    """Check a VIEW-CHANGE's signatures, certificates, and view and sequence ranges (rule 13).

    ``proof_flaw`` checks its checkpoint proof, which the previous committee may have signed (rule
    27). ``accepts`` has the last word on each certificate, so that a subclass of the replica can
    override the verdict.
    """
    if flaw := _range_flaw(message, committee, window, accepts):
        return flaw
    if not authentic(message):
        return Reason.BAD_SIGNATURE
    flaw = proof_flaw(message.checkpoints, message.stable)
    if message.checkpoints:
        flaw = final_flaw(accepts, "checkpoint", message.checkpoints, flaw)
    if flaw:
        return flaw
    for certificate in message.prepared:
        check = partial(prepared_certificate_flaw, certificate, committee, authentic)
        flaw = verify_once(certificate, committee, check)
        if flaw := final_flaw(accepts, "prepared", certificate.prepares, flaw):
            return flaw
    return None


def _range_flaw(
    message: ViewChange, committee: Committee, window: int, accepts: Accepts
) -> Reason | None:
    """Check a VIEW-CHANGE's ranges and sizes, before the costlier signatures (rule 32)."""
    if not 0 < message.view <= MAX_VIEW or message.stable < 0 or len(message.prepared) > window:
        return Reason.MALFORMED
    # Sequences must ascend within one window, which bounds the slots that the new view has to fill.
    # A certificate must be of an earlier view than the one requested.
    last, needed = message.stable, committee.quorum - 1
    for certificate in message.prepared:
        if certificate.sequence <= last:
            return Reason.MALFORMED
        if certificate.sequence > message.stable + window:
            return Reason.OUTSIDE_WINDOW
        if not 0 <= certificate.view < message.view:
            return Reason.WRONG_PREPARED_VIEW
        votes = certificate.prepares
        if len(votes) != needed and not accepts("prepared", votes, False):
            return Reason.TOO_FEW_VOTES if len(votes) < needed else Reason.TOO_MANY_VOTES
        last = certificate.sequence
    return None


def new_view_flaw(
    message: NewView, committee: Committee, window: int, authentic: Authentic
) -> Reason | None:
    """Check that a NEW-VIEW names a quorum, and has at most ``window`` proposals, all by its
    sender. Whether they follow from the VIEW-CHANGEs is checked once those have arrived."""
    senders = [sender for sender, _ in message.view_changes]
    if not senders:
        return Reason.MISSING_JUSTIFICATION
    if flaw := signers_flaw(senders, committee, committee.quorum):
        return FLAW_OF_CHANGES[flaw]
    if len(message.pre_prepares) > window:
        return Reason.MALFORMED
    for proposal in message.pre_prepares:
        is_own = proposal.view == message.view and proposal.sender == message.sender
        if not is_own or not authentic(proposal):
            return Reason.INVALID_INNER_PROPOSAL
    return None


def build_new_view(
    head: tuple[bytes, int, NodeId],
    view: View,
    view_changes: Iterable[ViewChange],
    sign: Callable[[Any], Any],
) -> NewView:
    """Build the signed NEW-VIEW that follows from the given VIEW-CHANGEs (rule 14).

    ``head`` is the (chain id, epoch, sender) with which every message begins.
    """
    voters = tuple(view_changes)
    proposals = tuple(
        sign(PrePrepare(*head, view, sequence, digest))
        for sequence, digest in select(voters).proposals
    )
    named = tuple((voter.sender, voter.digest_bytes) for voter in voters)
    new_view: NewView = sign(NewView(*head, view, named, proposals))
    return new_view
