"""QBFT mutants: real bugs of this protocol family, and the PBFT mutants that carry over.

Run ``python -m tools.campaigns --module tests.mutants.qbft --set consensus.protocol=qbft``.
"""

from contextlib import AbstractContextManager
from typing import Any

from chainsim.simulation.patching import swapped
from consensus import certificates
from consensus.certificates import Authentic
from consensus.messages import Certificate, Message
from consensus.outcomes import Reason
from consensus.qbft import agreement, justification, proposing, rounds
from consensus.qbft.agreement import Agreement
from consensus.qbft.core import Core
from consensus.qbft.declaration import proposer_of
from consensus.qbft.early import EarlyMessages
from consensus.qbft.height import Ballot
from consensus.qbft.messages import Commit, Prepare, Proposal, RoundChange
from consensus.qbft.records import PreparedRecord
from consensus.qbft.rounds import ROUND, Rounds
from consensus.types import Committee, Digest, NodeId, Sequence, View
from tests.mutants.client_and_disk import fsync_skipped, written_late
from tests.mutants.edits import as_flaw, table
from tests.mutants.votes import counted_per_message, quorum_2f, quorum_of_3f_plus_1

Patch = AbstractContextManager[None]


def lock_kept() -> Patch:
    """A validator that prepared a block never accepts or proposes another at that height."""

    def on_proposal(self: Agreement, message: Proposal) -> None:
        held = self.current.prepared
        if held is None or held.proposal.digest == message.digest:
            original(self, message)

    def justified(proposal: Proposal, committee: Committee, authentic: Authentic) -> bool:
        return proposal.view == 0 or len(proposal.changes) == committee.quorum

    def justifying(self: Rounds) -> tuple[RoundChange, ...]:
        changes = collected(self)
        held = self.core.agreement.current.prepared
        own = "" if held is None else self.core.id
        return tuple(c if c.sender == own else c.header for c in changes)

    def own_lock(changes: tuple[RoundChange, ...]) -> RoundChange | None:
        return next((change for change in changes if change.batch is not None), None)

    original, collected = Agreement.on_proposal, Rounds.justifying
    return swapped(
        (Agreement, "on_proposal", on_proposal),
        (agreement, "justification_flaw", as_flaw(justified)),
        (Rounds, "justifying", justifying),
        (proposing, "highest_prepared", own_lock),
    )


def seals_of_all_rounds() -> Patch:
    """Seals count together whatever their round is."""

    def check_decided(self: Agreement, view: View) -> None:
        ballots = self.current.commits
        mine, together = ballots[view], Ballot[Commit]()
        for ballot in ballots.values():
            for place, vote in ballot.votes.items():
                together.votes.setdefault(place, vote)
        ballots[view] = together
        try:
            original(self, view)
        finally:
            ballots[view] = mine

    def decides(vote: Commit, certificate: Certificate) -> bool:
        return (vote.sequence, vote.digest) == (certificate.sequence, certificate.digest)

    original = Agreement._check_decided
    return swapped(
        (Agreement, "_check_decided", check_decided), (certificates, "_matches_decision", decides)
    )


def first_prepared() -> Patch:
    """The first ROUND-CHANGE with something prepared decides what is proposed again."""

    def first(changes: tuple[RoundChange, ...]) -> RoundChange | None:
        return next((change for change in changes if change.prepared_view is not None), None)

    modules = (justification, proposing, rounds)
    return swapped(*((module, "highest_prepared", first) for module in modules))


def prepares_of_any_round() -> Patch:
    """PREPAREs of any round are accepted as proof for the claimed prepared round."""

    def valid(
        prepares: tuple[Prepare, ...],
        place: tuple[View, Sequence, Digest],
        committee: Committee,
        authentic: Authentic,
    ) -> Reason | None:
        view = prepares[0].view if prepares else 0
        return original(prepares, (view, *place[1:]), committee, authentic)

    original = justification.prepares_flaw
    return swapped((justification, "prepares_flaw", valid))


def timer_of_the_first_height() -> Patch:
    """If work is pending at a new height, the round timer counts as armed but never fires."""

    def begin_height(self: Rounds, view: View) -> None:
        ran = self.started_us is not None
        original(self, view)
        if ran and self.started_us is not None:
            self.core.cancel_timer(ROUND)

    original = Rounds.begin_height
    return swapped((Rounds, "begin_height", begin_height))


def heights_without_bound() -> Patch:
    """Messages of every later height are kept, however many."""

    def keep(self: EarlyMessages, message: Any) -> None:
        if self.core.authentic(message):
            key = (message.TYPE, *message.slot())
            self.kept._kept.setdefault(message.sender, {})[key] = message

    return swapped((EarlyMessages, "keep", keep))


def signers_not_distinct() -> Patch:
    """A proposal's justification counts messages instead of distinct signers."""

    def are_a_quorum(messages: tuple[Message, ...], committee: Committee) -> bool:
        return len(messages) == committee.quorum

    return swapped((justification, "quorum_flaw", as_flaw(are_a_quorum)))


def commit_before_durable() -> Patch:
    """The PREPAREs are written after everything that the event sends."""
    return written_late(PreparedRecord, Commit)


def list_of_leaders_ignored() -> Patch:
    """All validators take turns, and accept each other's proposals, whatever the chain lists."""

    def proposer_in(self: Core, view: View) -> NodeId:
        return proposer_of(Committee(self.committee.epoch, self.committee.members), view, self.last)

    return swapped((Core, "proposer_in", proposer_in))


FIRST = 401
"""The first mutant number of this table."""

MUTANTS = table(
    FIRST,
    (
        ("a lock that is never released", "liveness", lock_kept),
        ("seals of several rounds counted together", "agreement", seals_of_all_rounds),
        ("the first prepared ROUND-CHANGE, not the highest", "agreement", first_prepared),
        ("PREPAREs of another round justify", "agreement", prepares_of_any_round),
        ("timer not restarted on a new height", "liveness", timer_of_the_first_height),
        ("future heights kept without bound", "memory", heights_without_bound),
        ("quorum 2f+1 at n=6", "agreement", quorum_of_3f_plus_1),
        ("quorum 2f", "agreement", quorum_2f),
        ("votes counted per message", "agreement", counted_per_message),
        ("signers not checked distinct", "agreement", signers_not_distinct),
        ("COMMIT sent before the PREPAREs are durable", "agreement", commit_before_durable),
        ("fsync skipped", "agreement after power loss", fsync_skipped),
        ("a validator that may not lead proposes", "validity", list_of_leaders_ignored),
    ),
)
