"""Messages that arrive before their height or round (rule 14)."""

from __future__ import annotations

from typing import Final

from consensus.common.future import FutureMessages
from consensus.qbft.core import Core
from consensus.qbft.messages import Commit, Prepare, Proposal, RoundChange

HeightMessage = Proposal | Prepare | Commit | RoundChange

HEIGHTS_AHEAD: Final = 4
"""Messages for so many heights after this one are kept; who is further behind gets the blocks."""
EARLY_PER_SENDER: Final = 4 * (HEIGHTS_AHEAD + 1)
"""Messages of one sender: one of each type for each height, if rounds don't change."""
ORDER: Final = (Proposal, Prepare, Commit, RoundChange)
"""In which they are taken once their time has come."""


class EarlyMessages:
    """What was said about later heights, and votes for later rounds of this one."""

    def __init__(self, core: Core) -> None:
        self.core: Final = core
        self.kept: Final = FutureMessages[HeightMessage](EARLY_PER_SENDER)

    def is_early(self, message: HeightMessage) -> bool:
        """Whether a message that isn't about a past height has to wait."""
        core = self.core
        if message.sequence != core.height or not core.is_open:
            return message.sequence >= core.height
        return isinstance(message, Prepare | Commit) and message.view > core.view

    def keep(self, message: HeightMessage) -> None:
        """Keep an authentic message, within the limit of its sender."""
        core, known = self.core, self.kept.known(message)
        if known is not None:
            if known.digest_bytes != message.digest_bytes:
                core.report(f"conflicting-{message.TYPE}", _statement(known), _statement(message))
            return
        near = message.sequence <= core.height + HEIGHTS_AHEAD
        if near and not self.kept.is_full(message.sender) and core.authentic(message):
            self.kept.add(message)

    def take(self) -> None:
        """A height or a round began: handle the messages that were waiting for it."""
        height = self.core.height
        due = self.kept.pick(self.is_early, lambda message: message.sequence == height)
        for kind in ORDER:
            for message in due:
                if type(message) is kind:
                    self.core.route(message)


def _statement(message: HeightMessage) -> HeightMessage:
    """What is signed of it."""
    return message if isinstance(message, Prepare | Commit) else message.header
