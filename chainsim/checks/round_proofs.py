"""Verifies QBFT's ROUND-CHANGEs for the checks, and keeps the messages that each validator got.

This restates QBFT's rule 8 without the replica's code. A ROUND-CHANGE that claims a block as
prepared needs a *proof*: that block, and a quorum of PREPAREs for it. The sender's signature
doesn't cover the proof, so two copies of one message may differ in it. The ``_flaw`` methods
describe a message's defect, or return "". "View" and "round" mean the same.
"""

from collections import defaultdict
from collections.abc import Sequence as Items
from typing import Any, Final

from chainsim.checks.base import Text, Words
from chainsim.checks.context import CheckContext
from chainsim.support.text.quantities import plural
from chainsim.trace.epochs import Epochs
from chainsim.trace.recorder import Recorder
from chainsim.trace.records import Arrived, VariantHandled
from consensus.events import Receive
from consensus.messages import Message
from consensus.types import Committee, NodeId, Sequence


def votes_needed(committee: Committee) -> int:
    """The fewest votes such that any two quorums share an honest validator: more than (n + f) / 2.

    QBFT's checks repeat the replicas' arithmetic on purpose, so that a bug in it shows.
    """
    n, bound = len(committee.ids), committee.fault_bound
    byzantine = 0 if bound.fault_model == "crash" else max(0, n - bound.extra) // bound.step
    return (n + byzantine) // 2 + 1


class RoundProofs:
    """Verifies signatures and quorums against the validator set of a message's height."""

    def __init__(self, context: CheckContext, epochs: Epochs) -> None:
        self._context: Final = context
        self._epochs: Final = epochs

    def change_flaw(self, change: Any) -> Words:
        """Describe why a ROUND-CHANGE must not be counted."""
        if not self.is_signed(change, change.sequence):
            return "has no valid signature of a member in that epoch"
        if change.prepared_view is not None:
            return self.claim_flaw(change)
        if change.prepared_digest or change.batch is not None or change.prepares:
            return "has a proof, but names no prepared round"
        return ""

    def claim_flaw(self, change: Any) -> Words:
        """Describe why a ROUND-CHANGE doesn't prove the block that it claims as prepared."""
        if change.batch is None or change.batch.digest != change.prepared_digest:
            return "lacks its prepared block"
        return self.proof_flaw(change.prepares, change)

    def proof_flaw(self, votes: Items[Any], change: Any) -> Words:
        """Describe why ``votes`` don't prove the prepared block of a round change."""
        if not 0 <= change.prepared_view < change.view:
            return Text("claims a block as prepared in view {}", change.prepared_view)
        if any(vote.digest != change.prepared_digest for vote in votes):
            return "counts a vote for another block"
        return self.quorum_flaw(votes, change.prepared_view, change.sequence)

    def quorum_flaw(self, messages: Items[Message], view: int, height: Sequence) -> Words:
        """Describe why ``messages`` are not those of a quorum, for this view and height."""
        for message in messages:
            about = f"counts {message.sender}'s {message.TYPE.upper()}"
            if message.slot() != (view, height):
                return Text("{} of view {} at height {}", about, *message.slot())
            if not self.is_signed(message, height):
                return f"{about} without a valid signature of that epoch"
        signers = len({message.sender for message in messages})
        quorum = votes_needed(self._epochs.at(height))
        if signers < quorum:
            return f"has {plural(signers, 'signer')} where {quorum} are needed"
        return ""

    def is_signed(self, message: Any, height: Sequence) -> bool:
        committee, context = self._epochs.at(height), self._context
        return (
            (message.chain, message.epoch) == (context.chain, committee.epoch)
            and message.sender in committee
            and context.verifier.verify(
                committee.public_key(message.sender), message.signing_bytes, message.signature
            )
        )


class Arrivals:
    """The messages of some ``types`` that have reached each validator, valid or not.

    Following every message slows a run down, so this is done only for a *variant*, a user's
    subclass of the replica. A restart removes nothing, which can only excuse a step.
    """

    def __init__(self, context: CheckContext, types: tuple[str, ...]) -> None:
        self._types: Final = types
        self._is_wanted: Final = context.is_users_protocol and context.lossless
        self._messages: Final[dict[tuple[Sequence, NodeId, str], list[Any]]] = defaultdict(list)
        """The messages by height, receiver and type."""
        self._forgotten: Sequence = 0

    def listen(self, recorder: Recorder) -> None:
        if self._is_wanted:
            recorder.subscribe(Arrived, self._on_arrived)
            recorder.subscribe(VariantHandled, self._on_handled)

    def forget(self, last: Sequence) -> None:
        self._forgotten = last
        for key in [key for key in self._messages if key[0] <= last]:
            del self._messages[key]

    def is_complete(self, height: Sequence) -> bool:
        """Whether all messages for ``height`` are known."""
        return self._is_wanted and height > self._forgotten

    def at(self, node: NodeId, kind: str, height: Sequence) -> Items[Any]:
        """The messages of the type ``kind`` that ``node`` has got for ``height``."""
        return self._messages.get((height, node, kind), ())

    def _on_arrived(self, record: Arrived) -> None:
        if record.message.TYPE in self._types:
            self._keep(record.node, record.message)

    def _on_handled(self, record: VariantHandled) -> None:
        """Keep the messages that a variant has unpacked from a message of its own type."""
        for step in record.shipped:
            is_unpacked = type(step) is Receive and step is not record.event
            if is_unpacked and step.message.TYPE in self._types:  # type: ignore[union-attr]
                self._keep(record.node, step.message)  # type: ignore[union-attr]

    def _keep(self, node: NodeId, message: Any) -> None:
        self._messages[message.sequence, node, message.TYPE].append(message)
