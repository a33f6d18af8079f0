"""Finds the validators that caused a QBFT fork across several rounds.

A fork needs more than f Byzantine validators. Suppose that round r decided the block d, and a later
round decided another at the same height. Take the first round after r whose proposal is not d. The
quorum of ROUND-CHANGEs that justifies it shares f+1 members with the quorum of COMMITs for d. Each
of them had d prepared, so its ROUND-CHANGE had to name d. Those that name an older block, or none,
are guilty. If they name another block of round r, its PREPAREs show who voted for both.
"""

from collections.abc import Iterable, Iterator

from consensus.accountability.forensics import Blame, Fork
from consensus.misbehaviour import Misbehaviour
from consensus.qbft.evidence import keeps
from consensus.qbft.messages import Commit, Proposal


def blame(proposals: Iterable[Proposal]) -> Blame:
    """Build a function that finds evidence of who caused a fork, from proposals after round 0."""
    known = {proposal.digest_bytes + proposal.signature: proposal for proposal in proposals}
    ordered = sorted(known.values(), key=lambda p: (p.epoch, p.sequence, p.view, p.digest))

    def guilty(fork: Fork) -> Iterator[Misbehaviour]:
        decided = fork.first
        for proposal in ordered:
            if (proposal.epoch, proposal.sequence) != (decided.epoch, decided.sequence):
                continue
            if proposal.view <= decided.view or proposal.digest == decided.digest:
                continue
            for change in proposal.changes:
                vote = decided.votes.get(change.sender)
                if isinstance(vote, Commit) and not keeps(change, vote):
                    yield Misbehaviour("forgotten-commit", change.sender, vote, change)
            for prepare in proposal.prepares:
                vote = decided.votes.get(prepare.sender)
                if vote is not None and prepare.view == decided.view:
                    yield Misbehaviour("contradicted-commit", prepare.sender, vote, prepare)

    return guilty
