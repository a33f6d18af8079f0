"""Tracks which nodes the random ``adversary`` currently keeps away from the others.

The adversary tests a consensus protocol by choosing which messages arrive. It can remove a node (a
``Process``) in two ways. The messages of a *hidden* node reach nobody for a number of *phases*; a
phase is all messages of one kind, log index and round. A node that is *cut off* is isolated in both
directions. If one node decides before all others, the adversary may keep that decision a *secret*,
in the hope that the others decide differently.
"""

from typing import Final

from chainsim.explore.protocol.rounds import mask_of
from chainsim.users_protocols.protocol_run.messages import Message
from chainsim.users_protocols.protocol_run.process import Process


class Absences:
    """The hidden and cut-off processes, as bit masks. Enough others always remain for a quorum."""

    def __init__(self, spare: int, lagging: int) -> None:
        """``spare`` is the number of validators that a quorum can do without, and ``lagging`` the
        mask of the processes that are cut off from the start."""
        self.spare: Final = spare
        self.cut_off = lagging
        """The processes that are cut off: the lagging ones, and any that made a secret decision."""
        self.hidden: Final[dict[Process, int]] = {}
        """Hidden process -> the value of ``phases`` at which it returns; oldest first."""
        self.unheard = lagging
        """The processes that are hidden or cut off."""
        self.secret_phase: tuple[int, int, str] | None = None
        """The (index, round, kind) of the messages that caused the secret decision. No other node
        may receive them."""
        self.phases = 0
        """The number of phases so far in which honest nodes have sent messages."""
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
        """Hide a process for ``phases`` phases. If that would leave no quorum, the process that has
        been hidden longest returns. If ``is_deaf``, the process receives nothing either."""
        room = self.spare - self.cut_off.bit_count()
        if room > 0 and not process.bit & self.cut_off:
            self.hidden.pop(process, None)
            self.hidden[process] = self.phases + phases
            if is_deaf:
                self._deaf |= process.bit
            self.release(keep=room)

    def release(self, keep: int) -> None:
        """End the hiding of processes whose time is up, and of the oldest until ``keep`` remain."""
        for process, until in list(self.hidden.items()):
            if until <= self.phases or len(self.hidden) > keep:
                del self.hidden[process]
        self.unheard = mask_of(self.hidden) | self.cut_off
        self._deaf &= self.unheard
