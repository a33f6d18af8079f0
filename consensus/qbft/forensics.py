"""Attribution of QBFT forks that span several rounds.

Blocks were decided at one height in rounds r < r''. Take the first round after r whose proposal is
not the block d that r decided. The quorum of ROUND-CHANGEs that justifies it shares f+1 members
with the quorum of seals. Each of them had d prepared, so its ROUND-CHANGE had to name d. Those that
name something older, or nothing, are guilty. If it is another block of round r, the PREPAREs behind
that one show who prepared both.
"""

from __future__ import annotations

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
