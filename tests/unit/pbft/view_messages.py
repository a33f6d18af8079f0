"""Builders of the signed messages of a view change."""

from consensus.messages import (
    Batch,
    NewView,
    Prepare,
    PreparedCertificate,
    PrePrepare,
    ViewChange,
    signed,
)
from consensus.pbft.new_view import select
from tests.unit.pbft.bench import CHAIN, Bench


def certificate(
    bench: Bench, batch: Batch, view: int = 0, sequence: int = 1, voters: tuple[str, ...] = ()
) -> PreparedCertificate:
    """A true prepared certificate."""
    primary = bench.committee.primary(view)
    backups = [id_ for id_ in bench.committee.ids if id_ != primary][: bench.committee.quorum - 1]
    proposal = signed(
        PrePrepare(CHAIN, 0, primary, view, sequence, batch.digest), bench.signers[primary]
    )
    prepares = tuple(
        signed(Prepare(CHAIN, 0, id_, view, sequence, batch.digest), bench.signers[id_])
        for id_ in (voters or backups)
    )
    return PreparedCertificate(proposal, prepares)


def view_change(
    bench: Bench, sender: str, view: int = 1, prepared: tuple[PreparedCertificate, ...] = ()
) -> ViewChange:
    return signed(ViewChange(CHAIN, 0, sender, view, 0, (), prepared), bench.signers[sender])


def new_view(
    bench: Bench,
    voters: list[ViewChange],
    view: int = 1,
    offers: tuple[tuple[int, bytes], ...] | None = None,
) -> NewView:
    """A NEW-VIEW of ``view``'s primary; O follows from V unless ``offers`` says otherwise."""
    primary = bench.committee.primary(view)
    items = select(voters).proposals if offers is None else offers
    proposals = tuple(
        signed(PrePrepare(CHAIN, 0, primary, view, n, digest), bench.signers[primary])
        for n, digest in items
    )
    names = tuple((vc.sender, vc.digest_bytes) for vc in voters)
    return signed(NewView(CHAIN, 0, primary, view, names, proposals), bench.signers[primary])


def junk_new_view(bench: Bench, sender: str, view: int, n: int = 3) -> NewView:
    names = tuple((id_, b"%d" % i * 32) for i, id_ in enumerate(bench.committee.ids[:n]))
    return signed(NewView(CHAIN, 0, sender, view, names, ()), bench.signers[sender])
