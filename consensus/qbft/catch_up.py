"""What QBFT resends to those who report that they lack it (rule 16)."""

from __future__ import annotations

from typing import Final

from consensus.certificates import mask_of, mask_to_bytes
from consensus.common import catch_up
from consensus.common.ballot import compare
from consensus.messages import SlotStatus, Status, Vote
from consensus.qbft.core import Core
from consensus.qbft.messages import Seals
from consensus.types import Sequence

NOTHING: Final = SlotStatus(0, False, b"", b"")


class CatchUp(catch_up.CatchUp[Seals]):
    """Reports what this replica lacks at its height, and resends it to others."""

    core: Core

    def agrees(self) -> bool:
        """Whether something was proposed at this height, or a round was left."""
        return self.core.view > 0 or self.core.agreement.current.proposal is not None

    def view_changes(self) -> int:
        """Bit mask of the members whose ROUND-CHANGE for this round or a later one is held."""
        core, held = self.core, self.core.agreement.current.changes.items()
        return mask_of(core.committee, (id_ for id_, change in held if change.view >= core.view))

    def slots(self) -> tuple[SlotStatus, ...]:
        """What is held of this round."""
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
        """Everything is resent by others."""

    def resend(self, before: Status, now: Status) -> None:
        """Resend what a peer at this height lacked of its round in both STATUS."""
        core = self.core
        if not core.executed == now.executed == before.executed:
            return
        current = core.agreement.current
        own, proposal = current.own, current.proposal
        had_it = self.has_mine(now.view_changes) or self.has_mine(before.view_changes)
        if own is not None and own.view >= now.view and not had_it:
            core.send(now.sender, own)
        same_round = before.view == now.view == core.view
        old = before.slots[0] if before.slots and same_round else NOTHING
        new = now.slots[0] if now.slots and same_round else NOTHING
        if now.view > core.view:
            return
        had_it = old.has_pre_prepare or new.has_pre_prepare
        if (
            proposal is not None
            and not had_it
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
        """What was decided above h."""
        return self.core.agreement.decisions.get(sequence)

    def compare(self, certificate: Seals) -> None:
        """Look for two COMMITs of one member that contradict each other."""
        core, current = self.core, self.core.agreement.current
        held: list[Vote] = []
        if certificate.sequence == current.sequence and certificate.view in current.commits:
            held += current.commits[certificate.view].votes.values()
        decision = self.decision(certificate.sequence)
        if decision is not None and decision.view == certificate.view:
            held += decision.commits
        compare(core, held, certificate.commits)
