"""Buffers votes and proposals that arrive before their view or window (rules 12 and 32).

Votes may overtake the NEW-VIEW that starts their view, and a faster replica's *window* (the range
of sequence numbers that may be in progress) may be ahead of ours. Dropping such messages would be
safe, but the replica would then have to wait for their retransmission.
"""

from typing import Final

from consensus.common import future
from consensus.common.membership import MESSAGES_PER_SLOT
from consensus.messages import Commit, Prepare, PrePrepare
from consensus.types import Sequence, View

Vote = PrePrepare | Prepare | Commit

WINDOWS_KEPT: Final = 2
"""For how many windows of slots each sender's early proposals and votes are buffered."""


class FutureMessages(future.FutureMessages[Vote]):
    """Buffer for the proposals and votes of later views and windows."""

    def __init__(self, window: int) -> None:
        super().__init__(MESSAGES_PER_SLOT * WINDOWS_KEPT * window)

    def take(self, view: View, high: Sequence) -> list[Vote]:
        """Remove and return the messages of ``view`` up to ``high``; drop lower views."""
        due = self.pick(
            lambda m: m.view > view or (m.view == view and m.sequence > high),
            lambda m: m.view == view,
        )
        # Replay each slot's messages in the protocol's order: PRE-PREPARE, PREPAREs, COMMITs.
        due.sort(key=lambda m: (m.sequence, isinstance(m, Commit), isinstance(m, Prepare)))
        return due
