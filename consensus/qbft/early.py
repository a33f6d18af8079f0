"""Buffers QBFT messages that arrive before their height or round (rule 14 of ``README.md``).

A faster peer may already vote on the next block, or in a later round (field ``view``) of this one.
Its messages are handled once this replica gets there. The buffer has a limit for each sender.
"""

from typing import Final

from consensus.common.future import FutureMessages
from consensus.outcomes import Reason
from consensus.qbft.core import Core
from consensus.qbft.messages import Commit, Prepare, Proposal, RoundChange

HeightMessage = Proposal | Prepare | Commit | RoundChange

ORDER: Final = (Proposal, Prepare, Commit, RoundChange)
"""The order in which buffered message types are replayed."""


class EarlyMessages:
    """Buffer for messages of later heights, and for votes of later rounds at this height."""

    def __init__(self, core: Core) -> None:
        self.core: Final = core
        self.kept: Final = FutureMessages[HeightMessage](core.limits.early_per_sender)

    def is_early(self, message: HeightMessage) -> bool:
        """Whether a message is for a later height or round, and must be buffered."""
        core = self.core
        # ``is_open`` is false while this replica can't vote on ``core.height`` yet.
        if message.sequence != core.height or not core.is_open:
            return message.sequence >= core.height
        return isinstance(message, Prepare | Commit) and message.view > core.view

    def keep(self, message: HeightMessage) -> Reason:
        """Buffer a verified early message, unless its sender's buffer is full."""
        core, known = self.core, self.kept.known(message)
        if known is not None:
            if known.digest_bytes != message.digest_bytes:
                core.report(f"conflicting-{message.TYPE}", _statement(known), _statement(message))
                return Reason.CONFLICTING
            return Reason.DUPLICATE
        height = core.height
        if message.sequence > height + core.limits.heights_ahead:
            return Reason.OUTSIDE_WINDOW
        if self.kept.is_full(message.sender):
            return Reason.BUFFER_FULL
        if not core.may_keep(message):
            return core.why_uncounted(message)
        self.kept.add(message)
        is_open = message.sequence == height and core.is_open
        return Reason.FUTURE_VIEW if is_open else Reason.FUTURE_HEIGHT

    def drop_distant(self) -> None:
        """Drop messages that are too far ahead, after a state transfer has lowered the height.

        That happens to a replica whose own state was wrong. It needs the room for the next heights.
        """
        last = self.core.height + self.core.limits.heights_ahead
        self.kept.pick(lambda message: message.sequence <= last, is_due=lambda _message: False)

    def take(self) -> None:
        """Handle the buffered messages that are due at a new height or round."""
        height = self.core.height
        due = self.kept.pick(self.is_early, lambda message: message.sequence == height)
        for kind in ORDER:
            for message in due:
                if type(message) is kind:
                    self.core.resume(message, self.core.route)


def _statement(message: HeightMessage) -> HeightMessage:
    """The message without its unsigned attachments."""
    return message if isinstance(message, Prepare | Commit) else message.header
