"""Tracks which processes ``adversary`` keeps from being heard, in one random run of a protocol
alone.

A *hidden* process is unheard for a number of *phases*; a phase is all messages of one kind, index
and round. A process that is *cut off* neither hears nor is heard. The *secret* is a decision that
only one node has made, and that the others must not learn.
"""

from __future__ import annotations

from typing import Final

from chainsim.explore.protocol.rounds import mask_of
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.process import Process


class Absences:
    """The absent processes, as bit masks. A quorum always remains."""

    def __init__(self, spare: int, lagging: int) -> None:
        """``spare`` is the number of validators that a quorum can do without, and ``lagging`` the
        mask of the processes that are cut off from the start."""
        self.spare: Final = spare
        self.cut_off = lagging
        """The processes that are cut off: the lagging ones, and later the one that knows the
        secret."""
        self.hidden: Final[dict[Process, int]] = {}
        """The hidden processes, oldest first, each with the value of ``phases`` at which it
        returns."""
        self.unheard = lagging
        """The processes that are hidden or cut off."""
        self.secret_phase: tuple[int, int, str] | None = None
        """The (index, round, kind) of the messages that caused the secret decision."""
        self.phases = 0
        """The number of phases in which honest nodes have sent."""
        self._deaf = 0
        """The hidden processes that don't hear the others either."""

    def allowed_receivers(self, message: Message, sender: Process) -> int:
        """The mask of the processes that may receive a message."""
        if sender.bit & self.unheard:
            return 0
        if self.secret_phase == (message.index, message.round, message.kind):
            return 0
        return ~(self.cut_off | self._deaf)

    def hide(self, process: Process, phases: int, *, is_deaf: bool) -> None:
        """Hide a process, in the place of the longest hidden one if there is no other room."""
        room = self.spare - self.cut_off.bit_count()
        if room > 0 and not process.bit & self.cut_off:
            self.hidden.pop(process, None)
            self.hidden[process] = self.phases + phases
            if is_deaf:
                self._deaf |= process.bit
            self.release(keep=room)

    def release(self, keep: int) -> None:
        """Let hidden processes return whose time is up, and the oldest ones beyond ``keep``."""
        for process, until in list(self.hidden.items()):
            if until <= self.phases or len(self.hidden) > keep:
                del self.hidden[process]
        self.unheard = mask_of(self.hidden) | self.cut_off
        self._deaf &= self.unheard
