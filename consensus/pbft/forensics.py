"""Finds the validators that caused a fork across several views (rule 34 in the README here).

A fork needs more than f Byzantine validators. Suppose that view v decided the digest d at sequence
n, and a later view decided another. Take the first NEW-VIEW after v that doesn't propose d again at
n, although its checkpoint is below n. The senders of its VIEW-CHANGEs and the signers of COMMIT(v,
n, d) are both quorums, so they share f+1 members. Each of these had prepared d, so its VIEW-CHANGE
had to show a certificate of view v or later at n.

- A member that shows no such certificate is guilty.
- A certificate of view v for another digest exposes double votes: a member that signed both
  COMMIT(v, n, d) and a PRE-PREPARE or PREPARE in that certificate is guilty.
"""

from collections.abc import Iterable, Iterator

from consensus.accountability.forensics import Blame, Decision, Fork
from consensus.messages import NewView, Prepare, PreparedCertificate, PrePrepare, ViewChange
from consensus.misbehaviour import Misbehaviour
from consensus.pbft.new_view import select
from consensus.records import NewViewRecord
from consensus.types import Digest, Sequence


def blame(records: Iterable[NewViewRecord]) -> Blame:
    """Build a function that finds evidence of who caused a fork, from the logged NEW-VIEWs."""
    known = {record.new_view.digest_bytes: record for record in records}
    new_views = sorted(
        known.values(), key=lambda r: (r.new_view.epoch, r.new_view.view, r.new_view.digest_bytes)
    )

    def guilty(fork: Fork) -> Iterator[Misbehaviour]:
        omitting = [record for record in new_views if _omits_decision(record, fork.first)]
        for record in omitting:
            # Only the first such view counts, but a faulty primary may send two NEW-VIEWs.
            if record.new_view.view == omitting[0].new_view.view:
                yield from _evidence_in(record, fork.first)

    return guilty


def _omits_decision(record: NewViewRecord, decided: Decision) -> bool:
    """Whether a later NEW-VIEW omits a decision that lies above its checkpoint (rule 34)."""
    message = record.new_view
    if message.epoch != decided.epoch or message.view <= decided.view:
        return False
    if select(record.view_changes).min_sequence >= decided.sequence:
        return False
    return _proposed_digest(message, decided.sequence) != decided.digest


def _proposed_digest(message: NewView, sequence: Sequence) -> Digest | None:
    return next((p.digest for p in message.pre_prepares if p.sequence == sequence), None)


def _evidence_in(record: NewViewRecord, decided: Decision) -> Iterator[Misbehaviour]:
    """Yield evidence against the decision's signers that omitted or contradicted it later."""
    for change in record.view_changes:
        vote = decided.votes.get(change.sender)
        shown = _certificate_for(change, decided)
        if vote is not None and shown is None and change.stable < decided.sequence:
            yield Misbehaviour("forgotten-commit", change.sender, vote, change)
        if shown is not None and shown.view == decided.view and shown.digest != decided.digest:
            yield from _double_vote_evidence(shown, decided)


def _certificate_for(change: ViewChange, decided: Decision) -> PreparedCertificate | None:
    """The prepared certificate in ``change`` for the decided slot, of its view or a later one."""
    for certificate in change.prepared:
        if certificate.sequence == decided.sequence and certificate.view >= decided.view:
            return certificate
    return None


def _double_vote_evidence(shown: PreparedCertificate, decided: Decision) -> Iterator[Misbehaviour]:
    """Yield evidence against members that voted for both the decision and a rival certificate."""
    statements: tuple[PrePrepare | Prepare, ...] = (shown.pre_prepare, *shown.prepares)
    for statement in statements:
        vote = decided.votes.get(statement.sender)
        if vote is not None:
            yield Misbehaviour("contradicted-commit", statement.sender, vote, statement)
