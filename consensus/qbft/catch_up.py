"""QBFT's retransmission of proposals, votes and ROUND-CHANGEs (rule 16).

Replicas report in periodic STATUS messages what they hold. ``before`` and ``now`` are a peer's last
two reports, and a vote is resent only if both lack it. ``view`` is QBFT's round, and ``Seals`` the
quorum of COMMITs that proves a decision. Rule numbers refer to this package's README.md.
"""

from typing import Final

from consensus.certificates import mask_of, mask_to_bytes
from consensus.common import catch_up
from consensus.common.ballot import compare
from consensus.messages import SlotStatus, Status, Vote
from consensus.qbft.core import Core
from consensus.qbft.messages import Seals
from consensus.types import Sequence

NOTHING: Final = SlotStatus(0, False, b"", b"")
"""Stands for a peer that has reported no proposal and no vote for this round."""


class CatchUp(catch_up.CatchUp[Seals]):
    """Reports the current height's missing messages in STATUS, and resends those peers lack."""

    core: Core

    @property
    def buffered_heights(self) -> int:
        return self.core.limits.heights_ahead

    def agrees(self) -> bool:
        """Whether agreement on the current height has begun."""
        return self.core.view > 0 or self.core.agreement.current.proposal is not None

    def view_changes(self) -> int:
        """Bit mask of the members whose ROUND-CHANGE this replica holds, and needn't get again."""
        core, held = self.core, self.core.agreement.current.changes.items()
        # A ROUND-CHANGE for a later round counts too, unless replicas forget their round when they
        # restart (no ``remember_round``).
        if not core.options.remember_round:
            return mask_of(core.committee, core.agreement.current.changes_for(core.view))
        return mask_of(core.committee, (id_ for id_, change in held if change.view >= core.view))

    def slots(self) -> tuple[SlotStatus, ...]:
        core, current = self.core, self.core.agreement.current
        return (
            SlotStatus(
                current.sequence,
                current.proposal is not None,
                mask_to_bytes(current.prepares.mask),
                mask_to_bytes(current.commits[core.view].mask),
            ),
        )

    def fetch_missing(self) -> None:
        """Do nothing: QBFT peers resend all missing messages in response to STATUS."""

    def resend(self, before: Status, now: Status) -> None:
        """Send a peer at the same height the ROUND-CHANGE, proposal and votes that it lacks."""
        core = self.core
        if not core.options.resend or not core.executed == now.executed == before.executed:
            return
        if core.options.gossip and self.is_my_turn(now):
            core.gossip.resend(before, now)
        current = core.agreement.current
        own_change, proposal = current.own, current.proposal
        had_it = self.has_mine(now.view_changes) or self.has_mine(before.view_changes)
        if own_change is not None and own_change.view >= now.view and not had_it:
            core.send(now.sender, own_change)
        same_round = before.view == now.view == core.view
        old = before.slots[0] if before.slots and same_round else NOTHING
        new = now.slots[0] if now.slots and same_round else NOTHING
        if now.view > core.view:
            return
        had_it = old.has_pre_prepare or new.has_pre_prepare
        if (
            proposal is not None
            and not had_it
            and not core.pacer.is_in_transit(current.accepted_us or 0, core.now_us)
            and (proposal.sender == core.id or self.is_my_turn(now))
        ):
            core.send(now.sender, proposal)
        prepare = current.prepares.votes.get(core.position)
        if prepare is not None and not (self.has_mine(old.prepares) or self.has_mine(new.prepares)):
            core.send(now.sender, prepare)
        for view, ballot in current.commits.items():
            commit = ballot.votes.get(core.position)
            held = view == core.view and (self.has_mine(old.commits) or self.has_mine(new.commits))
            if commit is not None and not held:
                core.send(now.sender, commit)

    def decision(self, sequence: Sequence) -> Seals | None:
        return self.core.agreement.decisions.get(sequence)

    def compare(self, certificate: Seals) -> None:
        """Report any validator whose COMMIT in ``certificate`` conflicts with a stored one."""
        core, current = self.core, self.core.agreement.current
        held: list[Vote] = []
        if certificate.sequence == current.sequence and certificate.view in current.commits:
            held += current.commits[certificate.view].votes.values()
        decision = self.decision(certificate.sequence)
        if decision is not None and decision.view == certificate.view:
            held += decision.commits
        compare(core, held, certificate.commits)
