"""The log entry for one sequence number: its proposal, votes and certificates."""

from enum import StrEnum
from typing import Any, Final

from consensus.common.ballot import Ballot
from consensus.messages import (
    Batch,
    Commit,
    CommitCertificate,
    Prepare,
    PreparedCertificate,
    PrePrepare,
)
from consensus.types import Digest, Sequence, View


class Phase(StrEnum):
    """A slot's progress within its view."""

    EMPTY = "empty"
    PRE_PREPARED = "pre-prepared"
    PREPARED = "prepared"
    COMMITTED = "committed"


# Reading a member from its enum costs a look-up, so the normal case uses these names.
EMPTY, PRE_PREPARED, PREPARED, COMMITTED = Phase

TRANSITIONS: Final[dict[Phase, frozenset[Phase]]] = {
    Phase.EMPTY: frozenset({Phase.PRE_PREPARED}),
    Phase.PRE_PREPARED: frozenset({Phase.PREPARED}),
    Phase.PREPARED: frozenset({Phase.COMMITTED}),
    Phase.COMMITTED: frozenset(),
}
"""Allowed phase transitions within a view; a new view resets a slot to EMPTY."""


class Slot:
    """The log entry for one sequence number.

    Proposal, votes and phase belong to one view, and ``reset`` drops them. The highest prepared
    certificate and the decision stay until a stable checkpoint covers the slot. The batch may have
    been decided elsewhere, so every later VIEW-CHANGE must show the certificate, however many views
    fail in between (rule 13).
    """

    __slots__ = (
        "accepted_us",
        "certificate",
        "certificate_batch",
        "commits",
        "committed_us",
        "decided_batch",
        "decision",
        "load",
        "offered",
        "phase",
        "pre_prepare",
        "prepares",
        "sequence",
        "view",
    )

    def __init__(self, sequence: Sequence, view: View) -> None:
        self.sequence: Final = sequence
        self.certificate: PreparedCertificate | None = None
        """The proof that a batch was prepared here, from the highest view in which one was."""
        self.certificate_batch: Batch | None = None
        self.decision: CommitCertificate | None = None
        """The quorum of COMMITs that decided the slot."""
        self.decided_batch: Batch | None = None
        self.reset(view)

    def reset(self, view: View) -> None:
        """Forget votes and proposal: agreement starts afresh in ``view``."""
        self.view = view
        self.phase: Phase = EMPTY
        self.pre_prepare: PrePrepare | None = None
        self.offered: PrePrepare | None = None
        """The first signed proposal, even if it was refused; kept only as evidence (rule 33)."""
        self.committed_us = 0
        self.load = 0
        """For flow control: the number of requests that were in flight once this replica had
        proposed the slot; 0 if another replica proposed it."""
        self.accepted_us = 0
        """Local time at which ``pre_prepare`` was accepted."""
        self.prepares: Ballot[Prepare] = Ballot()
        self.commits: Ballot[Commit] = Ballot()

    def advance(self, phase: Phase) -> None:
        """Move to ``phase``, asserting that ``TRANSITIONS`` allows it."""
        assert phase in TRANSITIONS[self.phase], f"{self.phase} -> {phase} at {self.sequence}"
        self.phase = phase

    def decisive(self, votes: bool) -> tuple[Any, ...]:
        """The data that determines the slot's future behaviour, for comparing replica states.

        Individual votes are included only if ``votes`` is true.
        """
        held = self.pre_prepare, self.certificate, self.decision
        cast = *self.prepares.decisive(votes), *self.commits.decisive(votes)
        return (self.sequence, self.view, self.phase, *held, *cast)

    def known_batch(self, digest: Digest) -> Batch | None:
        """The slot's proposed, prepared or decided batch with ``digest``, if any."""
        proposed = self.pre_prepare.batch if self.pre_prepare is not None else None
        for batch in proposed, self.certificate_batch, self.decided_batch:
            if batch is not None and batch.digest == digest:
                return batch
        return None
