"""Passes on other validators' messages, as Besu's QBFT does (rules 20 and 23).

With the option ``gossip``, each proposal and vote is relayed, so it also reaches validators whose
link to its author is cut. Without the option ``late_commits``, a validator that has left a round
ignores that round's COMMITs. If the round decides anyway, that validator is sent the block.

The rules are numbered as in this package's README.md. A STATUS is a periodic report in which
a validator lists, as bit masks, whose messages it has.
"""

from __future__ import annotations

from functools import lru_cache
from typing import Final

from consensus.certificates import in_mask
from consensus.effects import Broadcast, SupplyBlocks
from consensus.messages import Checkpoint, Message, Status
from consensus.qbft.core import Core
from consensus.qbft.messages import RoundChange
from consensus.types import NodeId, Sequence


class Gossip:
    """Relays each valid message to the other members once, if the option ``gossip`` is set."""

    def __init__(self, core: Core) -> None:
        self.core: Final = core
        self._checkpoints: Final[dict[NodeId, Sequence]] = {}
        """The highest CHECKPOINT of each member that was relayed."""
        self._announced: Final[dict[NodeId, Sequence]] = {}
        """For each member, the highest block that ``announce_to`` has sent it."""

    def relay(self, message: Message) -> None:
        """Send a message that was just stored to all members except its author."""
        core = self.core
        if core.options.gossip and core.votes:
            to = _without(core.others, message.sender)
            if to:
                core.out.append(Broadcast(to, message))

    def announce(self) -> None:
        """Send the block just executed to the members that left the round that decided it."""
        height = self.core.agreement.passed.height
        for change in () if height is None else height.changes.values():
            self.announce_to(change)

    def announce_to(self, change: RoundChange) -> None:
        """Answer a ROUND-CHANGE for a decided height with the blocks from that height on."""
        core, sender, sequence = self.core, change.sender, change.sequence
        is_recent = 0 <= core.executed - sequence < core.limits.heights_ahead
        if core.options.late_commits or not is_recent or sender == core.id:
            return
        seals = core.agreement.decisions.get(sequence)
        # ``seals`` certifies the decision. A sender that hadn't left that round gets its COMMITs.
        if seals is not None and change.view <= seals.view:
            return
        if self._announced.get(sender, 0) < sequence and core.authentic(change):
            self._announced[sender] = core.executed
            core.out.append(SupplyBlocks(sender, sequence, core.executed))

    def on_checkpoint(self, message: Checkpoint) -> None:
        """Relay a new CHECKPOINT inside the window, and handle it."""
        core = self.core
        if (
            core.options.gossip
            and message.sender in core.committee
            and self._checkpoints.get(message.sender, 0) < message.sequence <= core.high
            and core.carries_signature(message)
        ):
            self._checkpoints[message.sender] = message.sequence
            self.relay(message)
        core.checkpoints.on_checkpoint(message)

    def resend(self, before: Status, now: Status) -> None:
        """Resend others' messages that a peer lacked in both of its last two STATUS messages."""
        core, current = self.core, self.core.agreement.current
        # Each stored message, with the masks (old, new) that say whether the peer has it.
        stored: list[tuple[Message, bytes, bytes]] = [
            (change, before.view_changes, now.view_changes)
            for change in current.changes.values()
            if change.view >= now.view
        ]
        if before.view == now.view == core.view and before.slots and now.slots:
            old, new = before.slots[0], now.slots[0]
            stored += [(v, old.prepares, new.prepares) for v in current.prepares.votes.values()]
            commits = current.commits[core.view].votes.values()
            stored += [(v, old.commits, new.commits) for v in commits]
        for message, *masks in stored:
            position = core.committee.position(message.sender)
            has_it = position < 0 or any(in_mask(position, mask) for mask in masks)
            if not has_it and message.sender not in (core.id, now.sender):
                core.send(now.sender, message)


@lru_cache(maxsize=1024)
def _without(members: tuple[NodeId, ...], author: NodeId) -> tuple[NodeId, ...]:
    return tuple(id_ for id_ in members if id_ != author)
