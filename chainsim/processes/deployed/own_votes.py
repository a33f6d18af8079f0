"""Detects a vote log that is older than what its key has signed, as after restoring a backup.

A validator logs each vote before sending it. Suppose that a peer shows it a vote with its own
signature, which is newer than anything that it has logged or sent. Then its log is outdated, or
another process uses its key. Peers show such votes in their handshakes, and in the certificates
that they send to help it catch up.

Such a validator could contradict its own earlier votes, so ``chainsim node`` stops it.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from chainsim.processes.deployed.diagnosis import structs_in
from chainsim.processes.driver import Role
from consensus.messages import CertifiedBatch, Checkpoint, Message, StateProof, Vote
from consensus.types import NodeId
from nodes.block import Block

Signed = Vote | Checkpoint


class OwnVotes:
    """Tracks a validator's own latest known vote, and the latest vote of each peer."""

    def __init__(self, role: Role, log: tuple[object, ...]) -> None:
        self._role: Final = role
        self._reached: Final = dict.fromkeys(("epoch", "view", "sequence"), 0)
        """The highest epoch, view and sequence number that this validator has logged or sent."""
        self._latest: Final[dict[NodeId, Signed]] = {}
        for logged in structs_in(log):
            self.on_signed(logged)

    def on_signed(self, value: object) -> None:
        """Records a vote that the validator sends, or that is in its log."""
        for field, reached in self._reached.items():
            if isinstance(number := getattr(value, field, None), int):
                self._reached[field] = max(reached, number)

    def on_received(self, sender: NodeId, message: Message) -> str:
        """Records a received message; returns any evidence in it that the vote log is outdated."""
        if isinstance(message, Signed) and message.sender == sender:
            self._latest[sender] = max(message, self._latest.get(sender, message), key=_position)
        return self.evidence(sender, _votes_in(message))

    def latest_of(self, peer: NodeId, blocks: Iterable[Block]) -> Signed | None:
        """Returns the latest vote of ``peer`` in received messages or in ``blocks``."""
        votes: list[Signed] = [v for b in blocks for v in b.certificate.votes if v.sender == peer]
        votes += [self._latest[peer]] if peer in self._latest else []
        return max(votes, key=_position, default=None)

    def evidence(self, holder: NodeId, votes: Iterable[Signed]) -> str:
        """Describes the first of ``votes`` that this validator signed but its log lacks; empty if
        there is none. ``holder`` is the peer that showed them."""
        role = self._role
        for vote in votes:
            is_own = vote.sender == role.node.id and vote.chain == role.spec.genesis.hash
            if (
                is_own
                and self._is_later_than_log(vote)
                and any(
                    role.spec.verifier.verify(signer.public_key, vote.signing_bytes, vote.signature)
                    for signer in role.signers
                )
            ):
                return (
                    f"{holder} has this validator's {vote.TYPE} for block {vote.sequence}, but the "
                    "vote log lacks it. The folder was restored from a backup, or a copy of it has "
                    "run"
                )
        return ""

    def _is_later_than_log(self, vote: Signed) -> bool:
        reached = self._reached
        # Compare views only if they never restart. QBFT restarts its rounds at each height, and
        # drops the rounds of decided heights from its log. ``slot()[0]`` is the vote's view.
        is_later_view = (
            not self._role.spec.declared.rounds
            and vote.epoch == reached["epoch"]
            and vote.slot()[0] > reached["view"]
        )
        # A vote that is sent without waiting for the disk may be missing from an intact log.
        return vote.WAITS_FOR_DISK and (vote.sequence > reached["sequence"] or is_later_view)


def _position(vote: Signed) -> tuple[int, int]:
    """Returns the (sequence number, view) by which votes are ordered."""
    return vote.sequence, vote.slot()[0]


def _votes_in(message: Message) -> Iterator[Signed]:
    if isinstance(message, CertifiedBatch):
        yield from message.certificate.votes
    elif isinstance(message, StateProof):
        yield from (vote for certified in message.states for vote in certified.proof)
