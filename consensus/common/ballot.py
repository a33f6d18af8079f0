"""Vote counting: one vote per member, and quorums per digest (rules 2 and 32).

PBFT and QBFT keep a ``Ballot`` for each phase of each proposal. Votes may arrive before the
proposal, so a ballot takes votes for any digest, and ``matching`` picks those for the right one.
Rule numbers are those of ``consensus/pbft/README.md``.
"""

from collections.abc import Collection
from typing import Any, Final

from consensus.common.core import Core
from consensus.messages import Proposal, Vote
from consensus.outcomes import Reason
from consensus.types import Committee, Digest, NodeId

MORE: Final = -1
"""Returned by the fast path ``take_quietly`` if a vote must go through the normal handler."""
_PROVEN: Final = "proven under"
"""The key in a vote's ``__dict__`` that stores the public key under which its signature verified.
Simulated receivers share one vote object, so only the first has to verify it."""


class Ballot[V: Vote]:
    """Verified votes of one type for one (view, sequence). A member's first vote counts."""

    def __init__(self) -> None:
        self.votes: Final[dict[int, V]] = {}
        """Votes, keyed by the voter's position in the committee."""

    def take(self, vote: V, core: Core) -> Reason:
        """Store a member's first valid vote and return ``ACCEPTED``. Report a conflicting one."""
        position = self.position_of(vote.sender, core.committee)
        # Only a member's first vote counts. A second one for another digest proves that the member
        # is Byzantine, and must not take back a vote that a quorum may already include.
        known = self.votes.get(position)
        if known is not None:
            if known.digest != vote.digest:
                core.report(f"conflicting-{vote.TYPE}", known, vote)
                return Reason.CONFLICTING
            return Reason.DUPLICATE
        if not core.counts_vote(vote):
            return core.why_uncounted(vote)
        self.votes[position] = vote
        return Reason.ACCEPTED

    def report_early_votes(self, core: Core, proposal: Proposal) -> None:
        """Report the outcome of the votes that have waited for ``proposal``."""
        for vote in self.votes.values():
            core.resolved(vote, vote, standing_of(vote, proposal))

    def position_of(self, sender: NodeId, committee: Committee) -> int:
        """The key under which a sender's vote is stored.

        Normally this is the sender's position in the committee. A subclassed replica may count
        votes of non-members, and those get keys after the members'.
        """
        if sender in committee.positions:
            return committee.positions[sender]
        taken = {vote.sender: position for position, vote in self.votes.items()}
        return taken.get(sender, committee.n + len(taken))

    def take_quietly(self, vote: V, core: Core, needed: int, now_us: int) -> int:
        """Fast path for speed: only store a peer's vote, if that can't complete a quorum.

        ``needed`` is the count at which the replica must act; 0 if it never must. Returns the
        number of signatures checked, which is 1. In any unusual case, such as a repeated or forged
        vote, it stores nothing and returns ``MORE``.
        """
        votes = self.votes
        if needed and len(votes) + 1 >= needed:
            return MORE
        committee, sender = core.committee, vote.sender
        position = committee.positions.get(sender)
        if position is None or position in votes or sender == core.id:
            return MORE
        if vote.epoch != committee.epoch or vote.chain != core.chain:
            return MORE
        if core.halted or core.transfer.due:
            return MORE
        elapsed = core.elapsed
        if now_us < elapsed.reading_us:
            return MORE
        # Record the time as the normal handler would, to notice if the clock is set back later.
        elapsed.reading_us = now_us
        key = committee.members[position].public_key
        if vote.__dict__.get(_PROVEN) is not key:
            if not core.carries_signature(vote):
                return MORE
            vote.__dict__[_PROVEN] = key
        votes[position] = vote
        return 1

    def count(self, digest: Digest) -> int:
        return sum(vote.digest == digest for vote in self.votes.values())

    def voters(self, digest: Digest | None) -> tuple[NodeId, ...]:
        """The members that voted for ``digest``, in committee order."""
        return tuple(vote.sender for _, vote in sorted(self.votes.items()) if vote.digest == digest)

    def matching(self, digest: Digest, count: int) -> tuple[V, ...] | None:
        """``count`` votes for ``digest``, in committee order; None if there are fewer."""
        votes = self.votes
        if len(votes) < count:
            return None
        agreeing = []
        for position in sorted(votes):
            vote = votes[position]
            if vote.digest == digest:
                agreeing.append(vote)
        return tuple(agreeing[:count]) if len(agreeing) >= count else None

    @property
    def mask(self) -> int:
        """Bit mask of the members that voted."""
        return sum([1 << position for position in self.votes])

    def decisive(self, votes: bool) -> tuple[Any, ...]:
        """The (sender, digest) pairs for a state fingerprint; empty if ``votes`` is false."""
        if not votes:
            return ()
        return (frozenset((vote.sender, vote.digest) for vote in self.votes.values()),)


def standing_of(vote: Vote, proposal: Proposal | None) -> Reason:
    """The outcome of a stored vote, which counts only for an accepted proposal with its digest."""
    if proposal is None:
        return Reason.AWAITS_PROPOSAL
    return Reason.ACCEPTED if vote.digest == proposal.digest else Reason.OTHER_DIGEST


def compare(core: Core, held: Collection[Vote], shown: Collection[Vote]) -> None:
    """Report each member that signed different digests for one slot in the two sets of votes."""
    if len({vote.digest for vote in (*held, *shown)}) == 1:
        return  # the usual case, for which pairing the votes would take twice as long
    known = {vote.sender: vote for vote in held}
    for vote in shown:
        other = known.get(vote.sender)
        if other is not None and other.digest != vote.digest and other.slot() == vote.slot():
            core.report(f"conflicting-{vote.TYPE}", other, vote)
