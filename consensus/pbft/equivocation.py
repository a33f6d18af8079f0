"""Finds validators that signed contradicting messages, by comparing certificates (rule 33).

Votes and proposals also arrive inside other messages: PRE-PREPAREs and PREPAREs in the prepared
certificates of a VIEW-CHANGE, and COMMITs in commit certificates. Such a message may name another
digest than the one that this replica holds from the same signer, view and sequence. The two signed
messages then prove the equivocation. Only digests are compared, and nothing extra is stored.
"""

from collections.abc import Iterable

from consensus.common.ballot import compare
from consensus.messages import CommitCertificate, PreparedCertificate, ViewChange, Vote
from consensus.pbft.core import Core


def compare_prepared(core: Core, message: ViewChange, others: Iterable[ViewChange]) -> None:
    """Report conflicts of a VIEW-CHANGE's prepared certificates with the log or ``others``."""
    shown = {certificate.sequence: certificate for certificate in message.prepared}
    for sequence, certificate in shown.items():
        _report_slot_conflicts(core, sequence, certificate)
    claims = message.claims
    for other in others:
        if other.claims == claims:
            continue  # the usual case, which would cost a comparison for each certificate
        for held in other.prepared:
            same_slot = shown.get(held.sequence)
            if same_slot is not None:
                _compare_pair(core, held, same_slot)


def _report_slot_conflicts(core: Core, sequence: int, shown: PreparedCertificate) -> None:
    """Report conflicts of a peer's certificate with this replica's own slot."""
    slot = core.slots.get(sequence)
    if slot is None:
        return
    if slot.certificate is not None:
        _compare_pair(core, slot.certificate, shown)
    if slot.view != shown.view:
        return
    if slot.pre_prepare is not None and slot.pre_prepare.digest != shown.digest:
        core.report("conflicting-pre-prepare", slot.pre_prepare.header, shown.pre_prepare)
    compare(core, slot.prepares.votes.values(), shown.prepares)


def _compare_pair(core: Core, held: PreparedCertificate, shown: PreparedCertificate) -> None:
    """Report the members that signed both of two conflicting certificates of one view."""
    if held.view != shown.view or held.digest == shown.digest:
        return
    core.report("conflicting-pre-prepare", held.pre_prepare, shown.pre_prepare)
    compare(core, held.prepares, shown.prepares)


def compare_commits(core: Core, certificate: CommitCertificate) -> None:
    """Compare a valid commit certificate with the COMMITs and the decision in the log."""
    slot = core.slots.get(certificate.sequence)
    if slot is None:
        return
    held: list[Vote] = []
    if slot.view == certificate.view:
        held += slot.commits.votes.values()
    if slot.decision is not None and slot.decision.view == certificate.view:
        held += slot.decision.commits
    compare(core, held, certificate.commits)
