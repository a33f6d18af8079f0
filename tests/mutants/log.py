"""Mutants of checkpoints, watermarks and the log (rules 3, 7 and 9 to 11)."""

from contextlib import AbstractContextManager

from chainsim.simulation.patching import swapped
from consensus.common.checkpoints import Checkpoints
from consensus.events import Executed
from consensus.messages import Checkpoint
from consensus.pbft.core import Core
from consensus.pbft.future import FutureMessages
from consensus.pbft.normal_case import NormalCase
from consensus.pbft.slot import Slot
from consensus.types import Sequence

Patch = AbstractContextManager[None]


def stable_at_weak() -> Patch:
    """f+1 CHECKPOINTs make a checkpoint stable locally, but proofs still need a quorum.

    The symptom is that peers reject VIEW-CHANGEs with the short proof. If they accepted it, the
    mutant would be equivalent: one honest signer has executed that far and can serve the state.
    """

    def adopt_if(self: Checkpoints, message: Checkpoint) -> None:
        wanted = (message.sequence, message.digest)
        held = {**self._ahead, **self._votes.get(message.sequence, {})}
        alike = [vote for vote in held.values() if (vote.sequence, vote.digest) == wanted]
        enough = self.core.committee.weak_quorum
        if len(alike) >= enough:
            alike.sort(key=lambda vote: self.core.committee.index(vote.sender))
            self.adopt(tuple(alike[:enough]))

    return swapped((Checkpoints, "_adopt_if_quorum", adopt_if))


def discarded_on_execution() -> Patch:
    """A slot's prepared certificate is discarded as soon as the slot executes."""

    def on_executed(self: NormalCase, event: Executed) -> None:
        original(self, event)
        slot = self.core.slots.get(event.sequence)
        if slot is not None:
            slot.certificate = None

    original = NormalCase.on_executed
    return swapped((NormalCase, "on_executed", on_executed))


def no_watermarks() -> Patch:
    """Slots are created for any sequence, and the primary proposes without limit."""

    def slot(self: Core, sequence: Sequence) -> Slot | None:
        known = self.slots.get(sequence)
        if known is None:
            known = self.slots[sequence] = Slot(sequence, self.slot_view)
            self.slots = dict(sorted(self.slots.items()))
        return known

    return swapped(
        (Core, "slot", slot), (Core, "high", property(lambda self: self.stable + (1 << 40)))
    )


def future_unbounded() -> Patch:
    """Votes for later views and windows are kept without a limit per sender."""
    return swapped((FutureMessages, "is_full", lambda self, sender: False))
