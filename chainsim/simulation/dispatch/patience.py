"""Detects unresponsive (absent) clients: those that get no result while the network serves."""

from __future__ import annotations

from collections import OrderedDict
from typing import Final

from consensus.types import NodeId


class Patience:
    """Declares a client absent after it has waited too long, counting only time with service.

    The network serves while it is ready and nobody waits for it, and between results that follow
    each other in the usual time. So no client becomes absent in an outage, whatever its cause.
    """

    def __init__(self, patience_us: int, answer_us: int) -> None:
        self._patience_us: Final = patience_us
        self._answer_us: Final = answer_us
        self.is_running = True
        self._served_us = self._since_us = 0
        """The total time for which the network has served, and when that total was updated."""
        self._heard: Final[OrderedDict[NodeId, int]] = OrderedDict()
        """For each waiting client, the total service time when its wait began; oldest first."""

    def on_service(self, at_us: int, is_ready: bool, has_result: bool) -> None:
        """Update the total service time. ``is_ready`` means that the network is up and no request
        waits; ``has_result`` that it has just answered one."""
        if has_result or is_ready != self.is_running:
            if self.is_running or (has_result and at_us - self._since_us <= self._answer_us):
                self._served_us += at_us - self._since_us
            self._since_us, self.is_running = at_us, is_ready

    def expect(self, now_us: int, client: NodeId) -> None:
        """Start timing a client's wait for a result, unless it is timed already."""
        if client not in self._heard:
            self._heard[client] = self._reading_us(now_us)

    def forget(self, client: NodeId) -> None:
        """Stop timing a client's wait, because it got a result or was declared absent."""
        self._heard.pop(client, None)

    def first(self, now_us: int) -> tuple[NodeId, int] | None:
        """The longest-waiting client, and the service time left until it counts as absent."""
        for client, heard_us in self._heard.items():
            return client, heard_us + self._patience_us - self._reading_us(now_us)
        return None

    def _reading_us(self, now_us: int) -> int:
        return self._served_us + (now_us - self._since_us if self.is_running else 0)
