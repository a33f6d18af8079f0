"""Finds honest validators that take a step before a quorum can have voted for it.

The steps are taking a checkpoint as stable (PBFT rule 10) and, under QBFT, sending a COMMIT (rule
4). The votes are counted from the whole run's trace, not from what the validator received.
``profiles.py`` selects the class for the run's protocol.
"""

from typing import Final

from chainsim.checks.base import Check, Text, one
from chainsim.checks.round_proofs import votes_needed
from chainsim.checks.safety.held_votes import subscribe_to_held_votes
from chainsim.checks.safety.rules import SafetyRules
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Certified, NodeChanged, Reached, Signed
from consensus.certificates import signed_by_member
from consensus.messages import Checkpoint
from consensus.types import Committee, Digest, NodeId, Sequence, View


class Quorums(SafetyRules):
    """Reports each stable checkpoint that lacks a quorum of votes.

    The count is generous, so that a report is always a real bug. Byzantine validators count as
    voters. So do validators that have crashed, which may have stored a vote and never sent it.
    """

    def __init__(self, check: Check) -> None:
        super().__init__(check)
        self._voters: dict[tuple[Sequence, str, View, Digest], set[NodeId]] = {}
        """(sequence, type of vote, view, digest) -> the validators that signed it."""
        self._crashed: Final[set[NodeId]] = set()
        self._forgotten: Sequence = 0
        """Votes up to this sequence have been dropped to save memory, and are not judged."""

    def listen(self, recorder: Recorder) -> None:
        super().listen(recorder)
        recorder.subscribe(NodeChanged, self._on_process)
        recorder.subscribe(Signed, self._on_vote, (Checkpoint.TYPE,))
        subscribe_to_held_votes(recorder, self._on_vote, (Checkpoint.TYPE,))
        recorder.subscribe(Reached, self._on_stable, ("checkpoint-stable",))
        recorder.subscribe(Reached, self._on_transfer, ("state-transfer-started",))
        if self._context.is_users_protocol:  # verifying each proof again is costly
            recorder.subscribe(Certified, self._on_certified)

    def forget(self, last: Sequence) -> None:
        self._voters = {key: voters for key, voters in self._voters.items() if key[0] > last}
        self._forgotten = last

    def _on_process(self, record: NodeChanged) -> None:
        if record.state == "down":
            self._crashed.add(record.node)

    def _on_vote(self, record: Signed) -> None:
        key = (record.sequence, record.type, record.view, record.digest)
        self._voters.setdefault(key, set()).add(record.node)

    def _on_stable(self, record: Reached) -> None:
        # A committee of one sends no votes, so the trace has none; supply its vote here.
        if self._epochs.at(record.sequence).ids == (record.node,):
            self._voters[record.sequence, Checkpoint.TYPE, 0, record.digest] = {record.node}
        self._judge(record, "took a checkpoint as stable", Checkpoint.TYPE, 0, self._crashed)

    def _on_certified(self, record: Certified) -> None:
        """Report a variant of the replica that keeps a stable checkpoint with an invalid proof."""
        context, certified = self._context, record.checkpoint
        committee = self._epochs.at(certified.sequence)
        is_known = all(vote.epoch <= committee.epoch for vote in certified.proof)
        if record.node not in context.honest or not is_known:
            return
        signers = {
            vote.sender
            for vote in certified.proof
            if (vote.sequence, vote.digest) == (certified.sequence, certified.state.digest)
            and signed_by_member(context.chain, committee, context.verifier.verify, vote)
        }
        if len(signers) < (needed := self._quorum(committee)):
            what = "took a checkpoint as stable with {} valid CHECKPOINTs; {} are needed"
            text = Text(what, len(signers), needed)
            self._check.fail(record.at_us, record.node, certified.sequence, text, "no-quorum")

    def _on_transfer(self, record: Reached) -> None:
        """Report a node that fetches a state whose checkpoint no honest validator signed."""
        honest = self._context.honest
        if record.node not in honest or record.sequence <= self._forgotten:
            return
        committee = self._epochs.at(record.sequence)
        if len(set(committee.ids) - honest) > committee.f:
            return  # so many Byzantine validators can vouch for a state by themselves
        voters = self._voters.get((record.sequence, Checkpoint.TYPE, 0, record.digest), ())
        if honest.isdisjoint(voters):
            what = "stopped voting to fetch a state that no honest validator signed"
            self._check.fail_at(record, what, "no-quorum")

    def _judge(
        self, record: Signed | Reached, step: str, vote: str, view: View, assumed: set[NodeId]
    ) -> None:
        """Report ``step`` unless a quorum can have cast ``vote``. The validator itself, Byzantine
        ones and those in ``assumed`` count even without a vote in the trace."""
        honest = self._context.honest
        if record.node not in honest or record.sequence <= self._forgotten:
            return
        committee = self._epochs.at(record.sequence)
        voters = self._voters.get((record.sequence, vote, view, record.digest), ())
        count = sum(
            id_ in voters or id_ == record.node or id_ in assumed or id_ not in honest
            for id_ in committee.ids
        )
        needed = self._quorum(committee)
        if count < needed:
            what = Text("{} with at most {} {}s; ", step, count, vote.upper())
            self._check.fail_at(record, what + f"{needed} are needed", "no-quorum")

    def _quorum(self, committee: Committee) -> int:
        return committee.safe_quorum  # PBFT's specification has the second opinion on this number


class CommitQuorums(Quorums):
    """Also reports each QBFT COMMIT that lacks a quorum of PREPAREs."""

    def listen(self, recorder: Recorder) -> None:
        super().listen(recorder)
        votes = self._context.protocol.votes
        recorder.subscribe(Signed, self._on_vote, (votes[0].TYPE,))
        recorder.subscribe(Signed, self._on_commit, (votes[-1].TYPE,))

    def _quorum(self, committee: Committee) -> int:
        return votes_needed(committee)

    def _on_commit(self, record: Signed) -> None:
        first = self._context.protocol.votes[0].TYPE
        self._judge(record, f"sent {one(record.type)}", first, record.view, set())
