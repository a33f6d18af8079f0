"""Two optional ways in which a QBFT validator helps its peers, as the Ethereum client Besu does.

Relaying (rule 20 in this package's README.md) is on if the option ``gossip`` is set. Suppose that
the link between validators A and B is cut. Validator C passes each of A's proposals and votes on to
the other validators, so B still gets them.

Announcing blocks (rule 23) is on if the option ``late_commits`` is off. A validator then ignores
the COMMITs of a round that it has left. Suppose that B times out in round 0 and sends a
ROUND-CHANGE for round 1, while the others decide the block in round 0. B can't decide from their
COMMITs, so the others send B the decided block.

In the code, ``sequence`` is a block height and ``view`` is a round, as in PBFT.
"""

from functools import lru_cache
from typing import Final

from consensus.certificates import in_mask
from consensus.effects import Broadcast, SupplyBlocks
from consensus.messages import Checkpoint, Message, Status
from consensus.outcomes import Reason
from consensus.qbft.core import Core
from consensus.qbft.messages import RoundChange
from consensus.types import NodeId, Sequence


class Gossip:
    """Relays messages and announces blocks for one validator, whose state is in ``core``."""

    def __init__(self, core: Core) -> None:
        self.core: Final = core
        self._checkpoints: Final[dict[NodeId, Sequence]] = {}
        """Validator -> the height of its latest CHECKPOINT that was relayed."""
        self._announced: Final[dict[NodeId, Sequence]] = {}
        """Validator -> the height of the latest block that ``announce_to`` has sent to it."""

    def relay(self, message: Message) -> None:
        """Pass a message on to all other validators, except its author.

        Callers do this only when they first accept a message, so no message circulates forever.
        """
        core = self.core
        # ``core.votes`` is false on a node that is not in the current validator set.
        if core.options.gossip and core.votes:
            receivers = _all_except(core.others, message.sender)
            if receivers:
                core.out.append(Broadcast(receivers, message))

    def announce(self) -> None:
        """Send the block that was just executed to each validator that gave up on it too early.

        This covers the ROUND-CHANGEs that arrived before the block was executed. A ROUND-CHANGE
        that arrives later goes straight to ``announce_to``.
        """
        # The messages that were collected for the height that has just ended; None if not kept.
        finished = self.core.agreement.passed.height
        if finished is not None:
            for round_change in finished.changes.values():
                self.announce_to(round_change)

    def announce_to(self, change: RoundChange) -> None:
        """Send decided blocks to a validator whose ROUND-CHANGE shows that it has missed them.

        For example, block 7 was decided in round 0, and this validator has executed up to block 8.
        If B asks for round 1 of height 7, B is sent blocks 7 and 8.
        """
        core, sender, sequence = self.core, change.sender, change.sequence
        # Answer only for the last few executed blocks. A validator that is further behind uses the
        # ordinary catch-up protocol.
        is_recent = 0 <= core.executed - sequence < core.limits.heights_ahead
        if core.options.late_commits or not is_recent or sender == core.id:
            return
        # The certificate has the COMMITs that decided the block; None if it has been discarded.
        certificate = core.agreement.decisions.get(sequence)
        # The sender asks for the deciding round or an earlier round, so it still accepts the
        # deciding COMMITs, and needs no help.
        if certificate is not None and change.view <= certificate.view:
            return
        # Send each block only once to each validator, and only if the request's signature is valid.
        if self._announced.get(sender, 0) < sequence and core.authentic(change):
            self._announced[sender] = core.executed
            core.out.append(SupplyBlocks(sender, sequence, core.executed))

    def on_checkpoint(self, message: Checkpoint) -> Reason:
        """Relay a CHECKPOINT if it is new and validly signed, and then process it as usual."""
        # ``core.high`` is PBFT's high watermark: the highest height that is accepted at present.
        core = self.core
        if (
            core.options.gossip
            and message.sender in core.committee
            and self._checkpoints.get(message.sender, 0) < message.sequence <= core.high
            and core.carries_signature(message)
        ):
            self._checkpoints[message.sender] = message.sequence
            self.relay(message)
        return core.checkpoints.on_checkpoint(message)

    def resend(self, before: Status, now: Status) -> None:
        """Send a peer at the same height the other validators' messages that it has missed.

        Each validator periodically sends a STATUS, whose bit masks show whose messages it has.
        ``before`` and ``now`` are the peer's last two. If both lack A's PREPARE, for example, and
        this validator has that PREPARE, it is sent. A message that is missing from only one STATUS
        may just have been on its way.
        """
        core, current = self.core, self.core.agreement.current
        # List the messages of the current height that the peer can use, each as (message, mask in
        # ``before``, mask in ``now``). ROUND-CHANGEs are useful from the peer's round on.
        stored: list[tuple[Message, bytes, bytes]] = [
            (change, before.view_changes, now.view_changes)
            for change in current.changes.values()
            if change.view >= now.view
        ]
        # PREPAREs and COMMITs are useful only if the peer has stayed in this validator's round.
        # The first of a STATUS's ``slots`` has the masks for the current height.
        if before.view == now.view == core.view and before.slots and now.slots:
            old, new = before.slots[0], now.slots[0]
            stored += [(v, old.prepares, new.prepares) for v in current.prepares.votes.values()]
            commits = current.commits[core.view].votes.values()
            stored += [(v, old.commits, new.commits) for v in commits]
        for message, *masks in stored:
            # The author's position is its bit in the masks. It is negative for a non-validator.
            position = core.committee.position(message.sender)
            is_missing = position >= 0 and not any(in_mask(position, mask) for mask in masks)
            # The caller resends this validator's own messages, and the peer has its own already.
            if is_missing and message.sender not in (core.id, now.sender):
                core.send(now.sender, message)


@lru_cache(maxsize=1024)
def _all_except(members: tuple[NodeId, ...], author: NodeId) -> tuple[NodeId, ...]:
    return tuple(id_ for id_ in members if id_ != author)
