"""Stops messages when they arrive on a link that a ``stage`` fault has closed.

A ``stage`` fault is one step of a scripted schedule, such as "cut a validator off after its next
disk write". Other link faults act when a message is sent, so they couldn't stop a message that is
already in flight at that moment.
"""

from collections.abc import Callable, Hashable
from typing import Final

from chainsim.simulation.host import SimHost
from chainsim.simulation.links import LinkRule
from nodes.touched import HELD, LOST, Touched


class Gates:
    """Tracks the links that a ``stage`` fault has closed, and the messages stopped on them."""

    def __init__(self, touch: Callable[[int, Touched, str], None]) -> None:
        self._touch: Final = touch
        self.waiting: dict[Hashable, Callable[[int], None]] = {}
        """For each stopped message or stream, the callback to run when the links open again."""

    def stopping(self, now_us: int, sender: SimHost, receiver: int) -> LinkRule | None:
        """The fault rule that closes a link, if any; counts the stopped message as its effect."""
        for rule in sender.rules.get(receiver, ()):
            if rule.gate:
                self._touch(now_us, rule.touched, HELD if rule.gate == "hold" else LOST)
                return rule
        return None

    def open(self, now_us: int) -> None:
        """Release the messages that a ``stage`` fault has stopped; called when the stage ends."""
        waiting, self.waiting = self.waiting, {}
        for release in waiting.values():
            release(now_us)
