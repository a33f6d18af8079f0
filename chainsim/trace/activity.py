"""Keeps a log of what the validators did recently, to explain a lack of progress afterwards.

A *step* is one event that a validator handled, with the effects that it returned. Recording costs
one append for each event. Nothing reads the steps unless a liveness check fails.
"""

from bisect import bisect_left
from collections.abc import Callable
from operator import itemgetter
from typing import Final

from consensus.declaring.external import Packet
from consensus.effects import Effect, Send
from consensus.events import Event, Receive
from consensus.types import NodeId

Step = tuple[int, NodeId, Event, list[Effect]]
"""(virtual time, validator, event, its effects after any Byzantine behaviour changed them)"""

EARLIER_STEPS: Final = 500
"""The number of steps that are kept from before a stall began, to show normal operation."""
MAX_STEPS: Final = 60_000
"""Maximum number of steps that remain after trimming."""
MAX_PACKET_BYTES: Final = 1 << 26
"""Maximum size of the packets in the steps that remain after ``trim_packets``."""


class Activity:
    """The recent steps of all validators, in the order of their execution."""

    def __init__(self) -> None:
        self.steps: list[Step] = []
        """Only ever appended to or replaced, so the list and its length are a snapshot."""
        self._trim_at = 2 * EARLIER_STEPS

    @property
    def is_full(self) -> bool:
        return len(self.steps) > self._trim_at

    def trim(self, needed_from_us: int) -> None:
        """Forget old steps. ``needed_from_us`` is the earliest time at which a stall that is still
        going on can have begun."""
        first = bisect_left(self.steps, needed_from_us, key=itemgetter(0)) - EARLIER_STEPS
        self.steps = self.steps[max(0, first, len(self.steps) - MAX_STEPS) :]
        # Let the list grow by a quarter before it is trimmed again, so that copying stays cheap.
        self._trim_at = len(self.steps) * 5 // 4 + EARLIER_STEPS

    def trim_packets(self) -> None:
        """Forget old steps if the large messages of a user's protocol would fill the memory."""
        size = 0
        for place in reversed(range(len(self.steps))):
            _, _, event, effects = self.steps[place]
            for part in (event, *effects):
                if isinstance(part, Receive | Send) and isinstance(part.message, Packet):
                    size += len(part.message.data)
            if size > MAX_PACKET_BYTES:
                self.steps = self.steps[place:]
                return

    def snapshot(self) -> Callable[[], list[Step]]:
        """A function that returns the present steps at any later time."""
        steps, count = self.steps, len(self.steps)
        return lambda: steps[:count]
