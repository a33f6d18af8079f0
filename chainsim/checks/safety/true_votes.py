"""A commit certificate holds only COMMITs that their signers sent (rule 2).

Signatures alone can't show this. If two message types were signed over the same bytes, a PREPARE
could pass as a COMMIT, and every signature would verify. The check also fails if a checkpoint
becomes stable, or a QBFT validator sends a COMMIT, before a quorum could have voted.
"""

from typing import Final

from chainsim.checks.base import Check, Text, one, short
from chainsim.checks.context import CheckContext
from chainsim.checks.safety.held_votes import subscribe_to_held_votes
from chainsim.checks.safety.profiles import safety_profile_of
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Agreed, Executed, NodeChanged, Record, Signed
from consensus.types import NodeId, Sequence


class TrueVotes(Check):
    """Checks that each honest COMMIT in an executed block's certificate was sent by its signer.

    A vote can rightly be in a certificate without having been sent, so these cases pass:

    - The executing validator's own vote, which may still be waiting for an fsync.
    - The vote of a signer that has crashed, perhaps between writing and sending it.
    - The vote of a sole validator, which has no peer to send it to.
    - A vote that a user's variant of the protocol is holding back (see ``held_votes``).
    """

    name = "true-votes"
    phrase = "signatures counted for decisions that their owners had not made"
    needs = "votes or certificates"
    subscribes = (Signed, Executed, NodeChanged, Agreed)

    def __init__(self, context: CheckContext) -> None:
        super().__init__(context)
        protocol = context.protocol
        self._vote: Final = protocol.votes[-1].TYPE
        self.names = (self._vote,)
        # With only one round of votes, the leader's proposal may count as its vote.
        if len(protocol.votes) == 1 and protocol.proposal_votes:
            self.names = protocol.agreement
        self._sent: dict[tuple[NodeId, int, int, int, bytes], None] = {}
        """The votes that honest validators sent, as (signer, epoch, view, sequence, digest)."""
        self._crashed: dict[NodeId, None] = {}
        self._votes = 0
        self._agreed: Sequence = 0
        """The height of the last empty block whose votes the simulator skipped to save time."""
        self._unsimulated = 0
        self._forgotten: Sequence = 0
        """The height up to which ``_sent`` has been pruned."""
        self._quorums: Final = safety_profile_of(context).quorums(self)
        """The protocol's own checks that no step is taken before a quorum could have voted."""

    def listen(self, recorder: Recorder) -> None:
        super().listen(recorder)
        subscribe_to_held_votes(recorder, self.on_record, self.names)
        if self.context.lossless:
            self._quorums.listen(recorder)

    def on_record(self, record: Record) -> None:
        if type(record) is Signed:
            if record.node in self.context.honest:
                key = (record.node, record.epoch, record.view, record.sequence, record.digest)
                self._sent[key] = None
        elif isinstance(record, NodeChanged):
            if record.state == "down":
                self._crashed[record.node] = None
        elif isinstance(record, Agreed):
            self._agreed = record.sequence
            self._unsimulated += 1
        elif isinstance(record, Executed) and record.sequence != self._agreed:
            self._on_executed(record)

    def _on_executed(self, record: Executed) -> None:
        if record.block is None or record.replayed or record.node not in self.context.honest:
            return
        if record.sequence <= self._forgotten:
            return
        node, crashed, honest = record.node, self._crashed, self.context.honest
        votes = record.block.certificate.votes
        if len(votes) == 1 and (own := votes[0]).sender == node:
            self._sent[node, own.epoch, own.view, own.sequence, own.digest] = None
        for vote in votes:
            signer = vote.sender
            if signer == node or signer in crashed or signer not in honest:
                continue
            self._votes += 1
            if (signer, vote.epoch, vote.view, vote.sequence, vote.digest) not in self._sent:
                what = "executed on {0} of {1} for {2} in view {3}, which {1} never sent"
                self.fail_at(
                    record, Text(what, one(self._vote), signer, short(vote.digest), vote.view)
                )

    def forget(self, last: Sequence) -> None:
        self._sent = {key: None for key in self._sent if key[3] > last}
        self._forgotten = last
        self._quorums.forget(last)

    def empty(self) -> str:
        return "" if self._votes else "no certificate was shown"

    def held(self) -> str:
        sent = f"{self._votes:,} votes in certificates were sent by their signers"
        if not self._unsimulated:
            return sent
        return f"{sent}; those for {self._unsimulated:,} empty blocks were not simulated"
