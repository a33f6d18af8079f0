"""A buffer for agreement messages that arrive early, with a limit per sender.

A vote may overtake what it votes for, and a faster replica may be ahead of this one. Because the
limit is per sender, one sender's flood never displaces another's message. The first valid message
of a sender for one (type, view, sequence) stays (rule 32). Excess messages are dropped; peers
resend them once this replica reports them missing.
"""

from collections.abc import Callable, Iterator
from typing import Final

from consensus.messages import Message
from consensus.types import NodeId, Sequence, View


class FutureMessages[M: Message]:
    """Buffers messages that arrive before the replica can handle them, by sender."""

    def __init__(self, cap: int) -> None:
        self.cap: Final = cap
        """Maximum number of messages buffered per sender."""
        self._kept: dict[NodeId, dict[tuple[str, View, Sequence], M]] = {}
        self._peak = 0

    def __len__(self) -> int:
        return sum(map(len, self._kept.values()))

    def __iter__(self) -> Iterator[M]:
        for waiting in self._kept.values():
            yield from waiting.values()

    @property
    def peak(self) -> int:
        """The largest number of messages ever buffered for one sender."""
        # Messages leave only by pick and clear, which remember how many there were before.
        return max([self._peak, *map(len, self._kept.values())])

    def is_full(self, sender: NodeId) -> bool:
        """Whether ``sender`` has reached its buffer limit."""
        return len(self._kept.get(sender, ())) >= self.cap

    def known(self, message: M) -> M | None:
        """The buffered message with the sender, type, view and sequence of ``message``, if any."""
        return self._kept.get(message.sender, {}).get((message.TYPE, *message.slot()))

    def add(self, message: M) -> M | None:
        """Buffer a verified message, unless its sender has reached the limit. If an earlier message
        has its place, return that one."""
        if self.is_full(message.sender):
            return None
        key = (message.TYPE, *message.slot())
        waiting = self._kept.setdefault(message.sender, {})
        if key in waiting:
            return waiting[key]
        waiting[key] = message
        return None

    def clear(self) -> None:
        self._peak = self.peak
        self._kept.clear()

    def pick(self, is_early: Callable[[M], bool], is_due: Callable[[M], bool]) -> list[M]:
        """Remove all messages that are no longer early, and return those of them that are due.

        The other removed messages are obsolete.
        """
        self._peak = self.peak
        due: list[M] = []
        for sender in sorted(self._kept):
            waiting = self._kept[sender]
            for key, message in list(waiting.items()):
                if is_early(message):
                    continue
                del waiting[key]
                if is_due(message):
                    due.append(message)
            if not waiting:
                del self._kept[sender]
        return due
