"""A QBFT replica's proposals and votes for the *height* (block number) that is being decided.

A height may take several rounds, which the code calls ``view``, as for PBFT. Rule numbers refer to
``consensus/qbft/README.md``.
"""

from typing import Any, Final

import msgspec

from consensus.common.ballot import Ballot
from consensus.messages import Vote
from consensus.qbft.messages import Commit, Prepare, Proposal, RoundChange
from consensus.types import NodeId, Sequence, View


class Prepared(msgspec.Struct, frozen=True):
    """A block that a quorum accepted in one round; it carries over to later rounds (rule 8)."""

    proposal: Proposal
    prepares: tuple[Prepare, ...]

    @property
    def view(self) -> View:
        return self.proposal.view


class Height:
    """The messages of one height. Leaving a round drops its votes, except the COMMITs for the
    prepared block, which may still decide the height."""

    def __init__(self, sequence: Sequence) -> None:
        self.sequence: Final = sequence
        self.prepared: Prepared | None = None
        """The block prepared in the highest round."""
        self.own: RoundChange | None = None
        """The last ROUND-CHANGE signed here."""
        self.changes: dict[NodeId, RoundChange] = {}
        """The highest valid ROUND-CHANGE of each member, one's own included."""
        self.repeated: dict[NodeId, RoundChange] = {}
        """Each member's latest ROUND-CHANGE below its highest, as after a restart (rule 19)."""
        self.commits: dict[View, Ballot[Commit]] = {}
        """COMMITs of the current round and of the prepared block's round."""
        self.enter(0)

    def enter(self, view: View, *, late_commits: bool = True) -> None:
        """Start round ``view`` without a proposal or votes."""
        self.view = view
        self.proposal: Proposal | None = None
        self.offered: Proposal | None = None
        """The first signed proposal, even if it was refused; kept only as evidence (rule 15)."""
        self.accepted_us: int | None = None
        """Local time at which ``proposal`` was accepted; None after a restart."""
        self.prepares: Ballot[Prepare] = Ballot()
        prepared_view = self.prepared.view if late_commits and self.prepared is not None else None
        self.commits = {at: ballot for at, ballot in self.commits.items() if at == prepared_view}
        self.commits[view] = Ballot()

    def changes_for(self, view: View) -> dict[NodeId, RoundChange]:
        """The ROUND-CHANGEs for exactly round ``view``, by sender."""
        held = (*self.repeated.values(), *self.changes.values())
        return {change.sender: change for change in held if change.view == view}

    def accepted_in(self, view: View) -> Proposal | None:
        """The proposal accepted in round ``view``, if that is the current or the prepared round."""
        if view == self.view:
            return self.proposal
        prepared = self.prepared
        return prepared.proposal if prepared is not None and prepared.view == view else None

    def ballot(self, vote: Vote) -> Ballot[Any] | None:
        """The ballot that counts ``vote``; None if votes of its round are not kept."""
        if isinstance(vote, Commit):
            return self.commits.get(vote.view)
        return self.prepares if vote.view == self.view else None


class Passed(msgspec.Struct, frozen=True):
    """The previous height, kept only to detect double voting (rule 15)."""

    height: Height | None = None

    def decisive(self, _votes: bool) -> tuple[Any, ...]:
        """Return no data for comparing replica states: a past height can't affect agreement."""
        return ()
