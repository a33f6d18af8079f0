"""Records the voting on each recent block, for the dashboard's table of votes and its bars.

A *ballot* is the voting on one block in one view. A *version* is the digest of a proposed batch;
a ballot has only one unless a validator is Byzantine. A *milestone* is a state that a validator
reports, such as "prepared". A validator's *bar* is a chart of how long it waited for each one.

The ``on_*`` handlers receive trace records on the simulation's hot path, so they only store.
"""

from typing import Final, NamedTuple

import msgspec

from chainsim.checks.context import CheckContext
from chainsim.results.history.run_history import History
from chainsim.trace.records import Executed, Installed, Reached, Sent, Signed
from consensus.messages import Vote
from consensus.types import Committee, Digest, NodeId, Sequence, View

BLOCKS_KEPT: Final = 64
"""The number of recent blocks through which the keys ``[`` and ``]`` can step."""
ACCEPTED: Final = "pre-prepare-accepted"
"""The milestone of a validator that has accepted a proposal, which it doesn't sign."""
PREPARED: Final = "prepared"
COMMITTED: Final = "committed"
"""The milestone of a validator that has received a quorum of the last vote."""
MILESTONES: Final = (ACCEPTED, PREPARED, COMMITTED)
"""The ``Reached`` events of normal voting, in order."""


class BlockVotes(msgspec.Struct):
    """The proposed versions and the progress of one block, across all its views."""

    sequence: Sequence
    first_us: int
    versions: dict[Digest, None] = {}
    """The versions, in the order in which they were first seen."""
    executed: dict[NodeId, Digest] = {}
    executed_us: dict[NodeId, int] = {}
    """When each validator first executed the block, or installed a later state."""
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
    times_us: dict[tuple[NodeId, str], int] = {}
    """When each validator first proposed, and first reached each milestone."""

    @property
    def start_us(self) -> int:
        """When the block was proposed; if the protocol hides that, when it was first seen."""
        return min(self.times_us.values(), default=self.block.first_us)


class Wait(NamedTuple):
    """A segment of a validator's bar: the wait for one milestone."""

    milestone: str
    until_us: int
    """When the wait ended, counted from the proposal."""


class Bar(NamedTuple):
    """A validator's progress in one ballot."""

    waits: tuple[Wait, ...] = ()
    is_done: bool = False
    is_waiting: bool = False
    """Whether the last wait goes on. A validator that is down doesn't wait."""

    @property
    def length_us(self) -> int:
        return self.waits[-1].until_us if self.waits else 0


class Lack(NamedTuple):
    """The reason why a ballot is undecided: the first type of vote of which it has too few."""

    step: str
    votes: int
    """The number of such votes for the version that has the most."""
    needed: int
    missing: set[NodeId]
    """The validators that signed no such vote for any version."""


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
        self._revealed: Final = set(MILESTONES if context.protocol.speaks_pbft_or_qbft else ())
        """The milestones that the protocol is known to report."""

    def on_signed(self, record: Signed) -> None:
        if record.type in self.signed_steps:
            self._add(record.at_us, record, record.type, record.node)

    def on_milestone(self, record: Reached) -> None:
        if self.signed_steps:
            self._revealed.add(record.event)
            self._add(record.at_us, record, record.event, record.node)

    def on_sent(self, record: Sent) -> None:
        """Adds a vote that one Byzantine validator signed with a colluding validator's key. It has
        no ``Signed`` record, so it is taken from the sent message, if its signature is valid."""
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
        block.executed_us.setdefault(record.node, record.at_us)
        if ballot.steps and self._history.is_honest(record.node):
            # Add the certificate's votes. One may not be traced yet, as it waits for an fsync.
            last_votes = ballot.steps.setdefault(self.signed_steps[-1], {})
            signers = last_votes.setdefault(record.batch_digest, set())
            signers.update([vote.sender for vote in record.block.certificate.votes])
        if block.decided_in is None and self._history.is_honest(record.node):
            # The block is final, so forget those that are no longer among the recent ones.
            block.decided_in = view
            while self._oldest <= record.sequence - BLOCKS_KEPT:
                self.by_block.pop(self._oldest, None)
                self._oldest += 1

    def on_installed(self, record: Installed) -> None:
        """Ends a validator's wait for all blocks that its newly installed snapshot covers."""
        for sequence, views in self.by_block.items():
            if sequence <= record.sequence:
                # All ballots of a block share one `BlockVotes`, so any of them will do.
                next(iter(views.values())).block.executed_us.setdefault(record.node, record.at_us)

    def _add(self, at_us: int, about: Signed | Reached | Vote, step: str, node: NodeId) -> None:
        if about.sequence >= self._oldest:
            ballot = self._ballot(at_us, about.sequence, about.view)
            ballot.block.versions[about.digest] = None
            ballot.steps.setdefault(step, {}).setdefault(about.digest, set()).add(node)
            if step in MILESTONES or step == self.signed_steps[0]:
                ballot.times_us.setdefault((node, step), at_us)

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

    def shown(self, height: Sequence, chosen: tuple[Sequence, View] | None = None) -> Ballot | None:
        """The ballot to display: the user's ``chosen`` one, if it still exists after a rewind of
        the run. Otherwise that of the next block after ``height``, or else of that block itself."""
        ballot = self.by_block.get(chosen[0], {}).get(chosen[1]) if chosen else None
        return ballot or self.of_block(height + 1) or self.of_block(height)

    def milestones(self, ballot: Ballot | None) -> list[str]:
        """The milestones that a ballot's bars show: those that the protocol reports, and
        COMMITTED."""
        earlier = MILESTONES[:-1] if ballot is None or ballot.steps else ()
        return [*(name for name in earlier if name in self._revealed), COMMITTED]

    def bar(self, ballot: Ballot, node: NodeId, now_us: int | None) -> Bar:
        """Builds a validator's bar; ``now_us`` is None if the validator is down.

        A validator that catches up skips milestones. Its whole wait then counts for the first one.
        """
        milestones, start_us = self.milestones(ballot), ballot.start_us
        # (time, index of the milestone), with -1 for "not yet". Executing counts as the last one.
        reached = [(ballot.block.executed_us.get(node, -1), len(milestones) - 1)]
        for index, milestone in enumerate(milestones):
            reached.append((ballot.times_us.get((node, milestone), -1), index))
        waits, passed = [], 0
        for at_us, index in sorted(reached):
            if at_us >= start_us and index >= passed:
                waits.append(Wait(milestones[passed], at_us - start_us))
                passed = index + 1
        is_done = passed == len(milestones) or node in ballot.block.executed_us
        if is_done or now_us is None:
            return Bar(tuple(waits), is_done)
        # The clock of a real process may be ahead of the dashboard's.
        until_us = max(now_us - start_us, Bar(tuple(waits)).length_us)
        return Bar((*waits, Wait(milestones[passed], until_us)), is_waiting=True)

    def lack(self, ballot: Ballot) -> Lack | None:
        """The votes that a ballot lacks; None if it has decided its block, or has enough."""
        block = ballot.block
        for step in self.signed_steps[1:]:
            votes = max(self.count(ballot, step, version) for version in block.versions)
            needed = self.needed(block.sequence, step)
            if votes < needed and block.decided_in != ballot.view:
                missing = set(self.committee(block.sequence).ids)
                missing.difference_update(*ballot.steps.get(step, {}).values())
                if self.is_implied(step):
                    missing.discard(ballot.leader)
                return Lack(step, votes, needed, missing)
        return None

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
