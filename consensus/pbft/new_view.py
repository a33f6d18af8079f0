"""Pure functions that validate VIEW-CHANGEs and derive a NEW-VIEW from them (rules 13 to 15).

The new primary uses ``select`` to find what its view must propose again. Backups repeat the
computation on the same VIEW-CHANGEs, so a Byzantine primary can't drop or replace a decision. The
names O, min-s and max-s are those of Castro and Liskov's paper.
"""

from collections.abc import Callable, Iterable
from functools import partial
from typing import Any

import msgspec

from consensus.certificates import Accepts, Authentic, VerifyOnce, prepared_certificate_is_valid
from consensus.limits import MAX_VIEW
from consensus.messages import NULL_DIGEST, Checkpoint, NewView, PrePrepare, ViewChange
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
    accepts: Accepts = lambda _kind, _votes, is_valid: is_valid,
    verify_once: VerifyOnce = lambda _proof, _committee, check: check(),
) -> bool:
    """Check a VIEW-CHANGE's signatures, certificates, and view and sequence ranges (rule 13).

    ``proves`` checks its checkpoint proof, which the previous committee may have signed (rule 27).
    ``accepts`` has the last word on each certificate, so that a subclass of the replica can
    override the verdict.
    """
    if not _is_plausible(message, committee, window, accepts) or not authentic(message):
        return False
    is_stable = proves(message.checkpoints, message.stable)
    if message.checkpoints:
        is_stable = accepts("checkpoint", message.checkpoints, is_stable)
    if not is_stable:
        return False
    for certificate in message.prepared:
        check = partial(prepared_certificate_is_valid, certificate, committee, authentic)
        if not accepts(
            "prepared", certificate.prepares, verify_once(certificate, committee, check)
        ):
            return False
    return True


def _is_plausible(message: ViewChange, committee: Committee, window: int, accepts: Accepts) -> bool:
    """Check a VIEW-CHANGE's ranges and sizes, before the costlier signatures (rule 32)."""
    if not 0 < message.view <= MAX_VIEW or message.stable < 0 or len(message.prepared) > window:
        return False
    # Sequences must ascend within one window, which bounds the slots that the new view has to fill.
    # A certificate must be of an earlier view than the one requested.
    last = message.stable
    for certificate in message.prepared:
        if not last < certificate.sequence <= message.stable + window:
            return False
        if not 0 <= certificate.view < message.view:
            return False
        votes = certificate.prepares
        if len(votes) != committee.quorum - 1 and not accepts("prepared", votes, False):
            return False
        last = certificate.sequence
    return True


def new_view_is_well_formed(
    message: NewView, committee: Committee, window: int, authentic: Authentic
) -> bool:
    """Whether a NEW-VIEW names a quorum and has at most ``window`` proposals, all by its sender."""
    senders = {sender for sender, _ in message.view_changes if sender in committee}
    if len(senders) != committee.quorum or len(message.view_changes) != len(senders):
        return False
    if len(message.pre_prepares) > window:
        return False
    return all(
        proposal.sender == message.sender and proposal.view == message.view and authentic(proposal)
        for proposal in message.pre_prepares
    )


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
