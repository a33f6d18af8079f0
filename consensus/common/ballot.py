"""Counting votes: one of each member, and a quorum of those that name the same digest (rules 2 and
32)."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, Final, Generic, TypeVar

from consensus.common.core import Core
from consensus.messages import Vote
from consensus.types import Digest

V = TypeVar("V", bound=Vote)

MORE: Final = -1
"""The message needs more than counting."""
_PROVEN: Final = "proven under"
"""In the ``__dict__`` of a vote, which is one object for all its receivers: the key under which its
signature was found valid."""


class Ballot(Generic[V]):
    """Verified votes of one kind at one place. The first of each member stays."""

    def __init__(self) -> None:
        self.votes: Final[dict[int, V]] = {}
        """By the voter's position in the committee."""

    def take(self, vote: V, core: Core) -> bool:
        """Whether a member's vote counts: it does if it is authentic and the first. A second one
        for another digest is reported."""
        position = core.committee.positions[vote.sender]
        known = self.votes.get(position)
        if known is not None:
            if known.digest != vote.digest:
                core.report(f"conflicting-{vote.TYPE}", known, vote)
            return False
        if not core.authentic(vote):
            return False
        self.votes[position] = vote
        return True

    def take_quietly(self, vote: V, core: Core, needed: int, now_us: int) -> int:
        """Like ``take``, outside an event, for a vote from which nothing can follow: a member's
        first, and not the last of the ``needed`` that are awaited (0: none are). Returns how many
        signatures were checked, or ``MORE`` for any other vote, which is left untouched."""
        committee, votes, sender = core.committee, self.votes, vote.sender
        position = committee.positions.get(sender)
        if position is None or position in votes or sender == core.id:
            return MORE
        if vote.epoch != committee.epoch or vote.chain != core.chain:
            return MORE
        if core.halted or core.transfer.due or (needed and len(votes) + 1 >= needed):
            return MORE
        core.elapsed.at(now_us)  # like any event: time that passed, if the clock is set back later
        key = committee.members[position].public_key
        if vote.__dict__.get(_PROVEN) is not key:
            if not core.carries_signature(vote):
                return 1
            vote.__dict__[_PROVEN] = key
        votes[position] = vote
        return 1

    def count(self, digest: Digest) -> int:
        """How many voted for ``digest``."""
        return sum(vote.digest == digest for vote in self.votes.values())

    def matching(self, digest: Digest, count: int) -> tuple[V, ...] | None:
        """The first ``count`` votes for ``digest`` by position; None if there are fewer."""
        if len(self.votes) < count:
            return None
        found = [vote for _, vote in sorted(self.votes.items()) if vote.digest == digest]
        return tuple(found[:count]) if len(found) >= count else None

    @property
    def mask(self) -> int:
        """Bit mask of who voted."""
        return sum(1 << position for position in self.votes)

    def decisive(self, votes: bool) -> tuple[Any, ...]:
        """What decides what happens next; ``votes``: with those that have led to nothing yet."""
        if not votes:
            return ()
        return (frozenset((vote.sender, vote.digest) for vote in self.votes.values()),)


def compare(core: Core, held: Iterable[Vote], shown: Iterable[Vote]) -> None:
    """Report whoever voted in ``shown`` for another digest than at the same place in ``held``. Of
    several votes of a member in ``held`` the last counts."""
    known = {vote.sender: vote for vote in held}
    for vote in shown:
        other = known.get(vote.sender)
        if other is not None and other.slot() == vote.slot() and other.digest != vote.digest:
            core.report(f"conflicting-{vote.TYPE}", other, vote)
