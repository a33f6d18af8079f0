"""Records who signed which version of each recent block, in which view.

A *version* is a batch digest. Without a Byzantine validator, a block has one version in each view.
The handlers are on the simulation's hot path, so they only store.
"""

from __future__ import annotations

from typing import Final

import msgspec

from chainsim.checks.context import CheckContext
from chainsim.results.history.run_history import History
from chainsim.trace.records import Executed, Reached, Sent, Signed
from consensus.messages import Vote
from consensus.types import Committee, Digest, NodeId, Sequence, View

BLOCKS_KEPT: Final = 64
ACCEPTED: Final = "pre-prepare-accepted"
"""The milestone of a validator that has accepted a proposal, which it doesn't sign."""
COMMITTED: Final = "committed"
"""The milestone of a validator that has received a quorum of the last vote."""


class BlockVotes(msgspec.Struct):
    """The proposed versions and the progress of one block, across all its views."""

    sequence: Sequence
    first_us: int
    versions: dict[Digest, None] = {}
    """The versions, in the order in which they were first seen."""
    executed: dict[NodeId, Digest] = {}
    decided_in: View | None = None
    """The view of the certificate with which an honest validator first executed the block."""


class Ballot(msgspec.Struct):
    """The proposals and votes for one block in one view."""

    block: BlockVotes
    view: View
    leader: NodeId
    steps: dict[str, dict[Digest, set[NodeId]]] = {}
    """The validators that took each step for each version. A step is a message type or
    a milestone."""


class Ballots:
    """The ballots of the recent blocks, and of those that are not final yet."""

    def __init__(self, history: History, context: CheckContext) -> None:
        self.by_block: Final[dict[Sequence, dict[View, Ballot]]] = {}
        self._history: Final = history
        self._verifier: Final = context.verifier
        self._protocol: Final = context.protocol
        self.signed_steps: Final = () if context.protocol.opaque else context.protocol.agreement
        """The types of the proposal and the votes; none if the protocol doesn't show them."""
        self._oldest: Sequence = 1

    def on_signed(self, record: Signed) -> None:
        if record.type in self.signed_steps:
            self._add(record.at_us, record, record.type, record.node)

    def on_milestone(self, record: Reached) -> None:
        if self.signed_steps:
            self._add(record.at_us, record, record.event, record.node)

    def on_sent(self, record: Sent) -> None:
        """Adds a vote that left another node than its signer, and so has no ``Signed`` record.
        Members of a coalition sign for each other; a forged vote is no vote of its sender."""
        vote = record.message
        if vote.sender == record.node or not isinstance(vote, Vote):
            return
        committee = self.committee(vote.sequence)
        if vote.sender in committee and vote.epoch == committee.epoch:
            key = committee.public_key(vote.sender)
            if self._verifier.verify(key, vote.signing_bytes, vote.signature):
                self._add(record.at_us, vote, vote.TYPE, vote.sender)

    def on_executed(self, record: Executed) -> None:
        if record.block is None or record.sequence < self._oldest:
            return
        view = record.block.certificate.view
        ballot = self._ballot(record.at_us, record.sequence, view)
        block = ballot.block
        block.versions[record.batch_digest] = None
        block.executed[record.node] = record.batch_digest
        if ballot.steps and self._history.is_honest(record.node):
            # A validator counts its own vote at once, but sends it only after an fsync.
            last_votes = ballot.steps.setdefault(self.signed_steps[-1], {})
            signers = last_votes.setdefault(record.batch_digest, set())
            signers.update([vote.sender for vote in record.block.certificate.votes])
        if block.decided_in is None and self._history.is_honest(record.node):
            block.decided_in = view
            while self._oldest <= record.sequence - BLOCKS_KEPT:
                self.by_block.pop(self._oldest, None)
                self._oldest += 1

    def _add(self, at_us: int, about: Signed | Reached | Vote, step: str, node: NodeId) -> None:
        if about.sequence >= self._oldest:
            ballot = self._ballot(at_us, about.sequence, about.view)
            ballot.block.versions[about.digest] = None
            ballot.steps.setdefault(step, {}).setdefault(about.digest, set()).add(node)

    def _ballot(self, at_us: int, sequence: Sequence, view: View) -> Ballot:
        views = self.by_block.setdefault(sequence, {})
        if view not in views:
            block = next(iter(views.values())).block if views else BlockVotes(sequence, at_us)
            views[view] = Ballot(block, view, self._history.leader(self.committee(sequence), view))
        return views[view]

    def committee(self, sequence: Sequence) -> Committee:
        return self._history.epochs.at(sequence)

    def places(self) -> list[tuple[Sequence, View]]:
        """The block and view of each ballot, in order."""
        return sorted((block, view) for block, views in self.by_block.items() for view in views)

    def of_block(self, sequence: Sequence) -> Ballot | None:
        """The ballot that decided a block or, until one has, the block's latest ballot."""
        views = self.by_block.get(sequence)
        if not views:
            return None
        decided_in = next(iter(views.values())).block.decided_in
        if decided_in is not None:
            return views[decided_in]
        # A Byzantine validator can sign for any view, so its votes alone don't make a view current.
        joined = [view for view, ballot in views.items() if self._has_honest_step(ballot)]
        return views[max(joined, default=min(views))]

    def _has_honest_step(self, ballot: Ballot) -> bool:
        groups = (nodes for versions in ballot.steps.values() for nodes in versions.values())
        return any(any(map(self._history.is_honest, nodes)) for nodes in groups)

    def is_implied(self, step: str) -> bool:
        """Whether the leader's proposal stands for its vote in this step, as in PBFT's prepare."""
        return self._protocol.proposal_votes and step == self._protocol.votes[0].TYPE

    def needed(self, sequence: Sequence, step: str) -> int:
        """The number of votes of one type that a version needs."""
        quorum = self.committee(sequence).quorum
        return quorum - 1 if self.is_implied(step) else quorum

    def count(self, ballot: Ballot, step: str, version: Digest) -> int:
        """The number of votes for a version that count towards ``needed``."""
        signers = ballot.steps.get(step, {}).get(version, set())
        voters = signers.intersection(self.committee(ballot.block.sequence).ids)
        if self.is_implied(step):
            voters.discard(ballot.leader)
        return len(voters)
