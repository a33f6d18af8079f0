"""Stops messages when they arrive on a link that a ``stage`` fault has closed.

Other link faults act when a message is sent. They cannot separate two messages that are in flight
together, as a cut between two steps of the receiver must.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable
from typing import Final

from chainsim.simulation.host import SimHost
from chainsim.simulation.links import LinkRule
from nodes.touched import HELD, LOST


class Gates:
    """Tracks the links that a ``stage`` fault has closed, and the messages stopped on them."""

    def __init__(self, struck: Callable[[int], None]) -> None:
        self._struck: Final = struck
        self.waiting: dict[Hashable, Callable[[int], None]] = {}
        """For each stopped message or stream, the callback to run when the links open again."""

    def stopping(self, now_us: int, sender: SimHost, receiver: int) -> LinkRule | None:
        """The fault rule that closes a link, if any; counts the stopped message as its effect."""
        for rule in sender.rules.get(receiver, ()):
            if rule.gate:
                is_first = not rule.touched.counts
                rule.touched.add(HELD if rule.gate == "hold" else LOST)
                if is_first:
                    self._struck(now_us)
                return rule
        return None

    def open(self, now_us: int) -> None:
        """Release the messages that a ``stage`` fault has stopped; called when the stage ends."""
        waiting, self.waiting = self.waiting, {}
        for release in waiting.values():
            release(now_us)
